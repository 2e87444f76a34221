//! A hash in each representation, compared with a map.

use super::*;
use proptest::prelude::*;
use std::collections::BTreeMap;

/// One change of the structure.
#[derive(Clone, Debug)]
enum HashChange {
    Set(u8, u8, Expiry),
    SetExpiry(u8, Option<i64>),
    Remove(u8),
    TakeDue(i64),
}

fn step() -> impl Strategy<Value = HashChange> {
    let expiry = prop_oneof![Just(Expiry::Keep), Just(Expiry::Clear), (1..40i64).prop_map(Expiry::At)];
    prop_oneof![
        4 => (0..30u8, any::<u8>(), expiry).prop_map(|(field, value, expiry)| HashChange::Set(field, value, expiry)),
        2 => (0..30u8, proptest::option::of(1..40i64)).prop_map(|(field, at)| HashChange::SetExpiry(field, at)),
        2 => (0..30u8).prop_map(HashChange::Remove),
        1 => (0..40i64).prop_map(HashChange::TakeDue),
    ]
}

/// Field, value, expiry of each field, in order of fields.
fn content(hash: &Hash) -> Vec<(Vec<u8>, Vec<u8>, Option<i64>)> {
    let mut all = Vec::new();
    hash.each_row(|row| all.push((row.field.to_vec(), row.value.to_vec(), row.expires_at)));
    all.sort();
    all
}

proptest! {
    /// Clients see the order of the rows.
    #[test]
    fn many_expiries_are_set_as_one_by_one(
        rounds in prop::collection::vec((prop::collection::vec(0..24u8, 0..12), prop::option::of(1..6i64), any::<bool>()), 1..8),
    ) {
        let hasher = KeyHasher::new(3);
        let limits = HashLimits { entries: 128, value: 64, hasher: &hasher };
        let (mut together, mut singly) = (Hash::default(), Hash::default());
        for hash in [&mut together, &mut singly] {
            (0..20u8).for_each(|field| _ = hash.set(field.to_string().as_bytes(), &[field], Expiry::Clear, &limits));
            hash.make_expiring();
        }
        for (fields, at, only_later) in rounds {
            let fields: Vec<_> = fields.iter().map(u8::to_string).collect();
            let is_wanted = |row: Option<HashRow<'_>>| row.is_some_and(|row| !only_later || row.expires_at < at);
            together.set_expiries(fields.iter().map(String::as_bytes), at, |_, row| is_wanted(row));
            for field in fields.iter().map(String::as_bytes) {
                if is_wanted(singly.find(field)) {
                    singly.set_expiry(field, at);
                }
            }
            prop_assert_eq!(together.as_packed().unwrap().0.as_bytes(), singly.as_packed().unwrap().0.as_bytes());
        }
    }

    #[test]
    fn many_fields_are_set_and_read_as_one_by_one(
        rounds in prop::collection::vec((prop::collection::vec((0..40u8, 0..99u8), 1..30), -1..4i64), 1..8),
    ) {
        let hasher = KeyHasher::new(3);
        let limits = HashLimits { entries: 128, value: 64, hasher: &hasher };
        let (mut together, mut singly) = (Hash::default(), Hash::default());
        let text = |number: u8| if number.is_multiple_of(2) { number.to_string() } else { format!("text {number}") };
        for (pairs, at) in rounds {
            let expiry = if at > 0 { Expiry::At(at) } else if at == 0 { Expiry::Clear } else { Expiry::Keep };
            let texts: Vec<_> = pairs.into_iter().map(|(field, value)| (text(field), text(value))).collect();
            let pairs = texts.iter().map(|(field, value)| (field.as_bytes(), value.as_bytes()));
            let mut get = together.getter(pairs.len(), 1);
            prop_assert!(pairs.clone().all(|(field, _)| get(field) == singly.get(field, 1)));
            drop(get);
            let added = pairs.clone().filter(|(field, value)| singly.set(field, value, expiry, &limits)).count();
            prop_assert_eq!(together.set_all(pairs, expiry, &limits), added);
            prop_assert_eq!(together.as_packed().unwrap().0.as_bytes(), singly.as_packed().unwrap().0.as_bytes());
        }
    }

    /// In each representation, a hash behaves like a map with expiries.
    #[test]
    fn a_hash_is_a_map(steps in prop::collection::vec(step(), 1..200), entries in 0..40u64) {
        let hasher = KeyHasher::new(3);
        let limits = HashLimits { entries, value: 64, hasher: &hasher };
        let (mut hash, mut model) = (Hash::default(), BTreeMap::<Vec<u8>, (Vec<u8>, Option<i64>)>::new());
        // Some fields are integers, some values are long.
        let name = |field: u8| if field.is_multiple_of(3) { field.to_string().into_bytes() } else { vec![b'f', field] };
        for step in steps {
            match step {
                HashChange::Set(field, value, expiry) => {
                    let text = if value > 250 { vec![value; 100] } else { value.to_string().into_bytes() };
                    let before = model.get(&name(field)).and_then(|(_, at)| *at);
                    let is_new = model.insert(name(field), (text.clone(), expiry_after(expiry, before))).is_none();
                    prop_assert_eq!(hash.set(&name(field), &text, expiry, &limits), is_new);
                }
                HashChange::SetExpiry(field, at) => {
                    if let Some((_, before)) = model.get_mut(&name(field)) {
                        *before = at;
                        hash.set_expiry(&name(field), at);
                    }
                }
                HashChange::Remove(field) => prop_assert_eq!(hash.remove(&name(field)), model.remove(&name(field)).is_some()),
                HashChange::TakeDue(now_ms) => {
                    while let Some(field) = hash.take_due(now_ms) {
                        let taken = model.remove(&field).and_then(|(_, at)| at);
                        prop_assert!(taken.is_some_and(|at| at <= now_ms));
                    }
                    prop_assert!(!hash.is_due(now_ms));
                }
            }
            prop_assert_eq!(hash.next_field_expiry(), model.values().filter_map(|(_, at)| *at).min());
            prop_assert_eq!(hash.live_len(20), model.values().filter(|(_, at)| at.is_none_or(|at| at > 20)).count());
        }
        let expected: Vec<_> = model.into_iter().map(|(field, (value, at))| (field, value, at)).collect();
        prop_assert_eq!(content(&hash), expected.clone());
        prop_assert_eq!(content(&hash.clone()), expected);
    }
}

#[test]
fn a_long_value_leaves_a_small_hash_packed_through_every_rebuild() {
    let hasher = KeyHasher::new(3);
    let limits = HashLimits { entries: 128, value: 64, hasher: &hasher };
    let fields = [&b"a"[..], b"b", b"c", b"d"];
    let mut hash = Hash::default();
    hash.set(b"long", &[b'x'; 65], Expiry::Clear, &limits);
    hash.remove(b"long");
    hash.set_all(fields.into_iter().map(|field| (field, field)), Expiry::Clear, &limits);
    hash.set_expiries(fields.into_iter(), Some(9), |_, _| true);
    assert!(hash.as_packed().is_some());
    assert_eq!((hash.encoding_name(), hash.next_field_expiry()), ("hashtable", Some(9)));
    hash.set(b"a", &[b'x'; 5000], Expiry::Keep, &limits);
    assert!(hash.as_packed().is_some());
    hash.set(b"b", &[b'x'; 5000], Expiry::Keep, &limits);
    assert!(hash.as_packed().is_none());
    assert_eq!(hash.len(), 4);
}
