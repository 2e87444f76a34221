//! The stream of changes: records in the order in which they ran, and the positions that replies wait for.

pub mod backoff;
pub mod embargo;
pub mod history;
pub mod log;
