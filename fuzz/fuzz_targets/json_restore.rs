//! The loader of JSON documents: any pieces are safe, and a document that loads dumps to a payload that restores to the same.
#![no_main]

use libfuzzer_sys::fuzz_target;
use simurgh_protocol::config::{Config, ConfigValues};
use simurgh_storage::KeyHasher;
use simurgh_storage::rdb::crc64::crc64;
use simurgh_storage::rdb::dump::{dump_loaded, restore};
use simurgh_storage::rdb::string::STRING_BYTES_MAX;
use simurgh_storage::rdb::value::LoadOptions;
use std::sync::LazyLock;

/// The type byte of a module's value, and the id of `ReJSON-RL` without the low byte of its version.
const FRONT: &[u8] = b"\x07\x81\x45\xe2\x52\x38\xdf\x91\x2c";

/// The end of the pieces, and RDB version 10.
const TAIL: &[u8] = &[0, 10, 0];

static SETTINGS: LazyLock<Config> = LazyLock::new(|| ConfigValues::default().config());
static HASHER: LazyLock<KeyHasher> = LazyLock::new(|| KeyHasher::new(1));

fuzz_target!(|pieces: &[u8]| (0..=4).for_each(|version| check(version, pieces)));

fn check(version: u8, pieces: &[u8]) {
    let loading = LoadOptions { packing: &SETTINGS.packing, hasher: &HASHER, string_bytes_max: STRING_BYTES_MAX };
    let mut payload = [FRONT, &[version], pieces, TAIL].concat();
    let sum = crc64(0, &payload);
    payload.extend_from_slice(&sum.to_le_bytes());
    let Ok(value) = restore(&payload, &loading) else { return };
    let (mut first, mut second) = (Vec::new(), Vec::new());
    dump_loaded(&mut first, value);
    dump_loaded(&mut second, restore(&first, &loading).expect("our own payload"));
    assert_eq!(first, second);
}
