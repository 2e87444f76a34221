//! Tests of entries: every part survives every change, and no bytes are read as a pointer.

use super::*;
use crate::collection::EmptyCollection;
use crate::list::List;
use crate::shrinking::{Saving, Table};
use proptest::prelude::*;
use simurgh_phrases::{Codebook, Sample};
use simurgh_protocol::shared_bytes::SHARED_BYTES_MIN;

#[test]
fn parts_survive_every_change() {
    let mut entry = Entry::new(b"key", StringValue::Bytes(b"hello"), Encoding::Embstr, None, 7);
    entry.set_expiry(Some(-5));
    entry.set_value(StringValue::Int(i64::MIN), Encoding::Int);
    assert_eq!(entry.view().string().unwrap(), StoredString::Int(i64::MIN));
    assert_eq!(entry.view().expires_at(), Some(-5));
    entry.set_value(StringValue::Bytes(b""), Encoding::Embstr);
    entry.grow_value(100);
    entry.value_bytes_mut()[99] = b'x';
    assert_eq!(entry.view().expires_at(), Some(-5));
    entry.set_expiry(None);
    let view = entry.view();
    assert_eq!((view.key(), view.expires_at(), view.access()), (&b"key"[..], None, 7));
    assert_eq!(view.string().unwrap(), StoredString::Bytes(&[&[0; 99][..], b"x"].concat()));
    assert_eq!(view.encoding(), Encoding::Raw);
    assert_eq!(view.size(), 8 + 3 + 100);
    entry.free();
}

#[test]
fn a_value_that_stays_in_its_size_class_stays_where_it_is() {
    let mut entry = Entry::new(b"key", StringValue::Bytes(&[1; 40]), Encoding::Embstr, None, 0);
    let base = entry.0;
    for length in [38, 45, 40] {
        entry.set_value(StringValue::Bytes(&vec![2; length]), Encoding::Raw);
        assert_eq!((entry.0, entry.view().string().unwrap()), (base, StoredString::Bytes(&vec![2; length])));
    }
    entry.replace(StringValue::Int(-1), Encoding::Int, Some(i64::MAX), RequestBuffer::NONE);
    assert_eq!((entry.view().string().unwrap(), entry.view().expires_at()), (StoredString::Int(-1), Some(i64::MAX)));
    entry.free();
}

#[test]
fn a_string_stays_a_string_whatever_encoding_is_asked_for() {
    for encoding in [Encoding::Raw, Encoding::Int, Encoding::Embstr, Encoding::Separate, Encoding::Collection] {
        let mut entry = Entry::new(b"k", StringValue::Bytes(&[0x10; 8]), encoding, None, 0);
        assert_eq!(entry.view().string().unwrap(), StoredString::Bytes(&[0x10; 8]));
        entry.overwrite(&[0x20; 8], encoding, 0);
        assert_eq!(entry.view().string().unwrap(), StoredString::Bytes(&[0x20; 8]));
        entry.set_value(StringValue::Int(16), encoding);
        assert_eq!(entry.view().string().unwrap(), StoredString::Int(16));
        entry.free();
    }
}

#[test]
fn growing_to_a_shorter_length_is_refused_before_anything_changes() {
    let mut entry = Entry::new(b"k", StringValue::Bytes(&[1; 200]), Encoding::Raw, Some(5), 0);
    assert!(std::panic::catch_unwind(std::panic::AssertUnwindSafe(|| entry.grow_value(3))).is_err());
    assert_eq!((entry.view().string().unwrap(), entry.view().expires_at()), (StoredString::Bytes(&[1; 200]), Some(5)));
    entry.free();
}

#[test]
fn a_large_string_stays_in_its_request_buffer_until_a_change_meets_a_reader() {
    let buffer = std::sync::Arc::new(vec![7; SHARED_BYTES_MIN + 40]);
    let (value, request) = (StringValue::Bytes(&buffer[30..]), RequestBuffer::of(&buffer));
    let mut entry = Entry::received(b"k", value, Encoding::Raw, None, 5, &request).under(b"other");
    entry.set_expiry(Some(9));
    assert_eq!(entry.view().shared().map(|bytes| bytes.as_ptr()), Some(buffer[30..].as_ptr()));
    assert!(entry.view().memory() > buffer.len() && !entry.view().is_plain(8));
    let copy = Entry::copy_of(entry.view(), b"copy", 0);
    entry.grow_value(SHARED_BYTES_MIN + 12);
    entry.value_bytes_mut()[0] = 1;
    assert!(matches!(entry.view().string(), Ok(StoredString::Bytes([1, 7, .., 7, 0, 0]))));
    assert_eq!((entry.view().expires_at(), entry.view().access(), entry.view().encoding_name()), (Some(9), 5, "raw"));
    assert!(copy.view().string().unwrap().plain() == Some(value));
    copy.free();
    for (value, holders) in [(value, 2), (StringValue::Bytes(b"12345678"), 1), (value, 2)] {
        entry.replace(value, Encoding::Shared, None, &request);
        assert!(entry.view().string().unwrap().plain() == Some(value));
        assert_eq!(std::sync::Arc::strong_count(&buffer), holders);
    }
    entry.free();
    assert_eq!(std::sync::Arc::strong_count(&buffer), 1);
}

#[test]
fn a_key_of_any_length_keeps_its_parts() {
    for length in [0, 255, LONG_KEY - 1, LONG_KEY, LONG_KEY + 1, 1 << 20] {
        let key = vec![b'k'; length];
        let mut entry = Entry::new(&key, StringValue::Bytes(b"abc"), Encoding::Raw, Some(4), 1);
        for value_length in [3, 1024, SHARED_VALUE_MIN - 1, SHARED_VALUE_MIN, 0] {
            let value = vec![b'v'; value_length];
            entry.set_value(StringValue::Bytes(&value), Encoding::Raw);
            let view = entry.view();
            assert!(view.key() == key && view.string() == Ok(StoredString::Bytes(&value)), "{length} {value_length}");
            assert_eq!(view.expires_at(), Some(4));
        }
        entry.free();
    }
}

#[test]
fn a_string_that_fills_its_size_class_lies_separately_until_it_grows() {
    let memory_of = |length: usize| {
        let entry = Entry::new(&[b'k'; 16], StringValue::Bytes(&vec![1; length]), Encoding::Raw, None, 0);
        let memory = entry.view().memory();
        entry.free();
        memory
    };
    assert_eq!([16, 1000, 1001, 1024, 1025, 4096].map(memory_of), [40, 1024, 1064, 1064, 1280, 4136]);

    let mut entry = Entry::new(b"k", StringValue::Bytes(&[1; 1024]), Encoding::Raw, None, 3).under(b"other");
    entry.set_expiry(Some(9));
    entry.grow_value(1024);
    entry.value_bytes_mut()[0] = 2;
    assert_eq!((entry.view().encoding(), entry.view().encoding_name()), (Encoding::Separate, "raw"));
    let copy = Entry::copy_of(entry.view(), b"copy", 0);
    entry.grow_value(1026);
    assert!(matches!(entry.view().string(), Ok(StoredString::Bytes([2, 1, .., 1, 0, 0]))));
    assert_eq!(
        (entry.view().encoding(), entry.view().expires_at(), entry.view().access()),
        (Encoding::Raw, Some(9), 3)
    );
    assert!(matches!(copy.view().string(), Ok(StoredString::Bytes([2, 1, .., 1]))));
    copy.free();
    entry.free();
}

/// Shrinks the entry if it can be, changes its expiry and its place meanwhile, and expands it again.
fn shrink_and_expand(entry: &mut Entry, key: &[u8]) {
    let Some(shape) = entry.view().shape() else { return };
    let table = Table::new(Codebook::learn(&Sample::default()), shape).unwrap();
    let view = entry.view();
    let expires_at = view.expires_at();
    let Some(shrunk) = view.with_shrinkable(|parts| view.to_shrunk(parts, table.clone(), Saving::Any)) else { return };
    entry.become_other(shrunk);
    entry.set_expiry(expires_at.xor(Some(1)));
    entry.relocate(&mut Relocation::new(|_| true));
    entry.set_expiry(expires_at);
    let stored = entry.stored();
    assert!(stored.is_shrunk() && stored.has_key(key) && !stored.has_key(&[key, b"x"].concat()));
    assert_eq!((&*stored.key(), stored.type_name(), stored.users_of_table()), (key, shape.type_name(), Some(2)));
    entry.expand(key);
    assert_eq!((std::sync::Arc::strong_count(&table), table.saved_bytes()), (1, 0));
}

#[derive(Clone, Debug)]
enum Change {
    Set(Vec<u8>, Option<i64>),
    Grow(usize),
    Expire(Option<i64>),
    Shrink,
    Rename(Vec<u8>),
    Copy,
    Relocate,
    BecomeList,
}

/// Lengths around those at which a string moves out of its entry, or a key's length out of the header.
fn length() -> impl Strategy<Value = usize> {
    prop_oneof![0..100_usize, 500..530_usize, 1020..1030_usize, Just(SHARED_VALUE_MIN), 65_530..65_540_usize]
}

fn change() -> impl Strategy<Value = Change> {
    let bytes = || (any::<u8>(), length()).prop_map(|(byte, length)| vec![byte; length]);
    prop_oneof![
        (bytes(), any::<Option<i64>>()).prop_map(|(value, expires_at)| Change::Set(value, expires_at)),
        length().prop_map(Change::Grow),
        any::<Option<i64>>().prop_map(Change::Expire),
        Just(Change::Shrink),
        bytes().prop_map(Change::Rename),
        Just(Change::Copy),
        Just(Change::Relocate),
        Just(Change::BecomeList),
    ]
}

/// What an entry should hold. A list has no text.
#[derive(Debug, Default, PartialEq)]
struct Parts {
    key: Vec<u8>,
    text: Option<Vec<u8>>,
    expires_at: Option<i64>,
}

fn apply(change: Change, mut entry: Entry, model: &mut Parts) -> Entry {
    match change {
        Change::Set(text, expires_at) => {
            entry.replace(StringValue::Bytes(&text), Encoding::Raw, expires_at, RequestBuffer::NONE);
            model.text = Some(text);
            model.expires_at = expires_at;
        }
        Change::Grow(added) => {
            if let Some(text) = &mut model.text {
                text.resize(text.len() + added, 0);
                text.push(7);
                entry.grow_value(text.len());
                entry.value_bytes_mut()[text.len() - 1] = 7;
            }
        }
        Change::Expire(expires_at) => {
            entry.set_expiry(expires_at);
            model.expires_at = expires_at;
        }
        Change::Shrink => shrink_and_expand(&mut entry, &model.key),
        Change::Rename(key) => {
            entry = entry.under(&key);
            model.key = key;
        }
        Change::Copy => {
            let copy = Entry::copy_of(entry.view(), &model.key, entry.view().access());
            std::mem::replace(&mut entry, copy).free();
        }
        Change::Relocate => entry.relocate(&mut Relocation::new(|_| true)),
        Change::BecomeList => {
            entry.put_collection(List::empty());
            model.text = None;
        }
    }
    entry
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(ProptestConfig::default().cases.min(64)))]

    #[test]
    fn parts_survive_any_changes(changes in prop::collection::vec(change(), 0..40)) {
        let mut model = Parts { text: Some(Vec::new()), ..Parts::default() };
        let mut entry = Entry::new(b"", StringValue::Bytes(b""), Encoding::Raw, None, 7);
        for change in changes {
            entry = apply(change, entry, &mut model);
            let view = entry.view();
            let text = view.string().ok().map(|text| text.to_vec());
            prop_assert_eq!(&Parts { key: view.key().to_vec(), text, expires_at: view.expires_at() }, &model);
            prop_assert_eq!(view.type_name(), if model.text.is_some() { "string" } else { "list" });
            prop_assert_eq!(view.access(), 7);
        }
        entry.free();
    }
}
