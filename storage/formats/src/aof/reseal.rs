//! Gives the records of sound increments new seals, so that they can follow other records than they did.

use super::mark::StreamMark;
use super::record::{self, Parsed, RecordLimits};
use super::seal::{self, Annotation, AnnotationLine, Sealer, first_line};

/// The record or the line at the front of `bytes`, if it is whole. A line comes with its meaning.
fn first_item(bytes: &[u8]) -> Option<(&[u8], Option<Annotation>)> {
    if bytes.starts_with(b"#") {
        let AnnotationLine::Whole(line) = first_line(bytes, true) else { return None };
        return Some((line, Some(seal::parse(line))));
    }
    let Parsed::Complete { length } = record::parse(bytes, &RecordLimits::default(), &mut Vec::new()) else {
        return None;
    };
    Some((&bytes[..length], None))
}

/// The first mark in `front`, which is the front of an increment.
#[must_use]
pub fn first_mark(mut front: &[u8]) -> Option<StreamMark> {
    loop {
        let (item, annotation) = first_item(front)?;
        if let Some(Annotation::Mark(mark, _)) = annotation {
            return Some(mark);
        }
        front = &front[item.len()..];
    }
}

/// Writes one increment anew. It checks no checksum, so its input must have been checked.
#[derive(Debug)]
pub struct Resealer {
    sealer: Sealer,
    is_sealed: bool,
}

impl Resealer {
    /// Appends the start line of an increment that goes on from `start`.
    pub fn begin(start: Sealer, out: &mut Vec<u8>) -> Self {
        start.write_start(out);
        Self { sealer: start, is_sealed: true }
    }

    /// Appends the whole records and lines at the front of `piece`, and returns their length there.
    pub fn copy(&mut self, piece: &[u8], out: &mut Vec<u8>) -> usize {
        let mut used = 0;
        while let Some((item, annotation)) = first_item(&piece[used..]) {
            match annotation {
                Some(Annotation::Seal(_)) => self.seal(out),
                Some(Annotation::Start(_) | Annotation::Room(_)) => {}
                None
                | Some(Annotation::Timestamp | Annotation::Mark(..) | Annotation::Damaged | Annotation::Unknown) => {
                    self.sealer.absorb(item);
                    self.is_sealed = false;
                    out.extend_from_slice(item);
                }
            }
            used += item.len();
        }
        used
    }

    /// Seals the last group, and returns where the next increment goes on.
    pub fn finish(mut self, out: &mut Vec<u8>) -> Sealer {
        self.seal(out);
        self.sealer
    }

    fn seal(&mut self, out: &mut Vec<u8>) {
        if !std::mem::replace(&mut self.is_sealed, true) {
            self.sealer.write_seal(out, self.sealer.position());
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::aof::groups::{read_groups, sealer_after};

    /// Its argument looks like a seal.
    const RECORD: &[u8] = b"*1\r\n$8\r\n\r\n#SUM:1\r\n";

    /// An increment with two groups of two records.
    fn increment(mut sealer: Sealer) -> Vec<u8> {
        let mut file = Vec::new();
        sealer.write_start(&mut file);
        for offset in [10, 20] {
            let mut group = RECORD.repeat(2);
            StreamMark { offset, replicated: None }.write(&mut group, false);
            sealer.seal(&mut group, u64::MAX);
            file.extend(group);
        }
        file
    }

    #[test]
    fn every_front_of_an_increment_becomes_a_sound_one_that_goes_on_from_another_place() {
        let file = increment(Sealer::new(500, 7));
        assert_eq!(first_mark(&file).map(|mark| mark.offset), Some(10));
        for length in 0..=file.len() {
            let mut out = Vec::new();
            let mut resealer = Resealer::begin(Sealer::new(3, 9), &mut out);
            let used = resealer.copy(&file[..length / 2], &mut out);
            resealer.copy(&file[used..length], &mut out);
            assert_eq!(Some(resealer.finish(&mut out)), sealer_after(&out));
            let groups = read_groups(&out, None);
            let records = memchr::memmem::find_iter(&file[..length], RECORD).count();
            assert_eq!((groups.length, groups.changes), (out.len(), RECORD.repeat(records)), "{length}");
            assert_eq!(out == increment(Sealer::new(3, 9)), length >= memchr::memrchr(b'#', &file).unwrap());
        }
    }
}
