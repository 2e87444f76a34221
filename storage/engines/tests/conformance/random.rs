//! Random batches, removals, reads and reopenings, compared with a `BTreeMap`.

use crate::subject::{Map, Subject, apply_to_map, assert_holds, noise, remove_all, seeded, setting};
use bytes::Bytes;
use fastrand::Rng;
use simurgh_engines::{Batch, BatchBuilder, KEY_BYTES_MAX, KeyRange, Record, View};
use std::sync::Arc;

const HELD_VIEWS_MAX: usize = 4;

/// Draws from few bytes, so that keys repeat and are prefixes of each other.
fn key(rng: &mut Rng) -> Bytes {
    let mut key: Vec<u8> = (0..rng.usize(1..=4)).map(|_| rng.choice([0, 1, b'a', 0xff]).unwrap()).collect();
    if rng.usize(..20) == 0 {
        key.resize(KEY_BYTES_MAX, key[0]);
    }
    key.into()
}

fn batch(rng: &mut Rng) -> Batch {
    let mut batch = BatchBuilder::default();
    for _ in 0..rng.usize(..40) {
        let length = match rng.usize(..20) {
            0..5 => {
                batch.delete(key(rng));
                continue;
            }
            5 => 0,
            6 => rng.usize(..10_000),
            _ => rng.usize(..100),
        };
        batch.put(key(rng), noise(rng.usize(..), length));
    }
    batch.finish().unwrap()
}

fn check_reads(rng: &mut Rng, view: &dyn View, map: &Map) {
    for _ in 0..5 {
        let key = key(rng);
        assert_eq!(view.get(&key).unwrap().as_ref(), map.get(&key), "{key:?}");
    }
    let (start, end) = (key(rng), key(rng));
    let bytes_max = rng.choice([0, 100, 1000, usize::MAX]).unwrap();
    let mut expected: Vec<Record> = Vec::new();
    let mut rest = None;
    let mut bytes = 0;
    for (key, value) in map.iter().filter(|(key, _)| start <= *key && *key < &end) {
        bytes += key.len() + value.len();
        if bytes > bytes_max && !expected.is_empty() {
            rest = Some(KeyRange::new(key.clone(), end.clone()));
            break;
        }
        expected.push(Record { key: key.clone(), value: value.clone() });
    }
    let found = view.scan(&KeyRange::new(start.clone(), end.clone()), bytes_max).unwrap();
    assert_eq!((found.records, found.rest), (expected, rest), "{start:?} to {end:?} within {bytes_max}");
}

pub fn agrees_with_a_map(subject: &Subject) {
    let rng = &mut seeded();
    let mut engine = subject.open().unwrap();
    let mut map = Map::new();
    let mut held: Vec<(Arc<dyn View>, Map)> = Vec::new();
    for _ in 0..setting("ENGINES_STEPS", 100) {
        let batch = batch(rng);
        engine.apply(&batch).unwrap();
        apply_to_map(&mut map, &batch);
        match rng.usize(..25) {
            0 => {
                held.clear();
                drop(engine);
                engine = subject.open().unwrap();
                assert_holds(&*engine.view().unwrap(), &map);
            }
            1 => {
                let dead = KeyRange::new(key(rng), key(rng));
                remove_all(&*engine, &dead, 5000);
                map.retain(|key, _| !dead.contains(key));
            }
            _ => {}
        }
        if held.len() == HELD_VIEWS_MAX {
            held.swap_remove(rng.usize(..HELD_VIEWS_MAX));
        }
        held.push((engine.view().unwrap(), map.clone()));
        held.iter().for_each(|(view, map)| check_reads(rng, &**view, map));
    }
    assert_holds(&*engine.view().unwrap(), &map);
}
