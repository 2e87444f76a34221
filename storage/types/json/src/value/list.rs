//! Changes of the items in a tree, by their positions. Each rewrites one run at a time.

use super::builder::{Builder, Open, RUN_BYTES};
use super::change::{Change, NewItems, overwrite, write_changed_item, write_spliced};
use super::packed::{FLOAT_BYTES, Kind, Packed};
use super::tree::{Content, Part, Tree};
use std::ops::Range;

/// Gives a new part its label, by its first name and the label of the part whose place it takes.
pub(super) type Labeller<'a> = &'a dyn Fn(&[u8], Option<u64>) -> u64;

pub(super) struct List<'a> {
    pub tree: &'a mut Tree,
    pub kind: Kind,
    pub label_of: Labeller<'a>,
}

impl List<'_> {
    /// Applies a change at `location` inside the item at `position`.
    pub fn change_item(&mut self, position: usize, location: &[usize], change: &Change<'_>) {
        self.edit(position, |leaf, offset| match &mut leaf.parts[leaf.index].content {
            Content::Single { node, .. } => node.apply(location, change),
            Content::Run(run) => {
                if !overwrite(run, offset, location, change) {
                    leaf.rewrite_run(&|builder, open, run| {
                        write_changed_item(builder, open, run, offset, location, change)
                    });
                }
            }
        });
    }

    pub fn insert(&mut self, position: usize, items: NewItems<'_>) {
        self.edit(position, |leaf, offset| {
            if leaf.parts[leaf.index].run().is_none() {
                let parts = leaf.make_parts(&|builder, open| items.write(builder, open), None);
                leaf.parts.splice(leaf.index + offset..leaf.index + offset, parts);
                return;
            }
            leaf.rewrite_run(&|builder, open, run| write_spliced(builder, open, run, offset..offset, items));
        });
    }

    /// Puts `items` in place of the item at `position`.
    pub fn replace(&mut self, position: usize, items: NewItems<'_>) {
        self.edit(position, |leaf, offset| {
            let old = &leaf.parts[leaf.index];
            if old.run().is_none() {
                let parts = leaf.make_parts(&|builder, open| items.write(builder, open), Some(old.label));
                leaf.parts.splice(leaf.index..=leaf.index, parts);
                return;
            }
            leaf.rewrite_run(&|builder, open, run| write_spliced(builder, open, run, offset..offset + 1, items));
        });
    }

    pub fn remove(&mut self, positions: Range<usize>) {
        let mut left = positions.len();
        while left > 0 {
            self.edit(positions.start, |leaf, offset| left -= leaf.remove_some(offset, left));
        }
    }

    fn edit(&mut self, position: usize, mut edit: impl FnMut(&mut Leaf<'_>, usize)) {
        self.tree.edit(position, &mut |parts, index, offset| {
            let mut leaf = Leaf { parts, index, kind: self.kind, label_of: self.label_of };
            edit(&mut leaf, offset);
            leaf.join_short_runs();
        });
    }
}

/// The parts around the one that is changed, which is at `index`.
struct Leaf<'a> {
    parts: &'a mut Vec<Part>,
    index: usize,
    kind: Kind,
    label_of: Labeller<'a>,
}

impl Leaf<'_> {
    /// `write` returns the number of its items.
    fn make_parts(&self, write: &dyn Fn(&mut Builder, Open) -> usize, mut old_label: Option<u64>) -> Vec<Part> {
        let mut builder = Builder::with_capacity(RUN_BYTES + 64);
        let open = builder.open(self.kind);
        let count = write(&mut builder, open);
        let mut parts = builder.close_as_parts(open, count);
        for part in &mut parts {
            part.label = (self.label_of)(part.first_name(), old_label.take());
        }
        parts
    }

    fn rewrite_run(&mut self, write: &dyn Fn(&mut Builder, Open, Packed<'_>) -> usize) {
        let old = &self.parts[self.index];
        let run = old.run().expect("it is no single item");
        let parts = self.make_parts(&|builder, open| write(builder, open, run), Some(old.label));
        self.parts.splice(self.index..=self.index, parts);
    }

    /// Removes up to `most` items from `offset` on. Returns how many.
    fn remove_some(&mut self, offset: usize, most: usize) -> usize {
        let count = self.parts[self.index].count;
        let removed = most.min(count - offset);
        if removed == count {
            self.parts.remove(self.index);
            return removed;
        }
        self.rewrite_run(&|builder, open, run| {
            write_spliced(builder, open, run, offset..offset + removed, NewItems::NONE)
        });
        removed
    }

    /// Keeps deletions from leaving many tiny allocations.
    fn join_short_runs(&mut self) {
        for left in [self.index, self.index.saturating_sub(1)] {
            let Some([first, second]) = self.parts.get(left..left + 2) else { continue };
            if !is_short_run(first) || !is_short_run(second) {
                continue;
            }
            let runs = [first.run(), second.run()];
            let write = |builder: &mut Builder, _| {
                runs.iter().flatten().for_each(|run| builder.copy(run.items()));
                first.count + second.count
            };
            let joined = self.make_parts(&write, Some(first.label));
            self.parts.splice(left..left + 2, joined);
        }
    }
}

fn is_short_run(part: &Part) -> bool {
    let short = RUN_BYTES / 3;
    part.run()
        .is_some_and(|run| run.0.len() < short && (run.items().floats.is_none() || part.count * FLOAT_BYTES < short))
}
