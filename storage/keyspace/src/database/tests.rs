//! Tests of a database: expiry, the count of memory, and the sparse form against the dense one.

use super::*;
use simurgh_protocol::shared_bytes::RequestBuffer;
use simurgh_values::primitives::key_hash::{KeyHasher, SLOTS};

#[test]
fn keys_expire_in_time_order_and_within_the_limit() {
    let hasher = KeyHasher::new(1);
    let mut database = Database::new(0..SLOTS);
    for at in 0..100i64 {
        let name = format!("k{at}");
        database.insert(&hasher.key(name.as_bytes()), StringValue::Int(at), Encoding::Int, Some(at), 0);
    }
    let mut gone = Vec::new();
    assert!(database.expire_due(&hasher, 49, 30, |key| gone.push(key)));
    assert!(!database.expire_due(&hasher, 49, 30, |key| gone.push(key)));
    let expected: Vec<Vec<u8>> = (0..50).map(|at| format!("k{at}").into_bytes()).collect();
    assert_eq!(gone, expected);
    assert_eq!((database.len(), database.expiring()), (50, 50));
}

/// C21: the memory counter returns to nothing, whatever was done in between.
#[test]
fn c21_memory_is_counted_exactly() {
    let hasher = KeyHasher::new(2);
    let mut database = Database::new(0..SLOTS);
    for round in 0..2000usize {
        let name = format!("k{}", round % 300);
        let key = hasher.key(name.as_bytes());
        if let Some(mut entry) = database.occupied(&key) {
            match round % 6 {
                0 => entry.set_expiry(Some(round as i64)),
                1 => entry.set_value(StringValue::Bytes(&vec![1; round % 700]), Encoding::Raw),
                2 => entry.set_expiry(None),
                3 => entry.replace(
                    StringValue::Int(3),
                    Encoding::Int,
                    (round % 2 == 0).then_some(7),
                    RequestBuffer::NONE,
                ),
                4 => {
                    let found = database.found(&key).unwrap();
                    let value = StringValue::Bytes(&[b'v'; 9]);
                    assert!(found.store(&key, value, Encoding::Embstr, None, 1, RequestBuffer::NONE).1.is_none());
                }
                _ => entry.remove(),
            }
        } else {
            database.insert(&key, StringValue::Bytes(b"v"), Encoding::Embstr, None, 0);
        }
        let (mut entries, mut tables) = (0, 0);
        database.for_each(|entry| entries += entry.memory());
        for (_, table) in database.entries.tables.range(0..SLOTS) {
            tables += table.bytes();
        }
        assert_eq!(database.bytes, entries + tables);
    }
    let mut keys = Vec::new();
    database.for_each(|entry| keys.push(entry.key().to_vec()));
    assert_eq!(keys.len(), database.len());
    for rank in 0..keys.len() {
        assert!(database.entries.nth(rank).is_some());
    }
    for key in keys {
        database.occupied(&hasher.key(&key)).expect("it was listed").remove();
    }
    assert_eq!((database.bytes, database.expiring(), database.len()), (0, 0, 0));
}

#[test]
fn a_sparse_database_answers_as_a_dense_one_while_it_grows() {
    let hasher = KeyHasher::new(3);
    let mut both = [Database::new(0..SLOTS), Database::sparse(0..SLOTS)];
    for round in 0..3 * SPARSE_KEYS_MAX {
        let (name, old) = (round.to_string(), (round / 2).to_string());
        let [dense, sparse] = both.each_mut().map(|database| {
            database.insert(
                &hasher.key(name.as_bytes()),
                StringValue::Int(0),
                Encoding::Int,
                (round % 3 == 0).then_some(9),
                0,
            );
            if round % 4 == 1 {
                database.occupied(&hasher.key(old.as_bytes())).unwrap().remove();
            }
            let picks =
                [database.entries.nth(round / 2), database.nth_expiring(round / 7), database.get(&hasher.key(b"1"))];
            let slots: Vec<_> =
                std::iter::successors(database.next_occupied(0), |slot| database.next_occupied(slot + 1)).collect();
            (
                picks.map(|entry| entry.map(|entry| entry.key().to_vec())),
                slots,
                database.expiries.soonest(&database.entries),
            )
        });
        assert_eq!(dense, sparse, "round {round}");
        assert!(round > 0 || both[1].bytes() < 250, "one key takes {} bytes", both[1].bytes());
    }
    assert_eq!(both[0].bytes(), both[1].bytes());
}
