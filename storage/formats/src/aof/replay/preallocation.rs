//! Reads preallocated room (`aof/preallocation.rs`). Room at the end of a file is ignored; it becomes content once another
//! server has appended after it.

use super::{DamageReason, Replay, Sealed};
use crate::aof::preallocation::{self, RoomLine};

impl Sealed {
    /// Where the unverified tail begins: after the last seal, or after room that another server has appended to.
    pub(super) fn tail(&self) -> u64 {
        if self.streaming { self.end } else { self.summed }
    }
}

impl Replay {
    /// Reads on over a line of it, up to `end`. Nothing of it counts yet.
    pub(super) fn take_room(&mut self, kind: RoomLine, end: usize) {
        if self.transaction.is_some() {
            return self.damage_at(self.scan, DamageReason::Hole);
        }
        if self.seals.is_none() {
            self.scan = end;
            return self.close_unit();
        }
        let begin = self.room.map_or(self.offset_of(self.scan), |(begin, _)| begin);
        self.room = Some((begin, kind));
        self.scan = end;
    }

    /// Handles bytes that follow room. After complete room, another server has appended, and the room becomes content.
    /// Otherwise data is missing.
    pub(super) fn leave_room(&mut self) -> bool {
        let Some((begin, kind)) = self.room.take() else { return true };
        if kind == RoomLine::Last && !self.is_strange() {
            self.accept_units(begin);
        }
        let is_passed = kind == RoomLine::Last && self.accepted == begin;
        if is_passed {
            let end = self.offset_of(self.scan);
            if let Some(sealed) = &mut self.seals {
                let from = (sealed.summed - self.buffer_offset) as usize;
                sealed.running.absorb(&self.buffer[from..self.scan]);
                sealed.summed = end;
            }
            self.accepted = end;
        } else {
            self.damage_at((begin - self.buffer_offset) as usize, DamageReason::Hole);
        }
        is_passed
    }

    /// Where room begins that reaches to the end of the file.
    pub(super) fn room_at_end(&self) -> Option<u64> {
        let (begin, _) = self.room?;
        preallocation::is_cut_line(&self.buffer[self.scan..]).then_some(begin)
    }
}
