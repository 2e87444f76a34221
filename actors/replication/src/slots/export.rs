//! The task that sends the slots of one migration. `ExportMachine` decides the steps, and this file performs them.
//!
//! The role's actor ends it once the map says how the migration has ended, or when the node stops being the primary.

use super::changes::SlotChanges;
use super::target_link::TargetLink;
use super::{last_slot, report_fact, review_waits};
use simurgh_cluster::group::{MapChange, Migration, Order};
use simurgh_cluster::migration::{ExportEvent, ExportMachine, ExportStep};
use simurgh_kernel::sync::mpsc;
use simurgh_kernel::{core, time};
use simurgh_node::Node;
use simurgh_protocol::config::ConfigKey;
use simurgh_protocol::{rarely, sometimes};
use simurgh_storage::snapshot::RdbDialect;
use simurgh_store::news::Topic;
use simurgh_store::persistence::snapshotter::{SnapshotTarget, SyncTransfer};
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

/// The pause before an entry is proposed again.
const PROPOSAL_PAUSE: Duration = Duration::from_millis(100);
/// Pieces by which the snapshot may be ahead of the socket.
const PIECES_AHEAD: usize = 4;
const REASON_LETTERS_MAX: usize = 250;
const INTERRUPTED: &str = "the source was not the primary for a while";

/// Sends the migration of this number. It `is_interrupted` if an earlier task for it was ended.
#[tracing::instrument(level = "debug", name = "migration", skip(node, is_interrupted))]
pub(crate) async fn run(node: Arc<Node>, number: u64, is_interrupted: bool) {
    if let Some(migration) = node.slots().routes().and_then(|routes| routes.running(number).cloned()) {
        Export { node: &node, number, migration, link: None, changes: None }.run(is_interrupted).await;
    }
}

struct Export<'a> {
    node: &'a Node,
    number: u64,
    migration: Migration,
    link: Option<TargetLink>,
    changes: Option<SlotChanges<'a>>,
}

impl Export<'_> {
    async fn run(mut self, is_interrupted: bool) {
        let settings = &self.node.configuration().current().settings;
        let mut machine = if is_interrupted {
            tracing::warn!("Migration {} is given up: {INTERRUPTED}", self.number);
            sometimes!(ExportInterrupted);
            ExportMachine::after_interruption()
        } else {
            tracing::info!("Migration {} begins to send {} slots", self.number, self.migration.slots.len());
            ExportMachine::new(settings.number(ConfigKey::ClusterSlotMigrationHandoffMaxLagBytes))
        };
        let pause_max = Duration::from_millis(
            settings.number::<u64>(ConfigKey::ClusterSlotMigrationWritePauseTimeout).min(u32::MAX.into()),
        );
        self.node.slots().begin_export(self.number);
        loop {
            self.node.slots().note_export(self.number, |progress| progress.step = machine.step().name());
            let outcome = match machine.step().clone() {
                ExportStep::Connect => self.connect().await,
                ExportStep::Snapshot => self.send_snapshot().await,
                ExportStep::CatchUp => self.send_changes(false).await,
                ExportStep::Fence => self.raise_fence().await,
                ExportStep::Drain => time::timeout(pause_max, self.send_changes(true)).await.unwrap_or_else(|_| {
                    Err("the target was too slow for cluster-slot-migration-write-pause-timeout".to_owned())
                }),
                ExportStep::Finish { offset } => {
                    self.assert_fenced();
                    self.propose(MapChange::FinishMigration { number: self.number, offset }).await
                }
                ExportStep::Fail { reason, is_untouched } => self.fail(&reason, is_untouched).await,
                ExportStep::Abandon => {
                    let (number, reason) = (self.number, INTERRUPTED.to_owned());
                    self.propose(MapChange::FailMigration { number, reason, is_untouched: false }).await
                }
            };
            rarely!(ExportStepFailed, let outcome = Err("the answer was lost".to_owned()));
            machine.on(outcome.unwrap_or_else(ExportEvent::Failed));
        }
    }

    fn assert_fenced(&self) {
        let routes = self.node.slots().routes().filter(|routes| routes.running(self.number).is_some());
        assert!(
            routes.is_none_or(|routes| routes.fences.contains(&self.number)),
            "slots are fenced before they change their owner"
        );
    }

    async fn connect(&mut self) -> Result<ExportEvent, String> {
        let (node, slots) = (self.node, &self.migration.slots);
        node.group().until(|| !node.slots().routes().is_some_and(|routes| routes.has_leftovers_in(slots))).await;
        let routes = self.node.slots().routes().ok_or("this node has left the cluster")?;
        let target = routes.assignment.map.nodes.get(&self.migration.primaries.1).ok_or("the target has gone")?;
        self.link = Some(
            TargetLink::open(self.node, &target.address.for_clients(), routes.assignment.map.id, self.number).await?,
        );
        if !self.migration.is_accepted {
            self.order(MapChange::AcceptMigration(self.number)).await?;
        }
        Ok(ExportEvent::Done)
    }

    async fn send(&mut self, bytes: &[u8]) -> Result<(), String> {
        self.link.as_mut().expect("the first step has connected").send(bytes).await?;
        self.node.slots().note_export(self.number, |progress| progress.bytes_sent += bytes.len() as u64);
        Ok(())
    }

    /// A node makes one snapshot at a time, so this waits for a save, a rewrite or a full sync.
    async fn send_snapshot(&mut self) -> Result<ExportEvent, String> {
        let (store, slots) = (self.node.store(), self.migration.slots.clone());
        let (sender, mut pieces) = mpsc::channel(PIECES_AHEAD);
        let (plan, ended) = loop {
            let is_ready = || store.may_transfer() && !store.awaits_base() && !store.pause().is_fenced();
            store.news().until(Topic::State, is_ready).await;
            let mut held = store.shards().suspend().await;
            if store.replication().is_replica() {
                return Err("this node is no longer the primary".to_owned());
            }
            last_slot::check_migrations(self.node, &mut held)?;
            let changes = SlotChanges::begin(self.node, slots.clone());
            let (target, head) = (SnapshotTarget::Links(vec![sender.clone()]), store.log().head());
            let transfer = SyncTransfer { target, head, dialect: RdbDialect::Default, slots: Some(slots.clone()) };
            if let Some(begun) = store.begin_transfer(&mut held, transfer) {
                let keys = held.keys_in(&slots);
                self.node.slots().note_export(self.number, |progress| progress.keys_total = keys);
                self.changes = Some(changes);
                break begun;
            }
        };
        drop(sender);
        while let Some(piece) = pieces.recv().await {
            self.send(&piece).await?;
            self.node.slots().note_export(self.number, |progress| progress.keys_sent = plan.keys());
            self.changes.iter_mut().try_for_each(SlotChanges::collect)?;
            core::yield_now().await;
        }
        match ended.await {
            Ok(Ok(())) => Ok(ExportEvent::Done),
            Ok(Err(_)) | Err(_) => Err("the snapshot was given up".to_owned()),
        }
    }

    fn collect(&mut self) -> Result<&mut Vec<u8>, String> {
        let changes = self.changes.as_mut().expect("the snapshot has begun to collect them");
        changes.collect().map(|()| &mut changes.collected)
    }

    async fn send_changes(&mut self, is_last: bool) -> Result<ExportEvent, String> {
        let collected = std::mem::take(self.collect()?);
        self.send(&collected).await?;
        let offset = self.link.as_mut().expect("the first step has connected").mark(is_last).await?;
        rarely!(TargetFarBehind, return Ok(ExportEvent::Marked { offset, behind_bytes: u64::MAX }));
        Ok(ExportEvent::Marked { offset, behind_bytes: self.collect()?.len() as u64 })
    }

    async fn raise_fence(&mut self) -> Result<ExportEvent, String> {
        while self.node.debug().holds_migrations.load(Ordering::Relaxed) {
            self.send_changes(false).await?;
            self.node.slots().note_export(self.number, |progress| progress.step = "waiting-to-pause");
            time::sleep(PROPOSAL_PAUSE).await;
        }
        self.set_fence(true).await
    }

    async fn set_fence(&self, is_raised: bool) -> Result<ExportEvent, String> {
        let mut held = self.node.store().shards().suspend().await;
        if is_raised {
            last_slot::check_migrations(self.node, &mut held)?;
        }
        self.node.slots().set_fence(&held, self.number, is_raised);
        if let Some(routes) = self.node.slots().routes() {
            report_fact(self.node.store().log(), &routes);
        }
        if !is_raised {
            review_waits(self.node.clients(), self.node.slots().routes().as_deref());
            self.node.group().wake();
        }
        Ok(ExportEvent::Done)
    }

    async fn propose(&mut self, change: MapChange) -> Result<ExportEvent, String> {
        (self.link, self.changes) = (None, None);
        let outcome = self.order(change).await;
        time::sleep(PROPOSAL_PAUSE).await;
        outcome.map(|()| ExportEvent::Done)
    }

    async fn order(&self, change: MapChange) -> Result<(), String> {
        self.node.group().order(Order::Change(vec![change])).await.map_err(|_| "the node stops")?
    }

    async fn fail(&mut self, reason: &str, is_untouched: bool) -> Result<ExportEvent, String> {
        let reason: String = reason.chars().filter(|letter| !letter.is_control()).take(REASON_LETTERS_MAX).collect();
        tracing::warn!("Migration {} has failed, and its slots stay here: {reason}", self.number);
        self.set_fence(false).await?;
        self.propose(MapChange::FailMigration { number: self.number, reason, is_untouched }).await
    }
}
