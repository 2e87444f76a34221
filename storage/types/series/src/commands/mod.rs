//! The handlers of the `TS.*` commands that name their keys. Each expects its row to have checked the least number of words.
//!
//! The commands that find series by their labels are a [`LabelQuery`](crate::LabelQuery).

mod add;
mod compaction;
mod create;
mod delete;
mod info;
mod join;
mod options;
mod read;
mod rules;
mod tail;

pub use add::{add, decrby, incrby, madd};
pub use create::{alter, create};
pub use delete::del;
pub use info::info;
pub use join::{nrange, nrevrange};
pub use read::{get, range, revrange};
pub use rules::{createrule, deleterule};
pub use tail::{TailRead, TailWait};
