//! The indexer: the actor that applies the queue of changes, and keeps the indexes tidy. It has a thread of its own.
//!
//! A query applies a short queue in its own thread, because waking the indexer would take longer.

pub(crate) mod build;
mod hints;
mod housekeeping;

pub use hints::save_hints_at_stop;

use crate::cluster::catalog;
use hints::HintFiles;
use simurgh_kernel::actor::{Actor, ChildTask, Supervisor};
use simurgh_kernel::core::{self, Core};
use simurgh_node::Node;
use simurgh_protocol::rarely;
use simurgh_store::configuration::Configuration;
use simurgh_store::indexes::{IndexSet, IndexerMessage, Indexes, Member};
use simurgh_store::memory::gauge::Gauge;
use simurgh_store::services;
use std::sync::Arc;
use std::time::Duration;

/// About how long a step takes.
const STEP: Duration = Duration::from_micros(500);
/// While changes keep coming, the indexer looks for them at this interval instead of being woken for each.
const LOOK: Duration = Duration::from_millis(1);

/// Starts the walk for these indexes. That task reads and evicts keys as a client does, which the actor cannot.
type StartBuild = Box<dyn Fn(Arc<[Member]>) + Send>;

struct Indexer {
    indexes: Arc<Indexes>,
    memory: Arc<Gauge>,
    configuration: Arc<Configuration>,
    supervisor: Arc<Supervisor>,
    hints: Arc<HintFiles>,
    start_build: StartBuild,
    /// The index set at the last `Build`.
    known: Arc<IndexSet>,
    timer: ChildTask,
}

/// Starts the actor and its tasks on `thread`. The node's data must be loaded.
pub fn start_indexer(node: &Arc<Node>, thread: &Core) {
    let supervisor = node.store().supervisor();
    let indexes = node.store().indexes();
    let hints = Arc::new(HintFiles::of(node.store()));
    let indexer = Indexer {
        indexes: indexes.clone(),
        memory: node.store().memory().clone(),
        configuration: node.configuration().clone(),
        supervisor: supervisor.clone(),
        hints: hints.clone(),
        start_build: build_starter(node.clone()),
        known: Arc::default(),
        timer: ChildTask::default(),
    };
    indexes.indexer.send_once(IndexerMessage::Apply);
    thread.spawn(supervisor.actor(services::INDEXER, &indexes.indexer, async { indexer }));
    thread.spawn(supervisor.restarting(services::INDEX_HINTS, hints, hints::keep_saving));
    thread.spawn(supervisor.restarting(services::INDEX_EXPIRY, node.clone(), housekeeping::run));
    if node.store().layout().hasher.is_for_cluster() {
        thread.spawn(supervisor.restarting(services::CATALOG, node.clone(), catalog::follow_map));
        thread.spawn(supervisor.restarting(services::CATALOG, node.clone(), catalog::report_flushes));
    }
}

fn build_starter(node: Arc<Node>) -> StartBuild {
    Box::new(move |members| {
        core::spawn(node.store().supervisor().task(services::INDEX_BUILD, build::run(node.clone(), members)));
    })
}

impl Actor for Indexer {
    type Message = IndexerMessage;

    async fn handle(&mut self, message: IndexerMessage) {
        match message {
            IndexerMessage::Build => self.begin_builds(),
            IndexerMessage::Rest if self.indexes.begin_rest() => {}
            IndexerMessage::Apply | IndexerMessage::Rest => self.apply().await,
        }
    }
}

impl Indexer {
    async fn apply(&mut self) {
        let indexes = &self.indexes;
        if indexes.end_rest() {
            rarely!(IndexerLagged if indexes.has_work(), simurgh_kernel::time::sleep(50 * LOOK).await);
        }
        indexes.backlog.set_memory_max(self.configuration.current().config.max_memory_bytes as usize);
        if indexes.step(&self.memory) {
            core::rest_after(STEP).await;
            indexes.give_way().await;
            indexes.indexer.send_once(IndexerMessage::Apply);
        } else {
            self.timer = indexes.indexer.send_after(LOOK, IndexerMessage::Rest);
        }
    }

    /// Indexes that appear together share one walk over the keys.
    fn begin_builds(&mut self) {
        let index_set = self.indexes.index_set();
        let new: Vec<&Member> =
            index_set.places_changed_since(&self.known).filter_map(|place| index_set.members.get(&place)).collect();
        let unbuilt: Arc<[_]> = new.iter().copied().filter(|member| member.life.claim_walk()).cloned().collect();
        if !unbuilt.is_empty() {
            (self.start_build)(unbuilt);
        }
        for member in new.into_iter().filter(|member| member.definition.has_graph()) {
            core::spawn(self.supervisor.task(services::INDEX_BUILD, hints::adopt(self.hints.clone(), member.clone())));
        }
        self.known = index_set;
    }
}
