//! An array against a `BTreeMap`, its stored form, and its regular expressions.

use crate::*;
use proptest::prelude::*;
use simurgh_extension::{Extension, Frozen, LoadError, StoredForm, ValueInput, ValueOutput};
use std::any::Any;
use std::borrow::Cow;
use std::collections::BTreeMap;

const LIMITS: SparseLimits = SparseLimits::DEFAULT;

/// A stored value in which every length has eight bytes.
#[derive(Default)]
struct Written(Vec<u8>);

impl ValueOutput for Written {
    fn length(&mut self, number: u64) {
        self.raw(&number.to_le_bytes());
    }

    fn string(&mut self, bytes: &[u8]) {
        self.length(bytes.len() as u64);
        self.raw(bytes);
    }

    fn raw(&mut self, bytes: &[u8]) {
        self.0.extend_from_slice(bytes);
    }
}

struct Unread<'a>(&'a [u8]);

impl ValueInput for Unread<'_> {
    fn length(&mut self) -> Result<u64, LoadError> {
        Ok(u64::from_le_bytes(self.raw(8)?.try_into().unwrap()))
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

fn write(mut frozen: Box<dyn Frozen>) -> Vec<u8> {
    let mut out = Written::default();
    loop {
        let before = out.0.len();
        let is_done = frozen.write_some(&mut out);
        assert!(out.0.len() - before < 200_000, "a step is bounded");
        if is_done {
            return out.0;
        }
    }
}

/// Loads an array, and checks that skipping it ends at the same byte.
fn load(bytes: &[u8]) -> Result<Array, LoadError> {
    let StoredForm::Native { skip, .. } = ARRAY.form else { unreachable!("arrays have a type byte") };
    let (mut loading, mut skipping) = (Unread(bytes), Unread(bytes));
    let skipped = skip(&mut skipping);
    let value: Box<dyn Any> = (ARRAY.load)(&mut loading, 0)?;
    assert_eq!((skipped, skipping.0), (Ok(()), loading.0));
    Ok(*value.downcast().unwrap())
}

fn listed(array: &Array, start: u64, end: u64) -> Vec<(u64, Vec<u8>)> {
    let mut found = Vec::new();
    array.visit(IndexRange::new(start, end), |index, element| {
        found.push((index, element.with_text(<[u8]>::to_vec)));
        ControlFlow::Continue(())
    });
    found
}

fn index() -> impl Strategy<Value = u64> {
    prop_oneof![3 => 0..300_u64, 2 => 0..8000_u64, 1 => INDEX_MAX - 300..=INDEX_MAX, 1 => 0..=INDEX_MAX]
}

fn text() -> impl Strategy<Value = Vec<u8>> {
    prop_oneof![
        any::<i64>().prop_map(|integer| integer.to_string().into_bytes()),
        any::<i16>().prop_map(|eighths| format!("{:?}", f64::from(eighths) / 8.0).into_bytes()),
        prop::collection::vec(prop::sample::select(&b"-.0125"[..]), 0..10),
        prop::collection::vec(any::<u8>(), 0..12),
        (any::<u8>(), 510..516_usize).prop_map(|(byte, length)| vec![byte; length]),
    ]
}

#[derive(Clone, Debug)]
enum Step {
    /// A first index, a distance between the indexes, and their texts.
    Set(u64, u64, Vec<Vec<u8>>),
    Remove(u64),
    RemoveRange(u64, u64),
    List(u64, u64),
    Duplicate,
}

fn step() -> impl Strategy<Value = Step> {
    let distance = prop::sample::select(&[1, 1, 3, 70, 256][..]);
    let set = (index(), distance, prop::collection::vec(text(), 1..20));
    prop_oneof![
        5 => set.prop_map(|(first, distance, texts)| Step::Set(first, distance, texts)),
        2 => index().prop_map(Step::Remove),
        2 => (index(), index()).prop_map(|(start, end)| Step::RemoveRange(start, end)),
        2 => (index(), index()).prop_map(|(start, end)| Step::List(start, end)),
        1 => Just(Step::Duplicate),
    ]
}

fn apply(step: Step, array: &mut Array, model: &mut BTreeMap<u64, Vec<u8>>, limits: SparseLimits) {
    match step {
        Step::Set(first, distance, texts) => {
            for (index, text) in (first..=INDEX_MAX).step_by(distance as usize).zip(texts) {
                assert_eq!(array.set(index, &text, limits), model.insert(index, text).is_none());
            }
        }
        Step::Remove(index) => assert_eq!(array.remove(index, limits), model.remove(&index).is_some()),
        Step::RemoveRange(start, end) => {
            let removed = model.extract_if(start.min(end)..=start.max(end), |_, _| true).count();
            assert_eq!(array.remove_range(IndexRange::new(start, end), limits), removed as u64);
        }
        Step::List(start, end) => {
            let within = model.range(start.min(end)..=start.max(end));
            let mut expected: Vec<_> = within.map(|(index, text)| (*index, text.clone())).collect();
            if start > end {
                expected.reverse();
            }
            assert_eq!(listed(array, start, end), expected);
        }
        Step::Duplicate => *array = array.clone(),
    }
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(64))]

    #[test]
    fn an_array_is_a_sorted_map_and_a_snapshot_stays(steps in prop::collection::vec(step(), 1..50), most in 0..12_u32) {
        let (mut array, mut model) = (Array::new(256), BTreeMap::new());
        let mut snapshots = Vec::new();
        for (number, step) in steps.into_iter().enumerate() {
            apply(step, &mut array, &mut model, SparseLimits { most, least: most / 2 });
            array.directory.audit();
            prop_assert_eq!(array.count(), model.len() as u64);
            prop_assert_eq!(array.length(), model.last_key_value().map_or(0, |(index, _)| index + 1));
            if number % 10 == 0 && !model.is_empty() {
                array.cursor = array.length() / 2;
                snapshots.push((array.freeze(), array.cursor, model.clone()));
            }
        }
        for (index, text) in &model {
            prop_assert_eq!(array.get(*index), Some(Element::of(text)));
        }
        for (frozen, cursor, model) in snapshots {
            let stored = write(frozen);
            let loaded = load(&stored).unwrap();
            prop_assert_eq!(listed(&loaded, 0, INDEX_MAX), Vec::from_iter(model));
            prop_assert_eq!((loaded.cursor, write(loaded.freeze())), (cursor, stored));
        }
    }

    #[test]
    fn a_damaged_value_is_refused_or_whole(
        elements in prop::collection::btree_map(index(), text(), 1..6),
        damages in prop::collection::vec((any::<prop::sample::Index>(), prop_oneof![0..4_u8, any::<u8>()]), 30),
    ) {
        let mut array = Array::default();
        for (index, text) in &elements {
            array.set(*index, text, LIMITS);
        }
        let whole = write(array.freeze());
        for (at, byte) in damages {
            prop_assert!(load(&whole[..at.index(whole.len())]).is_err());
            let mut damaged = whole.clone();
            *at.get_mut(&mut damaged) = byte;
            if let Ok(loaded) = load(&damaged) {
                loaded.directory.audit();
                let stored = write(loaded.freeze());
                prop_assert_eq!(write(load(&stored).unwrap().freeze()), stored);
            }
        }
    }
}

#[test]
fn long_strings_and_many_elements_are_written_in_steps() {
    let mut array = Array::default();
    for index in 0..20_000 {
        array.set(index, b"element", LIMITS);
    }
    for (index, length) in [(5, 65_536), (6, 65_537), (7, 131_072), (INDEX_MAX, 500_000)] {
        array.set(index, &Vec::from_iter((0..length).map(|at| (at % 251) as u8)), LIMITS);
    }
    let loaded = load(&write(array.freeze())).unwrap();
    assert!(listed(&loaded, 0, INDEX_MAX) == listed(&array, 0, INDEX_MAX));
}

#[test]
fn memory_follows_the_elements() {
    for (distance, bytes_each) in [(1, 9), (300, 150), (1 << 50, 130)] {
        let mut array = Array::default();
        for index in 0..4096 {
            array.set(index * distance, b"1", LIMITS);
        }
        assert!(array.bytes() <= 4096 * bytes_each, "{} bytes at a distance of {distance}", array.bytes());
        array.remove_range(IndexRange::new(0, INDEX_MAX), LIMITS);
        assert_eq!(array.bytes(), Array::default().bytes());
    }
}

#[test]
fn a_ring_gives_back_what_it_overwrites() {
    let mut ring = Array::default();
    for number in 0..20_000 {
        ring.push_ring(100, &vec![b'x'; 20 + number % 7], LIMITS);
    }
    assert!(ring.bytes() < 100 * 55, "{} bytes", ring.bytes());
}

#[test]
fn an_expression_matches_bytes_and_is_bounded() {
    let is_match = |pattern: &[u8], text: &[u8]| ByteRegex::new(pattern, false).unwrap().is_match(text);
    assert!(is_match(b"^..$", "é".as_bytes()));
    assert!(is_match(b"^\\xff[\xfe]$", b"\xff\xfe"));
    assert!(!is_match(b"(a*)*b", &[b'a'; 1000]));
    assert!(ByteRegex::new(b"((a{255}){255}){255}", false).is_err());
    assert!(ByteRegex::new(&[[b'('; 1000], [b')'; 1000]].concat(), false).is_err());
    assert!(ByteRegex::new(&[b'?'; 2048], false).is_err());
}
