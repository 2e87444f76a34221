//! Tests of preallocated room: truncated, corrupted, partly overwritten, and appended to by another server.

use super::*;
use crate::aof::preallocation;

#[test]
fn room_at_the_end_is_no_part_of_the_log() {
    let mut sample = sample(Some(1));
    let length = sample.bytes.len();
    let room = preallocation::lay_out(&mut sample.bytes, 0, 0, true);
    assert_eq!(room, sample.bytes.len() - length);
    for chunk in [1, 7, 64, 100_000] {
        for load_truncated in [true, false] {
            let options = ReplayOptions { load_truncated, ..ReplayOptions::default() };
            let (seen, end) = read_with(options, &sample.bytes, chunk);
            let end = end.unwrap();
            assert_eq!((seen, end.keep, end.cut), (sample.records.clone(), length as u64, None));
            assert_eq!((end.sealer, end.sealed), (Some(sample.sealer), length as u64));
        }
    }
    for cut in length + 64..sample.bytes.len() {
        let end = read(&sample.bytes[..cut]).1.unwrap();
        assert_eq!((end.keep, end.cut), (length as u64, None), "cut {cut}");
    }
    for (at, bytes) in flips(&sample.bytes).skip(length * 8).step_by(13) {
        let (seen, end) = read(&bytes);
        assert_eq!((seen.len(), end.unwrap().keep), (sample.records.len(), length as u64), "byte {at}");
    }
}

/// The next group, with any of its sectors missing: they show the room that was there.
#[test]
fn d2_a_group_torn_in_its_room_is_cut() {
    for size in [100, 700, 3000] {
        let mut sample = sample(Some(1));
        let length = sample.bytes.len();
        preallocation::lay_out(&mut sample.bytes, 0, 0, true);
        let mut group = Vec::new();
        for value in [&[b'v'; 50][..], &vec![b'w'; size], b"last"] {
            encode(&mut group, [&b"SET"[..], b"torn", value]);
        }
        sample.sealer.seal(&mut group, 0);
        let (end, sectors) = (length + group.len(), length / 512..(length + group.len()).div_ceil(512));
        for missing in 0..1_u32 << sectors.len().min(8) {
            let mut bytes = sample.bytes.clone();
            for at in length..end {
                let sector = at / 512 - sectors.start;
                if missing & (1 << sector) == 0 {
                    bytes[at] = group[at - length];
                }
            }
            let (seen, found) = read(&bytes);
            let found = found.unwrap();
            let whole = &group[..(found.keep as usize).saturating_sub(length)];
            assert_eq!(&bytes[length..][..whole.len()], whole, "{size}, missing {missing:b}: what is kept was written");
            assert_eq!(seen[..sample.records.len()], sample.records);
            assert!(missing > 0 || found.keep == end as u64 && found.cut.is_none());
            // A truncated file can be continued.
            let again = read(&bytes[..found.keep as usize]);
            assert_eq!((again.0, again.1.unwrap().cut), (seen, None));
        }
    }
}

/// A killed node leaves its room; another server goes on behind it, and then we do.
#[test]
fn another_server_may_append_after_our_room() {
    let mut sample = sample(Some(1));
    preallocation::lay_out(&mut sample.bytes, 0, 0, true);
    encode(&mut sample.bytes, [&b"SELECT"[..], b"0"]);
    encode(&mut sample.bytes, [&b"SET"[..], b"from", b"redis"]);
    let (seen, end) = read(&sample.bytes);
    let end = end.unwrap();
    assert_eq!((seen.len(), end.keep, end.cut), (sample.records.len() + 1, sample.bytes.len() as u64, None));
    let mut sealer = end.sealer.unwrap();
    assert_eq!(
        sealer.position() - sample.sealer.position(),
        (sample.bytes.len() - *sample.groups.last().unwrap()) as u64
    );
    sealer.write_seal(&mut sample.bytes, sealer.position());
    let mut group = Vec::new();
    encode(&mut group, [&b"SET"[..], b"ours", b"again"]);
    sealer.seal(&mut group, sealer.position());
    sample.bytes.extend_from_slice(&group);
    let (again, end) = read(&sample.bytes);
    assert_eq!((again.len(), end.unwrap().sealer), (seen.len() + 1, Some(sealer)));
    // A part of a record behind it is a torn tail.
    let mut torn = super::sample(Some(1)).bytes;
    let length = torn.len() as u64;
    preallocation::lay_out(&mut torn, 0, 0, true);
    torn.extend_from_slice(b"*2\r\n$6\r\nSEL");
    let end = read(&torn).1.unwrap();
    assert_eq!((end.keep, end.cut.is_some()), (length, true));
}

/// Bytes before a hole or before zeros belong to the torn group, and are dropped with it.
#[test]
fn nothing_is_kept_that_would_be_cut_when_it_is_read_again() {
    for rest in [&b"#\n#TS:17\r\n"[..], b"#ROOM\n#TS:17\r\n", b"*1\r\n$4\r\nPING\r\n\0"] {
        let mut sample = super::sample(Some(1));
        let length = sample.bytes.len() as u64;
        sample.bytes.extend_from_slice(b"#3\r\n");
        sample.bytes.extend_from_slice(rest);
        let end = read(&sample.bytes).1.unwrap();
        assert_eq!((end.keep, end.cut.is_some()), (length, true));
    }
}
