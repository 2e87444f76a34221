//! The memory of a node: how much is in use, and what counts against `maxmemory`.

pub mod delivery_window;
pub mod gauge;
pub mod holes;
pub mod large_replies;
pub mod reading;
pub mod reaper;
pub mod recent_ranks;
pub mod reservation;
pub mod transient;
