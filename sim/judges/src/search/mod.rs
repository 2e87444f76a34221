//! Checks searches against a scan of the documents at one moment of their request (linearizability: Herlihy and Wing 1990).
//!
//! A *shelf* is a few documents that only transactions change. Each transaction also sets the shelf's *head* to the number of the
//! new state, and runs only if the head names the state before. So every state is known, and so is their order.
//!
//! An answer mostly fits several states. That is why the judges of registers and lists cannot take it as a read.
//!
//! | file | subject |
//! | --- | --- |
//! | `documents` | documents, and what is left of them at a time |
//! | `matcher` | queries, and whether an answer fits a state |
//! | `history` | the states of a shelf, and the order in which clients may see them |

mod documents;
mod history;
mod matcher;

pub use documents::{Clocks, Content, Document, Expiry, Format, Shelf};
pub use history::{Seen, ShelfHistory};
pub use matcher::{Answer, End, Filter, Group, Hit, Query, Search, Shape, Summed};

#[cfg(test)]
mod tests;
