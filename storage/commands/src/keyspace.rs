//! Commands on a whole database: KEYS, RANDOMKEY, DBSIZE, FLUSHDB, FLUSHALL, SWAPDB. They hold every shard while they
//! run, so each is atomic.
//!
//! A flush swaps the tables for empty ones in constant time. The old tables are freed at once (SYNC) or in the
//! background (ASYNC).

use crate::context::Context;
use simurgh_keyspace::cold::{ListedKey, LoadError, Need};
use simurgh_keyspace::discarded::Discarded;
use simurgh_keyspace::feed::{INDEXED_DATABASE, Upheaval};
use simurgh_protocol::glob::Glob;
use simurgh_protocol::number::parse_i64;
use simurgh_protocol::{Args, CommandError};

/// `DBSIZE`: the number of keys, including expired ones that are not yet removed.
pub fn dbsize(cx: &mut Context<'_>, _args: &Args<'_>) -> Result<(), CommandError> {
    let count = key_count(cx)?;
    cx.reply.integer(count as i64);
    Ok(())
}

/// Keys of the client's database, over all shards.
fn key_count(cx: &mut Context<'_>) -> Result<usize, LoadError> {
    let (database, mut count, mut settled) = (cx.database, 0, Ok(()));
    if cx.layout.tier.is_some() {
        cx.each_shard(|shard| settled = settled.clone().and_then(|()| shard.settle_all_keys()));
    }
    settled?;
    cx.each_shard(|shard| count += shard.visible_len(database));
    Ok(count)
}

/// `KEYS pattern`: every key that matches, those that have expired left out (and left alone).
pub fn keys(cx: &mut Context<'_>, args: &Args<'_>) -> Result<(), CommandError> {
    let pattern = Glob::new(args.at(1));
    let mark = cx.reply.open_array();
    let mut count = 0;
    let clock = cx.expiry_clock();
    for index in 0..cx.layout.shards {
        let shard = cx.shards.shard(index);
        shard.database(cx.database).for_each_key(|ListedKey { key, expires_at, .. }| {
            let is_visible = || cx.effects.may_list(key) && !shard.hidden.has_key(key);
            if expires_at.is_none_or(|at| at > clock) && pattern.matches(key) && is_visible() {
                cx.reply.bulk(key);
                count += 1;
            }
        })?;
    }
    cx.reply.close_array(mark, count);
    Ok(())
}

/// How often RANDOMKEY draws while expired keys stay; then it answers one of them, as Redis does.
const DRAWS_MAX: u32 = 100;

/// `RANDOMKEY`: a key, each as likely as any other, or null. Expired keys that it meets are removed, so it ends.
pub fn randomkey(cx: &mut Context<'_>, _args: &Args<'_>) -> Result<(), CommandError> {
    cx.effects.ungroup();
    for draw in 1.. {
        let count = key_count(cx)?;
        if count == 0 {
            cx.reply.null();
            return Ok(());
        }
        let rank = cx.random.below(count);
        let Some(key) = key_at(cx, rank)? else { continue };
        if !cx.effects.may_list(&key) {
            if draw >= DRAWS_MAX {
                return draw_among_listable(cx);
            }
            continue;
        }
        let (key, now_ms) = (cx.key(&key), cx.expiry_clock());
        cx.load(&key, Need::Head)?;
        let is_taken = if cx.expires_unnamed_keys() {
            cx.peek_stored(&key).is_some()
        } else {
            let expires_at = cx.database_of(&key).get(&key).and_then(|entry| entry.expires_at());
            draw >= DRAWS_MAX || expires_at.is_none_or(|at| at > now_ms)
        };
        if is_taken {
            cx.reply.bulk(key.bytes);
            return Ok(());
        }
    }
    Ok(())
}

/// RANDOMKEY for a user that may read few of the keys: a pass over all keys, in which each of those is as likely as any other.
fn draw_among_listable(cx: &mut Context<'_>) -> Result<(), CommandError> {
    let clock = cx.expiry_clock();
    let mut seen = 0;
    let mut drawn = None;
    for index in 0..cx.layout.shards {
        let shard = cx.shards.shard(index);
        shard.database(cx.database).for_each_key(|ListedKey { key, expires_at, .. }| {
            if expires_at.is_none_or(|at| at > clock) && cx.effects.may_list(key) && !shard.hidden.has_key(key) {
                seen += 1;
                if cx.random.below(seen) == 0 {
                    drawn = Some(key.to_vec());
                }
            }
        })?;
    }
    match drawn {
        Some(key) => cx.reply.bulk(&key),
        None => cx.reply.null(),
    }
    Ok(())
}

/// The key with this rank in the client's database, over all shards.
fn key_at(cx: &mut Context<'_>, mut rank: usize) -> Result<Option<Vec<u8>>, LoadError> {
    for index in 0..cx.layout.shards {
        let shard = cx.shards.shard(index);
        match rank.checked_sub(shard.visible_len(cx.database)) {
            Some(rest) => rank = rest,
            None if cx.layout.tier.is_some() => {
                let Some((slot, rank)) = shard.slot_of_rank(cx.database, rank) else { break };
                return shard.database(cx.database).draw_from_slot(slot, rank, cx.random.below(usize::MAX) as u64);
            }
            None => return Ok(shard.nth_visible(cx.database, rank).map(|entry| entry.key().to_vec())),
        }
    }
    Ok(None)
}

/// `FLUSHALL [ASYNC|SYNC]`.
pub fn flushall(cx: &mut Context<'_>, args: &Args<'_>) -> Result<(), CommandError> {
    let lazily = is_lazy(cx, args)?;
    let mut used = std::collections::BTreeSet::new();
    cx.each_shard(|shard| used.extend(shard.used_databases().map(|(number, _)| number)));
    used.iter().try_for_each(|database| load_observed(cx, *database, *database))?;
    for database in used {
        flush(cx, database, lazily);
    }
    cx.effects.force();
    cx.effects.touch_all();
    cx.effects.flush_all();
    // The node may hold this reply back until the flush is saved.
    cx.effects.has_unusual_reply = true;
    cx.effects.upheaval = Some(Upheaval::Flushed);
    cx.reply.ok();
    Ok(())
}

/// `FLUSHDB [ASYNC|SYNC]`.
pub fn flushdb(cx: &mut Context<'_>, args: &Args<'_>) -> Result<(), CommandError> {
    let lazily = is_lazy(cx, args)?;
    load_observed(cx, cx.database, cx.database)?;
    flush(cx, cx.database, lazily);
    if cx.database == INDEXED_DATABASE {
        cx.effects.upheaval = Some(Upheaval::Flushed);
    }
    cx.effects.force();
    cx.effects.touch_all();
    cx.reply.ok();
    Ok(())
}

/// Whether a flush frees in the background, by its option or else by the setting.
pub(super) fn is_lazy(cx: &Context<'_>, args: &Args<'_>) -> Result<bool, CommandError> {
    match args.len() {
        1 => Ok(cx.settings.lazy_flush),
        2 if args.is(1, "ASYNC") => Ok(true),
        2 if args.is(1, "SYNC") => Ok(false),
        _ => Err(CommandError::Syntax),
    }
}

/// Loads, in `database`, the cold keys that are watched or awaited in `observed`.
fn load_observed(cx: &mut Context<'_>, observed: usize, database: usize) -> Result<(), CommandError> {
    let loaded = (0..cx.layout.shards).try_for_each(|index| cx.shards.shard(index).load_observed(observed, database));
    loaded.map_err(|error| cx.fail_to_load(error))
}

/// Empties a database in every shard.
fn flush(cx: &mut Context<'_>, database: usize, lazily: bool) {
    for index in 0..cx.layout.shards {
        let shard = cx.shards.shard(index);
        // All shards must give up their space in a storage engine together.
        if shard.database(database).is_empty() && shard.database(database).space().is_none() {
            continue;
        }
        cx.effects.ready.extend(shard.awaited_now(database));
        cx.effects.change_many(shard.database(database).counts_at_most().keys as u64);
        if let Some(taken) = shard.flush_database(database).filter(|_| lazily) {
            cx.discarded.push(Discarded::Database(taken));
        }
    }
}

/// `SWAPDB index1 index2`: every client of the one sees the other's keys.
pub fn swapdb(cx: &mut Context<'_>, args: &Args<'_>) -> Result<(), CommandError> {
    let first = database_index(args.at(1), "ERR invalid first DB index")?;
    let second = database_index(args.at(2), "ERR invalid second DB index")?;
    let in_range = |number: i32| match usize::try_from(number) {
        Ok(number) if number < cx.layout.databases => Ok(number),
        _ => Err(CommandError::DatabaseOutOfRange),
    };
    let (first, second) = (in_range(first)?, in_range(second)?);
    if first != second {
        if [first, second].contains(&INDEXED_DATABASE) {
            cx.effects.upheaval.get_or_insert(Upheaval::Swapped);
        }
        let is_observed = (0..cx.layout.shards).any(|index| cx.shards.shard(index).is_observed());
        if is_observed {
            for (observed, database) in [(first, first), (first, second), (second, first), (second, second)] {
                load_observed(cx, observed, database)?;
            }
            drop_expired_watched(cx, first, second);
            drop_expired_watched(cx, second, first);
        }
        for index in 0..cx.layout.shards {
            let shard = cx.shards.shard(index);
            shard.swap_databases(first, second);
            if is_observed {
                let awaited = shard.awaited_now(first).chain(shard.awaited_now(second));
                cx.effects.ready.extend(awaited.filter(|ready| {
                    // An expired key serves no command. Its removal wakes those that must fail.
                    let entry = shard.database(ready.database).get(&cx.layout.hasher.key(&ready.key));
                    entry.and_then(|entry| entry.expires_at()).is_none_or(|at| at > cx.now_ms)
                }));
            }
        }
    }
    cx.effects.change();
    cx.reply.ok();
    Ok(())
}

/// Removes from `arriving` the expired keys that are watched in `database`. They count as missing, so neither the swap
/// nor their later removal may fail a transaction.
fn drop_expired_watched(cx: &mut Context<'_>, database: usize, arriving: usize) {
    let mut watched = Vec::new();
    cx.each_shard(|shard| watched.append(&mut shard.watched_in(database)));
    cx.in_database(arriving, |cx| {
        for bytes in &watched {
            let key = cx.key(bytes);
            cx.peek_stored(&key);
        }
    });
}

/// The number of a database as SWAPDB reads it, before its range is checked.
fn database_index(text: &[u8], error: &'static str) -> Result<i32, CommandError> {
    parse_i64(text).and_then(|number| i32::try_from(number).ok()).ok_or(CommandError::Text(error))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::fixture::Fixture;
    use crate::{expire, generic, string};
    use simurgh_keyspace::watch::WatchFlag;

    /// A fixture with keys `a0` to `a9` in database 0, `b0` to `b4` in database 1.
    fn filled() -> Fixture {
        let mut fixture = Fixture::new();
        for (database, letter, count) in [(1, 'b', 5), (0, 'a', 10)] {
            fixture.database = database;
            for index in 0..count {
                fixture.reply(string::setnx, &["SETNX", &format!("{letter}{index}"), "v"]);
            }
        }
        fixture
    }

    fn watch(fixture: &mut Fixture, database: usize, name: &str) -> WatchFlag {
        let (key, flag) = (fixture.layout.hasher.key(name.as_bytes()), WatchFlag::default());
        let shard = fixture.layout.shard_of(&key);
        fixture.shards[shard].watch(database, &key, &flag);
        flag
    }

    fn discarded_keys(fixture: &Fixture) -> usize {
        let keys = |discarded: &Discarded| match discarded {
            Discarded::Database(database) => database.counts_at_most().keys,
            Discarded::Collection(_) => 0,
        };
        fixture.discarded.iter().map(keys).sum()
    }

    #[test]
    fn keys_lists_what_matches_and_has_not_expired() {
        let mut fixture = filled();
        fixture.reply(expire::pexpire, &["PEXPIRE", "a3", "5"]);
        fixture.now_ms += 5;
        let mut found: Vec<_> = fixture.reply(keys, &["KEYS", "a[2-4]"]).split(' ').map(str::to_owned).collect();
        found.sort();
        assert_eq!(found, ["", "$2", "$2", "*2", "a2", "a4"]);
        assert_eq!(fixture.reply(keys, &["KEYS", "x*"]), "*0 ");
        // The command changed nothing.
        assert_eq!(fixture.run(dbsize, &["DBSIZE"]), (":10 ".into(), vec![]));
    }

    #[test]
    fn randomkey_finds_every_key_and_removes_expired_ones() {
        let mut fixture = filled();
        let mut counts = [0; 10];
        for _ in 0..1000 {
            let reply = fixture.reply(randomkey, &["RANDOMKEY"]);
            counts[reply.trim_end().strip_prefix("$2 a").unwrap().parse::<usize>().unwrap()] += 1;
        }
        assert!(counts.iter().all(|count| (50..200).contains(count)), "{counts:?}");
        for index in 0..9 {
            fixture.reply(expire::pexpire, &["PEXPIRE", &format!("a{index}"), "5"]);
        }
        fixture.now_ms += 5;
        for _ in 0..50 {
            assert_eq!(fixture.reply(randomkey, &["RANDOMKEY"]), "$2 a9 ");
        }
        assert_eq!(fixture.reply(dbsize, &["DBSIZE"]), ":1 ");
        fixture.reply(expire::pexpire, &["PEXPIRE", "a9", "5"]);
        fixture.now_ms += 5;
        assert_eq!(fixture.run(randomkey, &["RANDOMKEY"]), ("$-1 ".into(), vec!["DEL a9".into()]));
    }

    /// Redis 8.2.3 also records the flush of an empty database.
    #[test]
    fn flushes_empty_and_are_always_recorded() {
        let mut fixture = filled();
        let (here, absent) = (watch(&mut fixture, 0, "a1"), watch(&mut fixture, 0, "zz"));
        assert_eq!(fixture.run(flushdb, &["FLUSHDB", "foo"]), ("-ERR syntax error ".into(), vec![]));
        assert_eq!(fixture.run(flushall, &["FLUSHALL", "ASYNC", "SYNC"]), ("-ERR syntax error ".into(), vec![]));
        assert_eq!(fixture.run(flushdb, &["FLUSHDB"]), ("+OK ".into(), vec!["FLUSHDB".into()]));
        assert!(here.is_set() && !absent.is_set());
        assert_eq!(fixture.run(flushdb, &["FLUSHDB"]), ("+OK ".into(), vec!["FLUSHDB".into()]));
        fixture.database = 1;
        assert_eq!(fixture.reply(dbsize, &["DBSIZE"]), ":5 ");
        fixture.database = 0;
        assert_eq!(fixture.run(flushall, &["FLUSHALL", "async"]), ("+OK ".into(), vec!["FLUSHALL async".into()]));
        assert_eq!(discarded_keys(&fixture), 5);
        fixture.database = 1;
        assert_eq!(fixture.reply(dbsize, &["DBSIZE"]), ":0 ");
        assert_eq!(fixture.shards.iter().map(simurgh_keyspace::shard::Shard::bytes).sum::<usize>(), 0);
    }

    #[test]
    fn a_flush_is_lazy_by_option_or_else_by_setting() {
        for (lazy, option, is_lazy) in
            [(false, "", false), (true, "", true), (true, "SYNC", false), (false, "ASYNC", true)]
        {
            let mut fixture = filled();
            fixture.settings.lazy_flush = lazy;
            let words = ["FLUSHALL", option];
            fixture.reply(flushall, &words[..1 + usize::from(!option.is_empty())]);
            assert_eq!(fixture.discarded.is_empty(), !is_lazy, "{lazy} {option}");
        }
    }

    /// Redis 8.2.3 answered so.
    #[test]
    fn swapdb_exchanges_and_checks_both_numbers_first() {
        let mut fixture = filled();
        for (one, other, error) in [
            ("0", "99", "-ERR DB index is out of range "),
            ("-1", "0", "-ERR DB index is out of range "),
            ("a", "1", "-ERR invalid first DB index "),
            ("99999999999", "0", "-ERR invalid first DB index "),
            ("99", "a", "-ERR invalid second DB index "),
        ] {
            assert_eq!(fixture.run(swapdb, &["SWAPDB", one, other]), (error.into(), vec![]));
        }
        let flags = [watch(&mut fixture, 0, "a1"), watch(&mut fixture, 0, "b1"), watch(&mut fixture, 0, "c1")];
        assert_eq!(fixture.run(swapdb, &["SWAPDB", "0", "0"]), ("+OK ".into(), vec!["SWAPDB 0 0".into()]));
        assert!(flags.iter().all(|flag| !flag.is_set()));
        assert_eq!(fixture.run(swapdb, &["SWAPDB", "0", "1"]), ("+OK ".into(), vec!["SWAPDB 0 1".into()]));
        assert_eq!(flags.map(|flag| flag.is_set()), [true, true, false]);
        assert_eq!(fixture.reply(dbsize, &["DBSIZE"]), ":5 ");
        assert_eq!(fixture.reply(generic::exists, &["EXISTS", "b1", "a1"]), ":1 ");
    }

    #[test]
    fn swapping_in_an_expired_key_keeps_its_watches_valid() {
        let mut fixture = filled();
        fixture.reply(expire::pexpire, &["PEXPIRE", "a1", "5"]);
        let flags = [watch(&mut fixture, 1, "a1"), watch(&mut fixture, 1, "a2")];
        fixture.now_ms += 5;
        assert_eq!(fixture.run(swapdb, &["SWAPDB", "0", "1"]).1, ["DEL a1", "SWAPDB 0 1"]);
        fixture.database = 1;
        assert_eq!(fixture.reply(generic::exists, &["EXISTS", "a1", "a2"]), ":1 ");
        assert_eq!(flags.map(|flag| flag.is_set()), [false, true]);
    }
}
