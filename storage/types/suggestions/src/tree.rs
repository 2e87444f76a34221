//! A B-tree of entries. Its clones share their nodes until one of them changes.

use crate::entry::{Entry, compare};
use simurgh_extension::size_class;
use triomphe::Arc;

/// A node with more items is split, and one with fewer is merged with its neighbour.
const ITEMS_MAX: usize = 32;
const ITEMS_MIN: usize = 8;

#[derive(Clone, Debug)]
pub enum Node {
    Leaf(Vec<Entry>),
    Branch(Vec<Tree>),
}

/// What is known of some entries without reading them.
#[derive(Clone, Copy, Debug)]
pub struct Summary {
    pub count: usize,
    pub bytes: usize,
    pub best_score: f32,
    /// The fewest and the most letters of a text.
    pub shortest: u8,
    pub longest: u8,
}

impl Summary {
    fn of(entry: &Entry) -> Self {
        let letters = entry.letters;
        Self { count: 1, bytes: entry.memory(), best_score: entry.score, shortest: letters, longest: letters }
    }

    fn and(self, other: Self) -> Self {
        Self {
            count: self.count + other.count,
            bytes: self.bytes + other.bytes,
            best_score: self.best_score.max(other.best_score),
            shortest: self.shortest.min(other.shortest),
            longest: self.longest.max(other.longest),
        }
    }
}

/// A node that is not empty, with what is known of its entries.
#[derive(Clone, Debug)]
pub struct Tree {
    pub node: Arc<Node>,
    pub first: Entry,
    pub last: Entry,
    pub summary: Summary,
}

impl Node {
    fn len(&self) -> usize {
        match self {
            Self::Leaf(entries) => entries.len(),
            Self::Branch(trees) => trees.len(),
        }
    }

    fn split_off(&mut self, at: usize) -> Self {
        match self {
            Self::Leaf(entries) => Self::Leaf(entries.split_off(at)),
            Self::Branch(trees) => Self::Branch(trees.split_off(at)),
        }
    }

    fn append(&mut self, next: &Self) {
        match (self, next) {
            (Self::Leaf(entries), Self::Leaf(more)) => entries.extend_from_slice(more),
            (Self::Branch(trees), Self::Branch(more)) => trees.extend_from_slice(more),
            (Self::Leaf(_), Self::Branch(_)) | (Self::Branch(_), Self::Leaf(_)) => {
                unreachable!("leaves have one depth")
            }
        }
    }

    /// Gives up its spare room. Returns its first and last entries, and the summary of all.
    fn settle(&mut self) -> (Entry, Entry, Summary) {
        let (first, last, summary, item_bytes) = match self {
            Self::Leaf(entries) => {
                entries.shrink_to_fit();
                let summary = entries.iter().map(Summary::of).reduce(Summary::and);
                (&entries[0], &entries[entries.len() - 1], summary, size_of_val(&**entries))
            }
            Self::Branch(trees) => {
                trees.shrink_to_fit();
                let summary = trees.iter().map(|tree| tree.summary).reduce(Summary::and);
                (&trees[0].first, &trees[trees.len() - 1].last, summary, size_of_val(&**trees))
            }
        };
        let mut summary = summary.expect("a node is not empty");
        summary.bytes += size_class(size_of::<usize>() + size_of::<Self>()) + size_class(item_bytes);
        (first.clone(), last.clone(), summary)
    }
}

fn position_in(entries: &[Entry], text: &[u8]) -> Result<usize, usize> {
    entries.binary_search_by(|entry| compare(entry.text(), text))
}

/// The tree to which a text belongs.
fn tree_for(trees: &[Tree], text: &[u8]) -> usize {
    trees[1..].partition_point(|tree| compare(tree.first.text(), text).is_le())
}

/// Makes no more room than the item needs.
fn insert_at<T>(items: &mut Vec<T>, at: usize, item: T) {
    items.reserve_exact(1);
    items.insert(at, item);
}

impl Tree {
    pub fn of(mut node: Node) -> Self {
        let (first, last, summary) = node.settle();
        Self { node: Arc::new(node), first, last, summary }
    }

    pub fn get(&self, text: &[u8]) -> Option<&Entry> {
        match &*self.node {
            Node::Leaf(entries) => position_in(entries, text).ok().map(|at| &entries[at]),
            Node::Branch(trees) => trees[tree_for(trees, text)].get(text),
        }
    }

    /// The entries from a position to the end of its leaf. There are none at the end of the tree.
    pub fn run_from(&self, mut position: usize) -> &[Entry] {
        let trees = match &*self.node {
            Node::Leaf(entries) => return &entries[position..],
            Node::Branch(trees) => trees,
        };
        for tree in trees {
            if position < tree.summary.count {
                return tree.run_from(position);
            }
            position -= tree.summary.count;
        }
        &[]
    }

    /// Adds an entry, or replaces the one with its text.
    pub fn put(&mut self, entry: Entry) {
        if let Some(next) = self.put_below(entry) {
            *self = Self::of(Node::Branch(vec![self.clone(), next]));
        }
    }

    /// Removes an entry that exists and is not the only one.
    pub fn remove(&mut self, text: &[u8]) {
        self.remove_below(text);
        if let Node::Branch(trees) = &*self.node
            && let [only] = &trees[..]
        {
            *self = only.clone();
        }
    }

    fn put_below(&mut self, entry: Entry) -> Option<Self> {
        match Arc::make_mut(&mut self.node) {
            Node::Leaf(entries) => match position_in(entries, entry.text()) {
                Ok(at) => entries[at] = entry,
                Err(at) => insert_at(entries, at, entry),
            },
            Node::Branch(trees) => {
                let at = tree_for(trees, entry.text());
                if let Some(next) = trees[at].put_below(entry) {
                    insert_at(trees, at + 1, next);
                }
            }
        }
        self.refresh()
    }

    fn remove_below(&mut self, text: &[u8]) {
        match Arc::make_mut(&mut self.node) {
            Node::Leaf(entries) => entries.retain(|entry| entry.text() != text),
            Node::Branch(trees) => {
                let at = tree_for(trees, text);
                trees[at].remove_below(text);
                if trees[at].node.len() < ITEMS_MIN {
                    merge(trees, at.saturating_sub(1));
                }
            }
        }
        self.refresh();
    }

    /// Renews what is known after a change. Returns the second half of a node that has grown too large.
    fn refresh(&mut self) -> Option<Self> {
        let node = Arc::make_mut(&mut self.node);
        let next = (node.len() > ITEMS_MAX).then(|| Self::of(node.split_off(node.len() / 2)));
        (self.first, self.last, self.summary) = node.settle();
        next
    }
}

/// Merges the tree at `at` with the next. If that is too large, it is split evenly.
fn merge(trees: &mut Vec<Tree>, at: usize) {
    let next = trees.remove(at + 1);
    Arc::make_mut(&mut trees[at].node).append(&next.node);
    if let Some(half) = trees[at].refresh() {
        trees.insert(at + 1, half);
    }
}
