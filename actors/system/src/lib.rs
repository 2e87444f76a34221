//! A node: its shared state, its actors, and the commands about clients and the server.
//!
//! A module may use only the modules below it in this table. `tests/tests/tidy.rs` refuses import circles.
//!
//! | module | holds |
//! | --- | --- |
//! | `lifecycle` | start, stop, supervision, the timer, the hand-over of an upgrade |
//! | `http`, `sampling` | the HTTP port: health and metrics; choosing and exporting traces |
//! | `session` | the listener and connection actors, their buffers and limits |
//! | `commands` | commands about clients and the server |
//! | `group` | the actor that elects a primary with other nodes, and its sockets |
//! | `replication` | the links to replicas and to a primary, changes of role |
//! | `execution` | `admit`, `execute`, `commit`; batches, waiting commands, running scripts, eviction |
//! | `client` | the state of one connection: requests, replies, transaction |
//! | `node`, `status` | the state that all connections share; its summary for the simulator |
//! | `persistence` | the `Store`: shards with their append-only file, snapshots and recovery |
//! | `observers` | Pub/Sub, keyspace events, client-side caching, monitors |
//! | `access`, `listening` | access control; the bound sockets |
//! | `registry` | connected clients as other threads see and reach them |
//! | `scripting` | script cache, function libraries, engines |
//! | `shards`, `stream` | placing keys and holding shards; the stream of changes |
//! | `stats`, `control`, `configuration` | counters; pause and shutdown switches; the settings in force |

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
