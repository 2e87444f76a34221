//! The loader of vector sets: any pieces are safe, and a set that loads can be searched, changed, saved and loaded again.
#![no_main]

use libfuzzer_sys::fuzz_target;
use simurgh_protocol::config::{Config, ConfigValues};
use simurgh_storage::KeyHasher;
use simurgh_storage::CollectionKind;
use simurgh_storage::rdb::crc64::crc64;
use simurgh_storage::rdb::dump::{dump_loaded, restore};
use simurgh_storage::rdb::string::STRING_BYTES_MAX;
use simurgh_storage::rdb::value::{LoadOptions, LoadedValue};
use simurgh_vectors::{Query, VectorSet};
use std::sync::LazyLock;

/// The type byte of a module's value, and the id of `vectorset`.
const FRONT: &[u8] = b"\x07\x81\xbd\xe7\x2d\xa2\xbb\x1e\xb4\0";

/// The end of the pieces, and RDB version 10.
const TAIL: &[u8] = &[0, 10, 0];

static SETTINGS: LazyLock<Config> = LazyLock::new(|| ConfigValues::default().config());
static HASHER: LazyLock<KeyHasher> = LazyLock::new(|| KeyHasher::new(1));

fn search_and_change(set: &mut VectorSet) {
    let vector = vec![1.0; set.shape().dimension];
    let nearest = set.similar(&vector, &Query { count: 1, width: 1, ..Query::default() }).expect("it has no filter");
    let name = nearest.first().map(|element| element.name.to_vec()).unwrap_or_default();
    set.remove(&name);
    set.add(b"new", &vector, 8);
}

fuzz_target!(|pieces: &[u8]| {
    let loading = LoadOptions { packing: &SETTINGS.packing, hasher: &HASHER, string_bytes_max: STRING_BYTES_MAX };
    let mut payload = [FRONT, pieces, TAIL].concat();
    let sum = crc64(0, &payload);
    payload.extend_from_slice(&sum.to_le_bytes());
    let Ok(LoadedValue::Collection(mut value)) = restore(&payload, &loading) else { return };
    search_and_change(VectorSet::of_mut(&mut value).expect("the id says so"));
    let (mut first, mut second) = (Vec::new(), Vec::new());
    dump_loaded(&mut first, LoadedValue::Collection(value));
    dump_loaded(&mut second, restore(&first, &loading).expect("our own payload"));
    assert_eq!(first, second);
});
