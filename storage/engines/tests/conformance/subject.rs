//! The engine under test, and the steps that most tests share.

use bytes::Bytes;
use fastrand::Rng;
use simurgh_engines::{
    Batch, BatchBuilder, Engine, EngineKind, EngineStatus, KeyRange, ModelDisk, Options, Result, View,
};
use std::collections::BTreeMap;
use std::path::Path;
use std::sync::Arc;
use tempfile::TempDir;

/// What an engine should hold.
pub type Map = BTreeMap<Bytes, Bytes>;

/// A folder that can be opened again and again.
pub enum Subject {
    Model(ModelDisk),
    OnDisk(EngineKind, TempDir),
}

impl Subject {
    pub fn model() -> Self {
        Self::Model(ModelDisk::default())
    }

    pub fn on_disk(kind: EngineKind) -> Self {
        Self::OnDisk(kind, scratch())
    }

    pub fn open(&self) -> Result<Arc<dyn Engine>> {
        match self {
            Self::Model(disk) => disk.open(),
            Self::OnDisk(kind, folder) => open(*kind, folder.path()),
        }
    }
}

pub fn scratch() -> TempDir {
    tempfile::tempdir().unwrap()
}

/// Opens with a small cache, so that reads reach the files.
pub fn open(kind: EngineKind, folder: &Path) -> Result<Arc<dyn Engine>> {
    simurgh_engines::open(kind, folder, &Options { cache_bytes: 256 << 10, ..Options::default() })
}

/// Reads a number from the environment.
pub fn setting(variable: &str, default: usize) -> usize {
    std::env::var(variable).map_or(default, |text| text.parse().unwrap())
}

/// Prints the seed, which a failed test shows.
pub fn seeded() -> Rng {
    let seed = setting("ENGINES_SEED", 1);
    println!("ENGINES_SEED={seed}");
    Rng::with_seed(seed as u64)
}

pub fn numbered_key(number: usize) -> Bytes {
    format!("key{number:06}").into()
}

/// Bytes that depend on the seed. The period is odd, so that blocks differ and one in the wrong place shows.
pub fn noise(seed: usize, length: usize) -> Bytes {
    let mut period = vec![0; length.min(4099)];
    Rng::with_seed(seed as u64).fill(&mut period);
    let mut bytes = period.repeat(length.div_ceil(4099));
    bytes.truncate(length);
    bytes.into()
}

/// Records with the keys 0 to `count`, whose values differ between versions.
pub fn numbered_records(count: usize, version: usize, value_bytes: usize) -> Map {
    (0..count).map(|number| (numbered_key(number), noise(version * count + number, value_bytes))).collect()
}

pub fn puts(records: &Map) -> Batch {
    let mut batch = BatchBuilder::default();
    for (key, value) in records {
        batch.put(key.clone(), value.clone());
    }
    batch.finish().unwrap()
}

pub fn apply_to_map(map: &mut Map, batch: &Batch) {
    for change in batch.changes() {
        match &change.value {
            Some(value) => map.insert(change.key.clone(), value.clone()),
            None => map.remove(&change.key),
        };
    }
}

/// Reads every record, in several scans.
pub fn contents(view: &dyn View) -> Result<Map> {
    let mut map = Map::new();
    let mut rest = Some(KeyRange::all());
    while let Some(range) = rest {
        let found = view.scan(&range, 16 << 10)?;
        for record in found.records {
            assert!(map.last_key_value().is_none_or(|(last, _)| *last < record.key), "a scan is out of order");
            map.insert(record.key, record.value);
        }
        rest = found.rest;
    }
    Ok(map)
}

/// Checks the view by scans and by a `get` of each key. Values are not printed, because they may be large.
#[track_caller]
pub fn assert_holds(view: &dyn View, expected: &Map) {
    let found = contents(view).unwrap();
    assert_eq!(found.keys().collect::<Vec<_>>(), expected.keys().collect::<Vec<_>>());
    for (key, value) in expected {
        assert!(found[key] == value, "a scan returned a wrong value for {key:?}");
        assert!(view.get(key).unwrap().as_ref() == Some(value), "get returned a wrong value for {key:?}");
    }
}

/// Removes a range to its end.
pub fn remove_all(engine: &dyn Engine, range: &KeyRange, bytes_max: usize) {
    let mut rest = Some(range.clone());
    while let Some(range) = rest {
        rest = engine.remove_range(&range, bytes_max).unwrap();
    }
}

/// Waits until the engine's merges have ended.
pub fn rest(engine: &dyn Engine) -> EngineStatus {
    loop {
        let status = engine.status();
        assert_eq!(status.merge_failure, None);
        if !status.is_merging {
            return status;
        }
        std::thread::sleep(std::time::Duration::from_millis(5));
    }
}
