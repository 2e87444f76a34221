//! The work at the sockets: a task for each listener, and a connection actor for each client.

mod buffers;
pub mod connection;
mod handshake;
mod limits;
pub mod listener;
mod spare_seats;
