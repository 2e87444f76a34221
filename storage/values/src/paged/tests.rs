//! A tree against a map, through checkpoints that succeed or fail, with pages that come and go.

use super::child::{Child, Summary};
use super::*;
use crate::list::ListEnd;
use proptest::prelude::*;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::atomic::AtomicU64;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::{Arc, Mutex};

pub(super) struct Disk {
    pub pieces: Mutex<BTreeMap<u64, Vec<u8>>>,
    ids: AtomicU64,
    hasher: KeyHasher,
}

impl Disk {
    pub fn new() -> Arc<Self> {
        Arc::new(Self { pieces: Mutex::default(), ids: 0.into(), hasher: KeyHasher::new(1) })
    }

    fn bytes_of(&self, page: PageRef) -> Vec<u8> {
        page.numbers().flat_map(|number| self.pieces.lock().unwrap()[&number].clone()).collect()
    }

    /// The numbers of all pieces below these pages, but for those below a page that is `kept`.
    fn numbers_below(&self, mut ahead: Vec<StoredSubtree>, kept: &[u64]) -> BTreeSet<u64> {
        let mut numbers = BTreeSet::new();
        while let Some(subtree) = ahead.pop() {
            if !kept.contains(&subtree.page.number) {
                numbers.extend(subtree.page.numbers());
                ahead.extend(subtree.children(&self.bytes_of(subtree.page)).unwrap_or_default());
            }
        }
        numbers
    }
}

impl PageSource for Disk {
    fn read(&self, wanted: &WantedPage) -> Option<LoadedPage> {
        wanted.decode(self.bytes_of(wanted.page))
    }

    fn present_reader(self: Arc<Self>) -> PinnedReader {
        Arc::new(move |wanted| self.read(wanted))
    }

    fn note_changed(&self, _: u64) {}

    fn new_id(&self) -> u64 {
        self.ids.fetch_add(1, Relaxed)
    }

    fn is_too_large_to_keep(&self, _: u64) -> bool {
        true
    }

    fn loaded_bytes_max(&self) -> u64 {
        u64::MAX
    }

    fn note_leftovers(&self, _: bool) {}

    fn sizes(&self) -> PageSizes {
        PageSizes { leaf_bytes: 40, leaf_records: 3, children: 4, piece_bytes: 30 }
    }

    fn hasher(&self) -> &KeyHasher {
        &self.hasher
    }
}

/// The value that is searched for. Two of the fifty lengths make it.
const SEARCHED: SearchGoal<'_> =
    SearchGoal { value: &[], from: ListEnd::Front, matches: usize::MAX, reach: usize::MAX };

/// A value, and when it expires.
type Stored = (u8, Option<i64>);

#[derive(Clone, Debug)]
enum Step {
    /// One command that sets or removes several keys.
    Change(Vec<(u8, Option<Stored>)>),
    RemoveRanks(usize, usize),
    Checkpoint {
        is_stored: bool,
    },
    ReleaseSome,
    ReleaseAll,
    Reload,
    Sift {
        from_back: bool,
        matches: usize,
    },
}

fn steps() -> impl Strategy<Value = Vec<Step>> {
    let change = (0..120_u8, prop::option::weighted(0.6, (0..50_u8, prop::option::weighted(0.2, 0..99_i64))));
    let step = prop_oneof![
        10 => prop::collection::vec(change, 1..12).prop_map(Step::Change),
        1 => (0..70_usize, 0..30_usize).prop_map(|(first, count)| Step::RemoveRanks(first, count)),
        3 => prop::bool::weighted(0.7).prop_map(|is_stored| Step::Checkpoint { is_stored }),
        3 => Just(Step::ReleaseSome),
        2 => Just(Step::ReleaseAll),
        1 => Just(Step::Reload),
        1 => (any::<bool>(), 1..4_usize).prop_map(|(from_back, matches)| Step::Sift { from_back, matches }),
    ];
    prop::collection::vec(step, 1..80)
}

type Model = BTreeMap<Vec<u8>, (Vec<u8>, Option<i64>)>;

struct Subject {
    disk: Arc<Disk>,
    source: Arc<dyn PageSource>,
    tree: PageTree,
    model: Model,
    cuts: Cuts,
    stored: Option<(Vec<u8>, Model)>,
}

fn key_of(number: u8) -> Vec<u8> {
    format!("{:o}", u32::from(number) * 7).into_bytes()
}

impl Subject {
    fn new() -> Self {
        let disk = Disk::new();
        let source: Arc<dyn PageSource> = disk.clone();
        let tree = PageTree::new(TreeKind::Map, &source);
        Self { disk, source, tree, model: Model::new(), cuts: Cuts::default(), stored: None }
    }

    fn take(&mut self, step: Step) {
        let tree = &mut self.tree;
        match step {
            Step::Change(changes) => {
                assert!(tree.load(|| changes.iter().for_each(|(key, _)| _ = tree.get(&key_of(*key)))));
                for (key, new) in changes.into_iter().map(|(key, new)| (key_of(key), new)) {
                    let Some((length, expires_at)) = new else {
                        assert_eq!(tree.remove(&key), self.model.remove(&key).is_some());
                        continue;
                    };
                    let value = vec![length; usize::from(length) / 2];
                    let is_new = tree.insert(PageRecord { key: &key, value: &value, expires_at });
                    assert_eq!(is_new, self.model.insert(key, (value, expires_at)).is_none());
                }
            }
            Step::RemoveRanks(first, count) => {
                let ranks = first.min(tree.len())..(first + count).min(tree.len());
                assert!(tree.load(|| tree.touch_edges(ranks.clone())));
                tree.remove_ranks(ranks.clone());
                let mut rank = 0..;
                self.model.retain(|_, _| !ranks.contains(&rank.next().unwrap()));
            }
            Step::Checkpoint { is_stored } => self.checkpoint(is_stored),
            Step::ReleaseSome => _ = tree.release_some(self.cuts),
            Step::ReleaseAll => tree.release_all(self.cuts),
            Step::Sift { from_back, matches } => {
                let from = if from_back { ListEnd::Back } else { ListEnd::Front };
                let sieve = tree
                    .begin_sifting(SearchGoal { from, matches, ..SEARCHED })
                    .run(&|page| self.disk.read(page).ok_or(()));
                tree.add_sieve(&Arc::new(sieve.unwrap()));
            }
            Step::Reload => {
                let Some((root, model)) = &self.stored else { return };
                *tree = StoredRoot::decode(root).unwrap().into_tree(TreeKind::Map, self.cuts.space, &self.source);
                self.model = model.clone();
            }
        }
    }

    fn checkpoint(&mut self, is_stored: bool) {
        self.cuts.begun += 1;
        let writes = self.tree.store(self.cuts, vec![7; self.model.len()], &[]);
        if !is_stored {
            return;
        }
        let subtrees = |root: &[u8]| StoredRoot::decode(root).unwrap().subtrees().collect::<Vec<_>>();
        let old = self.stored.as_ref().map(|(root, _)| subtrees(root)).unwrap_or_default();
        let dead = self.disk.numbers_below(old, &writes.kept);
        self.disk.pieces.lock().unwrap().retain(|number, _| !dead.contains(number));
        self.disk.pieces.lock().unwrap().extend(writes.pieces.iter().map(|(number, bytes)| (*number, bytes.to_vec())));
        let live = self.disk.numbers_below(subtrees(&writes.root), &[]);
        assert!(self.disk.pieces.lock().unwrap().keys().eq(&live), "the engine has exactly the pages of the new tree");
        (self.stored, self.cuts.stored) = (Some((writes.root, self.model.clone())), self.cuts.begun);
    }

    fn check(&mut self) {
        let (tree, mut walked) = (&mut self.tree, Vec::new());
        tree.for_each_leaf(|_, leaf| {
            walked.extend(leaf.records().iter().map(|it| (it.key.to_vec(), (it.value.to_vec(), it.expires_at))));
        });
        assert_eq!(walked, Vec::from_iter(self.model.clone()));
        assert_eq!((tree.summary, tree.len()), (Summary::of(&tree.root), self.model.len()));
        assert_eq!(tree.soonest(), self.model.values().filter_map(|(_, expires_at)| *expires_at).min());
        // A copy, so that this check leaves the same pages missing.
        let mut copy = tree.freeze();
        copy.sieves = tree.sieves.clone();
        let mut searched = Vec::new();
        assert!(copy.load(|| copy.each_run_to_search(SEARCHED, &mut |_| true)));
        copy.each_run_to_search(SEARCHED, &mut |ranks| {
            searched.push(ranks);
            true
        });
        let mut matches = self.model.values().enumerate().filter(|(_, (value, _))| value == SEARCHED.value);
        assert!(matches.all(|(rank, _)| searched.iter().any(|ranks| ranks.contains(&rank))));
        let weight = Child::weight_of_all(&tree.root);
        assert_eq!((*tree.pager.memory.get_mut(), *tree.pager.missing.get_mut()), (weight.bytes, weight.missing));
    }
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(100))]

    #[test]
    fn a_tree_is_a_map_whichever_pages_are_in_memory(steps in steps()) {
        let mut subject = Subject::new();
        for step in steps {
            subject.take(step);
            subject.check();
        }
        let (tree, keys) = (&subject.tree, subject.model.keys());
        prop_assert!(tree.load(|| tree.records(0..usize::MAX).rev().for_each(drop)));
        prop_assert!(tree.records(0..usize::MAX).rev().map(|record| record.key).eq(keys.clone().rev()));
        for (rank, key) in keys.enumerate() {
            prop_assert_eq!(tree.partition_point(&|other| *other < key[..]), rank);
        }
    }
}

#[test]
fn a_plan_for_one_key_wants_one_page_of_each_level() {
    let mut subject = Subject::new();
    subject.take(Step::Change((0..120).map(|key| (key, Some((4, None)))).collect()));
    [Step::Checkpoint { is_stored: true }, Step::Reload].into_iter().for_each(|step| subject.take(step));
    let (tree, mut arrived, mut rounds) = (&subject.tree, Vec::new(), 0);
    while let [wanted] = &tree.plan(arrived, || _ = tree.get(&key_of(60)))[..] {
        (arrived, rounds) = (Vec::from_iter(subject.disk.read(wanted)), rounds + 1);
    }
    assert_eq!((rounds, tree.height > 1), (tree.height + 1, true));
    assert!(tree.get(&key_of(60)).is_some());
}

#[test]
fn a_checked_walk_reports_a_page_that_cannot_be_read() {
    let mut subject = Subject::new();
    subject.take(Step::Change((0..120).map(|key| (key, Some((4, None)))).collect()));
    [Step::Checkpoint { is_stored: true }, Step::Reload].into_iter().for_each(|step| subject.take(step));
    let walk = || subject.tree.checked(|| subject.tree.for_each_leaf(|_, _| {}));
    assert_eq!(walk(), Some(()));
    subject.disk.pieces.lock().unwrap().values_mut().for_each(Vec::clear);
    assert_eq!(walk(), None);
}

#[test]
fn a_pin_keeps_its_own_pages_and_no_others() {
    let mut subject = Subject::new();
    subject.take(Step::Change((0..120).map(|key| (key, Some((4, None)))).collect()));
    [Step::Checkpoint { is_stored: true }, Step::Reload].into_iter().for_each(|step| subject.take(step));
    let (tree, mut arrived, mut pins) = (&mut subject.tree, Vec::new(), Vec::new());
    while let wanted @ [page] = &tree.plan(arrived, || _ = tree.get(&key_of(60)))[..] {
        pins.push(tree.pin(wanted));
        arrived = Vec::from_iter(subject.disk.read(page));
    }
    let is_missing_after_release = |tree: &mut PageTree, key| {
        while tree.release_some(subject.cuts) > 0 {}
        !tree.plan(Vec::new(), || _ = tree.get(&key_of(key))).is_empty()
    };
    assert!(tree.load(|| tree.touch_all()));
    assert_eq!([60, 3].map(|key| is_missing_after_release(tree, key)), [false, true]);
    drop(pins);
    assert!(is_missing_after_release(tree, 60));
}
