//! Valkey's CLUSTERSCAN: one scan over the keys of all nodes, slot by slot.
//!
//! ```text
//! cursor:  fingerprint-{tag}-position
//! ```
//!
//! The tag hashes to the slot in which the scan goes on, so clients and admission route the cursor like a key. A position means
//! something only to the process with that fingerprint. Any other begins the slot again, so a failover or a migration repeats keys
//! and misses none.

use super::{parse_slot, view};
use simurgh_node::client::Client;
use simurgh_protocol::acl::ReadableKeys;
use simurgh_protocol::command::{Command, ServerCommand};
use simurgh_protocol::glob::Glob;
use simurgh_protocol::number::parse_i64;
use simurgh_protocol::{Args, CommandError, HashSlot, Reply};
use simurgh_storage::cold::{ListedKey, LoadError, ScanPlace};
use simurgh_storage::{Context, Shards, slot_for};
use std::sync::LazyLock;

const COUNT_DEFAULT: usize = 10;

/// A call holds all shards, so it sees about this many keys at most, whatever COUNT says.
const COUNT_MAX: usize = 8192;

const TAG_DIGITS: &[u8] = b"0123456789ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz";

/// For each slot, the first of the shortest tags that hash to it.
static TAGS: LazyLock<Vec<Tag>> = LazyLock::new(|| {
    let (mut tags, base) = (vec![Tag::default(); HashSlot::COUNT.into()], TAG_DIGITS.len());
    for length in 1..=3usize {
        for number in 0..base.pow(length as u32) {
            let digit = |place: usize| TAG_DIGITS[number / base.pow((length - 1).saturating_sub(place) as u32) % base];
            let tag = Tag { digits: std::array::from_fn(digit), length };
            let known = &mut tags[HashSlot::of_key(tag.bytes()).index()];
            if known.length == 0 {
                *known = tag;
            }
        }
    }
    tags
});

#[derive(Clone, Copy, Debug, Default)]
struct Tag {
    digits: [u8; 3],
    length: usize,
}

impl Tag {
    fn bytes(&self) -> &[u8] {
        &self.digits[..self.length]
    }
}

/// Where a scan goes on.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Cursor {
    slot: HashSlot,
    position: u64,
    /// Whether the cursor names the process that has made it.
    is_marked: bool,
}

impl Cursor {
    fn at_start_of(slot: HashSlot) -> Self {
        Self { slot, position: 0, is_marked: false }
    }

    /// `None` for `0`, which begins a scan.
    fn parse(text: &[u8], fingerprint: &str) -> Result<Option<Self>, CommandError> {
        if text == b"0" {
            return Ok(None);
        }
        let parts = || {
            let (mark, rest) = str::from_utf8(text).ok()?.split_once("-{")?;
            Some((mark, rest.split_once("}-")?.1.parse::<u64>().ok()?))
        };
        let (mark, position) = parts().ok_or(CommandError::Text("ERR Invalid cursor"))?;
        let is_marked = mark == fingerprint;
        Ok(Some(Self { slot: HashSlot::of_key(text), position: if is_marked { position } else { 0 }, is_marked }))
    }

    fn text(self, fingerprint: &str) -> String {
        let mark = if self.is_marked { fingerprint } else { "0" };
        format!("{mark}-{{{}}}-{}", TAGS[self.slot.index()].bytes().escape_ascii(), self.position)
    }
}

#[derive(Debug)]
struct ScanOptions<'a> {
    count: usize,
    pattern: Option<Glob>,
    /// The slot of all keys that the pattern can match.
    pattern_slot: Option<HashSlot>,
    type_name: Option<&'a [u8]>,
    slot: Option<HashSlot>,
    /// The keys that the user may read, if not all.
    readable: Option<ReadableKeys>,
}

impl<'a> ScanOptions<'a> {
    fn parse(args: &Args<'a>, readable: Option<ReadableKeys>) -> Result<Self, CommandError> {
        let mut options =
            Self { count: COUNT_DEFAULT, pattern: None, pattern_slot: None, type_name: None, slot: None, readable };
        for index in (2..args.len()).step_by(2) {
            let value = args.get(index + 1).ok_or(CommandError::Syntax)?;
            if args.is(index, "COUNT") {
                let count = usize::try_from(parse_i64(value).ok_or(CommandError::NotAnInteger)?).ok();
                options.count = count.filter(|count| *count > 0).ok_or(CommandError::Syntax)?.min(COUNT_MAX);
            } else if args.is(index, "MATCH") {
                (options.pattern, options.pattern_slot) = (Some(Glob::new(value)), HashSlot::of_pattern(value));
            } else if args.is(index, "TYPE") {
                options.type_name = Some(value);
            } else if !args.is(index, "SLOT") {
                return Err(CommandError::Syntax);
            } else if options.slot.replace(parse_slot(value)?).is_some() {
                return Err(CommandError::Text("ERR SLOT option can only be specified once"));
            }
        }
        Ok(options)
    }

    fn wants(&self, listed: ListedKey<'_>) -> bool {
        let has_type = |name| listed.type_name.as_bytes().eq_ignore_ascii_case(name);
        self.type_name.is_none_or(has_type)
            && self.pattern.as_ref().is_none_or(|glob| glob.matches(listed.key))
            && self.readable.as_ref().is_none_or(|readable| readable.contains(listed.key))
    }
}

/// The keys of one call.
struct FoundKeys {
    /// The next cursor stands before them, and is known after them.
    encoded: Reply,
    count: usize,
}

impl FoundKeys {
    /// Scans from `cursor` to the end of slot `last`, or until enough keys were seen. Returns where to go on within these slots.
    fn scan(
        &mut self,
        cx: &mut Context<'_>,
        options: &ScanOptions<'_>,
        cursor: Cursor,
        last: HashSlot,
    ) -> Result<Option<Cursor>, LoadError> {
        let (mut position, mut seen) = (cursor.position, 0);
        for slot in (cursor.slot.index()..=last.index()).map(HashSlot::wrapping) {
            let database = cx.shards.shard(cx.layout.shard_of_slot(slot_for(slot))).database(cx.database);
            let mut has_more = database.len_of_slot(slot_for(slot)) > 0;
            while has_more {
                if seen >= options.count {
                    return Ok(Some(Cursor { slot, position, is_marked: true }));
                }
                let from = ScanPlace { slot: slot_for(slot), position };
                let next = database.scan_step(from, from.slot, options.count - seen, |listed| {
                    seen += 1;
                    if listed.expires_at.is_none_or(|at| at > cx.now_ms) && options.wants(listed) {
                        self.encoded.bulk(listed.key);
                        self.count += 1;
                    }
                })?;
                (position, has_more) = (next.position, next.slot == from.slot);
            }
            position = 0;
        }
        Ok(None)
    }
}

/// The end of the run of slots from `first` on whose keys are all here. Keys that move one by one could slip past a scan, so it
/// must wait for such a slot.
fn last_whole_slot(client: &Client, first: HashSlot) -> Result<HashSlot, CommandError> {
    let routes = client.node.slots().routes().ok_or(CommandError::ClusterDown)?;
    let (ownership, owned) = (&routes.ownership, &routes.group().ok_or(CommandError::ClusterDown)?.slots);
    let mut whole = owned.without(&ownership.frozen).without(&ownership.open.keys().copied().collect());
    // A replica may get the deletion of keys that have moved before it learns of their new owner.
    if client.node.store().replication().is_replica() {
        whole = ownership.leaving.iter().fold(whole, |whole, leaving| whole.without(leaving));
    }
    let run = whole.ranges().find(|(from, to)| (*from..=*to).contains(&first));
    run.map(|(_, last)| last).ok_or_else(|| CommandError::Owned(format!("TRYAGAIN Slot {first} is being migrated")))
}

/// CLUSTERSCAN cursor \[MATCH pattern\] \[COUNT count\] \[TYPE type\] \[SLOT slot\].
pub fn clusterscan(client: &mut Client, args: &Args<'_>, shards: &mut dyn Shards) -> Result<(), CommandError> {
    view(client)?;
    let fingerprint = format!("{:x}", client.node.store().layout().hasher.hash(b"CLUSTERSCAN") >> 24 | 1);
    let command = Command::Server(ServerCommand::Clusterscan);
    let options = ScanOptions::parse(args, client.session.readable_keys(command, client.session.database))?;
    let cursor = Cursor::parse(args.at(1), &fingerprint)?;
    if cursor.zip(options.slot).is_some_and(|(cursor, slot)| cursor.slot != slot) {
        return Err(CommandError::Text("ERR Cursor slot mismatch with SLOT argument"));
    }
    let mut found = FoundKeys { encoded: client.reply.for_part(), count: 0 };
    let only = options.pattern_slot.or(options.slot);
    let next = match (cursor, only) {
        _ if options.slot.is_some_and(|slot| Some(slot) != only) => None,
        (None, _) => Some(Cursor::at_start_of(only.unwrap_or(HashSlot::wrapping(0)))),
        (Some(cursor), Some(only)) if cursor.slot != only => (cursor.slot < only).then(|| Cursor::at_start_of(only)),
        (Some(cursor), _) => {
            let last = last_whole_slot(client, cursor.slot)?;
            let last = only.unwrap_or(last);
            let behind = HashSlot::new(last.index() as u16 + 1).filter(|_| only.is_none()).map(Cursor::at_start_of);
            client.with_context(shards, None, |cx| found.scan(cx, &options, cursor, last))?.or(behind)
        }
    };
    client.reply.array(2);
    client.reply.bulk(next.map_or_else(|| "0".to_owned(), |next| next.text(&fingerprint)).as_bytes());
    client.reply.array(found.count);
    client.reply.append(&found.encoded);
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_cursor_hashes_to_its_slot_and_keeps_its_position_in_one_process_only() {
        for slot in HashSlot::all() {
            let cursor = Cursor { slot, position: 7, is_marked: true };
            let text = cursor.text("f1");
            assert_eq!(Cursor::parse(text.as_bytes(), "f1").unwrap(), Some(cursor));
            assert_eq!(Cursor::parse(text.as_bytes(), "f2").unwrap(), Some(Cursor::at_start_of(slot)));
        }
    }
}
