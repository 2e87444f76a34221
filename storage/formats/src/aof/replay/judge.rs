//! Decides, at the end of a file, which bytes after the last valid seal count. `replay.rs` states the rules.

use super::{AofDamage, Replay, ReplayProgress, Sealed};
use crate::aof::tail::{SealSearch, missing_sector, unfinished_sector};
use crate::aof::verdict::{AofEnd, DamageReason, ReplayError, TruncatedTail};
use crate::aof::{mark, preallocation, seal};

/// Whether the tail of a file is what another server appended to ours, and no group that lost sectors: it begins with SELECT, as Redis does
/// after each start, and its last record is whole, where a group of ours would have its seal. What it holds counts, zeros or not.
fn is_appended(tail: &[u8], sealed: &Sealed) -> bool {
    begins_with_select(tail) && sealed.units.last().is_some_and(|unit| unit.end == sealed.summed + tail.len() as u64)
}

fn begins_with_select(tail: &[u8]) -> bool {
    // A timestamp may come first.
    let first = if tail.starts_with(b"#") { memchr::memchr(b'\n', tail).map_or(0, |feed| feed + 1) } else { 0 };
    tail[first..].starts_with(b"*2\r\n$6\r\nSELECT\r\n")
}

/// Where the first bytes that never reached the disk stand in a tail without a seal.
fn first_hole(tail: &[u8], offset: u64, is_vouched: bool) -> Option<u64> {
    // Redis may have appended for days after our orderly stop. Among so many sectors, some end in a value's zero or line feed.
    let may_be_foreign = is_vouched && begins_with_select(tail);
    let unfinished = if may_be_foreign { None } else { unfinished_sector(tail, offset) };
    missing_sector(tail, offset).into_iter().chain(unfinished).min()
}

impl Replay {
    /// The file has no more bytes: decides about its tail. Records of it that count come from [`Replay::next_record`] then.
    pub fn finish(&mut self) -> Result<AofEnd, ReplayError> {
        self.look_again = 0;
        while self.step() == ReplayProgress::Advanced {}
        self.finished = true;
        if let Some(error) = self.misplaced {
            return Err(error);
        }
        if self.damage.is_none() {
            self.examine_tail();
        }
        let cause = match self.damage.take() {
            None => {
                if let Some(begin) = self.room_at_end() {
                    self.fed = begin;
                }
                self.accept_units(self.fed);
                (self.accepted, DamageReason::EndsEarly)
            }
            Some(damage) => self.judge(damage)?,
        };
        self.held.records.truncate(self.held.ready);
        self.end(cause)
    }

    /// Takes the whole units that end at `limit` or before into what counts.
    pub(super) fn accept_units(&mut self, limit: u64) {
        let Some(sealed) = self.seals.as_mut().filter(|_| !self.options.needs_seal) else { return };
        let from = (sealed.summed - self.buffer_offset) as usize;
        let to = (limit - self.buffer_offset) as usize;
        let tail = &self.buffer[from..to];
        let is_whole = sealed.streaming || limit == self.fed && is_appended(tail, sealed);
        let hole = if is_whole { None } else { first_hole(tail, sealed.summed, self.is_vouched) };
        let limit = hole.unwrap_or(limit);
        if let Some(unit) = sealed.units.iter().rev().find(|unit| unit.end <= limit) {
            let to = (unit.end - self.buffer_offset) as usize;
            sealed.running.absorb(&self.buffer[from..to]);
            sealed.summed = unit.end;
            self.accepted = unit.end;
            self.held.ready = unit.records;
            sealed.units.clear();
        }
    }

    /// Whether the bytes after the last seal are something that no server writes there.
    pub(super) fn is_strange(&self) -> bool {
        self.seals.as_ref().is_some_and(|sealed| !sealed.streaming && sealed.unknown_annotation.is_some())
    }

    /// Checks the bytes after the last seal again, at the end of a file that showed no damage.
    fn examine_tail(&mut self) {
        let Some(sealed) = &self.seals else { return };
        if sealed.streaming {
            return;
        }
        let from = (sealed.tail() - self.buffer_offset) as usize;
        let mut search = SealSearch::new(sealed.last.position());
        search.feed(&self.buffer[from..]);
        let reason = if search.found {
            DamageReason::SwallowedSeal
        } else if sealed.unknown_annotation.is_some() {
            DamageReason::UnknownAnnotation
        } else if !self.cut_line_fits(sealed) {
            DamageReason::DamagedLine
        } else {
            return;
        };
        self.damage_at(from, reason);
    }

    /// Whether an annotation that the end of the file cut can be one of those that stand here.
    fn cut_line_fits(&self, sealed: &Sealed) -> bool {
        let line = &self.buffer[self.scan..];
        // Zeros at the end of the file are bytes that never arrived.
        let line = &line[..line.iter().rposition(|&byte| byte != 0).map_or(0, |last| last + 1)];
        if !line.starts_with(b"#")
            || seal::is_cut_timestamp(line)
            || mark::is_cut_mark(line)
            || self.room.is_some() && preallocation::is_cut_line(line)
        {
            return true;
        }
        let summed = (sealed.summed - self.buffer_offset) as usize;
        let mut running = sealed.running;
        running.absorb(&self.buffer[summed..self.scan]);
        self.transaction.is_none() && seal::agrees_with(line, running.position(), running.chain())
    }

    /// Decides, at the end of a damaged file, whether to truncate or refuse. Returns the damage's offset and reason.
    fn judge(&mut self, damage: AofDamage) -> Result<(u64, DamageReason), ReplayError> {
        let AofDamage { offset, reason, zeros_only, search } = damage;
        let torn = match (&self.seals, &search) {
            (Some(sealed), Some(search)) => !search.synced_past && !sealed.streaming,
            (Some(_) | None, _) => zeros_only,
        };
        if !torn {
            return Err(ReplayError::Damaged { offset, reason, keep: self.accepted });
        }
        if zeros_only && !search.is_some_and(|search| search.found) && !self.is_strange() {
            self.accept_units(offset);
            return Ok((offset, DamageReason::EndsEarly));
        }
        Ok((offset, reason))
    }

    fn end(&mut self, (offset, reason): (u64, DamageReason)) -> Result<AofEnd, ReplayError> {
        let keep = self.accepted;
        let dropped = self.fed - keep;
        if dropped > 0 && !self.options.load_truncated {
            return Err(ReplayError::Truncated { offset, reason, keep });
        }
        let waiting = (self.held.ready - self.held.next) as u64;
        let sealed = self.sealed().0;
        Ok(AofEnd {
            keep,
            sealed,
            vouched: self.is_vouched && sealed == keep,
            synced: self.marks.first().map_or(keep, |(_, end)| keep.min(*end)),
            cut: (dropped > 0).then_some(TruncatedTail { offset, reason, dropped }),
            sealer: self.seals.as_ref().map(|sealed| sealed.running),
            records: self.held.count + waiting,
            seals: self.seal_count,
            has_timestamps: self.has_timestamps,
        })
    }
}
