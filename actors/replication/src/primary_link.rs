//! A replica's connection to its primary: connect, handshake, sync, and follow the stream.

use super::LinkError;
use super::apply::StreamApplier;
use super::foreign_primary::ForeignPrimary;
use super::history;
use super::outgoing::{connect_within, password_of, timeout_of, user_of};
use super::parse_ahead::{BatchLookups, ParseAhead};
use super::rewind::{Rewound, ask_for_fork};
use super::undo::{TailUndo, UndoAttempts};
use crate::role::news::{LinkHealth, PrimaryNews};
use crate::role::provenance::Provenance;
use crate::role::state::RoleState;
use simurgh_cluster::group::MemberTicket;
use simurgh_cluster::replication::{
    CommandSplitter, Greeting, HandshakeStep, MemberClaim, PeerError, ReplicaHandshake, take_line,
};
use simurgh_cluster::role::{Role, RoleEvent};
use simurgh_kernel::interruption::unless;
use simurgh_kernel::net::{NetStream, PeerAddress, WriteExt};
use simurgh_kernel::sync::oneshot;
use simurgh_kernel::time::seconds_since;
use simurgh_kernel::{core, time};
use simurgh_log::{Ancestry, AofStage, Fork, LogEvent, Promise, StreamEvent, StreamHead, fresh_id};
use simurgh_node::Node;
use simurgh_node::client::Dispatch;
use simurgh_node::registry::shared::ClientShared;
use simurgh_protocol::config::{ConfigKey, HostPort};
use simurgh_protocol::knobs::Knob;
use simurgh_protocol::{planted, rarely, sometimes};
use simurgh_storage::lineage::ReplicationId;
use simurgh_store::news::Topic;
use simurgh_store::role::{RoleMessage, UpstreamStage};
use std::convert::Infallible;
use std::future::poll_fn;
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;

const READ_BYTES: usize = 128 << 10;
/// A link that is behind reads so many times more at once, so that another core can parse ahead.
const READ_FACTOR_BEHIND: usize = 8;
/// The longest wait for bytes before the link checks its timers.
pub(super) const TICK: Duration = Duration::from_millis(100);
/// The link stops applying after this time, to acknowledge. One read can hold minutes of work, such as commands on large cold values.
const APPLY_NS_MAX: u64 = 100_000_000;

/// A primary that prepares a snapshot sends a byte each second.
const MEMBER_PATIENCE_MIN: Duration = Duration::from_secs(3);

/// How much of the input has been applied.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Applied {
    /// Every whole command.
    All,
    /// The rest can follow at once, after an acknowledgement.
    UntilReportIsDue,
    /// The rest must wait for the disk or the end of a pause.
    UntilStall,
}

/// The link that a role asks for.
pub(super) struct LinkOrder {
    pub node: Arc<Node>,
    dispatch: Dispatch,
    pub epoch: u64,
    pub primary: HostPort,
    pub member: Option<MemberClaim>,
}

impl LinkOrder {
    /// `None` if the node follows no primary.
    pub fn of(node: &Arc<Node>, dispatch: Dispatch) -> Option<Self> {
        let peers = node.store().replication().peers();
        let (Role::Replica(primary) | Role::Handing { target: primary, .. }) = peers.role().clone() else {
            return None;
        };
        let epoch = node.store().replication().epoch();
        Some(Self { node: node.clone(), dispatch, epoch, primary, member: peers.member })
    }
}

/// What a member must do before it can follow. That takes long, so it gives its connection up.
pub(super) enum Detour {
    Rewound(Box<Rewound>),
    /// It has undone its tail, or has learned something for the next attempt.
    Undo,
    /// Its data is unloaded, and the primary continues it as it was.
    Load,
}

pub(super) struct PrimaryLink<'a> {
    pub node: &'a Arc<Node>,
    pub epoch: u64,
    /// In a group, the epoch that this link follows.
    pub member: Option<MemberClaim>,
    pub input: Vec<u8>,
    /// The room for the next read.
    read_bytes: usize,
    /// When something was last sent to the primary.
    pub sent_ns: u64,
    /// The earlier ids that the primary has named.
    pub ancestry: Ancestry,
    asks_for_fork: bool,
    may_reload: bool,
    pub undo_attempts: &'a mut UndoAttempts,
    pub undo: Option<TailUndo>,
    /// PSYNC has asked for the stream from this place, and not from the end of the log.
    pub fork: Option<Fork>,
    /// False for a primary that may not know REPLCONF, whose error would enter the stream.
    pub sends_acks: bool,
    /// A snapshot is replacing a file that holds the data from before the full sync.
    pub awaits_save: bool,
    heard_ns: u64,
    socket: NetStream,
    /// The link in CLIENT LIST. A shutdown waits until it is gone.
    client: Option<Arc<ClientShared>>,
    /// The primary has accepted PSYNC, or is preparing its answer.
    is_fed: bool,
}

impl Drop for PrimaryLink<'_> {
    fn drop(&mut self) {
        RoleState::of(self.node).note_applying(None);
        if let Some(client) = &self.client {
            self.node.forget_client(client);
        }
    }
}

/// A member's primary sends all the time, so a silent connection is soon given up.
pub(super) fn patience_of(node: &Node, member: Option<MemberClaim>) -> Duration {
    let group_timeout = || Duration::from_millis(node.configuration().current().config.group_timeout_ms);
    member.map_or_else(|| timeout_of(node), |_| (group_timeout() * 2).max(MEMBER_PATIENCE_MIN))
}

fn parse_id(text: &str) -> Result<ReplicationId, PeerError> {
    ReplicationId::parse(text.as_bytes()).ok_or(PeerError::Malformed("an invalid replication id"))
}

impl<'a> PrimaryLink<'a> {
    /// Follows until the link fails. A member asks whether it has to drop a tail. It `may_reload` its files for that.
    pub async fn run(
        order: &'a LinkOrder,
        may_reload: bool,
        undo_attempts: &'a mut UndoAttempts,
    ) -> Result<Detour, LinkError> {
        let &LinkOrder { ref node, dispatch, epoch, ref primary, member } = order;
        let history = history::begin_relay(node.store(), epoch).await?;
        let mut link = Self::connect(order, undo_attempts).await?;
        let own_epoch = history.and_then(|head| head.place()).map(|place| place.end.epoch);
        link.may_reload = may_reload && node.configuration().current().config.append_only;
        link.asks_for_fork = member.zip(own_epoch).is_some_and(|(claim, own)| own < claim.epoch);
        let step = link.negotiate(history).await?;
        let client = link.register()?;
        let killed = poll_fn(|cx| client.poll_killed(cx.waker()));
        let followed = async {
            let applier = || StreamApplier::new(node, client.clone(), dispatch, epoch);
            if let Some(claim) = member {
                if let Some(detour) = link.synchronize_member(step, claim, &applier).await? {
                    return Ok(detour);
                }
                match link.follow_as_member(applier()?).await? {}
            }
            link.synchronize(step, primary).await?;
            link.tell(PrimaryNews::Provenance(Provenance::Stream(node.store().log().head().lineage.id)));
            match link.follow_stream(applier()?).await? {}
        };
        unless(killed, followed).await.unwrap_or(Err(LinkError::Killed))
    }

    async fn connect(order: &'a LinkOrder, undo_attempts: &'a mut UndoAttempts) -> Result<Self, LinkError> {
        let &LinkOrder { ref node, epoch, ref primary, member, .. } = order;
        RoleState::of(node).hear_primary(epoch, PrimaryNews::Connecting);
        let socket = connect_within(patience_of(node, member), node, primary).await?;
        let now_ns = time::monotonic_ns();
        Ok(Self {
            node,
            epoch,
            member,
            input: Vec::new(),
            read_bytes: Knob::PrimaryRead.or(READ_BYTES),
            sent_ns: now_ns,
            ancestry: Ancestry::default(),
            asks_for_fork: false,
            may_reload: false,
            undo_attempts,
            undo: None,
            fork: None,
            sends_acks: true,
            awaits_save: false,
            heard_ns: now_ns,
            socket,
            client: None,
            is_fed: false,
        })
    }

    fn register(&mut self) -> Result<Arc<ClientShared>, LinkError> {
        let address = PeerAddress { remote: self.socket.remote_address()?, local: self.socket.local_address()? };
        let client = self.node.clients().add(address, 0, time::wall_ms(), usize::MAX).ok_or(LinkError::Killed)?;
        client.is_primary.store(true, Relaxed);
        Ok(self.client.insert(client).clone())
    }

    /// The handshake, and what its result means for a failover.
    async fn negotiate(&mut self, history: Option<StreamHead>) -> Result<HandshakeStep, LinkError> {
        let (is_failover, mut has_asked) = (self.node.store().replication().peers().role().is_failing_over(), false);
        let step = self.shake_hands(history, is_failover, &mut has_asked).await;
        self.is_fed = step.is_ok();
        let event = match &step {
            _ if !is_failover => return step,
            Ok(_) => RoleEvent::TargetAnswered,
            Err(LinkError::Peer(error)) => RoleEvent::TargetRefused(error.to_string()),
            Err(_) if has_asked => RoleEvent::TakeoverUnanswered,
            Err(_) => return step,
        };
        let (done, handled) = oneshot::channel();
        self.node.store().replication().tell(RoleMessage::TakeoverAnswered(self.epoch, event, done));
        let _ = handled.await;
        step
    }

    async fn shake_hands(
        &mut self,
        history: Option<StreamHead>,
        is_failover: bool,
        has_asked: &mut bool,
    ) -> Result<HandshakeStep, LinkError> {
        let user = user_of(self.node);
        self.set_stage(UpstreamStage::Handshake);
        let live = self.node.configuration().current();
        let config = &live.config.replication;
        let reached = history.as_ref().map(|head| (head.lineage.id.as_str(), head.offset));
        let secret = live.settings.secret(ConfigKey::GroupSecret).unwrap_or_default();
        // While a group gets its first secret, the primary may or may not have it, so every other attempt tries it.
        let attempts =
            self.node.store().replication().peers().upstream.as_ref().map_or(0, |upstream| upstream.attempts.0);
        let coming = live
            .settings
            .secret(ConfigKey::GroupSecondSecret)
            .filter(|_| secret.is_empty() && attempts.is_multiple_of(2));
        let ticket =
            self.node.group().view().and_then(|view| MemberTicket::issue(&view, coming.as_ref().unwrap_or(&secret)));
        let password = password_of(self.node).filter(|_| ticket.is_none() || secret.is_empty());
        let mut handshake = ReplicaHandshake::new(&Greeting {
            ticket: ticket.as_deref(),
            user: user.as_deref(),
            password: password.as_deref(),
            port: config.announced_port,
            address: config.announced_address.as_deref(),
            history: reached,
            is_failover,
            member: self.member,
        });
        loop {
            *has_asked = handshake.is_at_psync();
            if *has_asked
                && self.asks_for_fork
                && let Some(fork) = ask_for_fork(self).await?
            {
                self.undo = TailUndo::fetch(self, fork).await?;
                if self.undo.is_some() || self.may_reload {
                    handshake.continue_from(fork.shared_id.as_str(), fork.offset);
                    self.fork = Some(fork);
                }
            }
            self.send(handshake.request()).await?;
            rarely!(HandshakeBroken if *has_asked, return Err(LinkError::Closed));
            let step = handshake.reply(&self.read_line().await?)?;
            if step == HandshakeStep::LegacySync && self.member.is_none() {
                self.send(handshake.request()).await?;
            }
            if step != HandshakeStep::Next {
                self.ancestry = Ancestry::parse(handshake.ancestry());
                return Ok(step);
            }
        }
    }

    async fn synchronize(&mut self, step: HandshakeStep, primary: &HostPort) -> Result<(), LinkError> {
        if let HandshakeStep::FullSync { id, offset } = step {
            tracing::info!("Full resync from the primary {primary}: {id}:{offset}");
            return self.receive_snapshot(parse_id(&id)?, offset).await;
        }
        if step == HandshakeStep::LegacySync {
            tracing::info!("The primary {primary} has refused PSYNC. Asking for a full resync with SYNC");
            self.sends_acks = false;
            return self.receive_snapshot(fresh_id(), 0).await;
        }
        if let HandshakeStep::Continue(Some(id)) = step {
            history::continue_as(self.node.store(), self.epoch, parse_id(&id)?, &self.ancestry).await?;
        }
        tracing::info!("Successful partial resynchronization with the primary {primary}");
        Ok(())
    }

    async fn follow_stream(&mut self, mut applier: StreamApplier) -> Result<Infallible, LinkError> {
        let mut splitter = CommandSplitter::default();
        loop {
            let applied = self.apply_input(&mut splitter, &mut applier).await?;
            // Before the acknowledgement, so that WAIT does not count a write that has failed.
            let lacks_write = ForeignPrimary { node: self.node, epoch: self.epoch }.repair_if_due().await?;
            // The link counts as up once no restart would bring back the data from before the sync.
            self.awaits_save = self.awaits_save && self.node.store().has_save_ahead();
            let awaits_base = self.node.store().awaits_base();
            let awaits_files = self.awaits_save || awaits_base;
            self.tell_applied(if awaits_files { LinkHealth::Unready } else { LinkHealth::Following });
            if let Some(ack) = applier.acknowledgement(seconds_since(self.sent_ns) >= 1, lacks_write).await
                && self.sends_acks
            {
                self.send(&ack).await?;
            }
            let store = self.node.store();
            let awaits_save = self.awaits_save;
            let awaited_sync = applier.awaited_sync();
            let has_more_to_tell = async {
                // Without a wait, each write of the log would wake the link in vain.
                if !awaits_files && awaited_sync.is_none() {
                    return std::future::pending().await;
                }
                let is_saved = || awaits_save && !store.has_save_ahead();
                let has_base = || awaits_base && !store.awaits_base();
                let is_synced = |position| {
                    store.log().kept(Promise::Synced) >= position && store.log().status().stage == AofStage::On
                };
                let has_sync_ended =
                    || awaited_sync.is_some_and(|at| is_synced(at) || store.log().status().stage == AofStage::Off);
                store.news().until(Topic::Log, || is_saved() || has_base() || has_sync_ended()).await;
            };
            match applied {
                Applied::All => _ = unless(has_more_to_tell, self.receive(TICK)).await.transpose()?,
                Applied::UntilReportIsDue => {}
                Applied::UntilStall => {
                    _ = time::timeout(TICK, unless(has_more_to_tell, store.until_ready_for_changes())).await;
                    self.heard_ns = time::monotonic_ns();
                }
            }
        }
    }

    /// Applies the whole commands in the input.
    pub(super) async fn apply_input(
        &mut self,
        splitter: &mut CommandSplitter,
        applier: &mut StreamApplier,
    ) -> Result<Applied, LinkError> {
        let (input, mut ahead) = (Arc::new(std::mem::take(&mut self.input)), None::<ParseAhead>);
        let (mut applied, began_ns) = (0, time::monotonic_ns());
        let outcome = loop {
            let rest = &input[applied..];
            let bytes = if let Some(batch) = ahead.as_mut().and_then(|ahead| ahead.take(applied)) {
                sometimes!(BatchParsedAhead);
                applier.apply(batch.outline.commands(rest), &batch.lookups).await?
            } else {
                let Some(commands) = splitter.split(rest).inspect_err(|_| self.give_up_stream())? else {
                    break Applied::All;
                };
                let batch_bytes = commands.bytes.len();
                ahead = ahead.or_else(|| ParseAhead::begin(self.node, &input, applied + batch_bytes, batch_bytes));
                applier.apply(commands, &BatchLookups::of(self.node, commands)).await?
            };
            if bytes == 0 {
                break Applied::UntilStall;
            }
            applied += bytes;
            planted!(HalfTransaction, time::sleep(Duration::from_millis(1)).await);
            core::yield_now().await;
            if time::monotonic_ns() - began_ns >= APPLY_NS_MAX {
                break Applied::UntilReportIsDue;
            }
        };
        self.input = Arc::unwrap_or_clone(input);
        self.input.drain(..applied);
        if applied > 0 {
            self.input.shrink_to(4 * self.read_bytes);
        }
        Ok(outcome)
    }

    /// The same malformed bytes would come again, so only a full sync gets past them.
    fn give_up_stream(&self) {
        match self.member {
            Some(_) => self.node.store().log().tell(LogEvent::FullSyncNeeded),
            None => self.node.store().log().tell_stream(StreamEvent::HistoryForgotten),
        }
    }

    fn is_killed(&self) -> bool {
        self.client.as_ref().is_some_and(|client| client.close_asap.load(Relaxed))
    }

    pub fn tell(&self, news: PrimaryNews<'_>) {
        RoleState::of(self.node).hear_primary(self.epoch, news);
    }

    /// Returns whether the link has come up by this.
    pub fn tell_applied(&self, health: LinkHealth) -> bool {
        let news = PrimaryNews::Applied { pending: self.input.len() as u64, health, is_killed: &|| self.is_killed() };
        RoleState::of(self.node).hear_primary(self.epoch, news)
    }

    pub fn set_stage(&self, stage: UpstreamStage) {
        self.tell(PrimaryNews::Reached(stage));
    }

    pub async fn send(&mut self, bytes: &[u8]) -> Result<(), LinkError> {
        self.sent_ns = time::monotonic_ns();
        let sent = async {
            self.socket.write_all(bytes).await?;
            self.socket.flush().await
        };
        Ok(time::timeout(timeout_of(self.node), sent).await.map_err(|_| LinkError::Timeout)??)
    }

    /// Adds to the input what arrives within `patience`.
    pub async fn receive(&mut self, patience: Duration) -> Result<(), LinkError> {
        self.input.reserve(self.read_bytes);
        let read = match time::timeout(patience, self.socket.read_into(&mut self.input)).await {
            Ok(read) => read,
            Err(_) if seconds_since(self.heard_ns) <= self.patience().as_secs() => return Ok(()),
            // After a pause of this process, its timers fire before it has looked at its sockets. These may hold the last writes of a
            // primary that has died.
            Err(_) => {
                time::timeout(TICK, self.socket.read_into(&mut self.input)).await.map_err(|_| LinkError::Timeout)?
            }
        };
        let count = Some(read?).filter(|&count| count > 0).ok_or(LinkError::Closed)?;
        let usual_bytes = Knob::PrimaryRead.or(READ_BYTES);
        let is_behind = count >= usual_bytes && !self.node.store().replication().peers().is_receiving_snapshot();
        self.read_bytes = if is_behind { usual_bytes * READ_FACTOR_BEHIND } else { usual_bytes };
        self.note_heard();
        self.node.stats().total_net_input_bytes.add(count as u64);
        self.node.stats().total_net_repl_input_bytes.add(count as u64);
        Ok(())
    }

    pub fn note_heard(&mut self) {
        self.heard_ns = time::monotonic_ns();
        self.tell(PrimaryNews::Heard { at_ns: self.heard_ns, is_fed: self.is_fed });
    }

    /// A snapshot may pause for long, also in a group.
    fn patience(&self) -> Duration {
        let is_loading = self.node.store().replication().peers().is_receiving_snapshot();
        patience_of(self.node, self.member.filter(|_| !is_loading))
    }

    /// The next line that is not a keep-alive.
    pub async fn read_line(&mut self) -> Result<Vec<u8>, LinkError> {
        loop {
            match take_line(&mut self.input)? {
                Some(line) if line.is_empty() => self.is_fed = true,
                Some(line) => return Ok(line),
                None => self.receive(TICK).await?,
            }
        }
    }
}
