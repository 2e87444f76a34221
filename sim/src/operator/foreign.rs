//! Data folders as Redis and Valkey leave them. The bytes are made here, not by the server's own writers; the manifests have
//! the form that Redis 7.0.15, Redis 8.2.3 and Valkey 9.1.2 wrote when they were stopped during a rewrite.

use std::ops::Range;

use simurgh_protocol::resp::encode_command;

use super::data::{self, DATABASES, KEYS};
use crate::random::SeededRandom;

/// The most writes in one file: few enough for every length in a snapshot to fit one byte.
const WRITES_MAX: usize = 20;
const PREFIX: &str = "appendonlydir/appendonly.aof";

/// A data folder.
#[derive(Debug, Default)]
pub struct ForeignFolder {
    /// Paths and contents.
    pub files: Vec<(String, Vec<u8>)>,
    /// It holds the writes below this number.
    pub writes: usize,
    /// They are in `dump.rdb`, and there is no append-only file.
    pub is_snapshot: bool,
}

impl ForeignFolder {
    /// Draws a folder.
    pub fn draw(random: &mut SeededRandom) -> Self {
        let mut folder = Self::default();
        let magic = *random.pick(&["REDIS0010", "REDIS0012", "REDIS0012", "VALKEY080"]);
        let first = folder.more(random);
        match random.below(6) {
            0 => {
                folder.files.push(("dump.rdb".into(), snapshot(magic, &first)));
                folder.is_snapshot = true;
            }
            // Before Redis 7 the append-only file was a single one.
            1 => folder.files.push(("appendonly.aof".into(), records(first))),
            kind => {
                let (format, base) = if kind == 2 { ("aof", records(first)) } else { ("rdb", snapshot(magic, &first)) };
                folder.files.push((format!("{PREFIX}.1.base.{format}"), base));
                let increments = folder.add_increments(random, magic == "REDIS0012");
                let manifest = format!("file appendonly.aof.1.base.{format} seq 1 type b\n{increments}");
                folder.files.push((format!("{PREFIX}.manifest"), manifest.into_bytes()));
            }
        }
        folder
    }

    /// The writes of the next file, which may be none.
    fn more(&mut self, random: &mut SeededRandom) -> Range<usize> {
        let first = self.writes;
        self.writes += if random.chance(4) { 0 } else { random.index(WRITES_MAX) };
        first..self.writes
    }

    /// Adds an increment, and one more for each rewrite that did not finish. Returns their lines of the manifest.
    fn add_increments(&mut self, random: &mut SeededRandom, has_offsets: bool) -> String {
        let (count, was_killed) = (*random.pick(&[1, 2, 2, 3]), random.chance(3));
        let was_idle = random.chance(3);
        let mut lines = String::new();
        for sequence in 1..=count {
            let writes = if was_idle { self.writes..self.writes } else { self.more(random) };
            let mut bytes = records(writes.clone());
            lines += &format!("file appendonly.aof.{sequence}.incr.aof seq {sequence} type i");
            // Without replicas the offset of Redis 8 counts commands, not bytes.
            if has_offsets {
                lines += &format!(" startoffset {}", writes.start);
            }
            if sequence == count && was_killed {
                let torn = records(writes.end..writes.end + 1);
                bytes.extend_from_slice(&torn[..random.index(torn.len())]);
            } else if sequence == count && has_offsets {
                lines += &format!(" endoffset {}", writes.end);
            }
            lines.push('\n');
            self.files.push((format!("{PREFIX}.{sequence}.incr.aof"), bytes));
        }
        lines
    }
}

fn records(writes: Range<usize>) -> Vec<u8> {
    let mut bytes = Vec::new();
    for request in writes.flat_map(data::requests) {
        let words: Vec<&[u8]> = request.split(' ').map(str::as_bytes).collect();
        encode_command(&mut bytes, words.into_iter());
    }
    bytes
}

/// An RDB file of strings, as with `rdbchecksum no`.
fn snapshot(magic: &str, writes: &Range<usize>) -> Vec<u8> {
    const SELECT: u8 = 0xfe;
    const STRING: u8 = 0;
    const END: u8 = 0xff;
    let mut bytes = magic.as_bytes().to_vec();
    for database in DATABASES {
        bytes.extend([SELECT, database]);
        for key in KEYS {
            let own = writes.clone().filter(|number| data::place(*number) == (database, key));
            let value: String = own.map(data::text).collect();
            if value.is_empty() {
                continue;
            }
            bytes.push(STRING);
            for text in [key, &value] {
                bytes.push(u8::try_from(text.len()).expect("a short text"));
                bytes.extend_from_slice(text.as_bytes());
            }
        }
    }
    bytes.push(END);
    bytes.extend([0; 8]);
    bytes
}
