//! SCAN: incremental iteration over a database.
//!
//! ```text
//! cursor:  [ position in the slot's table (up to 25 bits) ][ slot (14) ]
//! ```
//!
//! Slots are walked in order and the buckets of a slot's table in reverse-binary order, which keeps its place over any growth or
//! shrinking. So a key that is there from the first call to the last is returned at least once; one that comes or goes in
//! between may or may not be, and one may be returned twice. Slots without a key are skipped by the group, so a step through a
//! sparse database is short.
//!
//! With a storage engine, keys come in the order of their hashes, and the position is the next 39 bits of a hash.

pub(super) mod found;
pub(super) mod options;

use crate::context::Context;
use crate::scan::options::ScanOptions;
use simurgh_keyspace::cold::{ListedKey, LoadError, Need, ScanPlace};
use simurgh_keyspace::shard::Layout;
use simurgh_protocol::number::parse_i64;
use simurgh_protocol::{Args, CommandError, Reply};
use simurgh_values::primitives::key_hash::SLOTS;

/// Bits of the cursor that hold the slot.
const SLOT_BITS: u32 = SLOTS.trailing_zeros();

/// How far a step has come.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum WalkProgress {
    /// The call is done.
    Done,
    /// The shard is done, others follow.
    NextShard,
    /// Enough for one step.
    Paused,
}

/// The options of SCAN.
#[derive(Debug)]
struct KeyScanOptions {
    common: ScanOptions,
    type_name: Option<Vec<u8>>,
}

impl KeyScanOptions {
    fn parse(args: &Args<'_>) -> Result<Self, CommandError> {
        let mut type_name = None;
        let common = ScanOptions::parse(args, 2, |index| match args.get(index + 1) {
            Some(name) if args.is(index, "TYPE") => {
                type_name = Some(name.to_vec());
                Ok(2)
            }
            Some(_) | None => ScanOptions::without_values(args, index),
        })?;
        Ok(Self { common, type_name })
    }

    fn wants(&self, listed: ListedKey<'_>) -> bool {
        self.type_name.as_ref().is_none_or(|name| listed.type_name.as_bytes().eq_ignore_ascii_case(name))
            && self.common.wants(listed.key)
    }
}

/// `SCAN cursor [MATCH pattern] [COUNT count] [TYPE type]`: the next cursor, 0 at the end, and some keys.
pub fn scan(cx: &mut Context<'_>, args: &Args<'_>) -> Result<(), CommandError> {
    let mut call = ScanCall::begin(args, cx.reply)?;
    while call.step(cx, u64::MAX) != WalkProgress::Done {}
    call.failure.take().map_or(Ok(()), Err)?;
    call.finish(cx.reply);
    Ok(())
}

/// The slot in which a call with this cursor begins: its shard is the first that it needs.
#[must_use]
pub fn first_slot(cursor: &[u8]) -> Option<usize> {
    parse_cursor(cursor).map(|cursor| cursor as usize & (SLOTS - 1))
}

/// A call of SCAN under way. It can be taken in steps, each of which needs one shard; between two of them keys may come and go
/// as they may between two calls.
#[derive(Debug)]
pub struct ScanCall {
    options: KeyScanOptions,
    slot: usize,
    position: u64,
    seen: u64,
    /// The next cursor stands before the keys and is known after them.
    found: Reply,
    count: usize,
    /// The read of a storage engine that has failed.
    failure: Option<LoadError>,
}

impl ScanCall {
    /// Reads the request.
    ///
    /// # Errors
    /// What is wrong with it.
    pub fn begin(args: &Args<'_>, reply: &Reply) -> Result<Self, CommandError> {
        let cursor = parse_cursor(args.at(1)).ok_or(CommandError::InvalidCursor)?;
        let (slot, position) = (cursor as usize & (SLOTS - 1), cursor >> SLOT_BITS);
        Ok(Self {
            options: KeyScanOptions::parse(args)?,
            slot,
            position,
            seen: 0,
            found: reply.for_part(),
            count: 0,
            failure: None,
        })
    }

    /// The shard that the next step needs.
    #[must_use]
    pub fn shard(&self, layout: &Layout) -> usize {
        layout.shard_of_slot(self.slot)
    }

    /// Continues within one shard until `limit` more keys were seen.
    pub fn step(&mut self, cx: &mut Context<'_>, limit: u64) -> WalkProgress {
        let (now_ms, mut expired) = (cx.expiry_clock(), Vec::new());
        let until = self.options.common.count.min(self.seen.saturating_add(limit));
        let shard = cx.shards.shard(cx.layout.shard_of_slot(self.slot));
        let database = shard.database(cx.database);
        let end = database.slots().end;
        while self.slot < end && self.seen < until {
            let (from, wanted) = (ScanPlace { slot: self.slot, position: self.position }, until - self.seen);
            let next = database.scan_step(from, end - 1, wanted as usize, |listed| {
                self.seen += 1;
                if shard.hidden.has_key(listed.key) {
                    return;
                }
                if listed.expires_at.is_some_and(|at| at <= now_ms) {
                    expired.push(listed.key.to_vec());
                } else if self.options.wants(listed) && cx.effects.may_list(listed.key) {
                    self.found.bulk(listed.key);
                    self.count += 1;
                }
            });
            match next {
                Ok(next) => (self.slot, self.position) = (next.slot, next.position),
                Err(error) => (self.slot, self.failure) = (SLOTS, Some(error)),
            }
        }
        if cx.expires_unnamed_keys() {
            cx.effects.ungroup();
            for key in &expired {
                let key = cx.key(key);
                // The timer removes a key that cannot be read now.
                if cx.load(&key, Need::Head).is_ok() {
                    cx.peek_stored(&key);
                }
            }
        }
        if self.slot >= SLOTS || self.seen >= self.options.common.count {
            WalkProgress::Done
        } else if self.slot >= end {
            WalkProgress::NextShard
        } else {
            WalkProgress::Paused
        }
    }

    /// Writes the reply.
    pub fn finish(self, reply: &mut Reply) {
        if let Some(error) = self.failure {
            return CommandError::from(error).reply(reply);
        }
        let next = if self.slot >= SLOTS { 0 } else { self.position << SLOT_BITS | self.slot as u64 };
        reply.array(2);
        reply.bulk(itoa::Buffer::new().format(next).as_bytes());
        reply.array(self.count);
        reply.append(&self.found);
    }
}

/// Reads a cursor as Redis does: an unsigned number as C's `strtoull` takes one, blanks and a sign in front included.
/// A NUL ends the text, as it does there.
pub(crate) fn parse_cursor(text: &[u8]) -> Option<u64> {
    let text = text.split(|byte| *byte == 0).next().unwrap_or(text);
    if let Some(number) = parse_i64(text) {
        return u64::try_from(number).ok();
    }
    let blanks = text.iter().take_while(|byte| byte.is_ascii_whitespace() || **byte == 0x0b).count();
    let (negative, digits) = match &text[blanks..] {
        [b'-', rest @ ..] => (true, rest),
        [b'+', rest @ ..] => (false, rest),
        rest => (false, rest),
    };
    if digits.is_empty() || !digits.iter().all(u8::is_ascii_digit) {
        return None;
    }
    let number: u64 = std::str::from_utf8(digits).ok()?.parse().ok()?;
    Some(if negative { number.wrapping_neg() } else { number })
}

#[cfg(test)]
mod tests;
