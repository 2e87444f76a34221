//! The stored form: Redis's bytes, writing in steps, and hostile input.

use crate::keyspace::Keyspace;
use proptest::prelude::*;
use simurgh_extension::{Frozen, LoadError, ValueInput, ValueOutput};
use simurgh_json::{JSON, Json};
use std::any::Any;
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

pub fn freeze(keyspace: &Keyspace) -> Box<dyn Frozen> {
    keyspace.values[&b"k"[..]].as_ref().unwrap().freeze()
}

pub fn save(mut frozen: Box<dyn Frozen>) -> Vec<u8> {
    let mut out = Output::default();
    loop {
        let before = out.0.len();
        let is_done = frozen.write_some(&mut out);
        assert!(out.0.len() - before <= 64 * 1024);
        if is_done {
            return out.0;
        }
    }
}

/// The text of the loaded document.
pub fn load(stored: &[u8]) -> Result<String, LoadError> {
    load_version(stored, 3)
}

fn load_version(stored: &[u8], version: u16) -> Result<String, LoadError> {
    let mut input = Input(stored);
    let document: Box<dyn Any> = (JSON.load)(&mut input, version)?;
    Ok(String::from_utf8(document.downcast_ref::<Json>().unwrap().root().to_text()).unwrap())
}

fn stored(text: &[u8]) -> Vec<u8> {
    let mut out = Output(vec![5]);
    out.string(text);
    out.0
}

#[test]
fn the_bytes_are_those_of_redis() {
    // From a DUMP of RedisJSON 2.8.3, between the module's id and the end of its pieces.
    let dumped = b"\x05\x0f{\"a\":[1.5,\"x\"]}";
    assert_eq!(save(freeze(&Keyspace::with(r#"{"a": [1.5, "x"]}"#))), dumped);
    assert_eq!(load(dumped).unwrap(), r#"{"a":[1.5,"x"]}"#);
}

#[test]
fn the_older_versions_load() {
    let nodes = b"\x02\x20\x02\x01\x02\x81\0\0\0\0\0\0\0\x80\x05\x01a\x02\x10\x05\x011";
    assert_eq!(load_version(nodes, 0).unwrap(), r#"{"a":true}"#);
    assert_eq!(load_version(b"\x05\x03[1]\x02\x00", 2).unwrap(), "[1]");
    assert_eq!(load_version(b"\x05\x03[1]\x02\x01\x05\x01i", 2), Err(LoadError::Input));
}

#[test]
fn cbor_that_is_no_document_is_refused() {
    let nested = |depth| [vec![0x81; depth], vec![0]].concat();
    assert!(load_version(&stored(&nested(127)), 4).is_ok());
    for (fault, cbor) in [
        ("too deep", &nested(128)[..]),
        ("two values", b"\x01\x01"),
        ("a false count", b"\x9b\xff\xff\xff\xff\xff\xff\xff\xff\x01"),
        ("a name that is no text", b"\xa1\x01\x01"),
        ("no UTF-8", b"\x61\xff"),
        ("infinity", b"\xf9\x7c\x00"),
        ("NaN in a typed array", b"\xd8\x55\x44\xff\xff\xff\xff"),
        ("half an element", b"\xd8\x4d\x41\x00"),
    ] {
        assert_eq!(load_version(&stored(cbor), 4), Err(LoadError::Invalid), "{fault}");
    }
}

#[test]
fn a_large_document_is_written_in_steps_as_it_was_when_frozen() {
    let (string, numbers) = (r"é\u0001".repeat(20_000), vec!["123456789"; 9000].join(","));
    let text = format!(r#"{{"s":"{string}","a":[[{numbers}],"{string}"],"z":0}}"#);
    let mut keyspace = Keyspace::with(&text);
    let frozen = freeze(&keyspace);
    keyspace.run(&["JSON.STRAPPEND", "k", "s", "\"more\""]);
    keyspace.run(&["JSON.ARRPOP", "k", "a[0]", "5000"]);
    assert!(save(frozen) == stored(text.as_bytes()));
}

#[test]
fn what_is_no_document_is_refused() {
    for text in [&b""[..], b"1 2", b"\"\xff\"", b"[1e999]", b"\"\\ud800\"", &[b'['; 100_000]] {
        assert_eq!(load(&stored(text)), Err(LoadError::Invalid));
    }
    assert_eq!(load(b"\x02\x01"), Err(LoadError::Invalid));
    assert_eq!(load(b"\x05\x81\xff\xff\xff\xff\xff\xff\xff\xff1"), Err(LoadError::Input));
}

proptest! {
    #![proptest_config(crate::model::seeded(1000))]

    #[test]
    fn a_damaged_text_is_loaded_only_if_it_is_json(at in 0..50_usize, byte: u8) {
        let mut text = br#"{"a":[1.5,-20,1e3],"a":{"b":"\u00e9\n"},"c":[true,null]}"#.to_vec();
        text[at] = byte;
        let model = serde_json::from_slice::<serde_json::Value>(&text).ok();
        prop_assert_eq!(load(&stored(&text)).ok().map(|text| serde_json::from_str(&text).unwrap()), model);
    }
}
