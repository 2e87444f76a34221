//! Re-exports ractor for supervised actors, so that the simulator can replace its runtime. Never name an actor:
//! ractor's registry is global, so two simulated nodes would collide. Never send one a message that clients can trigger
//! without limit: its mailbox is unbounded.

pub use ractor::*;
