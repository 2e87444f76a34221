//! jemalloc, which asks for huge pages unless the process has suspended them. A node never forks, so they cause no copying, and a
//! random load over a large keyspace costs less than half on two-megabyte pages. Each arena in use keeps a huge page, so only the
//! cores have one each. All other threads share the first two.

mod allocator;
pub mod control;
mod ffi;
mod slabs;

pub use allocator::Jemalloc;
pub use slabs::{prepare_move, set_moving};
