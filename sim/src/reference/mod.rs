//! The reference: the requests of a story run again, in the order of their commits, on a plain keyspace without shards, log, pages or
//! shrinking. Each reply must equal the reference's, and each copy must equal the reference at a position that covers what was promised.
//!
//! | file | subject |
//! | --- | --- |
//! | `keyspace` | the plain keyspace |
//! | `replies` | when two replies count as equal |
//! | `account` | the requests, positions and promises of one story |
//! | `accounts` | hands what the nodes report to the account that it concerns |
//! | `tenure` | which node has a story's keys, and since when |
//!
//! The reference has the server's own handlers, so it finds no wrong reply of a plain command. Real servers judge those.

#[cfg(madsim)]
mod account;
#[cfg(madsim)]
mod accounts;
pub mod keyspace;
pub mod replies;
#[cfg(madsim)]
mod tenure;

#[cfg(madsim)]
pub use account::{Account, Level, Ticket, Watch, Weather};
#[cfg(madsim)]
pub use accounts::{close, each, open, watch, with};
#[cfg(madsim)]
pub use tenure::{Tenure, end_tenure, owner_of};
