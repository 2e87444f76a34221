//! Tests of the records that effects collect.

use super::*;

fn text(effects: &Effects) -> Vec<(usize, String)> {
    effects.runs().map(|(database, bytes)| (database, String::from_utf8_lossy(bytes).replace("\r\n", " "))).collect()
}

#[test]
fn a_large_request_is_shared_only_as_a_first_record_outside_a_transaction() {
    let buffer = std::sync::Arc::new(vec![b'x'; 200_000]);
    let (large, small) = (&buffer[..], &b"small"[..]);
    for (records, is_transaction, is_shared) in
        [([large, small], false, true), ([small, large], false, false), ([large, small], true, false)]
    {
        let mut effects = Effects { request: RequestBuffer::of(&buffer), ..Effects::new(true) };
        let mut expected = records.concat();
        if is_transaction {
            effects.begin_transaction();
            expected = [MULTI, &expected, EXEC].concat();
        }
        for record in records {
            effects.begin();
            effects.change();
            effects.finish(3, Some(record), std::iter::empty());
        }
        effects.end_transaction();
        let (databases, runs): (Vec<_>, Vec<_>) = effects.runs().unzip();
        assert!(runs.concat() == expected && databases.iter().all(|database| *database == 3));
        assert_eq!(runs.iter().any(|run| run.as_ptr() == large.as_ptr()), is_shared);
        effects.clear();
        assert_eq!((effects.runs().count(), std::sync::Arc::strong_count(&buffer)), (0, 1));
    }
}

#[test]
fn records_that_belong_together_are_a_transaction() {
    let mut effects = Effects { recording: true, ..Effects::default() };
    effects.begin();
    effects.change();
    effects.finish(0, Some(b"A "), std::iter::empty());
    effects.begin();
    effects.record(0, &[b"B"]);
    effects.record(3, &[b"C"]);
    effects.finish(3, None, std::iter::empty());
    let expected = [(0, "A *1 $5 MULTI *1 $1 B ".to_owned()), (3, "*1 $1 C *1 $4 EXEC ".to_owned())];
    assert_eq!(text(&effects), expected);
    effects.clear();
    effects.begin_transaction();
    for database in [1, 2] {
        effects.begin();
        effects.change();
        assert_eq!(effects.is_halfway(), database == 2);
        effects.finish(database, Some(b"X "), std::iter::empty());
    }
    effects.end_transaction();
    assert!(!effects.is_halfway());
    assert_eq!(text(&effects), [(1, "*1 $5 MULTI X ".to_owned()), (2, "X *1 $4 EXEC ".to_owned())]);
}
