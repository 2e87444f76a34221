//! The FT commands on a node and in a cluster, and the tasks that keep the indexes.
//!
//! The indexes are in `simurgh_store::indexes`, and all that is pure is in `simurgh_search`.
//!
//! | module | holds |
//! | --- | --- |
//! | `indexer` | the actor and its tasks: applying changes, walking the keys, saving graphs, ending what is idle |
//! | `definitions`, `query`, `cursor`, `audit` | the handlers |
//! | `cluster` | the same for several groups |
//! | `attempt`, `documents` | a query at one version, and the copies of its hits |
//! | `slices`, `quota` | the turns that long queries take, and the memory that they share |
//! | `in_hold` | an index inside a transaction or script |
//! | `access`, `settings`, `words` | users, directives and requests |
#![forbid(unsafe_code)]

mod access;
mod attempt;
mod audit;
mod cluster;
mod cursor;
mod definitions;
mod documents;
mod in_hold;
mod indexer;
mod query;
mod quota;
mod settings;
mod slices;
mod words;

pub use audit::audit;
pub use cluster::catalog::fingerprint;
pub use cluster::deletion::drop_documents;
pub use cluster::labels;
pub use cluster::part::part;
pub use cursor::{delete_cursor, read_cursor};
pub use definitions::{change, set_catalog};
pub use indexer::{save_hints_at_stop, start_indexer};
pub use query::query;
pub use words::OwnedWords;
