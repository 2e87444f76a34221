//! Changes a document at the matches of a path: within its limits, and at all of them or at none.

use crate::document::Json;
use crate::error::JsonError;
use crate::path::{Path, Work};
use crate::value::{Change, DEPTH_MAX, Node, Value};
use simurgh_extension::{Author, ClientLimits};
use simurgh_protocol::CommandError;

/// Dropping a value of this weight is left to the background.
const HEAVY_WEIGHT: usize = 64 * 1024;
/// A document has no more values than weight, so further matches are repetitions. This many are allowed.
const REPETITIONS_MAX: usize = 4096;
/// A byte of weight is less than 7 bytes of text, and a file cannot hold a text of 2 GiB.
const WEIGHT_MAX: usize = 256 << 20;

/// A change to make, if any, and what the command answers for that match.
pub(crate) type Planned<'a, T> = Result<(Option<Change<'a>>, T), CommandError>;

pub(crate) struct Editor<'a> {
    document: &'a mut Json,
    /// The document as it was. A single small change needs none, because it is checked before it is made.
    original: Option<Json>,
    work: &'a mut Work,
    limits: Option<ClientLimits>,
    has_changed: bool,
    /// About the weight that only `original` still has.
    dropped_weight: usize,
}

#[derive(Clone, Copy)]
pub(crate) enum Overlap {
    Repeated,
    Nested,
}

/// What a successful edit leaves to its caller.
pub(crate) struct Edited {
    pub has_changed: bool,
    /// If much has been removed: the document as it was, which holds the last references to it.
    pub to_discard: Option<Json>,
}

impl<'a> Editor<'a> {
    /// Runs `edit`, and undoes its changes if it fails. Without `limits`, only the depth is limited.
    pub fn run<T>(
        document: &'a mut Json,
        limits: Option<ClientLimits>,
        work: &'a mut Work,
        edit: impl FnOnce(&mut Self) -> Result<T, CommandError>,
    ) -> Result<(T, Edited), CommandError> {
        work.allow_for(document.root());
        let mut editor = Self { document, original: None, work, limits, has_changed: false, dropped_weight: 0 };
        match edit(&mut editor) {
            Ok(result) => {
                let to_discard = editor.original.filter(|_| editor.dropped_weight > HEAVY_WEIGHT);
                Ok((result, Edited { has_changed: editor.has_changed, to_discard }))
            }
            Err(error) => {
                debug_assert!(editor.original.is_some() || !editor.has_changed, "a change cannot be undone");
                if let Some(original) = editor.original {
                    *editor.document = original;
                }
                Err(error)
            }
        }
    }

    pub fn root(&self) -> Value<'_> {
        self.document.root()
    }

    /// Whether the command has run before, here or on another node.
    pub fn is_repeating(&self) -> bool {
        self.limits.is_none()
    }

    /// Must precede the first of several changes.
    fn keep_original(&mut self) {
        self.original.get_or_insert_with(|| self.document.clone());
    }

    /// Counts work beside that of paths.
    pub fn spend(&mut self, steps: usize) -> Result<(), JsonError> {
        self.work.spend(steps)
    }

    /// Allows as much more work as if `argument` were part of the document.
    pub fn allow_for(&mut self, argument: Value<'_>) {
        self.work.allow_for(argument);
    }

    /// Prepares for any number of changes. The request counts as a change, even if none follows.
    pub fn begin_changes(&mut self) {
        self.keep_original();
        self.has_changed = true;
    }

    /// The locations of a path's matches, in their order.
    pub fn locate(&mut self, path: &Path) -> Result<Vec<Vec<usize>>, JsonError> {
        let locations = path.locate(self.document.root(), self.work)?;
        if self.limits.is_some() && locations.len() > self.root().weight() + REPETITIONS_MAX {
            return Err(JsonError::TooMuchWork);
        }
        Ok(locations)
    }

    /// The locations of the objects that lack the member in which a path ends.
    pub fn locate_lacking(&mut self, path: &Path, name: &[u8]) -> Result<Vec<Vec<usize>>, JsonError> {
        let mut parents = path.locate_parents(self.document.root(), self.work)?;
        parents.retain(|parent| self.root().at(parent).object().is_some_and(|object| object.find(name).is_none()));
        Ok(parents)
    }

    /// Refuses another server's write if two of the matches that count overlap in this way.
    ///
    /// Other servers change such matches in orders that differ between their releases.
    pub fn check_overlaps(
        &mut self,
        path: &Path,
        counts: fn(Value<'_>) -> bool,
        clash: Overlap,
    ) -> Result<(), JsonError> {
        if !path.author.is_foreign() || path.is_singular() {
            return Ok(());
        }
        let mut locations = self.locate(path)?;
        locations.retain(|location| counts(self.root().at(location)));
        locations.sort_unstable();
        let clashes = |pair: &[Vec<usize>]| match clash {
            Overlap::Repeated => pair[0] == pair[1],
            Overlap::Nested => pair[0] != pair[1] && pair[1].starts_with(&pair[0]),
        };
        if locations.windows(2).any(clashes) { Err(JsonError::UncertainResult) } else { Ok(()) }
    }

    /// The locations of a path's matches without repetitions, and without matches inside other matches.
    pub fn locate_outermost(&mut self, path: &Path) -> Result<Vec<Vec<usize>>, JsonError> {
        let mut locations = self.locate(path)?;
        locations.sort_unstable();
        locations.dedup_by(|inner, outer| inner.starts_with(outer));
        Ok(locations)
    }

    /// Calls `edit` for each location, and returns the results in the order of `locations`.
    ///
    /// It goes from the end of the document to its beginning, so that no change moves a value whose turn is still to come.
    pub fn each<T>(
        &mut self,
        locations: &[Vec<usize>],
        mut edit: impl FnMut(&mut Self, &[usize]) -> Result<T, CommandError>,
    ) -> Result<Vec<T>, CommandError> {
        if let [location] = locations {
            return Ok(vec![edit(self, location)?]);
        }
        self.keep_original();
        let mut results: Vec<Option<T>> = locations.iter().map(|_| None).collect();
        for index in backwards(locations) {
            results[index] = Some(edit(self, &locations[index])?);
        }
        Ok(results.into_iter().flatten().collect())
    }

    /// Shows the value at each location to `plan`, and makes the change that it asks for.
    pub fn change_each<'c, T>(
        &mut self,
        locations: &[Vec<usize>],
        mut plan: impl FnMut(Value<'_>) -> Planned<'c, T>,
    ) -> Result<Vec<T>, CommandError> {
        self.each(locations, |editor, location| {
            let (change, result) = plan(editor.root().at(location))?;
            change.map_or(Ok(()), |change| editor.apply(location, &change))?;
            Ok(result)
        })
    }

    pub fn apply(&mut self, location: &[usize], change: &Change<'_>) -> Result<(), JsonError> {
        self.check(location, change)?;
        if self.root().weight() > HEAVY_WEIGHT {
            self.dropped_weight = self.dropped_weight.saturating_add(change.dropped_weight(self.root().at(location)));
        }
        if self.dropped_weight > HEAVY_WEIGHT {
            self.keep_original();
        }
        self.document.root.apply(location, change);
        self.has_changed = true;
        Ok(())
    }

    /// Removes an item of the container at `parent`. Only Valkey keeps the order of an object's other members.
    pub fn remove(&mut self, parent: &[usize], position: usize, author: Author) -> Result<(), JsonError> {
        let change = match self.root().at(parent).object() {
            Some(object) if author != Author::Valkey => Change::remove_member(object, position),
            _ => Change::Remove(position..position + 1),
        };
        self.apply(parent, &change)
    }

    fn check(&self, location: &[usize], change: &Change<'_>) -> Result<(), JsonError> {
        let added = change.added_weight();
        let root = self.root();
        if root.weight() + added > weight_max(self.limits) {
            let replaced = if matches!(change, Change::Replace(_)) { root.at(location).weight() } else { 0 };
            if added > replaced && root.weight() + added - replaced > weight_max(self.limits) {
                return Err(JsonError::DocumentTooLarge);
            }
        }
        let around = location.len() + usize::from(!matches!(change, Change::Replace(_)));
        let is_too_deep = |node: &Node| around > 0 && around + node.value().depth() > DEPTH_MAX;
        if change.new_values().iter().any(is_too_deep) { Err(JsonError::DocumentTooDeep) } else { Ok(()) }
    }

    /// Refuses at once what would exceed the size after many changes.
    pub fn check_copies(&self, copies: usize, value: &Node) -> Result<(), JsonError> {
        let weight = value.value().weight();
        if copies > 1 && copies.saturating_mul(weight) > weight_max(self.limits) {
            Err(JsonError::DocumentTooLarge)
        } else {
            Ok(())
        }
    }
}

fn weight_max(limits: Option<ClientLimits>) -> usize {
    let Some(ClientLimits { bulk_max, memory_max }) = limits else { return usize::MAX };
    usize::try_from(if memory_max == 0 { bulk_max } else { bulk_max.min(memory_max) })
        .map_or(WEIGHT_MAX, |limit| limit.min(WEIGHT_MAX))
}

/// The work of a request that edits, before its documents are added. One that has run before must not fail now.
pub(crate) fn work_within(limits: Option<ClientLimits>) -> Work {
    if limits.is_some() { Work::for_request() } else { Work::unlimited() }
}

/// The indexes of `locations`, from the last in the document to the first. Equal ones keep their order.
fn backwards(locations: &[Vec<usize>]) -> Vec<usize> {
    let mut order: Vec<usize> = (0..locations.len()).collect();
    order.sort_by(|left, right| locations[*right].cmp(&locations[*left]));
    order
}
