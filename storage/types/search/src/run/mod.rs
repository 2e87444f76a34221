//! The phases of a request: statistics, the search, the loading of hits, the merge of parts, and the reply.

mod answer;
mod collector;
mod cursor;
mod find;
mod finish;
mod fusion;
mod hits;
mod info;
mod key_walk;
mod lexicon;
mod number_walk;
mod part;
mod portions;
mod ranking;
mod reach;
mod reduction;

pub use answer::Answer;
pub use cursor::Cursor;
pub use hits::Hits;
pub use part::Part;
