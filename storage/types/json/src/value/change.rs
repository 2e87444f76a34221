//! The changes that a value can undergo. A packed value is written anew, and a large one passes the change on to one part.

use super::builder::{Builder, Open};
use super::large::Large;
use super::node::Node;
use super::packed::{BODY_BYTES_MAX, Packed};
use super::view::{Container, Items, Value};
use std::ops::Range;
use triomphe::Arc;

/// A large container is packed again at this weight. The gap keeps it from going back and forth.
const REPACK_WEIGHT: usize = BODY_BYTES_MAX / 2;

/// The caller has checked that the value at the location has the type and the positions that the change needs.
#[derive(Debug)]
pub(crate) enum Change<'a> {
    Replace(Node),
    /// Extends a string.
    Append(&'a [u8]),
    /// Inserts elements into an array.
    Insert {
        position: usize,
        values: &'a [Node],
    },
    /// Adds a member whose name the object does not have.
    Add {
        name: &'a [u8],
        value: Node,
    },
    /// Removes items of an array or an object.
    Remove(Range<usize>),
    /// Removes a member that is not the last, and puts the last in its place.
    Displace(usize),
    /// Removes all other elements of an array.
    Keep(Range<usize>),
}

#[derive(Clone, Copy)]
pub(super) struct NewItems<'a> {
    pub name: &'a [u8],
    pub values: &'a [Node],
}

impl NewItems<'_> {
    pub const NONE: Self = Self { name: &[], values: &[] };

    /// Returns their number.
    pub fn write(self, builder: &mut Builder, open: Open) -> usize {
        for value in self.values {
            builder.name(open, self.name);
            builder.node(value);
        }
        self.values.len()
    }
}

impl Change<'_> {
    /// Removes a member as Redis does: the last one takes its place.
    pub fn remove_member(object: Container<'_>, position: usize) -> Self {
        if position + 1 < object.len() { Self::Displace(position) } else { Self::Remove(position..position + 1) }
    }

    /// The values that it brings into the document.
    pub fn new_values(&self) -> &[Node] {
        match self {
            Self::Replace(value) | Self::Add { value, .. } => std::slice::from_ref(value),
            Self::Insert { values, .. } => values,
            Self::Append(_) | Self::Remove(_) | Self::Displace(_) | Self::Keep(_) => &[],
        }
    }

    pub fn added_weight(&self) -> usize {
        let values: usize = self.new_values().iter().map(|node| node.value().weight()).sum();
        if let Self::Append(bytes) | Self::Add { name: bytes, .. } = self { values + bytes.len() } else { values }
    }

    /// The most weight that it takes out of `target`.
    pub fn dropped_weight(&self, target: Value<'_>) -> usize {
        match self {
            Self::Remove(positions) if positions.len() == 1 => target.at(&[positions.start]).weight(),
            Self::Displace(position) => target.at(&[*position]).weight(),
            Self::Replace(_) | Self::Remove(_) | Self::Keep(_) => target.weight(),
            Self::Append(_) | Self::Insert { .. } | Self::Add { .. } => 0,
        }
    }

    /// For a container of `count` items: the positions that go, and the items that take their place.
    fn as_splice(&self, count: usize) -> (Range<usize>, NewItems<'_>) {
        match self {
            Self::Insert { position, values } => (*position..*position, NewItems { name: &[], values }),
            Self::Add { name, .. } => (count..count, NewItems { name, values: self.new_values() }),
            Self::Remove(positions) => (positions.clone(), NewItems::NONE),
            Self::Replace(_) | Self::Append(_) | Self::Displace(_) | Self::Keep(_) => {
                unreachable!("it is not one splice")
            }
        }
    }
}

impl Node {
    pub fn apply(&mut self, location: &[usize], change: &Change<'_>) {
        if let (Self::Packed(bytes), [position, inside @ ..]) = (&mut *self, location)
            && overwrite(bytes, *position, inside, change)
        {
            return;
        }
        match (&mut *self, location, change) {
            (_, [], Change::Replace(value)) => *self = value.clone(),
            (_, _, Change::Keep(kept)) => self.keep(location, kept),
            (Self::Text(text), _, Change::Append(more)) => append(Arc::make_mut(text), more),
            (Self::Large(large), ..) => {
                apply_to_large(Arc::make_mut(large), location, change);
                if large.items().totals().weight <= REPACK_WEIGHT {
                    *self = repacked(large);
                }
            }
            _ => {
                let mut builder = Builder::with_capacity(self.value().weight() + 64);
                write_changed(&mut builder, self.value(), location, change);
                *self = builder.finish();
            }
        }
    }

    fn keep(&mut self, location: &[usize], kept: &Range<usize>) {
        let count = self.value().at(location).container().map_or(0, Container::len);
        for removed in [kept.end..count, 0..kept.start].into_iter().filter(|removed| !removed.is_empty()) {
            self.apply(location, &Change::Remove(removed));
        }
    }
}

/// Replaces a value at `location` inside the item at `position`, if the new one is as long and nothing shares the bytes.
pub(super) fn overwrite(container: &mut Arc<[u8]>, position: usize, location: &[usize], change: &Change<'_>) -> bool {
    let (Change::Replace(Node::Packed(new)), Some(bytes)) = (change, Arc::get_mut(container)) else { return false };
    let item = |container, position: &usize| Packed(container).bytes_at(*position);
    let old = [position].iter().chain(location).try_fold(&*bytes, item);
    let Some(old) = old.filter(|old| old.len() == new.len()) else { return false };
    let start = old.as_ptr().addr() - bytes.as_ptr().addr();
    bytes[start..start + new.len()].copy_from_slice(new);
    true
}

/// Grows by an eighth, where `Vec` would double.
fn append(text: &mut Vec<u8>, more: &[u8]) {
    if text.capacity() - text.len() < more.len() {
        text.reserve_exact(more.len() + text.len() / 8);
    }
    text.extend_from_slice(more);
}

fn apply_to_large(large: &mut Large, location: &[usize], change: &Change<'_>) {
    if let [position, inside @ ..] = location {
        return large.change_item(*position, inside, change);
    }
    if let Change::Displace(position) = change {
        return large.displace(*position);
    }
    let (positions, items) = change.as_splice(large.items().totals().items);
    if items.values.is_empty() { large.remove(positions) } else { large.insert(positions.start, items) }
}

fn repacked(large: &Large) -> Node {
    let mut builder = Builder::with_capacity(REPACK_WEIGHT);
    let open = builder.open(large.kind());
    for (name, value) in Items::of_tree(large.items(), 0) {
        builder.name(open, name);
        builder.value(value);
    }
    builder.close(open, large.items().totals().items);
    builder.finish()
}

/// Writes a packed value as the change leaves it.
fn write_changed(builder: &mut Builder, value: Value<'_>, location: &[usize], change: &Change<'_>) {
    match (location, change, value) {
        ([], Change::Replace(new), _) => builder.node(new),
        ([], Change::Append(more), Value::String(old)) => builder.value(Value::String(&[old, more].concat())),
        (_, _, Value::Array(Container::Packed(packed)) | Value::Object(Container::Packed(packed))) => {
            write_changed_container(builder, packed, location, change);
        }
        _ => unreachable!("the change fits the value"),
    }
}

fn write_changed_container(builder: &mut Builder, packed: Packed<'_>, location: &[usize], change: &Change<'_>) {
    let open = builder.open(packed.kind());
    let count = if let [position, inside @ ..] = location {
        write_changed_item(builder, open, packed, *position, inside, change)
    } else if let Change::Displace(position) = change {
        write_displaced(builder, packed, *position)
    } else {
        let (positions, items) = change.as_splice(packed.count());
        write_spliced(builder, open, packed, positions, items)
    };
    builder.close(open, count);
}

/// Writes the items of `packed`, with a change at `location` inside the one at `position`. Returns their number.
pub(super) fn write_changed_item(
    builder: &mut Builder,
    open: Open,
    packed: Packed<'_>,
    position: usize,
    location: &[usize],
    change: &Change<'_>,
) -> usize {
    let mut items = packed.items();
    builder.copy(items.take_front(position));
    let (name, value) = items.next().expect("the location exists");
    builder.name(open, name);
    write_changed(builder, value, location, change);
    builder.copy(items);
    packed.count()
}

/// Writes the items of `packed`, with the last one in place of that at `position`. Returns their number.
fn write_displaced(builder: &mut Builder, packed: Packed<'_>, position: usize) -> usize {
    let mut items = packed.items();
    builder.copy(items.take_front(position));
    items.take_front(1);
    let between = items.take_front(packed.count() - position - 2);
    builder.copy(items);
    builder.copy(between);
    packed.count() - 1
}

/// Writes the items of `packed`, with new ones in place of those at `positions`. Returns their number.
pub(super) fn write_spliced(
    builder: &mut Builder,
    open: Open,
    packed: Packed<'_>,
    positions: Range<usize>,
    new: NewItems<'_>,
) -> usize {
    let mut items = packed.items();
    builder.copy(items.take_front(positions.start));
    items.take_front(positions.len());
    let added = new.write(builder, open);
    builder.copy(items);
    packed.count() - positions.len() + added
}
