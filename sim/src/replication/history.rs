//! What the clients of a replication timeline saw, and the judges that every observation passes.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use crate::world::{Finding, SimWorld};

/// One node at one instant, read in a transaction.
#[derive(Debug)]
pub struct Observation {
    pub info: String,
    /// Two keys to which each transaction of the writer appends its number.
    pub journals: [String; 2],
}

impl Observation {
    /// A field of INFO, or an empty text.
    pub fn field(&self, name: &str) -> &str {
        self.info.lines().find_map(|line| line.strip_prefix(name)?.strip_prefix(':')).unwrap_or("")
    }

    /// The stream's id and offset.
    pub fn place(&self) -> (String, String) {
        (self.field("master_replid").to_owned(), self.field("master_repl_offset").to_owned())
    }

    pub fn numbers(&self) -> impl Iterator<Item = u64> {
        self.journals[0].split_whitespace().map(|word| word.parse().unwrap_or(0))
    }
}

/// What the observations so far have shown.
#[derive(Debug, Default)]
struct GroupFacts {
    /// The process that has written under each replication id.
    owners: BTreeMap<String, String>,
    /// The transaction before each one.
    predecessors: BTreeMap<u64, u64>,
}

impl GroupFacts {
    fn judge(&mut self, seen: &Observation) -> Result<(), &'static str> {
        let check = |holds: bool, otherwise| if holds { Ok(()) } else { Err(otherwise) };
        check(seen.journals[0] == seen.journals[1], "shows half of a transaction in `left` and `right`")?;
        for (before, number) in [0].into_iter().chain(seen.numbers()).zip(seen.numbers()) {
            check(
                *self.predecessors.entry(number).or_insert(before) == before,
                "holds no prefix of a primary's history",
            )?;
        }
        if seen.field("repl_backlog_active") == "1" && seen.field("role") == "master" {
            let owner = self.owners.entry(seen.place().0).or_insert_with(|| seen.field("run_id").to_owned());
            check(owner == seen.field("run_id"), "writes under the id of another process")?;
        }
        Ok(())
    }
}

/// A handle to the facts and the world.
#[derive(Debug, Clone)]
pub struct GroupHistory {
    facts: Arc<Mutex<GroupFacts>>,
    pub world: SimWorld,
}

impl GroupHistory {
    pub fn new(world: SimWorld) -> Self {
        Self { facts: Arc::default(), world }
    }

    fn lock(&self) -> MutexGuard<'_, GroupFacts> {
        self.facts.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub fn judge(&self, node: usize, seen: &Observation) {
        self.world.trace.note("observer", format_args!("node {node} at {:?}", seen.place()));
        let verdict = self.lock().judge(seen);
        if let Err(what) = verdict {
            self.world.find(Finding::Broken, format!("node {node} at {:?} {what}", seen.place()));
        }
    }
}
