//! The slots of a cluster. They are part of the protocol, because clients compute them too.

mod crc16;
mod hash_slot;
mod slot_set;

pub use hash_slot::HashSlot;
pub use slot_set::SlotSet;
