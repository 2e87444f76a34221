//! A sequence of parts, as a B-tree that counts items and shares its branches.

use super::node::{Node, shared_bytes};
use super::packed::Packed;
use simurgh_extension::size_class;
use std::ops::Add;
use triomphe::Arc;

const WIDTH_MAX: usize = 16;
const WIDTH_MIN: usize = 4;

/// One or more neighbouring items.
#[derive(Clone, Debug)]
pub(super) struct Part {
    pub count: usize,
    /// What a search compares. Labels never fall from one part to the next.
    pub label: u64,
    pub content: Content,
}

#[derive(Clone, Debug)]
pub(super) enum Content {
    Run(Arc<[u8]>),
    Single { name: Box<[u8]>, node: Node },
}

impl Part {
    pub fn new(count: usize, content: Content) -> Self {
        Self { count, label: 0, content }
    }

    pub fn run(&self) -> Option<Packed<'_>> {
        if let Content::Run(run) = &self.content { Some(Packed(run)) } else { None }
    }

    pub fn first_name(&self) -> &[u8] {
        match &self.content {
            Content::Run(run) => Packed(run).items().next().expect("a run has items").0,
            Content::Single { name, .. } => name,
        }
    }

    fn totals(&self) -> Totals {
        match &self.content {
            Content::Run(run) => {
                Totals { items: self.count, weight: run.len(), bytes: shared_bytes(run.len()), allocations: 1 }
            }
            Content::Single { name, node } => Totals {
                items: 1,
                weight: name.len() + node.value().weight(),
                bytes: node.bytes() + if name.is_empty() { 0 } else { size_class(name.len()) },
                allocations: node.allocations() + usize::from(!name.is_empty()),
            },
        }
    }
}

#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Totals {
    pub items: usize,
    pub weight: usize,
    pub bytes: usize,
    pub allocations: usize,
}

impl Add for Totals {
    type Output = Self;

    fn add(self, other: Self) -> Self {
        Self {
            items: self.items + other.items,
            weight: self.weight + other.weight,
            bytes: self.bytes + other.bytes,
            allocations: self.allocations + other.allocations,
        }
    }
}

#[derive(Clone, Debug)]
pub(super) struct Tree {
    totals: Totals,
    /// That of the first part, so that a search need not fetch the children that it passes.
    label: u64,
    children: Arc<Children>,
}

/// All parts are equally far from the root. Only the root may have no children.
#[derive(Clone, Debug)]
enum Children {
    Parts(Vec<Part>),
    Trees(Vec<Tree>),
}

/// Changes the parts of one leaf. It also gets the index of the part that was asked for, and the item's offset in that part.
pub(super) type LeafEditor<'a> = &'a mut dyn FnMut(&mut Vec<Part>, usize, usize);

impl Tree {
    pub fn new(parts: Vec<Part>) -> Self {
        let mut tree = Self::around(Children::Parts(parts));
        tree.fit_root();
        tree
    }

    fn around(children: Children) -> Self {
        Self { totals: children.totals(), label: children.label(), children: Arc::new(children) }
    }

    pub fn totals(&self) -> Totals {
        self.totals
    }

    /// The part that holds an item, and the item's offset in it.
    pub fn part_at(&self, position: usize) -> Option<(&Part, usize)> {
        if position >= self.totals.items {
            return None;
        }
        let (index, offset) = self.children.locate(position);
        match &*self.children {
            Children::Parts(parts) => Some((&parts[index], offset)),
            Children::Trees(trees) => trees[index].part_at(offset),
        }
    }

    /// The last part that is not after what is sought, or else the first part; and the position of its first item.
    /// `is_not_after` decides for the parts whose label is the sought one.
    pub fn search(&self, label: u64, is_not_after: &dyn Fn(&Part) -> bool) -> (&Part, usize) {
        match &*self.children {
            Children::Parts(parts) => {
                let index = parts[1..]
                    .partition_point(|part| part.label < label || (part.label == label && is_not_after(part)));
                (&parts[index], parts[..index].iter().map(|part| part.count).sum())
            }
            Children::Trees(trees) => {
                let index = trees[1..].partition_point(|tree| {
                    tree.label < label || (tree.label == label && is_not_after(tree.first_part()))
                });
                let (part, position) = trees[index].search(label, is_not_after);
                (part, position + trees[..index].iter().map(|tree| tree.totals.items).sum::<usize>())
            }
        }
    }

    fn first_part(&self) -> &Part {
        match &*self.children {
            Children::Parts(parts) => &parts[0],
            Children::Trees(trees) => trees[0].first_part(),
        }
    }

    /// Changes the leaf that holds an item. The position after the last item belongs to the last part.
    pub fn edit(&mut self, position: usize, edit: LeafEditor<'_>) {
        self.edit_below(position, edit);
        self.fit_root();
    }

    fn edit_below(&mut self, position: usize, edit: LeafEditor<'_>) {
        let (index, offset) = self.children.locate(position);
        match Arc::make_mut(&mut self.children) {
            Children::Parts(parts) => {
                edit(parts, index, offset);
                parts.shrink_to_fit();
            }
            Children::Trees(trees) => {
                trees[index].edit_below(offset, edit);
                rebalance(trees, index);
                trees.shrink_to_fit();
            }
        }
        self.totals = self.children.totals();
        self.label = self.children.label();
    }

    fn fit_root(&mut self) {
        while self.children.width() > WIDTH_MAX {
            *self = Self::around(Children::Trees(self.split()));
        }
        while let Children::Trees(trees) = &*self.children
            && trees.len() <= 1
        {
            *self = trees.first().cloned().unwrap_or_else(|| Self::around(Children::Parts(Vec::new())));
        }
    }

    /// Trees of even widths that hold this one's children.
    fn split(&self) -> Vec<Self> {
        let width = self.children.width();
        let even = width.div_ceil(width.div_ceil(WIDTH_MAX));
        match &*self.children {
            Children::Parts(parts) => {
                parts.chunks(even).map(|some| Self::around(Children::Parts(some.into()))).collect()
            }
            Children::Trees(trees) => {
                trees.chunks(even).map(|some| Self::around(Children::Trees(some.into()))).collect()
            }
        }
    }

    fn joined(&self, next: &Self) -> Self {
        Self::around(match (&*self.children, &*next.children) {
            (Children::Parts(left), Children::Parts(right)) => Children::Parts([&left[..], right].concat()),
            (Children::Trees(left), Children::Trees(right)) => Children::Trees([&left[..], right].concat()),
            _ => unreachable!("neighbours have the same height"),
        })
    }
}

/// Mends the width of a child that has been changed.
fn rebalance(trees: &mut Vec<Tree>, index: usize) {
    let width = trees[index].children.width();
    if width == 0 {
        trees.remove(index);
    } else if width > WIDTH_MAX {
        trees.splice(index..=index, trees[index].split());
    } else if width < WIDTH_MIN && trees.len() > 1 {
        let left = index.saturating_sub(1);
        trees.splice(left..=left + 1, trees[left].joined(&trees[left + 1]).split());
    }
}

impl Children {
    fn width(&self) -> usize {
        match self {
            Self::Parts(parts) => parts.len(),
            Self::Trees(trees) => trees.len(),
        }
    }

    fn label(&self) -> u64 {
        match self {
            Self::Parts(parts) => parts.first().map_or(0, |part| part.label),
            Self::Trees(trees) => trees.first().map_or(0, |tree| tree.label),
        }
    }

    /// The index of the child that holds a position, and the position within that child.
    fn locate(&self, mut position: usize) -> (usize, usize) {
        let last = self.width() - 1;
        for index in 0..last {
            let count = match self {
                Self::Parts(parts) => parts[index].count,
                Self::Trees(trees) => trees[index].totals.items,
            };
            if position < count {
                return (index, position);
            }
            position -= count;
        }
        (last, position)
    }

    fn totals(&self) -> Totals {
        let own = |vector_bytes| Totals {
            bytes: shared_bytes(size_of::<Self>()) + size_class(vector_bytes),
            allocations: 2,
            ..Totals::default()
        };
        match self {
            Self::Parts(parts) => {
                parts.iter().map(Part::totals).fold(own(parts.capacity() * size_of::<Part>()), Add::add)
            }
            Self::Trees(trees) => {
                trees.iter().map(Tree::totals).fold(own(trees.capacity() * size_of::<Tree>()), Add::add)
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::value::Value;

    fn parts(labels: impl Iterator<Item = u64>) -> Vec<Part> {
        let content = Content::Single { name: Box::default(), node: Node::of(Value::Null) };
        labels.map(|label| Part { count: 1, label, content: content.clone() }).collect()
    }

    /// Also checks the widths, and that all leaves have one depth.
    fn height(tree: &Tree) -> usize {
        assert!((1..=WIDTH_MAX).contains(&tree.children.width()));
        let Children::Trees(trees) = &*tree.children else { return 1 };
        let heights: Vec<usize> = trees.iter().map(height).collect();
        assert!(heights.iter().all(|height| *height == heights[0]));
        heights[0] + 1
    }

    fn labels(tree: &Tree) -> Vec<u64> {
        (0..).map_while(|position| tree.part_at(position)).map(|(part, _)| part.label).collect()
    }

    #[test]
    fn a_tree_grows_and_shrinks_by_levels_and_leaves_its_copy_alone() {
        let mut tree = Tree::new(parts((0..20).chain(5000..5020)));
        tree.edit(20, &mut |leaf, index, _| drop(leaf.splice(index..index, parts(20..5000))));
        let (copy, mut model) = (tree.clone(), Vec::from_iter(0..5020));
        assert_eq!(height(&tree), 4);
        while model.len() > 1 {
            let position = model.len().pow(2) % 7919 % model.len();
            let label = model.remove(position);
            assert_eq!(tree.search(label, &|_| true).1, position);
            tree.edit(position, &mut |leaf, index, _| assert_eq!(leaf.remove(index).label, label));
            if model.len() % 500 == 1 {
                assert!(height(&tree) <= 2 + model.len().ilog(WIDTH_MIN) as usize);
                assert_eq!(labels(&tree), model);
            }
        }
        assert_eq!(height(&tree), 1);
        assert_eq!(labels(&copy), Vec::from_iter(0..5020));
    }
}
