//! An array or an object that is too long to be packed.
//!
//! An object keeps its members in order, and gives each a serial number when it is added. A second tree maps the sorted names to these
//! numbers, which the parts' labels follow. No name is hashed, so no choice of names makes a search slow.

use super::builder::Builder;
use super::change::{Change, NewItems};
use super::list::List;
use super::node::Node;
use super::packed::{Kind, Packed};
use super::tree::{Content, Part, Totals, Tree};
use super::view::{Items, Value};
use crate::number::Number;
use std::ops::Range;

/// It has at least one item, except while a change empties it.
#[derive(Clone, Debug)]
pub struct Large {
    items: Tree,
    /// Only an object has it.
    names: Option<Names>,
}

#[derive(Clone, Debug)]
struct Names {
    sorted: Tree,
    next_serial: i64,
}

impl Large {
    pub(super) fn new(kind: Kind, mut parts: Vec<Part>) -> Self {
        let mut serial = 0;
        for part in &mut parts {
            part.label = serial;
            serial += part.count as u64;
        }
        let items = Tree::new(parts);
        let names = (kind == Kind::Object).then(|| Names::of(&items));
        Self { items, names }
    }

    pub(super) fn kind(&self) -> Kind {
        if self.names.is_some() { Kind::Object } else { Kind::Array }
    }

    pub(super) fn items(&self) -> &Tree {
        &self.items
    }

    /// Of both trees together.
    pub(super) fn totals(&self) -> Totals {
        self.items.totals() + self.names.as_ref().map(|names| names.sorted.totals()).unwrap_or_default()
    }

    pub(super) fn find(&self, name: &[u8]) -> Option<(usize, Value<'_>)> {
        let serial = self.names.as_ref()?.find(name)?.1;
        let (part, start) = self.items.search(serial, &|_| true);
        find_in_part(part, name).map(|(offset, value)| (start + offset, value))
    }

    pub(super) fn change_item(&mut self, position: usize, location: &[usize], change: &Change<'_>) {
        self.with_list(&|list| list.change_item(position, location, change));
    }

    /// In an object, `items` is one member with a new name, and `position` is the end.
    pub(super) fn insert(&mut self, position: usize, items: NewItems<'_>) {
        if let Some(names) = &mut self.names {
            names.add(items.name, names.next_serial);
            names.next_serial += 1;
        }
        self.with_list(&|list| list.insert(position, items));
    }

    pub(super) fn remove(&mut self, positions: Range<usize>) {
        if let Some(names) = &mut self.names {
            Items::of_tree(&self.items, positions.start).take(positions.len()).for_each(|(name, _)| names.remove(name));
        }
        self.with_list(&|list| list.remove(positions.clone()));
    }

    /// Removes a member. The last one takes its place and its serial number.
    pub(super) fn displace(&mut self, position: usize) {
        let last = self.items.totals().items - 1;
        let (name, node) = self.share_item(last);
        self.remove(last..last + 1);
        let (removed, _) = Items::of_tree(&self.items, position).next().expect("it is not the last");
        let names = self.names.as_mut().expect("it is an object");
        let serial = names.expect(removed).1;
        // In this order the tree of names is never empty.
        names.add(&name, serial.cast_signed());
        names.remove(removed);
        self.with_list(&|list| list.replace(position, NewItems { name: &name, values: std::slice::from_ref(&node) }));
    }

    /// Copies only what is packed.
    fn share_item(&self, position: usize) -> (Box<[u8]>, Node) {
        if let Some((Part { content: Content::Single { name, node }, .. }, _)) = self.items.part_at(position) {
            return (name.clone(), node.clone());
        }
        let (name, value) = Items::of_tree(&self.items, position).next().expect("the position exists");
        (name.into(), Node::of(value))
    }

    fn with_list(&mut self, edit: &dyn Fn(&mut List<'_>)) {
        let kind = self.kind();
        // The old label still lies between the earlier parts' serial numbers and this one's, and saves a search.
        let label_of =
            |name: &[u8], old: Option<u64>| old.or_else(|| Some(self.names.as_ref()?.expect(name).1)).unwrap_or(0);
        edit(&mut List { tree: &mut self.items, kind, label_of: &label_of });
    }
}

fn find_in_part<'a>(part: &'a Part, wanted: &[u8]) -> Option<(usize, Value<'a>)> {
    match &part.content {
        Content::Run(run) => Packed(run).find(wanted),
        Content::Single { name, node } => (**name == *wanted).then(|| (0, node.value())),
    }
}

/// The first eight bytes of a name, which sort as the names do.
fn name_label(name: &[u8]) -> u64 {
    (0..8).fold(0, |label, index| label << 8 | u64::from(name.get(index).copied().unwrap_or(0)))
}

impl Names {
    fn of(members: &Tree) -> Self {
        let mut names: Vec<(&[u8], i64)> = Items::of_tree(members, 0).map(|(name, _)| name).zip(0..).collect();
        names.sort_unstable();
        let mut builder = Builder::with_capacity(16 * names.len());
        let open = builder.open(Kind::Object);
        for (name, serial) in &names {
            builder.name(open, name);
            builder.value(Value::Number(Number::Integer(*serial)));
        }
        let mut parts = builder.close_as_parts(open, names.len());
        parts.iter_mut().for_each(|part| part.label = name_label(part.first_name()));
        Self { sorted: Tree::new(parts), next_serial: names.len() as i64 }
    }

    fn search(&self, name: &[u8]) -> (&Part, usize) {
        self.sorted.search(name_label(name), &|part| part.first_name() <= name)
    }

    /// The position of a name among the sorted ones, and its serial number.
    fn find(&self, name: &[u8]) -> Option<(usize, u64)> {
        let (part, start) = self.search(name);
        let (offset, Value::Number(Number::Integer(serial))) = find_in_part(part, name)? else { return None };
        Some((start + offset, serial as u64))
    }

    fn expect(&self, name: &[u8]) -> (usize, u64) {
        self.find(name).expect("the index has every member's name")
    }

    fn add(&mut self, name: &[u8], serial: i64) {
        let (_, start) = self.search(name);
        let position = start + Items::of_tree(&self.sorted, start).take_while(|(other, _)| *other < name).count();
        let serial = Node::of(Value::Number(Number::Integer(serial)));
        self.list().insert(position, NewItems { name, values: &[serial] });
    }

    fn remove(&mut self, name: &[u8]) {
        let position = self.expect(name).0;
        self.list().remove(position..position + 1);
    }

    fn list(&mut self) -> List<'_> {
        List { tree: &mut self.sorted, kind: Kind::Object, label_of: &|name, _| name_label(name) }
    }
}
