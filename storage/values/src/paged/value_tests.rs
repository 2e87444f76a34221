//! A string and a sorted set in pages against their plain forms. Each step finds all pages on the disk, and gets only those of its plan.

use super::tests::Disk;
use super::{Cuts, ElementType, PageSource, PageTree, StoredRoot, TreeKind};
use crate::collection::{Collection, CollectionKind};
use crate::paged_string::PagedString;
use crate::sorted_set::{SortedSet, SortedSetLimits};
use proptest::prelude::*;
use simurgh_protocol::config::ConfigValues;
use std::collections::BTreeMap;
use std::sync::Arc;

/// Stores a value, and returns it as a start would find it, with the pages that `look` uses.
fn reloaded<T: CollectionKind>(disk: &Arc<Disk>, value: &Collection, look: impl Fn(&T)) -> Collection {
    let writes = value.pages().unwrap().store(Cuts { space: 0, begun: 1, stored: 0 }, Vec::new(), &[]);
    disk.pieces.lock().unwrap().extend(writes.pieces.iter().map(|(number, bytes)| (*number, bytes.to_vec())));
    let source: Arc<dyn PageSource> = disk.clone();
    let tree = StoredRoot::decode(&writes.root).unwrap().into_tree(TreeKind::Map, 0, &source);
    let cold = Collection::of_pages(ElementType::named(value.type_name()).unwrap(), tree, &value.annex()).unwrap();
    assert!(cold.pages().unwrap().load(|| look(T::of(&cold).unwrap())));
    cold
}

#[derive(Clone, Debug)]
enum SetStep {
    Add(Vec<(u8, u8)>),
    Remove(u8),
    RemoveRanks(usize, usize),
    Sweep,
}

fn set_step() -> impl Strategy<Value = SetStep> {
    prop_oneof![
        4 => prop::collection::vec((0..60_u8, 0..8_u8), 1..12).prop_map(SetStep::Add),
        1 => (0..60_u8).prop_map(SetStep::Remove),
        3 => (0..40_usize, 1..12_usize).prop_map(|(first, count)| SetStep::RemoveRanks(first, count)),
        1 => Just(SetStep::Sweep),
    ]
}

fn take(step: SetStep, disk: &Arc<Disk>, value: &Collection, model: &mut BTreeMap<u8, f64>) -> Collection {
    let packing = ConfigValues::default().config().packing;
    let limits = SortedSetLimits::new(&packing, disk.hasher());
    let mut ordered = Vec::from_iter(model.clone());
    ordered.sort_by(|one, other| one.1.total_cmp(&other.1));
    // The last member stays, because an empty set has no key.
    let within = |first: usize, count: usize| first.min(ordered.len() - 1)..(first + count).min(ordered.len() - 1);
    let mut cold = reloaded(disk, value, |set: &SortedSet| match &step {
        SetStep::Add(new) => new.iter().for_each(|(name, score)| set.touch_member(&[*name], |_| Some((*score).into()))),
        SetStep::Remove(name) => set.touch_member(&[*name], |_| None),
        SetStep::RemoveRanks(first, count) => set.touch_removal(within(*first, *count)),
        SetStep::Sweep => drop(set.find_leftovers(0)),
    });
    let set = SortedSet::of_mut(&mut cold).unwrap();
    match step {
        SetStep::Add(new) => new.into_iter().for_each(|(name, score)| {
            assert_eq!(set.insert(&[name], score.into(), &limits), model.insert(name, score.into()));
        }),
        SetStep::Remove(name) => assert_eq!(set.remove(&[name]), model.remove(&name)),
        SetStep::RemoveRanks(first, count) => {
            set.remove_ranks(within(first, count));
            ordered[within(first, count)].iter().for_each(|(name, _)| _ = model.remove(name));
        }
        SetStep::Sweep => {
            set.delete_leftovers(&set.find_leftovers(0));
            assert_eq!((set.annex(), set.pages().unwrap().len()), (Vec::new(), 2 * model.len()));
        }
    }
    cold
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(100))]

    #[test]
    fn leftovers_are_never_members(steps in prop::collection::vec(set_step(), 1..40)) {
        let (disk, mut model) = (Disk::new(), BTreeMap::from([(u8::MAX, 9.0)]));
        let source: Arc<dyn PageSource> = disk.clone();
        let (packing, mut set) = (ConfigValues::default().config().packing, SortedSet::of_pages(PageTree::new(TreeKind::Map, &source)));
        set.insert(&[u8::MAX], 9.0, &SortedSetLimits::new(&packing, disk.hasher()));
        let mut value = Collection::SortedSet(set);
        for step in steps {
            value = take(step, &disk, &value, &mut model);
            value = reloaded(&disk, &value, |set: &SortedSet| set.touch_scan(0, usize::MAX, usize::MAX));
            let (set, mut scanned, mut cursor) = (SortedSet::of(&value).unwrap(), BTreeMap::new(), None);
            while cursor != Some(0) {
                cursor = Some(set.scan(cursor.unwrap_or(0), |name, score| _ = scanned.insert(name[0], score)));
            }
            prop_assert_eq!((set.len(), &scanned), (model.len(), &model));
        }
    }

    #[test]
    fn a_string_has_the_bytes_that_were_written(
        writes in prop::collection::vec((0..300_usize, prop::collection::vec(0..2_u8, 1..30), 0..330_usize), 1..40),
    ) {
        let (disk, mut model) = (Disk::new(), vec![0; 50]);
        let source: Arc<dyn PageSource> = disk.clone();
        let mut value = Collection::from(PagedString::new(&[], model.len(), &source));
        for (offset, bytes, read_at) in writes {
            let range = offset..offset + bytes.len();
            value = reloaded(&disk, &value, |string: &PagedString| string.touch(range.clone()));
            let string = PagedString::of_mut(&mut value).unwrap();
            string.grow(range.end);
            string.write(offset, &bytes);
            model.resize(model.len().max(range.end), 0);
            model[range].copy_from_slice(&bytes);
            let read = read_at.min(model.len())..(read_at + offset).min(model.len());
            prop_assert_eq!(string.part(read.clone()), &model[read]);
            prop_assert_eq!(&string.part(0..string.text_length()), &model);
        }
    }
}
