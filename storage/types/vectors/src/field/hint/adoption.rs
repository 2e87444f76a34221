//! Gives a rebuilt index the links of a hint, in steps.
//!
//! A node is adopted if its vector is unchanged, most of its neighbours are too, and links between such nodes lead to it from the first.
//! So the graph is in one piece however stale the hint is. Around each other node it is mended as after a removal.

use super::HintError;
use super::record::{MAGIC, NO_ORDINAL, Record, VERSION, kind_of, take};
use crate::field::index::{Algorithm, FieldIndex};
use crate::field::linking::{Distances, RELINK_STEPS};
use crate::field::store::Place;
use crate::graph::NodeId;
use std::collections::VecDeque;
use std::sync::Arc;
use xxhash_rust::xxh3::{Xxh3, xxh3_64};

const CHECKSUM_BYTES: usize = 8;
/// The bytes that are hashed at once, and the steps that this takes.
const HASHED_BYTES: usize = 64 * 1024;
const HASHING_STEPS: usize = 256;
/// Reading a node, and looking up its name.
const NODE_STEPS: usize = 16;

/// Finds the document with a name.
type DocumentOf<'a> = &'a dyn Fn(&[u8]) -> Option<u32>;

/// What is known of a node of the hint.
#[derive(Clone, Copy, PartialEq, Eq)]
enum State {
    /// Its vector is gone or has changed.
    Missing,
    Unchanged,
    /// Unchanged, as most of its neighbours are.
    Fit,
    Queued,
    Adopted(NodeId),
}

/// The phases in their order. A number is the next byte of the hint, or the position of its next node.
#[derive(Clone, Copy)]
enum Phase {
    Hashing { byte: usize },
    Matching { byte: usize },
    Judging { position: usize },
    Linking,
    Mending { position: usize },
    Done,
}

/// The adoption of a hint by one index.
///
/// Insert all documents, call [`Adoption::adopt_some`] until it returns false, and then let [`FieldIndex::link_some`] link the rest.
/// Documents may change between the steps. Until the end, queries scan all vectors and `link_some` does nothing. If an adoption is
/// dropped early, the next `link_some` makes all vectors pending again.
pub struct Adoption {
    /// Without its checksum.
    hint: Vec<u8>,
    expected_checksum: u64,
    checksum: Box<Xxh3>,
    head_bytes: usize,
    count: usize,
    phase: Phase,
    /// Where each node begins in the hint.
    starts: Vec<usize>,
    states: Vec<State>,
    /// The fit node with the most unchanged neighbours: their count, and its position.
    first: Option<(usize, usize)>,
    queue: VecDeque<usize>,
    adopted: u32,
    /// The index watches it.
    alive: Arc<()>,
}

impl Adoption {
    /// Checks the head of a hint, and begins. The index must have linked nothing yet, but may still be empty.
    pub fn begin(index: &mut FieldIndex, mut hint: Vec<u8>) -> Result<Self, HintError> {
        let (mut rest, checksum) = hint.split_last_chunk::<CHECKSUM_BYTES>().ok_or(HintError::Damaged)?;
        let (expected_checksum, length) = (u64::from_le_bytes(*checksum), rest.len());
        let count = take_head(&mut rest, index)?;
        let head_bytes = length - rest.len();
        if index.linked() > 0 || index.adoption.is_some() {
            return Err(HintError::TooLate);
        }
        hint.truncate(length);
        let alive = Arc::new(());
        index.adoption = Some(Arc::downgrade(&alive));
        Ok(Self {
            hint,
            expected_checksum,
            checksum: Box::default(),
            head_bytes,
            count,
            phase: Phase::Hashing { byte: 0 },
            starts: Vec::new(),
            states: Vec::new(),
            first: None,
            queue: VecDeque::new(),
            adopted: 0,
            alive,
        })
    }

    /// The number of vectors that have got their links so far.
    #[must_use]
    pub fn adopted(&self) -> usize {
        self.adopted as usize
    }

    /// Goes on for about `budget` steps, and returns whether work is left. An error ends the adoption, with all vectors pending.
    ///
    /// `document_of` finds the present document with a name that the [`super::HintWriter`] was given.
    pub fn adopt_some(
        &mut self,
        index: &mut FieldIndex,
        budget: usize,
        document_of: &dyn Fn(&[u8]) -> Option<u32>,
    ) -> Result<bool, HintError> {
        let mut spent = 0;
        while !matches!(self.phase, Phase::Done) {
            if spent >= budget.max(1) {
                return Ok(true);
            }
            let is_ours = index.adoption.as_ref().is_some_and(|alive| alive.as_ptr() == Arc::as_ptr(&self.alive));
            if !is_ours || index.linked() != self.adopted {
                return Err(HintError::TooLate);
            }
            let steps = self.advance(index, document_of);
            if steps.is_err() || matches!(self.phase, Phase::Done) {
                self.phase = Phase::Done;
                index.adoption = None;
            }
            spent += NODE_STEPS + steps?;
        }
        Ok(false)
    }

    /// Does the smallest piece of work, and returns its steps. Only the phases before the first link can fail.
    fn advance(&mut self, index: &mut FieldIndex, document_of: DocumentOf<'_>) -> Result<usize, HintError> {
        match self.phase {
            Phase::Hashing { byte } => self.hash(byte),
            Phase::Matching { byte } => self.match_node(byte, index, document_of),
            Phase::Judging { position } => Ok(self.judge(position)),
            Phase::Linking => Ok(self.link_next(index, document_of)),
            Phase::Mending { position } => Ok(self.mend(position, index)),
            Phase::Done => Ok(0),
        }
    }

    fn hash(&mut self, byte: usize) -> Result<usize, HintError> {
        let end = self.hint.len().min(byte + HASHED_BYTES);
        self.checksum.update(&self.hint[byte..end]);
        if end < self.hint.len() {
            self.phase = Phase::Hashing { byte: end };
        } else if self.checksum.digest() == self.expected_checksum {
            self.phase = Phase::Matching { byte: self.head_bytes };
        } else {
            return Err(HintError::Damaged);
        }
        Ok(HASHING_STEPS)
    }

    /// Checks the form of the next node, and whether the index has its vector.
    fn match_node(&mut self, byte: usize, index: &FieldIndex, document_of: DocumentOf<'_>) -> Result<usize, HintError> {
        let mut rest = &self.hint[byte..];
        if self.starts.len() == self.count {
            self.phase = Phase::Judging { position: 0 };
            return if rest.is_empty() { Ok(0) } else { Err(HintError::Damaged) };
        }
        let record = Record::take(&mut rest).ok_or(HintError::Damaged)?;
        for layer in 0..=record.level() {
            let mut links = record.links(layer);
            if links.len() > index.graph.links().overfilled(layer) || links.any(|other| other >= self.count) {
                return Err(HintError::Damaged);
            }
        }
        let is_unchanged = pending_place(index, &record, document_of).is_some();
        self.states.push(if is_unchanged { State::Unchanged } else { State::Missing });
        self.starts.push(byte);
        self.phase = Phase::Matching { byte: self.hint.len() - rest.len() };
        Ok(index.format().distance_steps())
    }

    fn judge(&mut self, position: usize) -> usize {
        if position == self.count {
            self.queue.extend(self.first.map(|(_, position)| position));
            self.phase = Phase::Linking;
            return 0;
        }
        self.phase = Phase::Judging { position: position + 1 };
        let record = record_at(&self.hint, self.starts[position]);
        let kept = record.links(0).filter(|other| self.states[*other] != State::Missing).count();
        if self.states[position] == State::Unchanged && 3 * kept >= 2 * record.links(0).len() {
            self.states[position] = State::Fit;
            self.first = self.first.max(Some((kept, position)));
        }
        record.links(0).len() / 4
    }

    /// Adopts the next node of a breadth-first walk, with its links to those before it.
    fn link_next(&mut self, index: &mut FieldIndex, document_of: DocumentOf<'_>) -> usize {
        let Some(position) = self.queue.pop_front() else {
            self.phase = Phase::Mending { position: 0 };
            return 0;
        };
        let record = record_at(&self.hint, self.starts[position]);
        let Some(place) = pending_place(index, &record, document_of) else { return 0 };
        index.store.swap(place, index.linked());
        let node = index.graph.push(record.level());
        let distances = Distances::new(index.layout, &index.store);
        for layer in 0..=record.level() {
            for other in self.adopted_neighbours(&record, layer, index) {
                index.graph.restore_link(&distances, node, other, layer);
            }
        }
        self.states[position] = State::Adopted(node);
        self.adopted += 1;
        for other in record.links(0) {
            if self.states[other] == State::Fit {
                self.states[other] = State::Queued;
                self.queue.push_back(other);
            }
        }
        distances.steps() + record.links(0).len() * RELINK_STEPS / 2
    }

    fn mend(&mut self, position: usize, index: &mut FieldIndex) -> usize {
        let Some(state) = self.states.get(position) else {
            self.phase = Phase::Done;
            return 0;
        };
        self.phase = Phase::Mending { position: position + 1 };
        if matches!(state, State::Adopted(_)) {
            return 0;
        }
        let record = record_at(&self.hint, self.starts[position]);
        let (distances, mut steps) = (Distances::new(index.layout, &index.store), 0);
        for layer in 0..=record.level() {
            let orphans = self.adopted_neighbours(&record, layer, index);
            index.graph.mend_among(&distances, &orphans, layer);
            steps += orphans.len() * RELINK_STEPS;
        }
        steps + distances.steps()
    }

    /// Each is named once and reaches the layer, whatever the hint says.
    fn adopted_neighbours(&self, record: &Record<'_>, layer: usize, index: &FieldIndex) -> Vec<NodeId> {
        let node_of = |other: usize| if let State::Adopted(node) = self.states[other] { Some(node) } else { None };
        let mut nodes: Vec<NodeId> = record.links(layer).filter_map(node_of).collect();
        nodes.retain(|node| index.graph.links().level(*node) >= layer);
        nodes.sort_unstable();
        nodes.dedup();
        nodes
    }
}

/// Returns the count of nodes.
fn take_head(bytes: &mut &[u8], index: &FieldIndex) -> Result<usize, HintError> {
    *bytes = bytes.strip_prefix(MAGIC).ok_or(HintError::Damaged)?;
    if take(bytes).ok_or(HintError::Damaged)? != VERSION {
        return Err(HintError::Version);
    }
    let kind = kind_of(index);
    if bytes.split_off(..kind.len()).ok_or(HintError::Damaged)? != kind || index.algorithm == Algorithm::Flat {
        return Err(HintError::OtherIndex);
    }
    Ok(u32::from_le_bytes(take(bytes).ok_or(HintError::Damaged)?) as usize)
}

fn record_at(hint: &[u8], start: usize) -> Record<'_> {
    Record::take(&mut &hint[start..]).expect("the node was read before")
}

/// The place of a node's vector, if that is unchanged and pending.
fn pending_place(index: &FieldIndex, record: &Record<'_>, document_of: DocumentOf<'_>) -> Option<Place> {
    let document = (record.ordinal != NO_ORDINAL).then(|| document_of(record.name))??;
    let place = *index.store.places(document).get(record.ordinal as usize)?;
    let is_pending = (index.linked()..index.store.first_degenerate()).contains(&place);
    (is_pending && xxh3_64(&index.vector_bytes(place)) == record.checksum).then_some(place)
}
