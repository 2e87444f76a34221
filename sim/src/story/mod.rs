//! Short stories: a value, up to three commands, an event that copies data, and a fault. The [reference](crate::reference) judges them.
//!
//! An event and a fault cost far more than a command, so many stories share them. Each has keys of its own.
//!
//! | file | subject |
//! | --- | --- |
//! | `scene` | the tables of events and faults, and which of them a seed gets |
//! | `premise` | the tables of commands, values and ways to send them, and which of them a story gets |
//! | `plot` | chooses a story's requests |
//! | `teller` | sends them |
//! | `stage` | starts, strikes and heals the nodes |
//! | `events` | makes the events |
//! | `copies` | takes copies in the middle of an event |
//! | `round` | one event and its fault with their stories, from the values to the verdict |
//! | `solo` | long stories without nodes |
//! | `listeners` | the clients that must hear of their changes |
//! | `aside` | stories that run beside the other workloads of a long timeline |

#[cfg(madsim)]
pub mod aside;
#[cfg(madsim)]
mod copies;
#[cfg(madsim)]
mod events;
#[cfg(madsim)]
mod listeners;
#[cfg(madsim)]
mod plot;
pub mod premise;
#[cfg(madsim)]
mod round;
pub mod scene;
#[cfg(madsim)]
mod solo;
#[cfg(madsim)]
mod stage;
#[cfg(madsim)]
mod teller;

#[cfg(madsim)]
pub use round::run;
