//! Which keys some records change. A read of any other key does not depend on those records.

use simurgh_protocol::Args;
use simurgh_protocol::command::{Command, CommandTraits, ShardNeed, each_key, has_unsure_keys, resolve};
use simurgh_storage::KeyHasher;
use simurgh_storage::aof::record::{self, Parsed, RecordLimits};

/// What records may change.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RecordReach {
    /// Only the keys that they name.
    NamedKeys,
    /// Any time series too, because a rule may link it with one of those keys.
    Partners,
    /// Keys of any name.
    AnyKey,
}

/// Passes on the hashes of the keys that whole records name, in whatever database. Annotations may stand between them.
pub fn each_changed_key(mut bytes: &[u8], hasher: &KeyHasher, with: &mut dyn FnMut(u64)) -> RecordReach {
    let (mut reach, mut ranges) = (RecordReach::NamedKeys, Vec::new());
    while !bytes.is_empty() {
        if bytes.starts_with(b"#") {
            let Some(end) = bytes.iter().position(|byte| *byte == b'\n') else { return RecordReach::AnyKey };
            bytes = &bytes[end + 1..];
            continue;
        }
        ranges.clear();
        let Parsed::Complete { length } = record::parse(bytes, &RecordLimits::default(), &mut ranges) else {
            return RecordReach::AnyKey;
        };
        let args = Args::new(bytes, &ranges);
        let is_framing = ["SELECT", "MULTI", "EXEC"].iter().any(|name| args.is(0, name));
        if !args.get(0).is_some_and(record::changes_nothing) && !is_framing {
            match resolve(&args).ok().filter(|command| each_hash(*command, &args, hasher, with)) {
                Some(command) if command.has(CommandTraits::REACHES_PARTNERS) => reach = RecordReach::Partners,
                Some(_) => {}
                None => return RecordReach::AnyKey,
            }
        }
        bytes = &bytes[length..];
    }
    reach
}

/// Passes on the hash of each key that a command names. Returns false if the command does not go by such names.
pub(super) fn each_hash(command: Command, args: &Args<'_>, hasher: &KeyHasher, with: &mut dyn FnMut(u64)) -> bool {
    let spec = command.spec();
    if command.has(CommandTraits::FORMS_KEYS) {
        // No key spec finds the destination of SORT, but it is one of the words.
        (1..args.len()).for_each(|at| with(hasher.key(args.at(at)).hash));
        return true;
    }
    if spec.shards != ShardNeed::Keys || command.has(CommandTraits::WALKS_KEYSPACE) || has_unsure_keys(spec, args) {
        return false;
    }
    let mut has_key = false;
    let found = each_key(spec, args, |key| {
        has_key = true;
        with(hasher.key(args.at(key.index)).hash);
    });
    found.is_ok() && has_key
}

#[test]
fn a_record_with_a_repeated_keyword_may_change_any_key() {
    let reach_of = |request: &str| {
        let words = request.split(' ').map(|word| format!("${}\r\n{word}\r\n", word.len()));
        let record = format!("*{}\r\n{}", words.clone().count(), String::from_iter(words));
        each_changed_key(record.as_bytes(), &KeyHasher::for_mode(1, false), &mut |_| {})
    };
    assert_eq!(reach_of("GEORADIUS g 1 1 10 km STORE a"), RecordReach::NamedKeys);
    assert_eq!(reach_of("GEORADIUS g 1 1 10 km STORE a STORE b"), RecordReach::AnyKey);
}
