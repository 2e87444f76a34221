//! RESP, both ways: [`RequestParser`] reads what clients send, [`Reply`] writes what they get back, and [`decode`] reads
//! replies as a client does (for tests, the simulator and replication).
//!
//! Specification: <https://redis.io/docs/latest/develop/reference/protocol-spec/>.

mod args;
pub mod decode;
mod reply;
mod request;
mod small;
mod words;

pub use args::{Args, Range};
pub use reply::{GrowthWatch, Protocol, Reply, encode_command};
pub use request::{ARGUMENT_MAX, Limits, Progress, ProtocolError, Request, RequestParser};
pub use small::RequestHead;
pub use words::WordBuffer;
