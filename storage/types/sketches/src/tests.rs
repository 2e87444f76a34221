//! What holds for all five types: their promises, exact saves, and loaders that survive any input.

use crate::bloom::{Bloom, BloomError, BloomSettings};
use crate::count_min::CountMin;
use crate::cuckoo::{Cuckoo, CuckooError, CuckooSettings, Growth};
use crate::tdigest::TDigest;
use crate::top_k::{TopK, TopKSettings};
use crate::{ChunkError, TooLarge};
use proptest::prelude::*;
use simurgh_extension::{Extension, ExtensionType, LoadError, ValueInput, ValueOutput};
use std::any::Any;
use std::borrow::Cow;
use std::hint::black_box;

const LIMIT: usize = 1 << 20;
const GROWTH: Growth = Growth { bytes: LIMIT, layers: 64 };

/// A stored form in which every length has eight bytes.
#[derive(Default)]
struct Output(Vec<u8>);

impl ValueOutput for Output {
    fn length(&mut self, number: u64) {
        self.raw(&number.to_le_bytes());
    }

    fn string(&mut self, bytes: &[u8]) {
        self.length(bytes.len() as u64);
        self.raw(bytes);
    }

    fn raw(&mut self, bytes: &[u8]) {
        self.0.extend(bytes);
    }
}

struct Input<'a>(&'a [u8]);

impl ValueInput for Input<'_> {
    fn length(&mut self) -> Result<u64, LoadError> {
        self.raw(8).map(crate::murmur::little_endian)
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

fn save(value: &dyn Extension) -> Vec<u8> {
    let mut out = Output::default();
    let mut frozen = value.freeze();
    while !frozen.write_some(&mut out) {}
    out.0
}

fn load(extension: &ExtensionType, stored: &[u8]) -> Result<Box<dyn Extension>, LoadError> {
    (extension.load)(&mut Input(stored), extension.form.written_version())
}

fn reload(value: &dyn Extension) -> Box<dyn Extension> {
    load(value.extension_type(), &save(value)).unwrap()
}

fn small(kind: usize) -> Box<dyn Extension> {
    match kind {
        0 => Box::new(Bloom::new(BloomSettings { capacity: 4, ..BloomSettings::default() }, LIMIT).unwrap()),
        1 => Box::new(Cuckoo::new(CuckooSettings { capacity: 8, ..CuckooSettings::default() }, LIMIT).unwrap()),
        2 => Box::new(CountMin::new(3, 2, LIMIT).unwrap()),
        3 => Box::new(TopK::new(TopKSettings { k: 3, width: 2, depth: 2, decay: 0.9 }, LIMIT).unwrap()),
        _ => Box::new(TDigest::new(2)),
    }
}

/// Changes and reads a value of any type. A refusal is as good as a success.
fn exercise(value: &mut dyn Extension, step: u8) {
    let item = &[step % 32, 0, 7][..usize::from(step % 4)];
    black_box(value.bytes());
    let value: &mut dyn Any = value;
    if let Some(filter) = value.downcast_mut::<Bloom>() {
        assert!(filter.add(item, LIMIT).is_err() || filter.contains(item));
    } else if let Some(filter) = value.downcast_mut::<Cuckoo>() {
        match step {
            0..160 => assert!(filter.add(item, GROWTH).is_err() || filter.count(item) > 0),
            160..250 => assert_eq!(filter.contains(item), filter.delete(item)),
            _ => filter.compact(),
        }
    } else if let Some(sketch) = value.downcast_mut::<CountMin>() {
        assert_eq!(sketch.increment(item, step.into()), sketch.count(item));
        sketch.merge(&[(sketch.clone(), 2), (sketch.clone(), -1)]).ok();
    } else if let Some(sketch) = value.downcast_mut::<TopK>() {
        sketch.add(item, u32::from(step % 3));
        black_box(sketch.count(item));
        assert!(sketch.list().len() <= sketch.settings().k as usize);
    } else if let Some(digest) = value.downcast_mut::<TDigest>() {
        let number = [f64::from(step), f64::MAX, f64::MIN, -0.0, 0.1][usize::from(step % 5)];
        digest.add(&vec![number; usize::from(step % 11)]).ok();
        if step > 240 {
            digest.merge(&digest.clone()).ok();
        }
        let Some(summary) = digest.summary() else { return };
        assert!(summary.quantile(f64::from(step) / 255.0).is_finite());
        assert!((0.0..=1.0).contains(&summary.cdf(number / 2.0)));
        black_box(summary.trimmed_mean(0.1, 0.9));
    }
}

fn mutate(bytes: &mut [u8], changes: &[(prop::sample::Index, u8)]) {
    for (at, byte) in changes {
        *at.get_mut(bytes) = *byte;
    }
}

fn changes() -> impl Strategy<Value = Vec<(prop::sample::Index, u8)>> {
    prop::collection::vec((any::<prop::sample::Index>(), prop_oneof![Just(0), Just(1), Just(255), any::<u8>()]), 1..3)
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(128))]

    #[test]
    fn a_value_that_is_reloaded_at_every_step_stays_the_same(kind in 0..5_usize, steps: Vec<u8>) {
        let (mut kept, mut reloaded) = (small(kind), small(kind));
        for step in steps {
            exercise(&mut *kept, step);
            exercise(&mut *reloaded, step);
            reloaded = reload(&*reloaded);
        }
        prop_assert_eq!(save(&*kept), save(&*reloaded));
        prop_assert_eq!(save(&*kept), save(&*kept.duplicate()));
    }

    #[test]
    fn a_frozen_value_ignores_later_changes(kind in 0..5_usize, steps: Vec<u8>) {
        let mut value = small(kind);
        exercise(&mut *value, 1);
        let (expected, mut frozen, mut out) = (save(&*value), value.freeze(), Output::default());
        steps.iter().for_each(|step| exercise(&mut *value, *step));
        while !frozen.write_some(&mut out) {}
        prop_assert_eq!(out.0, expected);
    }

    #[test]
    fn a_mutated_value_is_refused_or_works(steps: [u8; 24], changes in changes()) {
        for kind in 0..5 {
            let mut value = small(kind);
            steps.iter().for_each(|step| exercise(&mut *value, *step));
            let mut bytes = save(&*value);
            mutate(&mut bytes, &changes);
            if let Ok(mut loaded) = load(value.extension_type(), &bytes) {
                steps.iter().for_each(|step| exercise(&mut *loaded, *step));
                prop_assert_eq!(save(&*loaded), save(&*reload(&*loaded)));
            }
        }
    }

    #[test]
    fn a_mutated_header_is_refused_or_works(steps: [u8; 24], changes in changes()) {
        let mut bloom = Bloom::new(BloomSettings::default(), LIMIT).unwrap().scan(0).unwrap().bytes;
        let mut cuckoo = Cuckoo::new(CuckooSettings::default(), LIMIT).unwrap();
        cuckoo.add(b"item", GROWTH).unwrap();
        let mut cuckoo = cuckoo.scan(0).unwrap().bytes;
        mutate(&mut bloom, &changes);
        mutate(&mut cuckoo, &changes);
        let bloom = Bloom::from_header(&bloom, LIMIT).map(|filter| filter.duplicate());
        let cuckoo = Cuckoo::from_header(&cuckoo, GROWTH).map(|filter| filter.duplicate());
        for mut filter in bloom.into_iter().chain(cuckoo) {
            steps.iter().for_each(|step| exercise(&mut *filter, *step));
            prop_assert_eq!(save(&*filter), save(&*reload(&*filter)));
        }
    }
}

#[test]
fn a_bloom_filter_of_many_pages_keeps_its_error_rate_and_travels_in_chunks() {
    let mut filter = Bloom::new(BloomSettings { capacity: 20_000, ..BloomSettings::default() }, LIMIT).unwrap();
    for number in 0..30_000_u32 {
        filter.add(&number.to_le_bytes(), LIMIT).unwrap();
    }
    assert!((0..30_000_u32).all(|number| filter.contains(&number.to_le_bytes())));
    assert!((30_000..50_000_u32).filter(|number| filter.contains(&number.to_le_bytes())).count() < 200);

    let header = filter.scan(0).unwrap().bytes;
    assert_eq!(Bloom::from_header(&header, 50_000).unwrap_err(), ChunkError::TooLarge);
    let mut copy = Bloom::from_header(&header, LIMIT).unwrap();
    for chunk in std::iter::successors(filter.scan(1), |chunk| filter.scan(chunk.cursor)) {
        copy.load_chunk(chunk.cursor, &chunk.bytes).unwrap();
    }
    assert_eq!(save(&*reload(&copy)), save(&filter));
}

#[test]
fn a_filter_that_cannot_grow_is_unchanged() {
    let mut bloom = Bloom::new(BloomSettings { capacity: 1, ..BloomSettings::default() }, 8).unwrap();
    bloom.add(b"a", 8).unwrap();
    let before = save(&bloom);
    assert_eq!(bloom.add(b"b", 8), Err(BloomError::TooLarge));
    assert_eq!(save(&bloom), before);

    let mut cuckoo = Cuckoo::new(CuckooSettings { capacity: 16, ..CuckooSettings::default() }, 16).unwrap();
    for number in 0..40_u8 {
        let before = save(&cuckoo);
        if let Err(error) = cuckoo.add(&[number], Growth { bytes: 16, layers: 2 }) {
            assert_eq!((error, save(&cuckoo)), (CuckooError::TooLarge, before));
        }
    }
    assert!(cuckoo.items() <= 16);
}

#[test]
fn the_largest_numbers_are_refused_without_overflow() {
    let bloom = BloomSettings { capacity: u64::MAX, ..BloomSettings::default() };
    assert_eq!(Bloom::new(bloom, LIMIT).unwrap_err(), BloomError::TooLarge);
    let cuckoo = CuckooSettings { capacity: u64::MAX, bucket_size: 1, ..CuckooSettings::default() };
    assert_eq!(Cuckoo::new(cuckoo, LIMIT).unwrap_err(), TooLarge);
    assert_eq!(CountMin::new(u32::MAX.into(), u32::MAX.into(), LIMIT).unwrap_err(), TooLarge);
    assert_eq!(TopK::new(TopKSettings::keeping(u32::MAX), LIMIT).unwrap_err(), TooLarge);
}

#[test]
fn a_frequent_item_displaces_an_idle_one() {
    for number in 0..100_u8 {
        let mut sketch = TopK::new(TopKSettings { k: 1, width: 1, depth: 1, decay: 0.9 }, LIMIT).unwrap();
        sketch.add(b"idle", 20);
        for _ in 0..500 {
            sketch.add(&[number], 1);
        }
        assert!(sketch.contains(&[number]), "{number}");
    }
}

#[test]
fn a_digest_finds_the_quantiles_of_many_values() {
    let mut digest = TDigest::new(100);
    for step in 0..20_000_u32 {
        digest.add(&[f64::from(step * 7919 % 20_000)]).unwrap();
    }
    assert!(digest.centroid_count() < digest.capacity());
    let summary = digest.summary().unwrap();
    for (fraction, tolerance) in [(0.001, 5.0), (0.5, 200.0), (0.99, 20.0)] {
        assert!((summary.quantile(fraction) - fraction * 20_000.0).abs() < tolerance, "{fraction}");
    }
}
