//! The handlers of the `JSON.*` commands. Each expects its row to have checked the least number of arguments.

mod access;
mod answers;
mod arrays;
mod delete;
mod format;
mod get;
mod inspect;
mod mset;
mod scalars;
mod set;

pub use arrays::{arrappend, arrindex, arrinsert, arrpop, arrtrim};
pub use delete::{clear, del};
pub use get::{get, mget, resp};
pub use inspect::{arrlen, debug, objkeys, objlen, strlen, type_of};
pub use mset::mset;
pub use scalars::{numincrby, nummultby, numpowby, strappend, toggle};
pub use set::{merge, set};
