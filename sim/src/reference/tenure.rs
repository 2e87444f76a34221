//! A *tenure* is a time in which one node has a story's keys in memory without a break. Within it nothing can be lost.

use std::cell::RefCell;
use std::collections::BTreeMap;

use simurgh_protocol::{HashSlot, SlotSet};

use crate::world::SimWorld;

/// A node, and how often it had started or lost its role before.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Tenure {
    /// The index of the node.
    pub node: usize,
    number: u64,
}

thread_local! {
    static NUMBERS: RefCell<BTreeMap<usize, u64>> = RefCell::default();
    /// What each primary of a cluster has last said that it serves. The latest is the last.
    static SERVED: RefCell<Vec<(usize, SlotSet)>> = RefCell::default();
}

impl Tenure {
    /// The node's present one. `None` in a cluster if the node does not serve `key`.
    pub fn of(world: &SimWorld, node: usize, key: &[u8]) -> Option<Self> {
        let serves = |(own, slots): &(usize, SlotSet)| *own == node && slots.contains(HashSlot::of_key(key));
        (world.options.groups == 1 || SERVED.with_borrow(|served| served.iter().any(serves))).then_some(())?;
        Some(Self { node, number: NUMBERS.with_borrow(|numbers| numbers.get(&node).copied().unwrap_or(0)) })
    }
}

/// The node starts, or is no primary any more.
pub fn end_tenure(node: usize) {
    NUMBERS.with_borrow_mut(|numbers| *numbers.entry(node).or_default() += 1);
    note_served(node, SlotSet::default());
}

pub(super) fn note_served(node: usize, slots: SlotSet) {
    SERVED.with_borrow_mut(|served| {
        served.retain(|(own, _)| *own != node);
        served.push((node, slots));
    });
}

/// The node that takes the writes of this key, as far as the simulator knows.
pub fn owner_of(world: &SimWorld, key: &[u8]) -> Option<usize> {
    if world.options.groups == 1 {
        return Some(world.primary().index);
    }
    SERVED.with_borrow(|served| Some(served.iter().rfind(|(_, slots)| slots.contains(HashSlot::of_key(key)))?.0))
}
