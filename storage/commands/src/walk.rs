//! Commands that walk through a whole database, in steps: KEYS and SCAN. A step needs one shard and sees a bounded
//! number of keys, so that other clients are served between steps.
//!
//! A KEYS in steps is not atomic. A key that is there from its beginning to its end is returned once; one that comes,
//! goes or is renamed meanwhile may or may not be. Small databases are walked in one go (see [`KEYS_AT_ONCE`]).

use crate::context::Context;
use crate::scan;
use simurgh_keyspace::cold::{LoadError, ScanPlace};
use simurgh_keyspace::entries::WalkPlace;
use simurgh_keyspace::shard::{Layout, Shards};
use simurgh_protocol::command::DataCommand;
use simurgh_protocol::glob::Glob;
use simurgh_protocol::knobs::Knob;
use simurgh_protocol::{Args, CommandError, Reply};
use simurgh_values::primitives::key_hash::SLOTS;

/// Up to this many keys, KEYS runs atomically with every shard held, in about a millisecond.
pub const KEYS_AT_ONCE: usize = 8192;

/// How far a step has come.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum WalkProgress {
    /// The command is done.
    Done,
    /// The shard is done, others follow.
    NextShard,
    /// Enough for one step.
    Paused,
}

/// A command that walks.
#[derive(Debug)]
pub enum Walk {
    /// KEYS with more keys than are answered at once.
    Keys(KeysWalk),
    /// SCAN.
    Scan(scan::ScanCall),
}

impl Walk {
    /// The shards that a request needs at first where those are fewer than its row says.
    #[must_use]
    pub fn first_shard(command: DataCommand, args: &Args<'_>, layout: &Layout) -> Option<usize> {
        let slot = if command == DataCommand::Scan { scan::first_slot(args.get(1)?)? } else { return None };
        Some(layout.shard_of_slot(slot))
    }

    /// Begins a walk if the request needs one. An invalid request gets none, and its handler reports the error.
    pub fn begin(
        command: DataCommand,
        args: &Args<'_>,
        (database, layout): (usize, &Layout),
        reply: &Reply,
        shards: &mut dyn Shards,
    ) -> Option<Self> {
        if command == DataCommand::Scan {
            return scan::ScanCall::begin(args, reply).ok().map(Self::Scan);
        }
        let is_large = command == DataCommand::Keys && {
            let count: usize =
                (0..layout.shards).map(|index| shards.shard(index).database(database).counts_at_most().keys).sum();
            count > Knob::KeysAtOnce.or(KEYS_AT_ONCE)
        };
        is_large.then(|| Self::Keys(KeysWalk::begin(args, reply)))
    }

    /// The shard that the next step needs.
    #[must_use]
    pub fn shard(&self, layout: &Layout) -> usize {
        layout.shard_of_slot(match self {
            Self::Keys(keys) => keys.place.slot,
            Self::Scan(call) => call.slot(),
        })
    }

    /// Continues within one shard until `limit` more keys were seen.
    pub fn step(&mut self, cx: &mut Context<'_>, limit: u64) -> WalkProgress {
        match self {
            Self::Keys(keys) => keys.step(cx, limit),
            Self::Scan(call) => call.step(cx, limit),
        }
    }

    /// Writes the reply.
    pub fn finish(self, reply: &mut Reply) {
        match self {
            Self::Keys(keys) => keys.finish(reply),
            Self::Scan(call) => call.finish(reply),
        }
    }
}

/// A KEYS under way.
#[derive(Debug)]
pub struct KeysWalk {
    pattern: Glob,
    place: WalkPlace,
    /// With a storage engine: the position in the place's slot, and the read that has failed.
    position: u64,
    failure: Option<LoadError>,
    found: Reply,
    count: usize,
}

impl KeysWalk {
    fn begin(args: &Args<'_>, reply: &Reply) -> Self {
        let (pattern, found) = (Glob::new(args.at(1)), reply.for_part());
        Self { pattern, place: WalkPlace::default(), position: 0, failure: None, found, count: 0 }
    }

    fn step(&mut self, cx: &mut Context<'_>, limit: u64) -> WalkProgress {
        let clock = cx.expiry_clock();
        let shard = cx.shards.shard(cx.layout.shard_of_slot(self.place.slot));
        let database = shard.database(cx.database);
        let mut see = |key: &[u8], expires_at: Option<i64>| {
            if expires_at.is_none_or(|at| at > clock) && self.pattern.matches(key) && !shard.hidden.has_key(key) {
                self.found.bulk(key);
                self.count += 1;
            }
        };
        if database.has_engine() {
            let from = ScanPlace { slot: self.place.slot, position: self.position };
            match database.list(from, database.slots().end - 1, limit as usize, |it| see(it.key, it.expires_at)) {
                Ok(next) => (self.place.slot, self.position) = (next.slot, next.position),
                Err(error) => (self.place.slot, self.failure) = (SLOTS, Some(error)),
            }
        } else {
            // A table is taken whole, and so no key twice.
            self.place =
                database.entries.for_each_from(self.place, limit as usize, |it| see(it.key(), it.expires_at()));
        }
        if self.place.slot < database.slots().end {
            return WalkProgress::Paused;
        }
        if self.place.slot >= SLOTS { WalkProgress::Done } else { WalkProgress::NextShard }
    }

    fn finish(self, reply: &mut Reply) {
        if let Some(error) = self.failure {
            return CommandError::from(error).reply(reply);
        }
        reply.array(self.count);
        reply.append(&self.found);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::fixture::Fixture;
    use crate::{generic, keyspace, string};
    use std::collections::BTreeSet;

    fn filled(count: usize) -> Fixture {
        let mut fixture = Fixture::new();
        for index in 0..count {
            fixture.reply(string::setnx, &["SETNX", &format!("k{index}"), "v"]);
        }
        fixture
    }

    fn words(reply: &[u8]) -> Vec<String> {
        String::from_utf8_lossy(reply).split("\r\n").filter(|word| word.starts_with('k')).map(str::to_owned).collect()
    }

    /// The keys that a walk of `pattern` answers when `between` happens between its steps, each of which sees `limit` keys.
    fn walk(fixture: &mut Fixture, pattern: &str, limit: u64, mut between: impl FnMut(&mut Fixture)) -> Vec<String> {
        let range = |start, length| simurgh_protocol::resp::Range { start, length };
        let line = format!("KEYS{pattern}");
        let ranges = [range(0, 4), range(4, pattern.len() as u32)];
        let mut keys = KeysWalk::begin(&Args::new(line.as_bytes(), &ranges), &Reply::default());
        let mut step = WalkProgress::Paused;
        while step != WalkProgress::Done {
            step = fixture.with(|cx| keys.step(cx, limit));
            between(fixture);
        }
        let mut reply = Reply::new(simurgh_protocol::resp::Protocol::Resp2);
        keys.finish(&mut reply);
        let found = words(reply.bytes());
        assert!(reply.bytes().starts_with(format!("*{}\r\n", found.len()).as_bytes()));
        found
    }

    #[test]
    fn keys_gives_the_same_reply_at_any_step_size() {
        let mut fixture = filled(3000);
        for limit in [1, 7, 1000, u64::MAX] {
            let mut found = walk(&mut fixture, "k*7", limit, |_| {});
            found.sort();
            let mut at_once = words(fixture.reply(keyspace::keys, &["KEYS", "k*7"]).replace(' ', "\r\n").as_bytes());
            at_once.sort();
            assert_eq!(found, at_once);
            assert_eq!(found.len(), 300);
        }
    }

    #[test]
    fn keys_that_stay_are_answered_once_whatever_comes_and_goes() {
        let mut fixture = filled(2000);
        let mut round = 0;
        let found = walk(&mut fixture, "k*", 20, |fixture| {
            // The even ones go, as many others come, and tables grow and shrink.
            for _ in 0..40 {
                fixture.reply(generic::del, &["DEL", &format!("k{}", round * 2 % 2000)]);
                fixture.reply(string::setnx, &["SETNX", &format!("knew{round}"), "v"]);
                round += 1;
            }
        });
        let distinct: BTreeSet<&String> = found.iter().collect();
        assert_eq!(distinct.len(), found.len(), "no key twice");
        for index in (1..2000).step_by(2) {
            assert!(distinct.contains(&format!("k{index}")), "k{index} was there all the time");
        }
    }
}
