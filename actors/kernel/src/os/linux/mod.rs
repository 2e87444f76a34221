//! The calls of Linux.

pub mod affinity;
pub mod figures;
pub mod files;
pub mod log_ring;
pub mod neighbours;
pub mod pages;
pub mod programs;
pub mod ring;
pub mod secrecy;
pub mod sockets;
