//! Tests of the removal of expired keys in the background.

use crate::fixture::Fixture;
use crate::{expire, generic, keyspace, set, sorted_set, string};
use simurgh_keyspace::effects::Effects;
use simurgh_keyspace::expiry::*;
use simurgh_keyspace::notify::Class;
use simurgh_keyspace::shard::Shard;
use simurgh_keyspace::watch::WatchFlag;

fn cycle(fixture: &mut Fixture, limit: usize) -> (bool, Vec<String>) {
    let (mut more, mut effects) = (false, Effects::default());
    effects.recording = true;
    for shard in &mut fixture.shards {
        more |= expire_cycle(shard, fixture.now_ms, limit, Class::NONE, &mut effects);
    }
    (more, simurgh_keyspace::fixture::records(&effects))
}

#[test]
fn expiry_covers_every_database_and_is_recorded() {
    let mut fixture = Fixture::new();
    for database in [0, 3] {
        fixture.database = database;
        for index in 0..200 {
            let name = format!("k{database}-{index}");
            fixture.reply(string::setnx, &["SETNX", &name, "v"]);
            if index % 2 == 0 {
                fixture.reply(expire::pexpire, &["PEXPIRE", &name, if index < 100 { "10" } else { "10000" }]);
            }
        }
    }
    let key = fixture.layout.hasher.key(b"k3-0");
    let (shard, flag) = (fixture.layout.shard_of(&key), WatchFlag::default());
    fixture.shards[shard].watch(3, &key, &flag);
    assert_eq!(cycle(&mut fixture, 1000), (false, vec![]));
    fixture.now_ms += 10;
    let (more, mut log) = cycle(&mut fixture, 5);
    assert!(more && log.len() == 20);
    while more && log.len() < 100 {
        let (_, step) = cycle(&mut fixture, 5);
        assert!(!step.is_empty(), "each step gets on");
        log.extend(step);
    }
    assert_eq!(cycle(&mut fixture, 5), (false, vec![]));
    log.sort();
    let mut expected: Vec<_> =
        (0..100).step_by(2).flat_map(|index| [0, 3].map(|database| format!("DEL k{database}-{index}"))).collect();
    expected.sort();
    assert_eq!(log, expected);
    assert!(flag.is_set());
    assert_eq!(fixture.shards.iter().map(|shard| shard.stats.expired).sum::<u64>(), 100);
    assert_eq!(fixture.reply(keyspace::dbsize, &["DBSIZE"]), ":150 ");
    assert_eq!(fixture.reply(generic::exists, &["EXISTS", "k3-0", "k3-1", "k3-100"]), ":2 ");
}

#[test]
fn the_longest_overdue_goes_first_whatever_its_database() {
    let mut fixture = Fixture::new();
    let mut shard = Shard::new(0, &simurgh_keyspace::shard::Layout { shards: 1, ..fixture.layout.clone() });
    for index in 0..64i64 {
        let name = format!("k{index}");
        let key = fixture.layout.hasher.key(name.as_bytes());
        let database = if index < 32 { 5 } else { 0 };
        shard.database_mut(database).insert(
            &key,
            simurgh_values::string::StringValue::Int(index),
            simurgh_values::entry::Encoding::Int,
            Some(index),
            0,
        );
    }
    fixture.now_ms = 100;
    assert!(expire_cycle(&mut shard, 100, 32, Class::NONE, &mut Effects::default()));
    assert_eq!((shard.database(5).len(), shard.database(0).len()), (0, 32));
}

#[test]
fn a_read_of_several_keys_skips_an_expired_one_that_must_stay() {
    let mut fixture = Fixture::new();
    fixture.reply(set::sadd, &["SADD", "gone", "1", "2"]);
    fixture.reply(set::sadd, &["SADD", "live", "2"]);
    fixture.reply(expire::pexpire, &["PEXPIRE", "gone", "10"]);
    (fixture.now_ms, fixture.keeps_expired) = (fixture.now_ms + 10, true);
    assert_eq!(fixture.reply(set::sinter, &["SINTER", "live", "gone"]), "*0 ");
    assert_eq!(fixture.reply(set::sintercard, &["SINTERCARD", "2", "live", "gone"]), ":0 ");
    assert_eq!(fixture.reply(set::sunion, &["SUNION", "live", "gone"]), "*1 $1 2 ");
    assert_eq!(fixture.reply(set::sdiff, &["SDIFF", "live", "gone"]), "*1 $1 2 ");
    assert_eq!(fixture.reply(sorted_set::zunion, &["ZUNION", "1", "gone"]), "*0 ");
}
