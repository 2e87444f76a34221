//! The actors at the sockets: listeners, and one connection for each client.

mod buffers;
pub mod connection;
mod handshake;
mod limits;
pub mod listener;
