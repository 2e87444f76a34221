//! Picks the changes of some slots out of the change stream.
//!
//! MULTI and EXEC are dropped: no client sees the keys at the target before all changes are there.

use crate::replication::CommandSplitter;
use simurgh_protocol::command::{Categories, Command, CommandFlags, CommandTraits, Lookup, each_key, lookup};
use simurgh_protocol::{Args, HashSlot, SlotSet};

/// Reads a stream that begins with a SELECT.
#[derive(Debug)]
pub struct SlotFilter {
    slots: SlotSet,
    splitter: CommandSplitter,
    input: Vec<u8>,
    /// The stream's last SELECT, until a change follows it that is passed on.
    select: Vec<u8>,
}

impl SlotFilter {
    /// A filter for these slots.
    #[must_use]
    pub fn new(slots: SlotSet) -> Self {
        Self { slots, splitter: CommandSplitter::default(), input: Vec::new(), select: Vec::new() }
    }

    /// Takes the next bytes of the stream, and appends the slots' changes to `out`. The error ends the migration.
    pub fn pass(&mut self, bytes: &[u8], out: &mut Vec<u8>) -> Result<(), String> {
        self.input.extend_from_slice(bytes);
        let mut used = 0;
        while let Some(commands) = self.splitter.split(&self.input[used..]).map_err(|error| error.to_string())? {
            for (args, raw) in commands.iter() {
                if args.is(0, "SELECT") {
                    raw.clone_into(&mut self.select);
                } else if concerns(&self.slots, &args)? {
                    out.append(&mut self.select);
                    out.extend_from_slice(raw);
                }
            }
            used += commands.bytes.len();
        }
        self.input.drain(..used);
        Ok(())
    }
}

/// Whether the command can be one of a migration's changes. PFCOUNT is no write, but it stores its count in the key.
#[must_use]
pub fn may_change_keys(command: Command) -> bool {
    let spec = command.spec();
    spec.flags.contains(CommandFlags::WRITE)
        || (matches!(command, Command::Data(_)) && spec.traits.contains(CommandTraits::REPLICATED))
}

fn concerns(slots: &SlotSet, args: &Args<'_>) -> Result<bool, String> {
    let name = || args.at(0).escape_ascii().to_string().to_uppercase();
    let Lookup::Found(command) = lookup(args.at(0), args.get(1)) else {
        return Err("the change stream has a renamed command".to_owned());
    };
    if ["FLUSHALL", "FLUSHDB", "SWAPDB"].iter().any(|flush| args.is(0, flush)) {
        return Err(format!("{} ran at the source", name()));
    }
    if !may_change_keys(command) {
        return Ok(false);
    }
    let (mut has_ours, mut has_others) = (false, false);
    let found = each_key(command.spec(), args, |key| {
        let is_ours = slots.contains(HashSlot::of_key(args.at(key.index)));
        (has_ours, has_others) = (has_ours || is_ours, has_others || !is_ours);
    });
    if found.is_err() || (has_ours && has_others) {
        return Err(format!("{} used keys of these slots together with others", name()));
    }
    debug_assert!(
        has_ours || has_others || !command.spec().categories.contains(Categories::KEYSPACE),
        "a change of keys that it does not name ends the migration"
    );
    Ok(has_ours)
}

#[cfg(test)]
mod tests {
    use super::*;
    use simurgh_protocol::resp::encode_command;

    fn encoded(lines: &str) -> Vec<u8> {
        let mut bytes = Vec::new();
        for line in lines.split(';') {
            encode_command(&mut bytes, line.split(' ').map(str::as_bytes).collect::<Vec<_>>().into_iter());
        }
        bytes
    }

    fn filtered(lines: &str) -> Result<Vec<u8>, String> {
        let (mut filter, mut out) = (SlotFilter::new(HashSlot::of_key(b"a").into()), Vec::new());
        encoded(lines).chunks(5).try_for_each(|bytes| filter.pass(bytes, &mut out)).map(|()| out)
    }

    #[test]
    fn only_the_changes_of_the_slots_pass_with_their_database() {
        let stream = "SELECT 1;SET b 1;SELECT 2;MULTI;SET a 1;DEL b;EXEC;PING;PUBLISH a 1;FUNCTION FLUSH;RENAME a {a}2";
        assert_eq!(filtered(stream), Ok(encoded("SELECT 2;SET a 1;RENAME a {a}2")));
    }

    #[test]
    fn a_cached_count_is_a_change_and_a_message_is_not() {
        assert_eq!(filtered("SELECT 0;PFCOUNT b;SPUBLISH a 1;PFCOUNT a"), Ok(encoded("SELECT 0;PFCOUNT a")));
    }

    #[test]
    fn changes_that_cannot_be_parted_end_the_migration() {
        assert_eq!(filtered("flushdb"), Err("FLUSHDB ran at the source".to_owned()));
        assert!(filtered("RENAME a b").is_err());
    }
}
