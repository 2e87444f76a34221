//! Changes of the items in a tree, by their positions. Each rewrites one run at a time.

use super::builder::{Builder, Open, RUN_BYTES};
use super::change::{Change, NewItems, write_changed_item, write_spliced};
use super::packed::{FLOAT_BYTES, Kind};
use super::tree::{Content, Part, Tree};
use std::ops::Range;

pub(super) struct List<'a> {
    pub tree: &'a mut Tree,
    pub kind: Kind,
    /// Gives a new part its serial number, by its first name.
    pub serial_of: &'a dyn Fn(&[u8]) -> i64,
}

impl List<'_> {
    /// Applies a change at `location` inside the item at `position`.
    pub fn change_item(&mut self, position: usize, location: &[usize], change: &Change<'_>) {
        self.edit(position, |leaf, offset| {
            if let Content::Single { node, .. } = &mut leaf.parts[leaf.index].content {
                return node.apply(location, change);
            }
            leaf.rewrite_run(&|builder, open, part| {
                write_changed_item(builder, open, part.run().expect("it is no single item"), offset, location, change);
            });
        });
    }

    pub fn insert(&mut self, position: usize, items: NewItems<'_>) {
        self.edit(position, |leaf, offset| {
            if leaf.parts[leaf.index].run().is_none() {
                let parts = leaf.make_parts(&|builder, open| items.write(builder, open), None);
                leaf.parts.splice(leaf.index + offset..leaf.index + offset, parts);
                return;
            }
            leaf.rewrite_run(&|builder, open, part| {
                write_spliced(builder, open, part.run().expect("it is no single item"), offset..offset, items);
            });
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
            let mut leaf = Leaf { parts, index, kind: self.kind, serial_of: self.serial_of };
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
    serial_of: &'a dyn Fn(&[u8]) -> i64,
}

impl Leaf<'_> {
    /// The first part may inherit its serial number, which saves a search.
    fn make_parts(&self, write: &dyn Fn(&mut Builder, Open), mut first_serial: Option<i64>) -> Vec<Part> {
        let mut builder = Builder::with_capacity(RUN_BYTES + 64);
        let open = builder.open(self.kind);
        write(&mut builder, open);
        let mut parts = builder.close_as_parts(open);
        for part in &mut parts {
            part.serial = first_serial.take().unwrap_or_else(|| (self.serial_of)(part.first_name()));
        }
        parts
    }

    fn rewrite_run(&mut self, write: &dyn Fn(&mut Builder, Open, &Part)) {
        let old = &self.parts[self.index];
        let parts = self.make_parts(&|builder, open| write(builder, open, old), Some(old.serial));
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
        self.rewrite_run(&|builder, open, part| {
            let run = part.run().expect("it has several items");
            write_spliced(builder, open, run, offset..offset + removed, NewItems::NONE);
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
            let write = |builder: &mut Builder, _| runs.iter().flatten().for_each(|run| builder.copy(run.items()));
            let joined = self.make_parts(&write, Some(first.serial));
            self.parts.splice(left..left + 2, joined);
        }
    }
}

fn is_short_run(part: &Part) -> bool {
    let short = RUN_BYTES / 3;
    part.run()
        .is_some_and(|run| run.0.len() < short && (run.items().floats.is_none() || part.count * FLOAT_BYTES < short))
}
