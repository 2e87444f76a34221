//! DUMP and RESTORE: a value as a payload of bytes and back. The payload's format is in `rdb/dump.rs`.
//!
//! RESTORE is recorded with a re-encoded payload and an absolute expiry.
//! The original payload may have a version that the next reader refuses: Redis and Valkey refuse each other's newest. A
//! replay loses `IDLETIME` and `FREQ`, like all access data. A huge payload that both read is recorded as it came, which saves copies.
//!
//! No payload of a hash with expiring fields is read by both Redis and Valkey, so such a hash is recorded as plain commands.

use crate::context::Context;
use simurgh_formats::rdb::dump::{dump as write_payload, is_read_everywhere, restore_trusting as read_payload};
use simurgh_formats::rdb::value::LoadOptions;
use simurgh_keyspace::notify::Class;
use simurgh_protocol::number::parse_i64;
use simurgh_protocol::{Args, CommandError};
use simurgh_values::access::{AccessPolicy, lru_of_idle};
use simurgh_values::collection::Collection;
use simurgh_values::entry::{Entry, LENGTH_MAX};
use simurgh_values::hash::Hash;
use simurgh_values::primitives::key_hash::Key;
use std::collections::BTreeMap;

const HUGE_PAYLOAD_BYTES: usize = 4 << 20;

/// The longest idle time that the access field can tell from none.
const IDLE_SECONDS_MAX: i64 = (1 << 24) - 2;

/// The most fields in one record of a restored hash.
const RECORD_FIELDS_MAX: usize = 256;

/// `DUMP key`: the payload, or null.
pub fn dump(cx: &mut Context<'_>, args: &Args<'_>) -> Result<(), CommandError> {
    let key = cx.first_key(args);
    let (entry, reply) = cx.lookup(&key);
    let Some(entry) = entry else {
        reply.null();
        return Ok(());
    };
    // With room for the whole payload, it is not moved while it grows. Members in leaves and shrunk nodes take about twice their memory.
    let is_dense =
        entry.collection().is_some_and(|value| !matches!(*value, Collection::Hash(_) | Collection::Extension(_)));
    let bytes = entry.memory() * if is_dense { 2 } else { 1 };
    reply.expect_string(bytes);
    let mut payload = Vec::with_capacity(bytes);
    let copy = crate::series::copy_without_links(entry);
    write_payload(&mut payload, copy.as_ref().map_or(entry, Entry::view));
    copy.into_iter().for_each(Entry::free);
    cx.reply_owned(payload);
    Ok(())
}

/// The options behind a payload.
#[derive(Default)]
struct RestoreOptions {
    replace: bool,
    is_absolute: bool,
    idle_seconds: Option<i64>,
    frequency: Option<u8>,
}

impl RestoreOptions {
    fn parse(args: &Args<'_>) -> Result<Self, CommandError> {
        let mut options = Self::default();
        let mut index = 4;
        while index < args.len() {
            let value = args.get(index + 1);
            if args.is(index, "REPLACE") {
                options.replace = true;
            } else if args.is(index, "ABSTTL") {
                options.is_absolute = true;
            } else if args.is(index, "IDLETIME")
                && options.frequency.is_none()
                && let Some(value) = value
            {
                let seconds = parse_i64(value).ok_or(CommandError::NotAnInteger)?;
                if seconds < 0 {
                    return Err(CommandError::Text("ERR Invalid IDLETIME value, must be >= 0"));
                }
                options.idle_seconds = Some(seconds);
                index += 1;
            } else if args.is(index, "FREQ")
                && options.idle_seconds.is_none()
                && let Some(value) = value
            {
                let frequency = parse_i64(value).ok_or(CommandError::NotAnInteger)?;
                let out_of_range = CommandError::Text("ERR Invalid FREQ value, must be >= 0 and <= 255");
                options.frequency = Some(u8::try_from(frequency).map_err(|_| out_of_range)?);
                index += 1;
            } else {
                return Err(CommandError::Syntax);
            }
            index += 1;
        }
        Ok(options)
    }

    /// The access field of the restored key; an option that does not fit the policy is of no use and ignored.
    fn access(&self, policy: AccessPolicy, now_ms: i64) -> u32 {
        match (policy, self.idle_seconds, self.frequency) {
            (AccessPolicy::Lru, Some(seconds), _) => lru_of_idle(seconds.min(IDLE_SECONDS_MAX) as u32, now_ms),
            (AccessPolicy::Lfu { .. } | AccessPolicy::Density, _, Some(frequency)) => {
                policy.restored(frequency, now_ms)
            }
            (AccessPolicy::Lru, None, _) | (AccessPolicy::Lfu { .. } | AccessPolicy::Density, _, None) => {
                policy.fresh(now_ms)
            }
        }
    }
}

/// When a key restored with this time to live expires.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum RestoreDeadline {
    Never,
    At(i64),
    /// The time has passed, so the key is not created.
    Passed,
}

/// The expiry that a time to live of RESTORE means; 0 is none.
fn deadline(cx: &Context<'_>, ttl_ms: i64, is_absolute: bool) -> RestoreDeadline {
    if ttl_ms == 0 {
        return RestoreDeadline::Never;
    }
    // A sum beyond 64 bits counts as passed, as Redis's, which wraps around to the distant past, does.
    let at = if is_absolute { Some(ttl_ms) } else { ttl_ms.checked_add(cx.now_ms) };
    match at {
        Some(at) if at > cx.past() => RestoreDeadline::At(at),
        Some(_) | None => RestoreDeadline::Passed,
    }
}

/// `RESTORE key ttl payload [REPLACE] [ABSTTL] [IDLETIME seconds] [FREQ frequency]`.
pub fn restore(cx: &mut Context<'_>, args: &Args<'_>) -> Result<(), CommandError> {
    let options = RestoreOptions::parse(args)?;
    let key = cx.first_key(args);
    if !options.replace && cx.touch(&key) {
        return Err(CommandError::BusyKey);
    }
    let ttl_ms = parse_i64(args.at(2)).ok_or(CommandError::NotAnInteger)?;
    if ttl_ms < 0 {
        return Err(CommandError::Text("ERR Invalid TTL value, must be >= 0"));
    }
    let bytes_max = usize::try_from(cx.settings.bulk_max).unwrap_or(usize::MAX).min(LENGTH_MAX);
    let loading = LoadOptions { packing: &cx.settings.packing, hasher: &cx.layout.hasher, string_bytes_max: bytes_max };
    let loaded = read_payload(args.at(3), cx.settings.trust, &loading)
        .map_err(|error| CommandError::Owned(error.to_string()))?;
    let expires_at = match deadline(cx, ttl_ms, options.is_absolute) {
        RestoreDeadline::Never => None,
        RestoreDeadline::At(at) => Some(at),
        RestoreDeadline::Passed => {
            if cx.remove(&key) {
                cx.log_deletion(&key, cx.effects.lazy_free.by_command);
                cx.notify(Class::GENERIC, "del", &key);
            }
            cx.reply.ok();
            return Ok(());
        }
    };
    let access = options.access(cx.settings.access, cx.settings.access.clock_ms(cx.now_ms, &cx.layout.turnover));
    let mut entry = loaded.into_entry(key.bytes, expires_at, access);
    if crate::series::restore_drops_links(args.at(3)) {
        crate::series::change_series(&mut entry, |series, _| series.drop_links());
    }
    let new_type = entry.view().type_name();
    let old_type = cx.put(&key, entry);
    cx.notify(Class::GENERIC, "restore", &key);
    cx.notify_overwritten(&key, old_type, new_type);
    cx.effects.change();
    if cx.effects.recording {
        log_restored(cx, &key, args);
    }
    cx.reply.ok();
    Ok(())
}

/// Records a key's present value as RESTORE with a payload of ours.
fn log_restored(cx: &mut Context<'_>, key: &Key<'_>, args: &Args<'_>) {
    let trust = cx.settings.trust;
    // Not by a lookup: of an import it may have expired.
    let Some(plain) = cx.database_of(key).get(key).map(|entry| entry.expand()) else { return };
    let entry = plain.view();
    let records = entry.collection().and_then(|collection| match &*collection {
        Collection::Hash(hash) if hash.next_field_expiry().is_some() => {
            Some(hash_records(key, hash, entry.expires_at()))
        }
        Collection::Hash(_)
        | Collection::List(_)
        | Collection::Set(_)
        | Collection::SortedSet(_)
        | Collection::Stream(_)
        | Collection::Extension(_) => None,
    });
    if let Some(records) = records {
        for record in records {
            cx.log_instead(&record.iter().map(Vec::as_slice).collect::<Vec<_>>());
        }
        return;
    }
    let (mut digits, expires_at) = (itoa::Buffer::new(), entry.expires_at());
    let is_kept = args.at(3).len() >= HUGE_PAYLOAD_BYTES && !trust.any_sum && is_read_everywhere(args.at(3));
    // A series may have got its duplicate policy from this node's settings.
    let is_kept = is_kept && crate::series::with_series(entry, |_| ()).is_none();
    if is_kept && expires_at.is_none() {
        return;
    }
    let at = digits.format(expires_at.unwrap_or(0)).as_bytes();
    let mut payload = Vec::new();
    if !is_kept {
        write_payload(&mut payload, entry);
    }
    // Ours is not compressed, so it can be too long for an argument where the received one was not.
    let payload = if is_kept || payload.len() > LENGTH_MAX { args.at(3) } else { &payload };
    // Redis keeps the client's spelling.
    let absolute = args.from(4).find(|word| word.eq_ignore_ascii_case(b"ABSTTL")).unwrap_or(b"ABSTTL");
    cx.log_instead(&[b"RESTORE", key.bytes, at, payload, b"REPLACE", absolute]);
}

/// The commands that replace `key` by `hash`, each as its words.
fn hash_records(key: &Key<'_>, hash: &Hash, expires_at: Option<i64>) -> Vec<Vec<Vec<u8>>> {
    let record = |name: &str, words: &[Vec<u8>]| [&[name.into(), key.bytes.to_vec()], words].concat();
    let (mut pairs, mut expiring) = (Vec::new(), BTreeMap::<i64, Vec<Vec<u8>>>::new());
    hash.each_row(|row| {
        pairs.extend([row.field.to_vec(), row.value.to_vec()]);
        if let Some(at) = row.expires_at {
            expiring.entry(at).or_default().push(row.field.to_vec());
        }
    });
    let mut records = vec![record("DEL", &[])];
    records.extend(pairs.chunks(2 * RECORD_FIELDS_MAX).map(|pairs| record("HSET", pairs)));
    for (at, fields) in expiring {
        for fields in fields.chunks(RECORD_FIELDS_MAX) {
            let front = [at.to_string(), "FIELDS".to_owned(), fields.len().to_string()].map(String::into_bytes);
            records.push(record("HPEXPIREAT", &[&front, fields].concat()));
        }
    }
    records.extend(expires_at.map(|at| record("PEXPIREAT", &[at.to_string().into_bytes()])));
    records
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::expire;
    use crate::fixture::Fixture;
    use crate::object;
    use crate::string;

    /// `v`, as Redis 8.2.3 dumps it.
    const PAYLOAD: &[u8] = b"\x00\x01v\x0c\x00Z~\xfar\xe3\x12\x14\x87";

    fn run(fixture: &mut Fixture, key: &str, ttl: &str, payload: &[u8], options: &str) -> (String, Vec<String>) {
        let mut words = vec![&b"RESTORE"[..], key.as_bytes(), ttl.as_bytes(), payload];
        words.extend(options.split_whitespace().map(str::as_bytes));
        let (reply, log) = fixture.run_bytes(restore, &words);
        (String::from_utf8(reply).unwrap().trim_end().to_owned(), log)
    }

    /// Redis 8.2.3 answered so, case for case.
    #[test]
    fn error_precedence_matches_redis() {
        let mut fixture = Fixture::new();
        fixture.reply(string::setnx, &["SETNX", "d", "v"]);
        let busy = "-BUSYKEY Target key name already exists.";
        let damaged = "-ERR DUMP payload version or checksum are wrong";
        for (key, ttl, payload, options, reply) in [
            ("d", "0", PAYLOAD, "", busy),
            ("d", "abc", b"bad", "", busy),
            ("d", "-1", b"bad", "", busy),
            ("d", "abc", b"bad", "foo", "-ERR syntax error"),
            ("d", "0", b"bad", "REPLACE", damaged),
            ("f", "-1", PAYLOAD, "ABSTTL", "-ERR Invalid TTL value, must be >= 0"),
            ("f", "x", PAYLOAD, "", "-ERR value is not an integer or out of range"),
            ("f", "5000", b"bad", "", damaged),
            ("h", "0", PAYLOAD, "FREQ 5 IDLETIME 5", "-ERR syntax error"),
            ("h", "0", PAYLOAD, "IDLETIME 5 FREQ 5", "-ERR syntax error"),
            ("h", "0", PAYLOAD, "IDLETIME", "-ERR syntax error"),
            ("h", "0", PAYLOAD, "IDLETIME -1", "-ERR Invalid IDLETIME value, must be >= 0"),
            ("h", "0", PAYLOAD, "IDLETIME x", "-ERR value is not an integer or out of range"),
            ("h", "0", PAYLOAD, "FREQ -1", "-ERR Invalid FREQ value, must be >= 0 and <= 255"),
            ("h", "0", PAYLOAD, "FREQ 256", "-ERR Invalid FREQ value, must be >= 0 and <= 255"),
        ] {
            assert_eq!(run(&mut fixture, key, ttl, payload, options), (reply.into(), vec![]), "{key} {ttl} {options}");
        }
    }

    #[test]
    fn a_restore_is_recorded_by_its_outcome() {
        let mut fixture = Fixture::new();
        let mut check = |key: &str, ttl: &str, options: &str, log: &[&str]| {
            let (reply, records) = run(&mut fixture, key, ttl, PAYLOAD, options);
            let fronts = records.iter().map(|record| record.split(' ').take(3).collect::<Vec<_>>().join(" "));
            assert_eq!(reply, "+OK");
            assert_eq!(fronts.collect::<Vec<_>>(), log, "{key} {ttl} {options}");
            assert!(records.iter().all(|record| record.starts_with("DEL") || record.ends_with(" REPLACE ABSTTL")));
        };
        check("e", "0", "", &["RESTORE e 0"]);
        check("e", "5000", "replace", &["RESTORE e 1005000"]);
        check("e", "2000000", "REPLACE ABSTTL", &["RESTORE e 2000000"]);
        check("e", "0", "REPLACE ABSTTL", &["RESTORE e 0"]);
        check("e", "1000000", "REPLACE ABSTTL", &["DEL e"]);
        check("e", "1000000", "ABSTTL", &[]);
        // C11: the sum is beyond 64 bits. Redis's wraps around, so the key is gone at once.
        check("e", "9223372036854775807", "", &[]);
        check("e", "9223372036854775807", "ABSTTL", &["RESTORE e 9223372036854775807"]);
        assert_eq!(fixture.reply(string::get, &["GET", "e"]), "$1 v ");
        assert_eq!(fixture.reply(expire::pexpiretime, &["PEXPIRETIME", "e"]), ":9223372036854775807 ");
    }

    #[test]
    fn idle_time_and_frequency_are_restored_where_they_fit_the_policy() {
        let mut fixture = Fixture::new();
        run(&mut fixture, "i", "0", PAYLOAD, "IDLETIME 5");
        assert_eq!(fixture.reply(object::idletime, &["OBJECT", "IDLETIME", "i"]), ":5 ");
        run(&mut fixture, "i", "0", PAYLOAD, "IDLETIME 9223372036854775807 REPLACE");
        assert_eq!(fixture.reply(object::idletime, &["OBJECT", "IDLETIME", "i"]), ":16777214 ");
        run(&mut fixture, "i", "0", PAYLOAD, "FREQ 9 REPLACE");
        assert_eq!(fixture.reply(object::idletime, &["OBJECT", "IDLETIME", "i"]), ":0 ");
        fixture.settings.access = AccessPolicy::Lfu { log_factor: 10, decay_minutes: 1 };
        run(&mut fixture, "i", "0", PAYLOAD, "FREQ 9 REPLACE");
        assert_eq!(fixture.reply(object::freq, &["OBJECT", "FREQ", "i"]), ":9 ");
        run(&mut fixture, "i", "0", PAYLOAD, "IDLETIME 9 REPLACE");
        assert_eq!(fixture.reply(object::freq, &["OBJECT", "FREQ", "i"]), ":5 ");
    }

    #[test]
    fn dump_and_restore_round_trip() {
        let mut fixture = Fixture::new();
        assert_eq!(fixture.reply(dump, &["DUMP", "nokey"]), "$-1 ");
        for (name, value) in [("n", "12"), ("s", "text"), ("l", "0123456789".repeat(50).as_str())] {
            fixture.reply(string::setnx, &["SETNX", name, value]);
            let (reply, log) = fixture.run_bytes(dump, &[b"DUMP", name.as_bytes()]);
            assert_eq!(log, Vec::<String>::new());
            let start = reply.iter().position(|byte| *byte == b'\n').unwrap() + 1;
            let payload = &reply[start..reply.len() - 2];
            run(&mut fixture, "copy", "0", payload, "REPLACE");
            let encodings = ["copy", name].map(|name| fixture.reply(object::encoding, &["OBJECT", "ENCODING", name]));
            assert_eq!(fixture.reply(string::get, &["GET", "copy"]), format!("${} {value} ", value.len()));
            assert_eq!(encodings[0], encodings[1]);
        }
    }
}
