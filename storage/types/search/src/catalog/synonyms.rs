//! The groups of words that one index takes as the same.

use super::Terms;
use crate::collections::{Bytes, Tree};
use crate::text::fold;

#[derive(Clone, Debug, Default)]
pub(crate) struct Synonyms {
    terms_by_group: Tree<Bytes, Terms>,
    groups_by_term: Tree<Bytes, Terms>,
}

impl Synonyms {
    /// Returns whether the term is new to the group.
    pub fn add(&mut self, group: &[u8], term: &[u8]) -> bool {
        let term = fold(term);
        add_to(&mut self.groups_by_term, &term, group);
        add_to(&mut self.terms_by_group, group, &term)
    }

    pub fn groups(&self) -> impl Iterator<Item = (&Bytes, &Terms)> {
        self.terms_by_group.iter()
    }

    pub fn terms(&self) -> impl Iterator<Item = (&Bytes, &Terms)> {
        self.groups_by_term.iter()
    }

    /// The groups that have a term, each with its members.
    pub fn of<'a>(&'a self, term: &[u8]) -> impl Iterator<Item = (&'a Bytes, &'a Terms)> + use<'a> {
        let groups = self.groups_by_term.get(term).into_iter().flat_map(Terms::keys);
        groups.filter_map(|group| Some((group, self.terms_by_group.get(group)?)))
    }
}

/// Adds a member to a set that may not exist yet. Returns whether it is new.
pub(super) fn add_to(sets: &mut Tree<Bytes, Terms>, name: &[u8], member: &[u8]) -> bool {
    if sets.get(name).is_none() {
        sets.insert(Bytes::new(name), Terms::default());
    }
    sets.get_mut(name).is_some_and(|set| set.insert(Bytes::new(member), ()).is_none())
}
