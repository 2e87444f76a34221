//! Joins copies of increments across the places where a former primary has cut its log back.
//!
//! The increments before a cut end with writes that the group has not kept, and the next one begins a new chain of checksums. So
//! those writes are left out, and all later records get new seals. A file that is damaged, or that follows any other gap, stays as
//! it is, and the restore refuses it.
#![expect(clippy::disallowed_methods, reason = "a tool that reads and writes files, not a part of the node")]

use crate::check_aof::check_file;
use crate::folder::{PIECE_BYTES, cannot, read_front};
use anyhow::{Context as _, Result, ensure};
use simurgh_storage::aof::check::AofVerdict;
use simurgh_storage::aof::replay::PrecedingFile;
use simurgh_storage::aof::reseal::{Resealer, first_mark};
use simurgh_storage::aof::seal::Sealer;
use simurgh_store::persistence::cut_note::CutNote;
use std::fs::{self, File};
use std::io::{Read, Write};
use std::path::{Path, PathBuf};

/// In a group, only a timestamp and a SELECT precede an increment's first mark.
const FRONT_BYTES: u64 = 1024;

/// A private copy of one of the server's increments.
pub struct CopiedIncrement {
    pub sequence: u64,
    pub path: PathBuf,
    /// Where it begins.
    pub start: Sealer,
}

/// A cut, with the number of the increment that follows it.
struct Cut {
    note: CutNote,
    next_sequence: u64,
}

/// For each increment that follows a cut: its first position in the server's log, and in the joined one.
#[derive(Default)]
pub struct Splices(Vec<(u64, u64)>);

impl Splices {
    /// Rewrites the `increments`, which are consecutive, from the first one that a note cuts.
    pub fn make(increments: &mut [CopiedIncrement], notes: &[CutNote]) -> Result<Self> {
        let cuts = find_cuts(increments, notes)?;
        let mut splices = Self::default();
        let first = cuts.iter().map(|cut| cut.note.end.sequence).min().unwrap_or(u64::MAX);
        let mut rest = increments.iter_mut().skip_while(|increment| increment.sequence < first).peekable();
        let mut before = PrecedingFile::Unknown;
        let mut joined_end = None;
        while let Some(increment) = rest.next() {
            let follows_cut = cuts.iter().any(|cut| cut.next_sequence == increment.sequence);
            let report = check_file(&increment.path, if follows_cut { PrecedingFile::Unknown } else { before })?;
            let is_being_written = rest.peek().is_none() && matches!(report.verdict, AofVerdict::Torn(_));
            if report.verdict != AofVerdict::Sound && !is_being_written {
                break;
            }
            before = report.then;
            let start = joined_end.unwrap_or(increment.start);
            if follows_cut {
                splices.0.push((increment.start.position(), start.position()));
            }
            let length = cuts.iter().map(|cut| cut.bytes_kept_of(increment.sequence)).fold(report.keep, u64::min);
            joined_end = Some(reseal(&increment.path, length, start)?);
            increment.start = start;
        }
        Ok(splices)
    }

    /// Where a position of the server's log lies in the joined one.
    pub fn joined_position(&self, position: u64) -> u64 {
        let (passed, later) = self.0.split_at(self.0.partition_point(|(original, _)| *original <= position));
        let shifted = passed.last().map_or(position, |(original, joined)| joined + (position - original));
        later.first().map_or(shifted, |(_, joined)| shifted.min(*joined))
    }

    /// Where a position of the joined log lies in the server's.
    pub fn original_position(&self, position: u64) -> u64 {
        let passed = self.0.iter().rfind(|(_, joined)| *joined <= position);
        passed.map_or(position, |(original, joined)| original + (position - joined))
    }
}

impl Cut {
    fn bytes_kept_of(&self, sequence: u64) -> u64 {
        match self.note.end {
            end if sequence == end.sequence => end.byte,
            end if (end.sequence..self.next_sequence).contains(&sequence) => 0,
            _ => u64::MAX,
        }
    }
}

/// A note counts only if an increment begins exactly where it says. The node may have crashed before its cut took effect.
fn find_cuts(increments: &[CopiedIncrement], notes: &[CutNote]) -> Result<Vec<Cut>> {
    let mut cuts = Vec::new();
    for note in notes {
        let from_cut = increments.iter().skip_while(|increment| increment.sequence != note.end.sequence);
        for increment in from_cut.skip(1) {
            let front = read_front(&increment.path, FRONT_BYTES)?;
            if first_mark(&front).is_some_and(|mark| (mark.id(), mark.offset) == (Some(note.id), note.offset)) {
                cuts.push(Cut { note: *note, next_sequence: increment.sequence });
                break;
            }
        }
    }
    Ok(cuts)
}

/// Replaces the file by its first `length` bytes, sealed from `start` on. Returns where the next increment goes on.
fn reseal(path: &Path, length: u64, start: Sealer) -> Result<Sealer> {
    let mut source = File::open(path).with_context(|| cannot("read", path))?.take(length);
    fs::remove_file(path)?;
    let mut target = File::create_new(path).with_context(|| cannot("write", path))?;
    let mut input = Vec::new();
    let mut output = Vec::new();
    let mut resealer = Resealer::begin(start, &mut output);
    // A record of any size fits in the end, because the piece grows with what is left over.
    let mut wanted = PIECE_BYTES;
    while source.by_ref().take(wanted as u64).read_to_end(&mut input)? > 0 {
        let used = resealer.copy(&input, &mut output);
        input.drain(..used);
        wanted = PIECE_BYTES.max(input.len());
        target.write_all(&output).with_context(|| cannot("write", path))?;
        output.clear();
    }
    ensure!(input.is_empty(), "the note of a cut does not fit {}", path.display());
    let end = resealer.finish(&mut output);
    target.write_all(&output).with_context(|| cannot("write", path))?;
    Ok(end)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_position_among_dropped_writes_is_that_of_the_cut() {
        let splices = Splices(vec![(130, 100), (250, 200)]);
        let joined = [90, 100, 120, 130, 140, 240, 260].map(|position| splices.joined_position(position));
        assert_eq!(joined, [90, 100, 100, 100, 110, 200, 210]);
    }
}
