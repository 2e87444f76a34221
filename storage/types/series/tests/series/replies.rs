//! Replies that the recorded cases cannot have, because Redis 8's manual differs from their server there.

use crate::keyspace::Keyspace;

#[track_caller]
fn check(keyspace: &mut Keyspace, cases: &[(&str, &str)]) {
    for (request, reply) in cases {
        let found = keyspace.ask(request);
        assert!(found == *reply || (found.starts_with("ERR") && found.contains(reply)), "{request}: {found}");
    }
}

#[test]
fn nan_is_a_missing_measurement() {
    let mut keyspace = Keyspace::with("TS.CREATE k;TS.MADD k 1 4 k 2 NaN k 11 nan k 21 6 k 22 NaN");
    check(
        &mut keyspace,
        &[
            ("TS.RANGE k - 11", "1 4 2 NaN 11 NaN"),
            ("TS.RANGE k - + AGGREGATION avg 10", "0 4 20 6"),
            ("TS.RANGE k - + AGGREGATION max,countNaN,countAll 10", "0 4 1 2 10 NaN 1 1 20 6 1 2"),
            ("TS.RANGE k - + FILTER_BY_VALUE -inf +inf", "1 4 21 6"),
            ("TS.ADD k 2 1 ON_DUPLICATE SUM", "cannot be combined"),
            ("TS.INCRBY k 1", "cannot increment"),
        ],
    );
}

#[test]
fn empty_buckets_lie_between_the_first_sample_and_the_last_in_both_directions() {
    let mut keyspace = Keyspace::with("TS.CREATE k;TS.MADD k 10 1 k 14 5 k 54 9");
    check(
        &mut keyspace,
        &[
            ("TS.RANGE k 20 40 AGGREGATION last,sum,twa 10 EMPTY", "20 5 0 6.1 30 5 0 7.1 40 5 0 7.6"),
            ("TS.REVRANGE k 0 999 AGGREGATION first,last 20 EMPTY", "40 9 9 20 NaN 5 0 1 5"),
            ("TS.RANGE k 55 + AGGREGATION sum 10 EMPTY", ""),
            ("TS.ADD k 9223372036854775807 1", "9223372036854775807"),
            ("TS.REVRANGE k - + COUNT 2 AGGREGATION count 1 EMPTY", "9223372036854775807 1 9223372036854775806 0"),
            ("TS.REVRANGE k 99 + AGGREGATION sum 9223372036854775807 BUCKETTIMESTAMP +", "9223372036854775807 1"),
        ],
    );
}

#[test]
fn a_reverse_query_goes_on_from_window_to_window() {
    let mut keyspace = Keyspace::with("TS.CREATE k;TS.MADD k 5 1 k 70000 2");
    let [forward, reverse] =
        ["TS.RANGE", "TS.REVRANGE"].map(|name| keyspace.ask(&format!("{name} k - + AGGREGATION last 2 EMPTY")));
    let [forward, reverse] = [&forward, &reverse].map(|reply| Vec::from_iter(reply.split(' ')));
    assert!(forward.len() == 2 * 34_999 && forward.chunks(2).rev().eq(reverse.chunks(2)));
}

#[test]
fn samples_beyond_the_retention_never_come_back() {
    let mut keyspace = Keyspace::with("TS.CREATE k RETENTION 10;TS.MADD k 1 1 k 8 2 k 15 3");
    check(&mut keyspace, &[("TS.DEL k 0 2", "0"), ("TS.DEL k 15 15", "1"), ("TS.RANGE k - +", "8 2")]);
}
