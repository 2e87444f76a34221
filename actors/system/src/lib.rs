//! A running node: its start and stop, its connections, and its HTTP port.
//!
//! A module may use only the modules below it in this table.
//!
//! | module | holds |
//! | --- | --- |
//! | `lifecycle` | start, stop, the timer, the hand-over of an upgrade |
//! | `http`, `sampling` | the HTTP port: health and metrics; choosing and exporting traces |
//! | `listener` | the task that accepts connections |
//! | `connection`, `heartbeat` | the connection actor, with its buffers and limits; a sign of life of a core |
#![forbid(unsafe_code)]

mod connection;
mod heartbeat;
mod http;
mod lifecycle;
mod listener;
mod sampling;

pub use lifecycle::container::container_memory;
pub use lifecycle::handover;
pub use lifecycle::page_size::forbids_huge_pages;
pub use lifecycle::preflight::Preflight;
pub use lifecycle::{NodeOptions, Running, StartError, core_count, start_node, start_node_with};
pub use listener::pause_accepting;
pub use simurgh_node::Node;
pub use simurgh_node::listening::AcceptPause;
pub use simurgh_node::status::NodeStatus;
pub use simurgh_store::memory::gauge::EvictionFigures;
pub use simurgh_store::persistence::engine::EngineOpener;
pub use simurgh_store::persistence::offline;
pub use simurgh_store::stats::allocator::{Allocator, AllocatorFigures};
pub use simurgh_store::{facts, services};
