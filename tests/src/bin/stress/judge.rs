//! The simulator's judges. They are included by path, because a dependency on its crate would link the server into this one.

#[path = "../../../../sim/src/judge/append.rs"]
pub mod append;
#[path = "../../../../sim/src/judge/cycle.rs"]
mod cycle;
#[path = "../../../../sim/src/judge/linear.rs"]
pub mod linear;
#[path = "../../../../sim/src/judge/queue.rs"]
pub mod queue;
