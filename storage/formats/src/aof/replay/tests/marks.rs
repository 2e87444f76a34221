//! Tests of the change stream's offset in a file.

use crate::aof::mark::{SealedMark, StreamMark};
use crate::aof::replay::{Replay, ReplayOptions};
use crate::aof::seal::Sealer;
use crate::lineage::ReplicationId;

const RECORD: &[u8] = b"*2\r\n$4\r\nINCR\r\n$1\r\nn\r\n";

/// A file with one record in each group, and the file's length and the mark after each seal.
fn file(groups: &[bool]) -> (Vec<u8>, Vec<(usize, StreamMark)>) {
    let (mut bytes, mut ends, mut sealer) = (Vec::new(), Vec::new(), Sealer::new(0, 7));
    let mut mark = StreamMark { offset: 500, replicated: Some((ReplicationId::of([1, 2, 3]), 9)) };
    sealer.write_start(&mut bytes);
    for &is_same in groups {
        let mut group = [b"#TS:5\r\n", RECORD].concat();
        mark.offset += RECORD.len() as u64;
        mark.write(&mut group, is_same);
        sealer.seal(&mut group, 0);
        bytes.extend(group);
        ends.push((bytes.len(), mark));
    }
    (bytes, ends)
}

fn read(bytes: &[u8]) -> (u64, Option<SealedMark>) {
    let mut replay = Replay::new(ReplayOptions { backlog_bytes: 1000, ..ReplayOptions::default() });
    replay.feed(bytes);
    (replay.finish().unwrap().records, replay.into_mark())
}

#[test]
fn a_cut_file_keeps_its_whole_records_and_its_last_sealed_mark() {
    let (bytes, ends) = file(&[true; 3]);
    for length in ends[0].0..=bytes.len() {
        let (records, sealed) = read(&bytes[..length]);
        assert_eq!(records, memchr::memmem::find_iter(&bytes[..length], RECORD).count() as u64, "{length}");
        assert_eq!(sealed.unwrap().mark, ends.iter().rfind(|(end, _)| *end <= length).unwrap().1, "{length}");
    }
}

#[test]
fn a_file_that_needs_seals_ends_at_its_last_mark() {
    let (bytes, ends) = file(&[true; 3]);
    for length in ends[0].0..=bytes.len() {
        let mut replay = Replay::new(ReplayOptions { needs_seal: true, group_bytes_max: 1, ..Default::default() });
        replay.feed(&bytes[..length]);
        let (end, groups) = (replay.finish().unwrap(), ends.iter().filter(|(end, _)| *end <= length).count());
        assert_eq!((end.records, end.keep), (groups as u64, ends[groups - 1].0 as u64), "{length}");
    }
}

#[test]
fn the_backlog_reaches_back_to_the_last_group_that_differs_from_the_stream() {
    let (bytes, _) = file(&[true, true, false, true, true]);
    assert_eq!(read(&bytes).1.unwrap().backlog, RECORD.repeat(2));
}
