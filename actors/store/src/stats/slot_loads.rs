//! What the requests for each slot of a cluster have cost, while `cluster-slot-stats-enabled` is on.

use simurgh_kernel::lock::Lock;
use simurgh_protocol::{HashSlot, SlotSet};
use std::sync::OnceLock;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};

/// The cost of one request, or of all requests for a slot.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct SlotLoad {
    pub nanos: u64,
    pub bytes_in: u64,
    pub bytes_out: u64,
}

/// What the commands of an unfinished request have used.
#[derive(Debug, Default)]
pub struct RequestLoad {
    first_slot: Option<HashSlot>,
    has_several_slots: bool,
    pub bytes_in: u64,
    pub bytes_out: u64,
}

impl RequestLoad {
    pub fn add_slot(&mut self, slot: HashSlot) {
        self.has_several_slots |= *self.first_slot.get_or_insert(slot) != slot;
    }

    /// Its slot, if it has exactly one.
    pub fn slot(&self) -> Option<HashSlot> {
        self.first_slot.filter(|_| !self.has_several_slots)
    }
}

#[derive(Debug, Default)]
struct SharedLoad {
    nanos: AtomicU64,
    bytes_in: AtomicU64,
    bytes_out: AtomicU64,
}

impl SharedLoad {
    fn reset(&self) {
        [&self.nanos, &self.bytes_in, &self.bytes_out].into_iter().for_each(|sum| sum.store(0, Relaxed));
    }
}

/// The loads of all slots. They take no memory until a request is counted.
#[derive(Debug, Default)]
pub struct SlotLoads {
    loads: OnceLock<Box<[SharedLoad]>>,
    owned: Lock<SlotSet>,
    replicas: AtomicU64,
}

impl SlotLoads {
    pub fn add(&self, slot: HashSlot, load: SlotLoad) {
        let shared = &self.loads.get_or_init(|| HashSlot::all().map(|_| SharedLoad::default()).collect())[slot.index()];
        shared.nanos.fetch_add(load.nanos, Relaxed);
        shared.bytes_in.fetch_add(load.bytes_in, Relaxed);
        shared.bytes_out.fetch_add(load.bytes_out, Relaxed);
    }

    pub fn of(&self, slot: HashSlot) -> SlotLoad {
        let Some(shared) = self.loads.get().map(|loads| &loads[slot.index()]) else { return SlotLoad::default() };
        SlotLoad {
            nanos: shared.nanos.load(Relaxed),
            bytes_in: shared.bytes_in.load(Relaxed),
            bytes_out: shared.bytes_out.load(Relaxed),
        }
    }

    /// How many other nodes get a copy of each write.
    pub fn replicas(&self) -> u64 {
        self.replicas.load(Relaxed)
    }

    /// Takes note of the group's slots and replicas. A slot that has come or gone begins at zero.
    pub fn follow_group(&self, slots: &SlotSet, replicas: usize) {
        self.replicas.store(replicas as u64, Relaxed);
        let mut owned = self.owned.lock();
        if *owned == *slots {
            return;
        }
        if let Some(loads) = self.loads.get() {
            owned.without(slots).union(&slots.without(&owned)).iter().for_each(|slot| loads[slot.index()].reset());
        }
        owned.clone_from(slots);
    }

    /// CONFIG RESETSTAT.
    pub fn reset(&self) {
        self.loads.get().into_iter().flatten().for_each(SharedLoad::reset);
    }
}
