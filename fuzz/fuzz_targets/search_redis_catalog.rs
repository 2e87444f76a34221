//! The index definitions and dictionaries in a file of Redis: any pieces are safe, and what loads reloads in our own form.
#![no_main]

use libfuzzer_sys::fuzz_target;
use simurgh_fuzz::assert_reloads;
use simurgh_protocol::config::{Config, ConfigValues};
use simurgh_search::{Catalog, DICTIONARIES_AUX, INDEXES_AUX};
use simurgh_storage::KeyHasher;
use simurgh_storage::rdb::read::{RdbItem, RdbReader};
use simurgh_storage::rdb::string::STRING_BYTES_MAX;
use simurgh_storage::rdb::value::LoadOptions;
use std::sync::LazyLock;

static SETTINGS: LazyLock<Config> = LazyLock::new(|| ConfigValues::default().config());
static HASHER: LazyLock<KeyHasher> = LazyLock::new(|| KeyHasher::new(1));

fuzz_target!(|file: &[u8]| {
    let loading = LoadOptions { packing: &SETTINGS.packing, hasher: &HASHER, string_bytes_max: STRING_BYTES_MAX };
    let (mut reader, mut catalog) = (RdbReader::default(), Catalog::default());
    reader.feed(file);
    while let Ok(Some(item)) = reader.next_item(&loading) {
        let loaded = match item {
            RdbItem::ModuleAux(data) if data.is_of(INDEXES_AUX) => {
                data.read(|input| catalog.load_redis_indexes(input, data.module.version()))
            }
            RdbItem::ModuleAux(data) if data.is_of(DICTIONARIES_AUX) => {
                data.read(|input| catalog.load_redis_dictionaries(input))
            }
            _ => None,
        };
        catalog = loaded.map_or(catalog, |loaded| loaded.catalog);
    }
    assert_reloads(&catalog);
});
