//! Search. *Shelvers* change shelves of hashes and JSON documents in transactions, while *searchers* query them.
//! [`crate::judge::search`] has the rule. Outside cluster mode there is one shelf, whose keys lie in any shards. In cluster mode
//! each of three shelves has a slot, and a search must show each at one moment.
//!
//! | file | subject |
//! | --- | --- |
//! | `layout` | the keys and the indexes |
//! | `changes` | draws changes of a shelf, as commands and as their result |
//! | `queries`, `answers` | draw queries as commands; read their replies |
//! | `session` | what a reply shows of a shelf, and when |
//! | `shelver`, `searcher` | the clients |
//! | `ending` | in the end every index answers, and every node passes its audit |

mod answers;
mod changes;
mod ending;
mod layout;
mod queries;
mod searcher;
mod session;
mod shelver;

use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use crate::judge::search::ShelfHistory;
pub use ending::look;
pub use layout::TAGS;
pub use searcher::run as search;
pub use shelver::run as shelve;

/// Records what all clients do and see.
#[derive(Debug, Clone, Default)]
pub struct SearchRecorder(Arc<Mutex<Records>>);

#[derive(Debug)]
struct Records {
    shelves: [ShelfHistory; layout::TAGS.len()],
    /// How many weights were handed out.
    weights: u64,
}

impl Default for Records {
    fn default() -> Self {
        Self { shelves: std::array::from_fn(ShelfHistory::new), weights: 0 }
    }
}

impl SearchRecorder {
    fn records(&self) -> MutexGuard<'_, Records> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// The first anomaly among the requests that lie inside a period without permitted loss.
    pub fn judge(&self, is_inside: &dyn Fn(u64, u64) -> bool) -> Option<String> {
        let records = self.records();
        let mut shelves = records.shelves.iter().enumerate();
        shelves.find_map(|(number, history)| Some(format!("shelf {number}: {}", history.judge(is_inside)?)))
    }
}
