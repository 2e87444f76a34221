//! The loader of time series: any pieces are safe, and a series that loads can be saved and loaded again.
#![no_main]

use libfuzzer_sys::fuzz_target;
use simurgh_protocol::config::{Config, ConfigValues};
use simurgh_storage::KeyHasher;
use simurgh_storage::rdb::crc64::crc64;
use simurgh_storage::rdb::dump::{dump_loaded, restore};
use simurgh_storage::rdb::string::STRING_BYTES_MAX;
use simurgh_storage::rdb::value::{LoadOptions, LoadedValue};
use std::sync::LazyLock;

/// The type byte of a module's value, and the id of `TSDB-TYPE` up to its version.
const FRONT: &[u8] = b"\x07\x81\x4d\x20\xc1\xf9\x36\x0f\x10";

/// The end of the pieces, and RDB version 10.
const TAIL: &[u8] = &[0, 10, 0];

static SETTINGS: LazyLock<Config> = LazyLock::new(|| ConfigValues::default().config());
static HASHER: LazyLock<KeyHasher> = LazyLock::new(|| KeyHasher::new(1));

fuzz_target!(|pieces: &[u8]| (0..=9).for_each(|version| check(version, pieces)));

fn check(version: u8, pieces: &[u8]) {
    let loading = LoadOptions { packing: &SETTINGS.packing, hasher: &HASHER, string_bytes_max: STRING_BYTES_MAX };
    let mut payload = [FRONT, &[version], pieces, TAIL].concat();
    let sum = crc64(0, &payload);
    payload.extend_from_slice(&sum.to_le_bytes());
    let Ok(LoadedValue::Collection(value)) = restore(&payload, &loading) else { return };
    let (mut first, mut second) = (Vec::new(), Vec::new());
    dump_loaded(&mut first, LoadedValue::Collection(value));
    dump_loaded(&mut second, restore(&first, &loading).expect("our own payload"));
    assert_eq!(first, second);
}
