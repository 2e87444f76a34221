//! Reads sealed groups from the middle of an increment that may still be growing.

use super::mark::StreamMark;
use super::record::{self, Parsed, RecordLimits};
use super::seal::{self, Annotation, AnnotationLine, Sealer, first_line};
use simurgh_protocol::Args;

/// Consecutive groups whose checksums are right.
#[derive(Debug, Default)]
pub struct SealedGroups {
    /// Their records, without SELECT.
    pub changes: Vec<u8>,
    /// Where the change stream stood after them.
    pub mark: Option<StreamMark>,
    /// Their length in the file.
    pub length: usize,
    /// Reading has stopped for want of bytes, and not at damage or at the room behind the last group.
    pub is_cut_short: bool,
}

/// The checksum's state after `bytes`, if those end with a seal or a start line.
#[must_use]
pub fn sealer_after(bytes: &[u8]) -> Option<Sealer> {
    let annotation = seal::parse(&bytes[memchr::memrchr(b'#', bytes)?..]);
    if let Annotation::Seal(seal) = annotation {
        return Some(Sealer::new(seal.position, seal.chain));
    }
    if let Annotation::Start(start) = annotation { Some(start) } else { None }
}

/// Reads up to the first group that is incomplete or damaged. `sealer` is the state before `bytes`; the front of a file needs none.
#[must_use]
pub fn read_groups(bytes: &[u8], mut sealer: Option<Sealer>) -> SealedGroups {
    let (mut groups, mut ranges) = (SealedGroups::default(), Vec::new());
    let (mut at, mut sealed_changes, mut mark) = (0, 0, None);
    loop {
        let rest = &bytes[at..];
        if !rest.starts_with(b"#") {
            ranges.clear();
            let parsed = record::parse(rest, &RecordLimits::default(), &mut ranges);
            groups.is_cut_short = matches!(parsed, Parsed::Incomplete { .. });
            let Parsed::Complete { length } = parsed else { break };
            if !Args::new(rest, &ranges).is(0, "SELECT") {
                groups.changes.extend_from_slice(&rest[..length]);
            }
            at += length;
            continue;
        }
        let line = first_line(rest, true);
        groups.is_cut_short = matches!(line, AnnotationLine::Unfinished);
        let AnnotationLine::Whole(line) = line else { break };
        match (seal::parse(line), &mut sealer) {
            (Annotation::Start(start), _) if at == groups.length => {
                (sealer, groups.length) = (Some(start), at + line.len())
            }
            (Annotation::Seal(seal), Some(sealer)) => {
                sealer.absorb(&bytes[groups.length..at]);
                if *sealer != Sealer::new(seal.position, seal.chain) {
                    break;
                }
                (groups.length, groups.mark, sealed_changes) = (at + line.len(), mark, groups.changes.len());
            }
            (Annotation::Mark(latest, _), _) => mark = Some(latest),
            (Annotation::Timestamp, _) => {}
            _ => break,
        }
        at += line.len();
    }
    groups.changes.truncate(sealed_changes);
    groups
}

/// The change stream up to the last mark of `sealed`, as far back as these groups hold it without a gap. [`read_groups`] has checked them.
#[must_use]
pub fn stream_in(mut sealed: &[u8]) -> Vec<u8> {
    let mut stream = Vec::with_capacity(sealed.len());
    let mut ranges = Vec::new();
    // The offset of the last mark, and the bytes of `stream` before it.
    let mut offset = None;
    let mut marked = 0;
    while !sealed.is_empty() {
        if !sealed.starts_with(b"#") {
            ranges.clear();
            let Parsed::Complete { length } = record::parse(sealed, &RecordLimits::default(), &mut ranges) else {
                return Vec::new();
            };
            stream.extend_from_slice(&sealed[..length]);
            sealed = &sealed[length..];
            continue;
        }
        let AnnotationLine::Whole(line) = first_line(sealed, true) else { return Vec::new() };
        sealed = &sealed[line.len()..];
        let Annotation::Mark(mark, is_same) = seal::parse(line) else { continue };
        if !is_same {
            stream.truncate(marked);
        }
        if mark.offset.checked_sub((stream.len() - marked) as u64) != offset {
            stream.drain(..marked);
        }
        offset = Some(mark.offset);
        marked = stream.len();
    }
    stream.truncate(marked);
    stream
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_stream_reaches_back_to_the_last_bytes_that_the_file_lacks() {
        const PING: &[u8] = b"*1\r\n$4\r\nPING\r\n";
        let replicated = Some((crate::lineage::ReplicationId::of([1; 3]), 0));
        let mut file = Vec::new();
        // Each row has the mark after one more PING, and the number of PINGs that are known to be the stream's end.
        for (offset, is_same, count) in
            [(14, true, 1), (14, false, 1), (28, true, 2), (99, false, 0), (113, true, 1), (200, true, 1)]
        {
            file.extend_from_slice(PING);
            StreamMark { offset, replicated }.write(&mut file, is_same);
            assert_eq!(stream_in(&file), PING.repeat(count), "at {offset}");
        }
    }

    #[test]
    fn a_cut_or_damaged_group_is_left_out() {
        const CHANGE: &[u8] = b"*2\r\n$3\r\nDEL\r\n$1\r\n#\r\n";
        let (mut sealer, mut file) = (Sealer::new(5, 7), Vec::new());
        sealer.write_start(&mut file);
        let [first, second] = [10, 20].map(|offset| {
            let mut group = [b"#TS:1\r\n*2\r\n$6\r\nSELECT\r\n$1\r\n3\r\n", CHANGE].concat();
            StreamMark { offset, replicated: None }.write(&mut group, false);
            sealer.seal(&mut group, 0);
            file.extend(group);
            file.len()
        });
        assert_eq!(read_groups(&file, None).changes, CHANGE.repeat(2));
        assert_eq!(read_groups(&file[first..], sealer_after(&file[..first])).mark.unwrap().offset, 20);
        for at in first..second {
            let mut damaged = file.clone();
            damaged[at] ^= 1;
            for groups in [read_groups(&damaged, None), read_groups(&file[..at], None)] {
                assert_eq!((&groups.changes[..], groups.length, groups.mark.unwrap().offset), (CHANGE, first, 10));
            }
        }
    }
}
