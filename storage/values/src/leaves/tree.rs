//! The inner nodes of a B+ tree in which each branch counts the elements below it. What a leaf is, the tree's owner decides.
//!
//! ```text
//! node:      child 0 | bound 0 | child 1 | bound 1 | child 2
//! ```
//!
//! A bound is above every element before it, and at most the first element after it. It need not be an element, so it stays when
//! elements go. The owner finds a leaf, changes it, and then splits or joins it. Only the tree's sole leaf stays empty.

use simurgh_protocol::knobs::Knob;

/// A node is split when it has this many children.
fn children_max() -> usize {
    Knob::DictTable.or(64)
}

/// What parts two leaves.
pub(super) trait Bound: Clone + PartialOrd {
    /// What it has allocated.
    fn bytes(&self) -> usize;
}

impl Bound for u32 {
    fn bytes(&self) -> usize {
        0
    }
}

/// The way to a leaf: a byte for each level, the root's the lowest. It is valid until a leaf is split or joined.
#[derive(Clone, Copy)]
pub(super) struct Path(u128);

impl Path {
    /// Takes off the next step.
    #[inline]
    fn step(&mut self) -> usize {
        let at = self.0 as u8;
        self.0 >>= u8::BITS;
        at.into()
    }
}

#[derive(Clone)]
enum Children<K, L> {
    Leaves(Vec<L>),
    Nodes(Vec<Node<K, L>>),
}

/// Every node but the root has at least two children.
#[derive(Clone)]
struct Node<K, L> {
    bounds: Vec<K>,
    counts: Vec<usize>,
    children: Children<K, L>,
}

/// Leaves of the type `L`, between bounds of the type `K`.
#[derive(Clone)]
pub(super) struct Tree<K, L> {
    root: Node<K, L>,
    len: usize,
    leaves: usize,
    bound_bytes: usize,
}

impl<K: Bound, L> Tree<K, L> {
    /// A tree of one empty leaf.
    pub fn new(leaf: L) -> Self {
        let root = Node { bounds: Vec::new(), counts: vec![0], children: Children::Leaves(vec![leaf]) };
        Self { root, len: 0, leaves: 1, bound_bytes: 0 }
    }

    /// Number of elements.
    pub fn len(&self) -> usize {
        self.len
    }

    /// Bytes of the nodes, which are two thirds full on average.
    pub fn bytes(&self) -> usize {
        self.leaves * (size_of::<K>() + size_of::<usize>() + size_of::<L>()) * 3 / 2 + self.bound_bytes
    }

    #[inline]
    fn descend(&self, mut choose: impl FnMut(&Node<K, L>) -> usize) -> (Path, &L) {
        let mut node = &self.root;
        let mut path = 0;
        let mut shift = 0;
        loop {
            let at = choose(node);
            path |= (at as u128) << shift;
            shift += u8::BITS;
            match &node.children {
                Children::Leaves(leaves) => return (Path(path), &leaves[at]),
                Children::Nodes(nodes) => node = &nodes[at],
            }
        }
    }

    /// The leaf after the last bound that `is_before` holds for.
    #[inline]
    pub fn seek(&self, is_before: impl Fn(&K) -> bool) -> (Path, &L) {
        self.descend(|node| node.bounds.partition_point(&is_before))
    }

    /// The last leaf that `is_before` holds for, or else the first. It is asked only of leaves that have elements.
    pub fn seek_by_leaves(&self, is_before: impl Fn(&L) -> bool) -> (Path, &L) {
        self.descend(|node| match &node.children {
            Children::Leaves(leaves) => leaves[1..].partition_point(&is_before),
            Children::Nodes(nodes) => nodes[1..].partition_point(|node| is_before(node.first_leaf())),
        })
    }

    /// The leaf of the element that has `rank` others before it, and its place there. The rank is below the length.
    pub fn at_rank(&self, mut rank: usize) -> (Path, &L, usize) {
        let (path, leaf) = self.descend(|node| {
            let mut at = 0;
            while rank >= node.counts[at] {
                rank -= node.counts[at];
                at += 1;
            }
            at
        });
        (path, leaf, rank)
    }

    /// How many elements the leaves before this one have.
    pub fn rank_of(&self, mut path: Path) -> usize {
        let mut rank = 0;
        self.descend(|node| {
            let at = path.step();
            rank += node.counts[..at].iter().sum::<usize>();
            at
        });
        rank
    }

    /// The bounds before and after a leaf. The first and the last leaf lack one.
    pub fn bounds_of(&self, mut path: Path) -> (Option<&K>, Option<&K>) {
        let mut node = &self.root;
        let mut before = None;
        let mut after = None;
        loop {
            let at = path.step();
            before = node.bounds[..at].last().or(before);
            after = node.bounds.get(at).or(after);
            match &node.children {
                Children::Leaves(_) => return (before, after),
                Children::Nodes(nodes) => node = &nodes[at],
            }
        }
    }

    /// A leaf that the caller is about to give `added` more elements.
    #[inline]
    pub fn recount(&mut self, mut path: Path, added: isize) -> &mut L {
        self.len = self.len.strict_add_signed(added);
        let mut node = &mut self.root;
        loop {
            let at = path.step();
            node.counts[at] = node.counts[at].strict_add_signed(added);
            match &mut node.children {
                Children::Leaves(leaves) => return &mut leaves[at],
                Children::Nodes(nodes) => node = &mut nodes[at],
            }
        }
    }

    /// A leaf whose number of elements stays.
    pub fn leaf_mut(&mut self, path: Path) -> &mut L {
        self.recount(path, 0)
    }

    /// Adds `right` after the leaf at `path`, from which it has taken `count` elements.
    pub fn split(&mut self, path: Path, bound: K, right: L, count: usize) {
        self.leaves += 1;
        self.bound_bytes += bound.bytes();
        self.root.split_leaf(path, bound, right, count);
        if self.root.counts.len() >= children_max() {
            let root = Node { bounds: Vec::new(), counts: vec![self.len], children: Children::Nodes(Vec::new()) };
            let old = std::mem::replace(&mut self.root, root);
            self.root.children = Children::Nodes(vec![old]);
            self.root.split_if_full(0);
        }
    }

    /// Joins the leaf at `path`, which has `count` elements, with a neighbour: if it is empty, or if it is small and the two leave
    /// room to grow. `append` moves the elements of the right leaf to the left one. Returns whether they were joined.
    #[inline]
    pub fn join_if_small(
        &mut self,
        path: Path,
        count: usize,
        count_max: usize,
        append: impl FnOnce(&mut L, L),
    ) -> bool {
        if count >= count_max / 4 || self.leaves == 1 {
            return false;
        }
        let Some(bound) = self.root.join_leaf(path, count_max * 3 / 4, append) else { return false };
        self.leaves -= 1;
        self.bound_bytes -= bound.bytes();
        if let Children::Nodes(nodes) = &mut self.root.children
            && nodes.len() == 1
        {
            self.root = nodes.remove(0);
        }
        true
    }
}

impl<K, L> Node<K, L> {
    fn first_leaf(&self) -> &L {
        match &self.children {
            Children::Leaves(leaves) => &leaves[0],
            Children::Nodes(nodes) => nodes[0].first_leaf(),
        }
    }

    fn split_leaf(&mut self, mut path: Path, bound: K, right: L, count: usize) {
        let at = path.step();
        match &mut self.children {
            Children::Leaves(leaves) => {
                leaves.insert(at + 1, right);
                self.note_split(at, bound, count);
            }
            Children::Nodes(nodes) => {
                nodes[at].split_leaf(path, bound, right, count);
                self.split_if_full(at);
            }
        }
    }

    /// The child at `at` has given `count` elements to a new one after it.
    fn note_split(&mut self, at: usize, bound: K, count: usize) {
        self.bounds.insert(at, bound);
        self.counts[at] -= count;
        self.counts.insert(at + 1, count);
    }

    /// The child at `left` has taken in the one after it. Returns the bound that parted them.
    fn note_join(&mut self, left: usize) -> K {
        let count = self.counts.remove(left + 1);
        self.counts[left] += count;
        self.bounds.remove(left)
    }

    fn nodes(&mut self) -> &mut Vec<Self> {
        match &mut self.children {
            Children::Nodes(nodes) => nodes,
            Children::Leaves(_) => unreachable!("the caller has come from a node below"),
        }
    }

    /// Splits the node at `at` if it has too many children.
    fn split_if_full(&mut self, at: usize) {
        let left = &mut self.nodes()[at];
        if left.counts.len() < children_max() {
            return;
        }
        let half = left.counts.len() / 2;
        let children = match &mut left.children {
            Children::Leaves(leaves) => Children::Leaves(leaves.split_off(half)),
            Children::Nodes(nodes) => Children::Nodes(nodes.split_off(half)),
        };
        let right = Self { bounds: left.bounds.split_off(half), counts: left.counts.split_off(half), children };
        let bound = left.bounds.remove(half - 1);
        self.note_split(at, bound, right.counts.iter().sum());
        self.nodes().insert(at + 1, right);
    }

    /// Of the child at `at` and its smaller neighbour, the left one.
    fn pair_of(&self, at: usize) -> usize {
        let is_next_smaller = at == 0 || self.counts.get(at + 1).is_some_and(|next| *next < self.counts[at - 1]);
        if is_next_smaller { at } else { at - 1 }
    }

    /// Returns the bound that parted the two leaves, if they were joined.
    fn join_leaf(&mut self, mut path: Path, joined_max: usize, append: impl FnOnce(&mut L, L)) -> Option<K> {
        let at = path.step();
        let left = self.pair_of(at);
        match &mut self.children {
            Children::Leaves(leaves) => {
                if self.counts[at] > 0 && self.counts[left] + self.counts[left + 1] > joined_max {
                    return None;
                }
                let right = leaves.remove(left + 1);
                append(&mut leaves[left], right);
                Some(self.note_join(left))
            }
            Children::Nodes(nodes) => {
                let bound = nodes[at].join_leaf(path, joined_max, append)?;
                if nodes[at].counts.len() < children_max() / 4 {
                    self.join_nodes(left);
                    self.split_if_full(left);
                }
                Some(bound)
            }
        }
    }

    /// Joins the node at `left` with the one after it.
    fn join_nodes(&mut self, left: usize) {
        let bound = self.note_join(left);
        let right = self.nodes().remove(left + 1);
        let left = &mut self.nodes()[left];
        left.bounds.push(bound);
        left.bounds.extend(right.bounds);
        left.counts.extend(right.counts);
        match (&mut left.children, right.children) {
            (Children::Leaves(leaves), Children::Leaves(more)) => leaves.extend(more),
            (Children::Nodes(nodes), Children::Nodes(more)) => nodes.extend(more),
            (Children::Leaves(_), Children::Nodes(_)) | (Children::Nodes(_), Children::Leaves(_)) => {
                unreachable!("all leaves lie at one depth")
            }
        }
    }
}
