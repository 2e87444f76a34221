//! The indexes with the events so far applied, and their versions.
//!
//! An index is a persistent value. A version shares it, and a change copies only the parts that a version still has.

use super::document::Document;
use super::index_set::{IndexSet, Member, Start};
use super::queue::{Event, QueuedEvent};
use simurgh_protocol::knobs::Knob;
use simurgh_search::{Index, PersistentMap, Request, Settings};
use std::collections::BTreeSet;
use std::sync::Arc;

/// The work of one step of upkeep, in an index's own steps of about 30 ns.
const UPKEEP_STEPS: usize = 16_000;
/// While events wait, upkeep gets this small a part of that.
const HURRIED_SHARE: usize = 8;
/// A build remembers so many refused keys of up to so many bytes. Any other may count as two failures.
const REFUSED_MAX: usize = 1024;

/// One index at one moment.
#[derive(Clone, Debug)]
pub struct IndexState {
    pub index: Index,
    /// False until its build has passed all keys.
    pub is_built: bool,
    /// During a long build after FT.ALTER: so many fields are whole, and serve queries.
    pub served_fields: Option<usize>,
    /// It links no vector yet, because a saved graph may have the links.
    pub awaits_hints: bool,
    /// The vectors that were linked since its graphs were last saved.
    pub unsaved_vectors: usize,
    /// Keys that were written and refused during its build, which must not count them again.
    refused: Arc<BTreeSet<Box<[u8]>>>,
}

impl IndexState {
    fn new(member: &Member) -> Self {
        Self {
            index: Index::new(member.definition.clone(), &Settings::default()),
            is_built: member.life.begins_built,
            served_fields: None,
            awaits_hints: member.definition.has_graph(),
            unsaved_vectors: 0,
            refused: Arc::default(),
        }
    }

    /// Goes on as the index of `member`, which has further fields.
    fn extend(&mut self, member: &Member, is_brief: bool) {
        let old_fields = self.index.extend(member.definition.clone());
        let whole_fields = if self.is_built { Some(old_fields) } else { self.served_fields };
        self.served_fields = whole_fields.filter(|_| !is_brief);
        self.is_built = member.life.begins_built;
        if !self.is_built {
            self.index.forget_failures();
            self.refused = Arc::default();
        }
    }

    /// A build's copy of a key is never newer than the last one from a commit.
    fn apply(&mut self, document: &Document, is_walked: bool) {
        let (key, failures) = (&document.key[..], self.index.failure_count());
        match &document.content {
            _ if is_walked && self.refused.contains(key) => {}
            Some(content) => self.index.put(key, document.slot(), document.expires_at, content),
            None => _ = self.index.remove(key),
        }
        let is_refused = self.index.failure_count() > failures;
        if is_refused && !self.is_built && !is_walked && self.refused.len() < REFUSED_MAX && key.len() <= REFUSED_MAX {
            Arc::make_mut(&mut self.refused).insert(key.into());
        }
    }

    fn end_build(&mut self) {
        (self.is_built, self.refused) = (true, Arc::default());
    }

    /// Whether `request` need not wait for its build.
    pub fn answers(&self, request: &Request) -> bool {
        self.is_built || self.served_fields.is_some_and(|count| request.keeps_to_fields(count))
    }

    fn needs_upkeep(&self) -> bool {
        !self.awaits_hints && self.index.needs_maintenance()
    }
}

/// Figures that add up over indexes.
#[derive(Clone, Copy, Default)]
pub(super) struct Totals {
    pub bytes: usize,
    pub documents: usize,
    /// The unlinked vectors that the indexer can link. Writers may wait for those only.
    pub pending_vectors: usize,
    pub unlinked_vectors: usize,
    pub failures: u64,
}

impl Totals {
    fn of(state: &IndexState) -> Self {
        let unlinked_vectors = state.index.pending_vectors();
        let pending_vectors = if state.awaits_hints { 0 } else { unlinked_vectors };
        Self {
            bytes: state.index.bytes(),
            documents: state.index.len(),
            pending_vectors,
            unlinked_vectors,
            failures: state.index.failure_count(),
        }
    }

    /// One index has changed from `old` to `new`.
    fn replace(&mut self, old: Self, new: Self) {
        self.bytes = self.bytes + new.bytes - old.bytes;
        self.documents = self.documents + new.documents - old.documents;
        self.pending_vectors = self.pending_vectors + new.pending_vectors - old.pending_vectors;
        self.unlinked_vectors = self.unlinked_vectors + new.unlinked_vectors - old.unlinked_vectors;
        self.failures = self.failures + new.failures - old.failures;
    }
}

/// All indexes between two commits.
#[derive(Debug)]
pub struct Version {
    pub index_set: Arc<IndexSet>,
    /// By the places of the index set's members.
    pub states: PersistentMap<usize, Arc<IndexState>>,
    /// It has the events up to this one.
    pub ticket: u64,
    /// An answer from it waits for this position in the log.
    pub position: u64,
    /// When its last event was queued. A query that began earlier must judge expiry by this time.
    pub at_ms: i64,
}

#[derive(Default)]
pub(super) struct Applied {
    index_set: Arc<IndexSet>,
    states: PersistentMap<usize, Arc<IndexState>>,
    pub ticket: u64,
    position: u64,
    at_ms: i64,
    /// The event that is being applied. It loses its documents one by one.
    pub current: Option<QueuedEvent>,
    /// The last event was not the last of its commit.
    is_open: bool,
    /// The places of the indexes that may need upkeep, and the one that had it last.
    unkept: BTreeSet<usize>,
    last_kept: usize,
    /// Indexes that wait to be freed.
    pub dropped: Vec<Arc<IndexState>>,
    pub totals: Totals,
    /// The applied documents that were gone, since the start.
    pub removals: u64,
}

impl Applied {
    /// Whether a version made now would have whole commits only.
    pub fn is_whole(&self) -> bool {
        self.current.is_none() && !self.is_open
    }

    pub fn version(&self) -> Version {
        debug_assert_eq!(self.totals.bytes, self.states.values().map(|state| state.index.bytes()).sum::<usize>());
        let (index_set, states) = (self.index_set.clone(), self.states.clone());
        Version { index_set, states, ticket: self.ticket, position: self.position, at_ms: self.at_ms }
    }

    /// Goes on with the current event until it ends or `allowance` is used up. Returns the weight of what it has applied.
    pub fn advance(&mut self, allowance: &mut usize) -> usize {
        let Some(mut queued) = self.current.take() else { return 0 };
        let (weight, has_ended) = match &mut queued.event {
            Event::Changed(documents) => self.apply_some(documents, None, allowance),
            Event::Walked(members, documents) => self.apply_some(documents, Some(members), allowance),
            Event::Built(members) => {
                let places: Vec<usize> = members.iter().filter_map(|member| self.index_set.place_of(member)).collect();
                places.into_iter().for_each(|place| self.change(place, IndexState::end_build));
                (0, true)
            }
            Event::IndexSet(index_set) => {
                self.follow(index_set.clone());
                (0, true)
            }
            Event::Reader(reader) => {
                // The receiver is gone if its query has ended.
                reader.take().into_iter().for_each(|reader| drop(reader.send(Arc::new(self.version()))));
                (0, true)
            }
        };
        if has_ended {
            (self.ticket, self.at_ms, self.is_open) = (queued.ticket, queued.at_ms, !queued.is_whole);
            self.position = self.position.max(queued.position);
        } else {
            self.current = Some(queued);
        }
        weight
    }

    /// Returns the weight of the applied documents, and whether they were the last.
    fn apply_some(
        &mut self,
        documents: &mut Vec<Document>,
        only: Option<&[Member]>,
        allowance: &mut usize,
    ) -> (usize, bool) {
        let (index_set, mut applied) = (self.index_set.clone(), 0);
        let only: Option<Vec<usize>> =
            only.map(|members| members.iter().filter_map(|it| index_set.place_of(it)).collect());
        while let Some(document) = documents.pop_if(|_| *allowance > 0) {
            let weight = document.weight();
            self.removals += u64::from(document.content.is_none());
            for place in
                index_set.covering(&document.key).filter(|at| only.as_ref().is_none_or(|only| only.contains(at)))
            {
                self.change(place, |state| state.apply(&document, only.is_some()));
            }
            (applied, *allowance) = (applied + weight, allowance.saturating_sub(weight));
        }
        (applied, documents.is_empty())
    }

    pub fn place_of(&self, member: &Member) -> Option<usize> {
        self.index_set.place_of(member)
    }

    pub fn state_of(&self, member: &Member) -> Option<Arc<IndexState>> {
        self.place_of(member).map(|place| self.states[place].clone())
    }

    pub fn change<R>(&mut self, place: usize, change: impl FnOnce(&mut IndexState) -> R) -> R {
        let state = Arc::make_mut(self.states.get_mut(&place).expect("each member has a state"));
        let before = Totals::of(state);
        let result = change(state);
        self.totals.replace(before, Totals::of(state));
        if state.needs_upkeep() {
            self.unkept.insert(place);
        }
        result
    }

    fn follow(&mut self, index_set: Arc<IndexSet>) {
        let earlier = std::mem::replace(&mut self.index_set, index_set.clone());
        for place in index_set.places_changed_since(&earlier) {
            let mut old = self.states.remove(&place);
            self.totals.replace(old.as_deref().map(Totals::of).unwrap_or_default(), Totals::default());
            self.unkept.remove(&place);
            if let Some(member) = index_set.members.get(&place) {
                let mut extended = || {
                    let Start::Altered { is_brief } = member.life.start else { return None };
                    let mut state = old.take()?;
                    Arc::make_mut(&mut state).extend(member, is_brief);
                    Some(state)
                };
                let state = extended().unwrap_or_else(|| Arc::new(IndexState::new(member)));
                self.totals.replace(Totals::default(), Totals::of(&state));
                if state.needs_upkeep() {
                    self.unkept.insert(place);
                }
                self.states.insert(place, state);
            }
            self.dropped.extend(old);
        }
    }

    pub fn needs_upkeep(&self) -> bool {
        !self.unkept.is_empty()
    }

    /// Lets the next index in turn clean up and link vectors. Returns how many it has linked.
    pub fn keep_up(&mut self, is_hurried: bool) -> usize {
        let Some(&place) = self.unkept.range(self.last_kept + 1..).next().or(self.unkept.first()) else { return 0 };
        let steps = Knob::IndexStep.or(UPKEEP_STEPS).div_ceil(if is_hurried { HURRIED_SHARE } else { 1 });
        self.unkept.remove(&place);
        self.last_kept = place;
        self.change(place, |state| {
            let pending = state.index.pending_vectors();
            state.index.maintain(steps);
            let linked = pending.saturating_sub(state.index.pending_vectors());
            state.unsaved_vectors += linked;
            linked
        })
    }
}
