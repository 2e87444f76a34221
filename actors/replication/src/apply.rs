//! Applies batches of a primary's commands, and decides when to acknowledge them.
//!
//! A batch holds all shards, so a snapshot or a change of role always finds the data exactly at the stream's offset.

use super::LinkError;
use super::engine_batch::EngineBatch;
use super::foreign_primary::ForeignPrimary;
use super::history::check_epoch;
use super::parse_ahead::BatchLookups;
use super::undo::Undoing;
use crate::role::change::close_clients;
use crate::role::handles::RoleHandles;
use simurgh_cluster::replication::{ReplicaReport, StreamCommands};
use simurgh_kernel::sim_hooks::report_fact;
use simurgh_log::{AofStage, LogEvent, Promise, StreamEvent, StreamHead};
use simurgh_node::Node;
use simurgh_node::client::Dispatch;
use simurgh_node::execution::hold::prefetch::PREFETCHED_TOGETHER;
use simurgh_node::execution::primary::PrimarySession;
use simurgh_node::execution::primary::run::PrimaryCommand;
use simurgh_node::registry::shared::ClientShared;
use simurgh_protocol::command::Categories;
use simurgh_protocol::number::parse_i64;
use simurgh_protocol::{planted, rarely, sometimes};
use simurgh_storage::Author;
use simurgh_store::facts::DiskFact;
use simurgh_store::indexes::IndexWait;
use simurgh_store::news::Topic;
use simurgh_store::role::RoleMessage;
use simurgh_store::shard::AllShards;
use simurgh_store::verdict::{Accepted, DefaultsFamily, LossKind, Verdict};
use std::collections::VecDeque;
use std::sync::Arc;

/// How many acknowledged offsets are remembered until the disk has synced them.
const UNSYNCED_MAX: usize = 64;

pub(super) struct StreamApplier {
    node: Arc<Node>,
    session: PrimarySession,
    epoch: u64,
    /// The commands whose defaults have been compared with those of the primary.
    compared: Categories,
    /// Known from the first JSON command on.
    json_author: Option<Author>,
    /// An acknowledgement is due at once: after the sync, and after GETACK.
    is_asked: bool,
    /// The offset of the last such request. WAITAOF may wait for it, so its sync is reported at once too.
    asked_offset: u64,
    /// The last acknowledgement said 0, as while the append-only file has the data from before the full sync.
    is_withheld: bool,
    synced: Option<u64>,
    unsynced: VecDeque<StreamHead>,
}

fn too_few_databases() -> LinkError {
    LinkError::Refused("the primary uses a database that this server lacks. Raise the directive databases".to_owned())
}

fn not_exact() -> LinkError {
    LinkError::Refused("one of its commands has failed here, so this member makes a full sync".to_owned())
}

/// A member's copy must be exact, and its log may be needed for an election. So the log gets nothing of a batch that has failed,
/// and the role's actor loads the data from it again before it takes on another duty.
fn abandon_batch(node: &Node, session: &mut PrimarySession, held: &mut AllShards<'_>) {
    let store = node.store();
    sometimes!(BatchAbandoned);
    store.log().tell(LogEvent::CopyLost);
    store.log().tell(LogEvent::FullSyncNeeded);
    close_clients(&RoleHandles::of(node));
    session.discard_batch(held);
    store.replication().tell(RoleMessage::BatchAbandoned);
}

/// The time at which the primary of a group has made the writes that follow.
fn second_in(command: &PrimaryCommand<'_>) -> Option<i64> {
    command.args.get(1).filter(|_| command.args.is(0, "PING")).and_then(parse_i64)
}

impl StreamApplier {
    pub fn new(node: &Arc<Node>, entry: Arc<ClientShared>, dispatch: Dispatch, epoch: u64) -> Result<Self, LinkError> {
        let database = node.store().log().head().database as usize;
        if database >= node.store().layout().databases {
            return Err(too_few_databases());
        }
        // The sync may have brought the history that a token waits for.
        node.store().news().announce(Topic::Applied);
        Ok(Self {
            node: node.clone(),
            session: PrimarySession::new(node.clone(), entry, dispatch, database),
            epoch,
            compared: Categories::empty(),
            json_author: None,
            is_asked: true,
            asked_offset: 0,
            is_withheld: false,
            synced: None,
            unsynced: VecDeque::new(),
        })
    }

    /// Applies the commands, and returns how many of their bytes it has applied. Returns 0 during CLIENT PAUSE or while the disk
    /// takes no more. With a storage engine or in a group, it may apply only the first commands.
    pub async fn apply(&mut self, commands: StreamCommands<'_>, lookups: &BatchLookups) -> Result<usize, LinkError> {
        if self.node.store().log().status().is_in_group {
            return self.apply_or_undo(commands, lookups, None).await;
        }
        for family in &DefaultsFamily::ALL {
            if lookups.categories.difference(self.compared).contains(family.commands) {
                self.primary().judge_settings(family.prefix).await?;
                self.compared |= family.commands;
            }
        }
        self.primary().check_flushes(commands, lookups.categories).await?;
        let marked = self.mark_author(commands, lookups).await?;
        let mut commands = commands;
        commands.bytes = marked.as_deref().unwrap_or(commands.bytes);
        let applied = self.apply_or_undo(commands, lookups, None).await?;
        if !self.session.dropped.is_whole() {
            let dropped = std::mem::take(&mut self.session.dropped);
            self.primary().judge_writes(dropped).await?;
        }
        Ok(applied)
    }

    /// The bytes of a batch with the author in its commands, if it needs that. The log and our replicas get them too.
    async fn mark_author(
        &mut self,
        commands: StreamCommands<'_>,
        lookups: &BatchLookups,
    ) -> Result<Option<Vec<u8>>, LinkError> {
        if !Author::matters_to(lookups.categories) {
            return Ok(None);
        }
        if self.json_author.is_none() {
            self.json_author = Some(self.primary().json_author().await?);
        }
        let author = self.json_author.filter(|author| *author != Author::Simurgh);
        Ok(author.map(|author| author.mark_all(commands.iter().map(|(_, raw)| raw))))
    }

    fn primary(&self) -> ForeignPrimary<'_> {
        ForeignPrimary { node: &self.node, epoch: self.epoch }
    }

    /// The same. With `undoing`, the commands are one transaction that is no part of the stream.
    pub async fn apply_or_undo(
        &mut self,
        commands: StreamCommands<'_>,
        lookups: &BatchLookups,
        undoing: Option<&Undoing<'_>>,
    ) -> Result<usize, LinkError> {
        let (node, session) = (&self.node, &mut self.session);
        session.begin_batch(&lookups.commands);
        // The whole batch is refused, so that the data stays at an offset from which the stream can go on.
        if let Some(key) = &lookups.missing_key {
            let mut verdict = Verdict::default();
            verdict.add(LossKind::MissingType, &key.to_string());
            verdict.check(Accepted::by(&session.live().settings))?;
        }
        let mut engine_batch = None;
        if let Some(engine) = node.store().engine() {
            engine_batch = EngineBatch::prepare(node, engine, session, commands).await;
            if engine_batch.is_none() {
                return Ok(0);
            }
        }
        node.store().indexes().backlog.wait(IndexWait::Queue).await;
        let mut held = node.store().shards().suspend().await;
        check_epoch(node.store(), self.epoch)?;
        if node.store().puts_off_changes() {
            return Ok(0);
        }
        rarely!(BatchPutOff, return Ok(0));
        session.begin_hold();
        let mut later =
            commands.iter().zip(&lookups.commands).map(|((args, raw), &lookup)| PrimaryCommand { args, raw, lookup });
        let (mut group, mut hashes) = (Vec::new(), [0; PREFETCHED_TOGETHER]);
        let mut applied = commands.bytes;
        'batch: loop {
            group.clear();
            group.extend(later.by_ref().take(PREFETCHED_TOGETHER));
            if group.is_empty() {
                break;
            }
            hashes.iter_mut().zip(&group).for_each(|(hash, command)| *hash = command.lookup.first_hash);
            session.prefetch(&hashes[..group.len()], &mut held);
            let mut rest = &group[..];
            while let Some(first) = rest.first() {
                if let Some(second) = second_in(first).filter(|_| node.store().log().status().is_in_group) {
                    // A batch has one timestamp.
                    let before = first.raw.as_ptr().addr() - applied.as_ptr().addr();
                    if before > 0 {
                        applied = &applied[..before];
                        break 'batch;
                    }
                    node.store().log().tell_stream(StreamEvent::TimeHeard(second));
                }
                let is_question = first.args.is(0, "REPLCONF");
                self.is_asked |= is_question;
                let run = if engine_batch.is_some() { &rest[..1] } else { rest };
                let (count, succeeded) = if is_question { (1, true) } else { session.run(&mut held, run) };
                if !succeeded {
                    let is_select = rest[count - 1].args.is(0, "SELECT");
                    if node.store().log().status().is_in_group {
                        abandon_batch(node, session, &mut held);
                        return Err(if is_select { too_few_databases() } else { not_exact() });
                    }
                    node.store().log().tell_stream(StreamEvent::WritesDropped(1));
                    // The next commands would change the wrong database.
                    if is_select {
                        node.store().log().tell_stream(StreamEvent::HistoryForgotten);
                        session.end_batch(&mut held, &[]);
                        return Err(too_few_databases());
                    }
                }
                rest = &rest[count..];
                let ends_here = engine_batch.as_mut().is_some_and(EngineBatch::ends_after_next);
                planted!(HalfTransaction, let ends_here = true);
                if ends_here {
                    let left = rest.iter().map(|command| command.raw).chain(later.map(|command| command.raw));
                    applied = &applied[..applied.len() - left.map(<[u8]>::len).sum::<usize>()];
                    break 'batch;
                }
            }
        }
        let passed_on = undoing.map_or(applied, |undoing| undoing.conclude(node));
        session.end_batch(&mut held, passed_on);
        node.store().news().announce(Topic::Applied);
        Ok(applied.len())
    }

    /// Whether the primary has asked for an acknowledgement since the last call, as it does for WAIT.
    pub fn take_question(&mut self) -> bool {
        std::mem::take(&mut self.is_asked)
    }

    /// The position in the file up to which a sync is on its way, if the primary may be waiting for it.
    pub fn awaited_sync(&self) -> Option<u64> {
        self.unsynced.front().filter(|head| head.offset <= self.asked_offset).map(|head| head.file_position)
    }

    /// The acknowledgement to send now, if any. Like a reply, it waits for the append-only file.
    ///
    /// Until that file has its base it says 0: the primary needs one to send the stream, but a crash would lose every write. It also
    /// says 0 while the replica lacks a write that has failed.
    pub async fn acknowledgement(&mut self, is_due: bool, lacks_write: bool) -> Option<Vec<u8>> {
        let is_awaited = self.awaited_sync().is_some();
        let withholds = lacks_write || self.node.store().awaits_base();
        if !(self.note_syncs() && is_awaited || self.is_asked || is_due || self.is_withheld && !withholds) {
            return None;
        }
        self.is_withheld = withholds;
        let store = self.node.store().clone();
        let head = store.log().head();
        let promise = Promise::of(store.log().status().mode, None);
        store.log().until_kept(self.session.core(), promise, head.file_position).await;
        if std::mem::take(&mut self.is_asked) {
            self.asked_offset = head.offset;
        }
        self.unsynced.truncate(UNSYNCED_MAX - 1);
        self.unsynced.extend((!lacks_write).then_some(head));
        self.note_syncs();
        let applied = if withholds { 0 } else { head.offset };
        Some(ReplicaReport { applied: Some(applied), synced: self.synced, ..ReplicaReport::default() }.encode())
    }

    /// Returns whether more of the stream is on the disk than before.
    fn note_syncs(&mut self) -> bool {
        // The position is read first: it also moves while there is no file, but a base that is installed later covers it.
        let (log, before) = (self.node.store().log(), self.synced);
        let (position, stage) = (log.kept(Promise::Synced), log.status().stage);
        while let Some(head) =
            self.unsynced.pop_front_if(|head| stage == AofStage::On && head.file_position <= position)
        {
            report_fact(|| DiskFact::LogSynced(head.file_position));
            self.synced = Some(head.offset);
        }
        if stage == AofStage::Off {
            self.unsynced.clear();
            self.synced = None;
        }
        self.synced > before
    }
}
