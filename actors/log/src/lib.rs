//! The log of a node: its change stream, its append-only file, and the positions that replies wait for.
//!
//! It knows no shard and no client. The rest of the node appends to a [`Log`], tells it what has happened, reads what it
//! publishes, and reads the stream from an offset.
//!
//! A module may use only the modules below it in this table.
//!
//! | module | holds |
//! | --- | --- |
//! | `writer` | the actor that writes the append-only file |
//! | `log` | the [`Log`]: appending, the stream and its readers, and the waits for positions |
//! | `positions` | the pure machine that owns the positions, and the rule for when a reply may leave |
#![forbid(unsafe_code)]
#![allow(missing_docs, reason = "items are public only for the layers above")]

mod log;
mod positions;
mod writer;

pub use log::buffer::{IncrementSwitch, NextIncrement};
pub use log::changed_keys::{RecordReach, each_changed_key};
pub use log::embargo::Embargo;
pub use log::message::ClosedAof;
pub use log::observer::{HostFuture, LogFact, LogObserver};
pub use log::pacer::Pacer;
pub use log::published::LogProgress;
pub use log::stream::ancestry::{Ancestry, parse_place};
pub use log::stream::event::StreamEvent;
pub use log::stream::file_backlog::{LargeRead, LogFiles, ReadError, WINDOW_BYTES};
pub use log::stream::fork::{Fork, Rewind};
pub use log::stream::mirror::{StreamIdentity, StreamMirror, StreamTail};
pub use log::stream::reader::{ReadEnd, Sources, StreamReader};
pub use log::stream::status::{LogMemory, StreamStatus};
pub use log::stream::subscribers::{BacklogLimits, SubscriptionEnd};
pub use log::stream::throttle::{WriteThrottle, WriterWait};
pub use log::stream::{StreamHead, StreamStart, fresh_id};
pub use log::unwritten::UnwrittenQuestion;
pub use log::wishes::{Asked, Wish};
pub use log::{CONGESTED_BYTES, Log};
pub use positions::choice::{DurabilityChoice, GroupChoice};
pub use positions::event::LogEvent;
pub use positions::promise::{FsyncMode, Promise, mode_of};
pub use positions::stage::{AofEvent, AofStage};
pub use positions::status::{CopyState, LogStatus};
pub use writer::host::{RewriteState, RoomAdvice, STEP_BYTES_MAX, STEP_BYTES_MIN, WriterHost, WriterReport};
pub use writer::{LogWriter, WriterServices};
