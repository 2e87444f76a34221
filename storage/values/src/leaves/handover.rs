//! Writes leaves to a snapshot, from the last to the first: a sorted set loads fastest by falling score.
//!
//! Each snapshot of a collection has the next number. A leaf with another number in its stamp is as it was at the cut, and is not
//! written yet. Such a leaf is handed over before it changes, and the visit writes the others.

use super::leaf::MemberLeaf;
use super::tree::{Bound, Tree};
use crate::codec::string::Sink;
use crate::elements::write_member;
use crate::handover::{ElementFormat, Handover, HandoverSlot, SnapshotPiece, StepBudget, write_command};
use simurgh_protocol::number::format_f64;

/// What the leaves belong to.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Owner {
    Set,
    SortedSet,
}

struct Unsaved<K> {
    record: Handover,
    /// The visit has seen all leaves from this bound on.
    passed: Option<K>,
}

/// A collection's part in snapshots.
#[derive(Clone)]
pub(super) struct LeafHandover<K> {
    owner: Owner,
    stamp: u32,
    unsaved: HandoverSlot<Unsaved<K>>,
}

impl<K: Bound> LeafHandover<K> {
    pub fn new(owner: Owner) -> Self {
        Self { owner, stamp: 0, unsaved: HandoverSlot::default() }
    }

    pub fn begin(&mut self, record: Handover) {
        self.stamp = self.stamp.wrapping_add(1);
        self.unsaved = HandoverSlot::of(Unsaved { record, passed: None });
    }

    pub fn record(&self) -> Option<&Handover> {
        self.unsaved.as_ref().map(|unsaved| &unsaved.record)
    }

    /// The leaf is about to change.
    #[inline]
    pub fn hand_over(&mut self, leaf: &mut MemberLeaf) {
        if let Some(unsaved) = &mut *self.unsaved
            && leaf.stamp != self.stamp
        {
            unsaved.record.hand_over(|form, out| save(leaf, self.owner, form, out));
        }
        leaf.stamp = self.stamp;
    }

    /// The leaves are about to be joined. An empty one changes nothing of the other.
    pub fn hand_over_both(&mut self, left: &mut MemberLeaf, right: &mut MemberLeaf) {
        if left.len() > 0 && right.len() > 0 {
            self.hand_over(left);
            self.hand_over(right);
        }
    }

    /// Takes a step, and returns whether everything has been seen. `reach` leads from the tree's leaves to their members.
    pub fn visit<L>(
        &mut self,
        tree: &mut Tree<K, L>,
        mut reach: impl FnMut(&mut L, &mut dyn FnMut(&mut MemberLeaf)),
        step: StepBudget,
        piece: &mut SnapshotPiece,
    ) -> bool {
        let Some(mut unsaved) = self.unsaved.take().filter(|unsaved| !unsaved.record.is_cancelled()) else {
            return true;
        };
        unsaved.record.resume(piece);
        let mut looked = 0;
        loop {
            let (path, _) = tree.seek(|bound| unsaved.passed.as_ref().is_none_or(|passed| bound < passed));
            reach(tree.leaf_mut(path), &mut |leaf| {
                looked += leaf.len();
                if std::mem::replace(&mut leaf.stamp, self.stamp) != self.stamp {
                    unsaved.record.write(piece, |form, out| save(leaf, self.owner, form, out));
                }
            });
            unsaved.passed = tree.bounds_of(path).0.cloned();
            if unsaved.passed.is_none() || unsaved.record.left == 0 {
                unsaved.record.end(piece);
                return true;
            }
            if looked >= step.entries || piece.bytes.len() >= step.bytes {
                self.unsaved.put_back(unsaved);
                return false;
            }
        }
    }
}

/// Writes the members of a leaf. Returns how many there are.
fn save(leaf: &MemberLeaf, owner: Owner, form: &ElementFormat, out: &mut Sink<'_>) -> u64 {
    match &form.key {
        None => {
            for (member, score) in leaf.all().rev() {
                member.with_text(|text| match owner {
                    Owner::Set => out.string(text),
                    Owner::SortedSet => write_member(out, text, score),
                });
            }
        }
        Some(_) if leaf.len() == 0 => {}
        Some(key) => {
            let command = if owner == Owner::Set { b"SADD" } else { b"ZADD" };
            let mut words = vec![command.to_vec(), key.to_vec()];
            for (member, score) in leaf.all().rev() {
                if owner == Owner::SortedSet {
                    words.push(format_f64(score).as_bytes().to_vec());
                }
                words.push(member.to_vec());
            }
            write_command(out, &words);
        }
    }
    leaf.len() as u64
}
