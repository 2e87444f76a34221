//! The states of a shelf, and the order in which clients may see them.
//!
//! The states form a tree, because a transaction may be lost and another follow the same state. While nothing may be lost, all that
//! clients see lies on one path, and nobody sees an earlier state than somebody saw before the request was sent.

use std::collections::BTreeSet;
use std::sync::Arc;

use super::documents::Shelf;
use super::matcher::{Answer, Hit, Search};

#[derive(Debug)]
struct State {
    shelf: Shelf,
    /// The first state is its own parent.
    parent: usize,
    depth: usize,
    sent_ns: u64,
    /// When its client got a reply or gave up.
    ended_ns: u64,
    is_refused: bool,
}

/// What a reply has shown of a shelf.
#[derive(Debug, Clone)]
pub enum Seen {
    /// The head named this state, or its transaction was acknowledged.
    State(usize),
    /// The index does not exist. It is created before the first transaction.
    NoIndex,
    /// An answer.
    Search(Arc<Search>),
}

#[derive(Debug)]
struct Sighting {
    invoked_ns: u64,
    completed_ns: u64,
    seen: Seen,
}

/// All that has happened to one shelf. State 0 is the empty shelf.
#[derive(Debug)]
pub struct ShelfHistory {
    number: usize,
    states: Vec<State>,
    sightings: Vec<Sighting>,
}

impl ShelfHistory {
    /// The history of the shelf with this number.
    pub fn new(number: usize) -> Self {
        let empty = State { shelf: Shelf::new(), parent: 0, depth: 0, sent_ns: 0, ended_ns: 0, is_refused: false };
        Self { number, states: vec![empty], sightings: Vec::new() }
    }

    /// The documents of a state, unless no transaction can have made it.
    pub fn shelf(&self, state: usize) -> Option<&Shelf> {
        self.states.get(state).filter(|state| !state.is_refused).map(|state| &state.shelf)
    }

    /// The number that the next state gets.
    pub fn next_state(&self) -> usize {
        self.states.len()
    }

    /// Notes a transaction that is about to be sent.
    pub fn begin(&mut self, parent: usize, shelf: Shelf, sent_ns: u64) {
        let depth = self.states[parent].depth + 1;
        self.states.push(State { shelf, parent, depth, sent_ns, ended_ns: u64::MAX, is_refused: false });
    }

    /// Notes that its client waits no longer. A refused transaction has certainly not run.
    pub fn end(&mut self, state: usize, ended_ns: u64, is_refused: bool) {
        let state = &mut self.states[state];
        (state.ended_ns, state.is_refused) = (ended_ns, is_refused);
    }

    /// Notes a reply that must show the newest state.
    pub fn see(&mut self, invoked_ns: u64, completed_ns: u64, seen: Seen) {
        self.sightings.push(Sighting { invoked_ns, completed_ns, seen });
    }

    /// Whether a transaction may have run since that time.
    pub fn has_changed_since(&self, ns: u64) -> bool {
        self.states.iter().any(|state| !state.is_refused && state.ended_ns >= ns)
    }

    /// Whether its last transaction was known to have run before that time. No other can have run since.
    pub fn has_rested_since(&self, ns: u64) -> bool {
        let last = self.states.iter().rposition(|state| !state.is_refused);
        self.sightings
            .iter()
            .any(|it| it.completed_ns < ns && matches!(it.seen, Seen::State(state) if Some(state) == last))
    }

    /// For the batches of a cursor, which have moments of their own: whether the keys ascend, and each hit was once a match.
    pub fn fits_hit_by_hit(&self, search: &Search) -> bool {
        let Answer::Hits(_, hits) = &search.answer else { return false };
        let was_match = |hit: &Hit| {
            let alone = Search { answer: Answer::Hits(1, vec![hit.clone()]), ..search.clone() };
            let mut documents = self.states.iter().filter(|it| !it.is_refused).filter_map(|it| it.shelf.get(&hit.key));
            documents.any(|document| alone.fits(self.number, &[(hit.key.clone(), document.clone())].into()))
        };
        hits.is_sorted_by(|a, b| (a.key.len(), &a.key) < (b.key.len(), &b.key))
            && hits.iter().filter(|hit| hit.shelf == self.number).all(was_match)
    }

    /// Whether an answer fits any state at all.
    pub fn fits_any(&self, search: &Search) -> bool {
        self.states.iter().rev().any(|state| !state.is_refused && search.fits(self.number, &state.shelf))
    }

    /// Whether a node may show this after its head named `first`, and before it named `last`.
    ///
    /// If `last` does not follow from `first`, the node has taken another history, and may have been anywhere in between.
    pub fn fits_between(&self, first: usize, last: usize, seen: &Seen) -> bool {
        let path = self.path_to(last);
        let Some(start) = path.iter().position(|state| *state == first) else { return true };
        path[start..].iter().any(|state| self.shows(seen, *state))
    }

    /// Returns the first anomaly in a period without permitted loss. `is_inside` gets the times of a request and its reply.
    pub fn judge(&self, is_inside: &dyn Fn(u64, u64) -> bool) -> Option<String> {
        let mut sightings: Vec<&Sighting> = self.sightings.iter().collect();
        sightings.retain(|it| is_inside(it.invoked_ns, it.completed_ns));
        sightings.sort_by_key(|it| it.invoked_ns);
        let possible = self.possible_states(&sightings);
        // Each reply gets the earliest state that it fits, which leaves the most choice to the later ones.
        let (mut under_way, mut floor) = (BTreeSet::new(), 0);
        for sighting in sightings {
            while let Some(&(_, depth)) = under_way.first().filter(|(ns, _)| *ns < sighting.invoked_ns) {
                floor = floor.max(depth);
                under_way.pop_first();
            }
            let newer = &possible[possible.partition_point(|state| self.states[*state].depth < floor)..];
            let sent = || newer.iter().copied().filter(|state| self.states[*state].sent_ns <= sighting.completed_ns);
            let Some(state) = sent().find(|state| self.shows(&sighting.seen, *state)) else {
                return Some(self.describe(sighting, &sent().collect::<Vec<_>>()));
            };
            under_way.insert((sighting.completed_ns, self.states[state].depth));
        }
        None
    }

    /// The path to the deepest state that has certainly existed, and the states that may have followed it, by depth.
    fn possible_states(&self, sightings: &[&Sighting]) -> Vec<usize> {
        let certain =
            sightings.iter().filter_map(|it| if let Seen::State(state) = it.seen { Some(state) } else { None });
        let tip = certain.max_by_key(|state| self.states[*state].depth).unwrap_or(0);
        let mut beyond = BTreeSet::from([tip]);
        for (number, state) in self.states.iter().enumerate().skip(tip + 1) {
            if !state.is_refused && beyond.contains(&state.parent) {
                beyond.insert(number);
            }
        }
        let mut possible = self.path_to(tip);
        possible.extend(beyond.into_iter().skip(1));
        possible.sort_by_key(|state| self.states[*state].depth);
        possible
    }

    fn path_to(&self, last: usize) -> Vec<usize> {
        let parent = |state: &usize| (*state > 0).then(|| self.states[*state].parent);
        let mut path: Vec<usize> = std::iter::successors(Some(last), parent).collect();
        path.reverse();
        path
    }

    fn shows(&self, seen: &Seen, state: usize) -> bool {
        match seen {
            Seen::State(named) => *named == state,
            Seen::NoIndex => state == 0,
            Seen::Search(search) => search.fits(self.number, &self.states[state].shelf),
        }
    }

    fn describe(&self, Sighting { invoked_ns, completed_ns, seen }: &Sighting, allowed: &[usize]) -> String {
        let mut sent = (0..self.states.len()).rev().filter(|state| self.states[*state].sent_ns <= *completed_ns);
        let fitting = sent.find(|state| self.shows(seen, *state));
        let first = allowed.first().map(|state| &self.states[*state].shelf);
        format!(
            "the request from {invoked_ns} to {completed_ns} ns must show one of the states {allowed:?}, and the last that it \
             fits is {fitting:?}\n        seen: {seen:?}\n        first allowed: {first:?}"
        )
    }
}
