//! One node of a stream: up to some hundred entries in one listpack, in Redis's own format, so that DUMP and RDB copy it.
//!
//! ```text
//! master: [ valid ][ deleted ][ fields n ][ name 1 ] ... [ name n ][ 0 ]
//! entry:  [ flags ][ ms ][ seq ]              [ value 1 ] ... [ value n ]            [ elements: n + 3 ]   flag SAME_FIELDS
//!    or:  [ flags ][ ms ][ seq ][ fields m ][ name 1 ][ value 1 ] ... [ value m ]    [ elements: 2m + 4 ]
//! ```
//!
//! The master holds the field names of the first entry; entries with the same names in the same order leave them out.
//! Times and numbers are kept as differences from the node's own id, the one under which the stream keeps it. A deleted
//! entry stays, with a flag, until the last valid one of its node goes. The count behind an entry allows walking
//! backwards.

use super::id::StreamId;
use super::stored::OpenNode;
use crate::packed::block::Malformed;
use crate::packed::listpack::{Item, Listpack, ListpackIter};

/// The entry is deleted.
const DELETED: i64 = 1;
/// The entry has the master's field names.
const SAME_FIELDS: i64 = 2;
/// Elements of an entry that are neither names nor values: flags, time, number.
const FIXED: usize = 3;

/// How many entries a node has.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct EntryCounts {
    /// Live entries.
    pub valid: u64,
    /// Deleted entries that still take space.
    pub deleted: u64,
}

/// The master entry.
struct Master<'a> {
    counts: EntryCounts,
    fields: usize,
    names: ListpackIter<'a>,
    /// Where the first entry is.
    first: usize,
}

/// The next element, which is an integer.
#[inline]
fn integer(iter: &mut ListpackIter<'_>) -> i64 {
    iter.next_integer().expect("a node is checked when it comes from elsewhere")
}

/// As [`integer`], of a count.
fn count(iter: &mut ListpackIter<'_>) -> usize {
    usize::try_from(integer(iter)).expect("a node is checked when it comes from elsewhere")
}

impl<'a> Master<'a> {
    fn of(node: &'a Listpack) -> Self {
        let mut iter = node.iter();
        let (valid, deleted, fields) = (integer(&mut iter), integer(&mut iter), count(&mut iter));
        let names = iter.clone();
        iter.skip_elements(fields + 1);
        Self {
            counts: EntryCounts { valid: valid as u64, deleted: deleted as u64 },
            fields,
            names,
            first: iter.position(),
        }
    }
}

/// How many entries a node has.
pub fn counts(node: &Listpack) -> EntryCounts {
    let mut iter = node.iter();
    let (valid, deleted) = (integer(&mut iter), integer(&mut iter));
    EntryCounts { valid: valid as u64, deleted: deleted as u64 }
}

fn set_counts(node: &mut Listpack, counts: EntryCounts) {
    let first = node.first().expect("a node has its master");
    node.splice(first, 2, &[Item::Int(counts.valid as i64), Item::Int(counts.deleted as i64)]);
}

/// A node whose master has the names of `pairs`, and no entry yet.
pub(super) fn new<'a>(pairs: impl ExactSizeIterator<Item = &'a [u8]>) -> Listpack {
    let mut items = vec![Item::Int(0), Item::Int(0), Item::Int((pairs.len() / 2) as i64)];
    items.extend(pairs.step_by(2).map(Item::from));
    items.push(Item::Int(0));
    Listpack::of(&items)
}

/// Puts an entry behind the last. `pairs` are names and values in turn.
pub(super) fn append<'a>(
    node: &mut Listpack,
    master: StreamId,
    id: StreamId,
    pairs: impl ExactSizeIterator<Item = &'a [u8]> + Clone,
) {
    let head = Master::of(node);
    let fields = pairs.len() / 2;
    let is_same = head.fields == fields && head.names.zip(pairs.clone().step_by(2)).all(|(own, name)| own.equals(name));
    let counts = EntryCounts { valid: head.counts.valid + 1, ..head.counts };
    let flags = if is_same { SAME_FIELDS } else { 0 };
    // Differences wrap, as Redis's do: a number may be less than the node's.
    let differences = [id.ms.wrapping_sub(master.ms) as i64, id.seq.wrapping_sub(master.seq) as i64];
    let mut items = Vec::with_capacity(pairs.len() + FIXED + 2);
    items.extend([Item::Int(flags), Item::Int(differences[0]), Item::Int(differences[1])]);
    if is_same {
        items.extend(pairs.skip(1).step_by(2).map(Item::from));
    } else {
        items.push(Item::Int(fields as i64));
        items.extend(pairs.map(Item::from));
    }
    items.push(Item::Int(items.len() as i64));
    node.splice(node.end(), 0, &items);
    set_counts(node, counts);
}

/// Marks the entries at `places` as deleted. Whether a valid one is left.
pub(super) fn delete(node: &mut Listpack, places: &[usize]) -> bool {
    let before = counts(node);
    for at in places {
        // The flags stay a small integer, so that the other places stay where they are.
        let flags = integer(&mut node.iter_from(*at));
        node.replace(*at, flags | DELETED);
    }
    let count = places.len() as u64;
    let after = EntryCounts { valid: before.valid.saturating_sub(count), deleted: before.deleted + count };
    set_counts(node, after);
    after.valid > 0
}

/// An entry where it lies.
#[derive(Clone)]
pub struct StreamEntry<'a> {
    /// Its id.
    pub id: StreamId,
    /// Where it is in its node.
    pub(super) at: usize,
    is_deleted: bool,
    fields: usize,
    node: OpenNode<'a>,
    /// Where the names are, if they are the master's.
    names: Option<usize>,
    /// Where the values are, or names and values in turn.
    rest: usize,
}

impl StreamEntry<'_> {
    /// How many fields it has.
    #[must_use]
    pub fn fields(&self) -> usize {
        self.fields
    }

    /// Where the next entry is in its node.
    fn end(&self) -> usize {
        let mut iter = self.node.iter_from(self.rest);
        iter.skip_elements(if self.names.is_some() { self.fields } else { self.fields * 2 } + 1);
        iter.position()
    }

    /// Names and values in turn.
    pub fn items(&self) -> impl Iterator<Item = Item<'_>> {
        let mut names = self.names.map(|at| self.node.iter_from(at));
        let mut rest = self.node.iter_from(self.rest);
        let mut is_name = false;
        (0..self.fields * 2).map_while(move |_| {
            is_name = !is_name;
            match &mut names {
                Some(names) if is_name => names.next(),
                _ => rest.next(),
            }
        })
    }
}

/// The entries of a node that are not deleted, from either end.
#[derive(Clone)]
pub struct NodeEntries<'a> {
    node: OpenNode<'a>,
    master: StreamId,
    /// Where the master's names are.
    names: usize,
    fields: usize,
    front: usize,
    back: usize,
}

impl<'a> NodeEntries<'a> {
    pub fn new(master: StreamId, node: impl Into<OpenNode<'a>>) -> Self {
        let node = node.into();
        let head = Master::of(&node);
        Self { master, names: head.names.position(), fields: head.fields, front: head.first, back: node.end(), node }
    }

    /// The entry at `at`. Its values are not looked at.
    fn read(&self, at: usize) -> StreamEntry<'a> {
        let mut iter = self.node.iter_from(at);
        let (flags, id) = self.flags_and_id(&mut iter);
        let is_same = flags & SAME_FIELDS != 0;
        let fields = if is_same { self.fields } else { count(&mut iter) };
        let names = is_same.then_some(self.names);
        let node = self.node.clone();
        StreamEntry { id, at, is_deleted: flags & DELETED != 0, fields, node, names, rest: iter.position() }
    }

    #[inline]
    fn flags_and_id(&self, entry: &mut ListpackIter<'_>) -> (i64, StreamId) {
        let flags = integer(entry);
        let ms = self.master.ms.wrapping_add(integer(entry) as u64);
        let seq = self.master.seq.wrapping_add(integer(entry) as u64);
        (flags, StreamId::new(ms, seq))
    }

    /// Leaves out the entries above `to`. It is quicker than reading them, because each one that is read shares its node.
    pub(super) fn up_to(mut self, to: StreamId) -> Self {
        while self.front < self.back {
            let start = self.start_of(self.back);
            if self.flags_and_id(&mut self.node.iter_from(start)).1 <= to {
                break;
            }
            self.back = start;
        }
        self
    }

    /// The last entry that was ever put in, deleted or not.
    pub(super) fn last_ever(&self) -> Option<StreamId> {
        (self.front < self.back).then(|| self.read(self.start_of(self.back)).id)
    }

    /// Where the entry begins that ends at `end`.
    fn start_of(&self, end: usize) -> usize {
        const WHOLE: &str = "a node is checked when it comes from elsewhere";
        let tail = self.node.prev(end).expect(WHOLE);
        let elements = count(&mut self.node.iter_from(tail));
        (0..elements).fold(tail, |at, _| self.node.prev(at).expect(WHOLE))
    }
}

impl<'a> Iterator for NodeEntries<'a> {
    type Item = StreamEntry<'a>;

    fn next(&mut self) -> Option<StreamEntry<'a>> {
        while self.front < self.back {
            let entry = self.read(self.front);
            self.front = entry.end();
            if !entry.is_deleted {
                return Some(entry);
            }
        }
        None
    }
}

impl<'a> DoubleEndedIterator for NodeEntries<'a> {
    fn next_back(&mut self) -> Option<StreamEntry<'a>> {
        while self.front < self.back {
            self.back = self.start_of(self.back);
            let entry = self.read(self.back);
            if !entry.is_deleted {
                return Some(entry);
            }
        }
        None
    }
}

/// Validates an untrusted node, so that later reads need no checks: its parts fit together, its counts are those of its
/// entries, and their ids rise from the node's own on.
pub(crate) fn check(master: StreamId, node: &Listpack) -> Result<EntryCounts, Malformed> {
    let mut iter = node.iter();
    // Numbers are kept as such, not as texts: they are changed where they lie.
    let size = |number: Option<i64>| number.and_then(|number| usize::try_from(number).ok()).ok_or(Malformed);
    let counted = EntryCounts { valid: size(iter.next_integer())? as u64, deleted: size(iter.next_integer())? as u64 };
    let names = size(iter.next_integer())?;
    if iter.skip_elements(names) != names || iter.next_integer() != Some(0) {
        return Err(Malformed);
    }
    let (mut found, mut least) = (EntryCounts { valid: 0, deleted: 0 }, Some(master));
    while iter.position() < node.end() {
        let (Some(flags), Some(ms), Some(seq)) = (iter.next_integer(), iter.next_integer(), iter.next_integer()) else {
            return Err(Malformed);
        };
        let id = StreamId::new(master.ms.wrapping_add(ms as u64), master.seq.wrapping_add(seq as u64));
        let is_same = flags & SAME_FIELDS != 0;
        let fields = if is_same { names } else { size(iter.next_integer())? };
        let elements = if is_same { fields } else { fields.checked_mul(2).ok_or(Malformed)? };
        if iter.skip_elements(elements) != elements {
            return Err(Malformed);
        }
        let total = elements + FIXED + usize::from(!is_same);
        if size(iter.next_integer())? != total || least.is_none_or(|least| id < least) {
            return Err(Malformed);
        }
        least = id.next();
        let count = if flags & DELETED != 0 { &mut found.deleted } else { &mut found.valid };
        *count += 1;
    }
    if found == counted { Ok(found) } else { Err(Malformed) }
}
