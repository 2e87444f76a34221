//! Tests of the sums and indexes over the databases of a shard.

use crate::fixture::Fixture;
use crate::{generic, hash, keyspace, string};
use simurgh_keyspace::database::Database;
use simurgh_keyspace::databases::*;
use simurgh_keyspace::shard::Shard;
use simurgh_values::primitives::random::Random;

#[test]
fn sums_and_indexes_agree_with_a_walk_over_all_databases() {
    let (mut fixture, mut random) = (Fixture::with_shards(1), Random::new(1));
    fixture.layout.databases = 40;
    fixture.shards = Shard::all(&fixture.layout);
    for _ in 0..2000 {
        fixture.database = random.below(5) * 9;
        let [key, other, time] = [random.below(3), random.below(5) * 9, 1 + random.below(999)].map(|it| it.to_string());
        match random.below(7) {
            0 | 1 => fixture.reply(string::set, &["SET", &key, &time, "EX", &time]),
            2 => fixture.reply(hash::hsetex, &["HSETEX", &key, "EX", &time, "FIELDS", "1", "f", "v"]),
            3 => fixture.reply(generic::del, &["DEL", &key]),
            4 => fixture.reply(generic::move_key, &["MOVE", &key, &other]),
            5 => fixture.reply(keyspace::swapdb, &["SWAPDB", "18", &other]),
            _ => fixture.reply(keyspace::flushdb, &["FLUSHDB"]),
        };
        assert_eq!(fixture.shards[0].audit_when_due(), Ok(()));
        let databases = &fixture.shards[0].databases;
        let all = || (0..40).map(|number| databases.get(number));
        let expiries = || all().map(Expiries::of).zip(0..);
        assert_eq!(databases.bytes(), all().map(Database::bytes).sum::<usize>());
        assert_eq!(fixture.shards[0].keys(), all().map(Database::len).sum::<usize>());
        let has_keys = |number: &usize| !databases.get(*number).is_empty();
        assert!(databases.used_from(9).map(|(number, _)| number).filter(has_keys).eq((9..40).filter(has_keys)));
        assert!(databases.used_from(0).count() <= 1 + all().filter(|database| !database.is_empty()).count());
        assert_eq!(databases.next_key_expiry(), expiries().filter_map(|(at, number)| Some((at.key?, number))).min());
        assert_eq!(
            databases.next_field_expiry(),
            expiries().filter_map(|(at, number)| Some((at.field?, number))).min()
        );
    }
}
