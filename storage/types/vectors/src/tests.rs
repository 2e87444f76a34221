//! Saving, loading and copying sets, and what the tests of this crate share.

use crate::commands::SimilarView;
use crate::graph::tests::check;
use crate::{Quantization, Query, Shape, TYPES, VectorSet};
use proptest::prelude::*;
use simurgh_extension::{Extension, Frozen, LoadError, ValueInput, ValueOutput};
use simurgh_protocol::resp::Range;
use simurgh_protocol::{Args, Reply};
use std::any::Any;
use std::borrow::Cow;
use xxhash_rust::xxh3::xxh3_64;

/// Repeatable random numbers.
pub struct Numbers(pub u64);

impl Numbers {
    pub fn next(&mut self) -> u64 {
        self.0 = xxh3_64(&self.0.to_le_bytes());
        self.0
    }

    pub fn vector(&mut self, dimension: usize) -> Vec<f32> {
        (0..dimension).map(|_| (self.next() >> 40) as f32 / (1 << 23) as f32 - 1.0).collect()
    }
}

pub fn shape(dimension: usize, quantization: Quantization, m: usize) -> Shape {
    Shape { dimension, projected_from: None, quantization, m }
}

/// A stored form in which every length has eight bytes.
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
    let mut out = Written(Vec::new());
    while !frozen.write_some(&mut out) {}
    out.0
}

fn load(bytes: &[u8]) -> Result<Box<VectorSet>, LoadError> {
    let value: Box<dyn Any> = (TYPES[0].load)(&mut Unread(bytes), 0)?;
    Ok(value.downcast().unwrap())
}

/// Adds, replaces and removes elements, and sets attributes.
fn churn(set: &mut VectorSet, seed: u64, changes: usize) {
    let mut numbers = Numbers(seed);
    for _ in 0..changes {
        let name = (numbers.next() % 120).to_string();
        match numbers.next() % 8 {
            0 | 1 => set.remove(name.as_bytes()),
            2 => set.set_attributes(name.as_bytes(), &b"{\"a\":1}"[..numbers.next() as usize % 8]),
            _ => set.add(name.as_bytes(), &Numbers(numbers.next() % 90).vector(set.shape().dimension), 16),
        };
    }
}

fn samples() -> [VectorSet; 3] {
    let projected = Shape { projected_from: Some(500), ..shape(43, Quantization::Floats, 5) };
    [projected, shape(7, Quantization::Bytes, 4), shape(70, Quantization::Bits, 4)].map(VectorSet::new)
}

#[test]
fn a_loaded_set_and_a_copy_go_on_exactly_as_the_original() {
    for mut set in samples() {
        churn(&mut set, 1, 250);
        let mut twins = [*load(&write(set.freeze())).unwrap(), set.deep_copy()];
        churn(&mut set, 2, 150);
        for twin in &mut twins {
            churn(twin, 2, 150);
            assert!(write(twin.freeze()) == write(set.freeze()));
            assert_eq!((twin.bytes(), twin.digest()), (set.bytes(), set.digest()));
        }
    }
}

/// If this changes, a replica of an earlier version or on another processor builds other links than its primary.
#[test]
fn the_same_commands_give_the_same_bytes_on_every_processor() {
    let hashes = samples().map(|mut set| {
        churn(&mut set, 3, 250);
        xxh3_64(&write(set.freeze()))
    });
    assert_eq!(hashes, [3206532571090061646, 8956021392257146801, 13079939820347812971]);
}

#[test]
fn a_frozen_set_ignores_later_changes() {
    for mut set in samples() {
        churn(&mut set, 4, 100);
        let (frozen, before) = (set.freeze(), write(set.freeze()));
        churn(&mut set, 5, 100);
        assert!(write(frozen) == before);
    }
}

#[test]
fn a_view_ignores_later_changes_and_returns_its_set_only_if_that_is_gone() {
    let ranges = [(0, 4), (4, 1), (5, 3), (8, 1), (9, 10)].map(|(start, length)| Range { start, length });
    let args = Args::new(b"VSIMkELEaWITHSCORES", &ranges);
    let answer = |view: &SimilarView| {
        let mut reply = Reply::default();
        view.answer(&args, &mut reply).unwrap();
        reply.bytes().to_vec()
    };
    let mut set = VectorSet::new(shape(7, Quantization::Bytes, 4));
    set.add(b"a", &[1.0; 7], 16);
    churn(&mut set, 4, 100);
    let old = SimilarView::of(&set, &args).unwrap();
    let before = answer(&old);
    churn(&mut set, 5, 100);
    let [new, last] = [(); 2].map(|()| SimilarView::of(&set, &args).unwrap());
    assert!(answer(&old) == before && answer(&new) != before);
    assert!(old.release().is_none());
    drop(set);
    assert!(new.release().is_none() && last.release().is_some());
}

#[test]
fn the_digest_depends_on_the_contents_and_not_on_their_order() {
    let build = |names: &[u64]| {
        let mut set = VectorSet::new(shape(5, Quantization::Bytes, 4));
        names.iter().for_each(|name| assert!(set.add(&name.to_le_bytes(), &Numbers(*name).vector(5), 10)));
        set
    };
    let (set, mut other) = (build(&[1, 2, 3]), build(&[3, 1, 2]));
    assert_eq!(set.digest(), other.digest());
    other.set_attributes(&1_u64.to_le_bytes(), b"x");
    assert_ne!(set.digest(), other.digest());
    assert_ne!(set.digest(), build(&[1, 2]).digest());
}

#[test]
fn an_emptied_set_has_given_all_memory_back() {
    for mut set in samples() {
        let empty = set.bytes();
        churn(&mut set, 6, 200);
        (0..120).for_each(|name: u32| _ = set.remove(name.to_string().as_bytes()));
        assert_eq!((set.is_void(), set.bytes()), (true, empty));
    }
}

/// A set of one dimension, whose nodes have these links in the bottom layer.
fn with_links(lists: &[&[u64]]) -> Vec<u8> {
    let mut written = Written(Vec::new());
    let mut out = simurgh_extension::PieceWriter(&mut written);
    [1, lists.len() as u64, 1, 0].into_iter().for_each(|number| out.unsigned(number));
    for (id, list) in (10..).zip(lists) {
        out.string(&[id as u8]);
        out.string(&[1]);
        let numbers = [&[5 + list.len() as u64, id, 0, list.len() as u64, 32], *list, &[0]].concat();
        numbers.into_iter().for_each(|number| out.unsigned(number));
    }
    written.0
}

#[test]
fn links_that_form_no_graph_are_refused() {
    assert!(load(&with_links(&[&[11, 12], &[10], &[10]])).is_ok());
    let bad: [&[&[u64]]; 6] =
        [&[&[11], &[]], &[&[], &[10]], &[&[10]], &[&[12], &[]], &[&[11, 11], &[10, 10]], &[&[11], &[], &[10]]];
    for lists in bad {
        assert_eq!(load(&with_links(lists)).err(), Some(LoadError::Invalid), "{lists:?}");
    }
}

proptest! {
    #[test]
    fn a_damaged_set_is_refused_or_works(damage in prop::collection::vec((any::<prop::sample::Index>(), any::<u8>()), 1..3)) {
        let mut set = VectorSet::new(shape(3, Quantization::Bytes, 4));
        churn(&mut set, 7, 12);
        let mut bytes = write(set.freeze());
        for (at, byte) in damage {
            *at.get_mut(&mut bytes) = byte;
        }
        if let Ok(mut loaded) = load(&bytes) {
            check(&loaded);
            loaded.similar(&vec![1.0; loaded.shape().dimension], &Query { count: 1, width: 1, ..Query::default() }).unwrap();
            churn(&mut loaded, 8, 12);
            prop_assert!(load(&write(loaded.freeze())).is_ok());
        }
    }
}
