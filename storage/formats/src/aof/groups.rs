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
            let Parsed::Complete { length } = record::parse(rest, &RecordLimits::default(), &mut ranges) else { break };
            if !Args::new(rest, &ranges).is(0, "SELECT") {
                groups.changes.extend_from_slice(&rest[..length]);
            }
            at += length;
            continue;
        }
        let AnnotationLine::Whole(line) = first_line(rest, true) else { break };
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

#[cfg(test)]
mod tests {
    use super::*;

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
