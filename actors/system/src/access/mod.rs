//! Access control: the record of refused attempts.

pub mod log;
