//! Actors on ractor, and the supervision of actors and endless tasks.
//!
//! No actor has a name in ractor, because its registry is global and two simulated nodes would collide.

mod mailbox;
mod supervisor;

pub use mailbox::{Actor, Mailbox};
pub use supervisor::{ChildTask, Policy, Service, ServiceFigures, Supervisor};
