//! The stored form: hostile input, and copies that later changes leave alone.

use crate::keyspace::Keyspace;
use simurgh_extension::{Extension, Frozen, LoadError, PieceWriter, ValueInput, ValueOutput};
use simurgh_series::SERIES;
use std::borrow::Cow;

/// Lengths as RDB writes them, in one byte or in nine.
#[derive(Default)]
struct Output(Vec<u8>);

impl ValueOutput for Output {
    fn length(&mut self, number: u64) {
        if number < 64 {
            return self.0.push(number as u8);
        }
        self.0.push(0x81);
        self.raw(&number.to_be_bytes());
    }

    fn string(&mut self, bytes: &[u8]) {
        self.length(bytes.len() as u64);
        self.raw(bytes);
    }

    fn raw(&mut self, bytes: &[u8]) {
        self.0.extend_from_slice(bytes);
    }
}

struct Input<'a>(&'a [u8]);

impl ValueInput for Input<'_> {
    fn length(&mut self) -> Result<u64, LoadError> {
        match self.raw(1)?[0] {
            0x81 => Ok(u64::from_be_bytes(self.raw(8)?.try_into().unwrap())),
            short => Ok(short.into()),
        }
    }

    fn string(&mut self) -> Result<Cow<'_, [u8]>, LoadError> {
        let length = self.length()?;
        self.raw(length as usize).map(Cow::Borrowed)
    }

    fn skip_string(&mut self) -> Result<(), LoadError> {
        self.string().map(drop)
    }

    fn raw(&mut self, count: usize) -> Result<&[u8], LoadError> {
        self.0.split_off(..count).ok_or(LoadError::Input)
    }

    fn remaining(&self) -> usize {
        self.0.len()
    }
}

pub fn save(mut frozen: Box<dyn Frozen>) -> Vec<u8> {
    let mut out = Output::default();
    while !frozen.write_some(&mut out) {}
    out.0
}

pub fn load(stored: &[u8]) -> Result<Box<dyn Extension>, LoadError> {
    (SERIES.load)(&mut Input(stored), 8)
}

fn filled(options: &str) -> Keyspace {
    let mut keyspace =
        Keyspace::with(&format!("TS.CREATE k {options};TS.CREATE d;TS.CREATERULE k d AGGREGATION twa 40"));
    for number in 0..24_u64 {
        keyspace.ask(&format!("TS.ADD k {} {}", number * number, number as f64 / 7.0));
    }
    keyspace
}

#[test]
fn a_frozen_series_keeps_its_samples() {
    let mut keyspace = filled("CHUNK_SIZE 48 DUPLICATE_POLICY LAST");
    let (frozen, digest) = (keyspace.value("k").freeze(), keyspace.value("k").digest());
    for request in ["TS.ADD k 529 0", "TS.ADD k 1000 1", "TS.ADD k 5 1", "TS.DEL k 100 200"] {
        keyspace.ask(request);
        assert_ne!(keyspace.value("k").digest(), digest);
    }
    assert_eq!(load(&save(frozen)).unwrap().digest(), digest);
}

#[test]
fn decimal_values_take_less_memory_than_in_redis() {
    const SAMPLES: usize = 10_000;
    let mut keyspace = Keyspace::with("TS.CREATE k");
    for number in 0..SAMPLES {
        keyspace.ask(&format!("TS.ADD k {} {}", number * 1000, 20.0 + (number % 37) as f64 / 10.0));
    }
    // Redis reports 75,176 bytes for these samples.
    let bytes = keyspace.value("k").bytes();
    assert!(bytes < 7 * SAMPLES, "{bytes}");
}

#[test]
fn a_digest_does_not_depend_on_the_borders_of_chunks() {
    let digests = ["48", "4096"].map(|size| {
        let mut keyspace = filled(&format!("RETENTION 300 CHUNK_SIZE {size}"));
        keyspace.ask("TS.ALTER k CHUNK_SIZE 64 RETENTION 0");
        keyspace.value("k").digest()
    });
    assert_eq!(digests[0], digests[1]);
}

#[test]
fn a_damaged_series_is_refused_or_can_be_used() {
    for options in ["CHUNK_SIZE 48 LABELS a b", "CHUNK_SIZE 128 UNCOMPRESSED"] {
        let mut keyspace = filled(options);
        let stored = save(keyspace.value("k").freeze());
        assert!((0..stored.len()).all(|length| load(&stored[..length]).is_err()));
        for (at, flipped) in (0..stored.len()).flat_map(|at| [(at, 1), (at, 0xff)]) {
            let mut damaged = stored.clone();
            damaged[at] ^= flipped;
            let Ok(series) = load(&damaged) else { continue };
            keyspace.values.insert(b"k".to_vec(), series);
            for request in ["TS.ADD k 600 1", "TS.ADD k 7 1", "TS.DEL k 500 +", "TS.REVRANGE k - + AGGREGATION twa 99"]
            {
                keyspace.ask(request);
            }
            let series = keyspace.value("k");
            assert_eq!(load(&save(series.freeze())).unwrap().digest(), series.digest(), "byte {at}");
        }
    }
}

/// Loads pieces that are written as words. `chunk` stands for the uncompressed sample 2.5 at 10.
fn load_words(version: u16, words: &str) -> Result<Box<dyn Extension>, LoadError> {
    let mut stored = Output::default();
    let mut out = PieceWriter(&mut stored);
    for word in words.split_whitespace() {
        match (word.parse(), word.parse()) {
            (Ok(number), _) => out.unsigned(number),
            (_, Ok(number)) => out.double(number),
            _ if word == "chunk" => out.string(&[10_u64.to_le_bytes(), 2.5_f64.to_le_bytes()].concat()),
            _ => out.string(word.as_bytes()),
        }
    }
    (SERIES.load)(&mut Input(&stored.0), version)
}

/// The layouts are those that RedisTimeSeries 1.12 loads, and that Redis 8.10 writes.
#[test]
fn every_version_keeps_samples_and_open_buckets() {
    let keys = ["sum", "min", "avg", "first"];
    for (version, settings, rules) in [
        (2, "0", "sum 50 3 0 2.5  min 50 1 0 0.0 2.5 flag  avg 50 4 0 2.5 1.0  first 50 6 0 2.5"),
        (3, "1 0", "sum 50 3 0 2.5 0  min 50 1 0 0.0 2.5 flag  avg 50 4 0 2.5 1.0  first 50 6 0 2.5 0"),
        (5, "1 0", "sum 50 3 0 2.5 0  min 50 1 0 0.0 2.5 flag  avg 50 4 0 2.5 1.0 0  first 50 6 0 2.5 0"),
        (6, "1 0", "sum 50 0 3 0 2.5 0  min 50 0 1 0 0.0 2.5  avg 50 0 4 0 2.5 1.0 0  first 50 0 6 0 2.5 0"),
        (7, "1 0", "sum 50 0 3 0 2.5  min 50 0 1 0 0.0 2.5  avg 50 0 4 0 2.5 1.0 0  first 50 0 6 0 2.5 0"),
        (
            9,
            "1 0 0 0.0",
            "sum 50 0 3 0 1 2.5  min 50 0 1 0 1 0.0 2.5  avg 50 0 4 0 1 2.5 1.0 0  first 50 0 6 0 1 2.5 0",
        ),
    ] {
        let links = keys.map(|key| format!(";TS.CREATE {key};TS.CREATERULE k {key} AGGREGATION last 1"));
        let mut keyspace = Keyspace::with(&format!("TS.CREATE k{}", links.concat()));
        let words = format!("k 0 48 1 10 2.5 1 {settings} 0 4 {rules} 1 10 1 16 chunk");
        keyspace.values.insert(b"k".into(), load_words(version, &words).unwrap());
        keyspace.ask("TS.MADD k 20 3.5 k 50 1");
        assert_eq!(keyspace.ask("TS.RANGE k - +"), "10 2.5 20 3.5 50 1");
        let closed = keys.map(|key| keyspace.ask(&format!("TS.RANGE {key} - +")));
        assert_eq!(closed, ["0 6", "0 2.5", "0 3", "0 2.5"], "version {version}");
    }
}

#[test]
fn the_first_versions_load_unless_they_have_rules() {
    for (version, front) in [(0, "k 0 360"), (1, "k 0 256 0")] {
        let mut keyspace = Keyspace::default();
        keyspace.values.insert(b"k".into(), load_words(version, &format!("{front} 0 0 2 10 2.5 20 3.5")).unwrap());
        assert_eq!(keyspace.ask("TS.RANGE k - +"), "10 2.5 20 3.5");
        assert!(load_words(version, &format!("{front} 0 1 sum 50 3 0 2.5 0")).is_err());
    }
}

#[test]
fn a_stored_bucket_without_samples_gives_its_destination_nothing() {
    for (version, rule) in [(8, "4 0 0.0 0.0 0"), (9, "3 0 0 0.0"), (9, "13 0 0 0.0 0 0.0 0 50 0 0 1 0 0")] {
        let mut keyspace = Keyspace::with("TS.CREATE k;TS.CREATE d;TS.CREATERULE k d AGGREGATION last 1");
        let words = format!("k 0 48 1 0 0.0 0 1 0 0 0.0 0 1 d 50 0 {rule} 0");
        keyspace.values.insert(b"k".into(), load_words(version, &words).unwrap());
        keyspace.ask("TS.MADD k 60 7 k 100 7");
        assert_eq!(keyspace.ask("TS.RANGE d - +"), "50 7", "{rule}");
    }
}
