//! A running node: its start and stop, its connections, and its HTTP port.
//!
//! A module may use only the modules below it in this table.
//!
//! | module | holds |
//! | --- | --- |
//! | `lifecycle` | start, stop, supervision, the timer, the hand-over of an upgrade |
//! | `http`, `sampling` | the HTTP port: health and metrics; choosing and exporting traces |
//! | `session` | the listener and connection actors, their buffers and limits |

mod http;
mod lifecycle;
mod sampling;
mod session;

pub use lifecycle::handover;
pub use lifecycle::preflight::Preflight;
pub use lifecycle::{NodeOptions, Running, StartError, core_count, start_node, start_node_with};
pub use session::listener::pause_accepting;
pub use simurgh_node::Node;
pub use simurgh_node::listening::AcceptPause;
pub use simurgh_node::status::NodeStatus;
pub use simurgh_store::facts;
pub use simurgh_store::persistence::engine::EngineOpener;
pub use simurgh_store::persistence::offline;
pub use simurgh_store::shards::gauge::EvictionFigures;
pub use simurgh_store::stats::allocator::{Allocator, AllocatorFigures};
