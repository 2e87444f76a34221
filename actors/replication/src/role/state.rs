//! The state of the role's actor, and all that changes it: events of the role, and news of links.
//!
//! It has a lock, because REPLICAOF and WAIT depend on the result at once. Nothing waits while it is held.

use super::news::{LinkHealth, PrimaryNews, ReplicaNews};
use super::provenance::Provenance;
use simurgh_cluster::replication::MemberClaim;
use simurgh_cluster::role::{Role, RoleAction, RoleEvent};
use simurgh_kernel::actor::Mailbox;
use simurgh_kernel::lock::Lock;
use simurgh_kernel::time;
use simurgh_node::Node;
use simurgh_node::role::RoleOwner;
use simurgh_protocol::config::HostPort;
use simurgh_store::role::{AttachedReplica, ReplicationPeers, RoleMessage, RolePublisher, Upstream, UpstreamStage};
use simurgh_store::verdict::Verdict;
use std::any::Any;
use std::sync::Arc;

/// How many replicas that have left are remembered.
const ABSENT_MAX: usize = 64;
/// How long full syncs go through a file after a replica was too slow for a direct one. It asks again within seconds.
const SYNC_BY_FILE_MS: i64 = 600_000;
const ONLY_OWNER: &str = "every node gets its owner from `new_owner`";

/// What the links of one epoch have learned about the primary and its data.
#[derive(Clone, Debug)]
pub(crate) struct PrimaryFacts {
    /// Whether the primary is a server of ours, once that is known.
    pub is_ours: Option<bool>,
    /// The primary's writes that have failed here, until they are accepted.
    pub dropped: Verdict,
    /// A write has failed here, and the full sync that repairs it has not followed yet.
    pub needs_repair: bool,
    /// When the last full sync for that reason was asked for.
    pub repaired_ns: Option<u64>,
    pub provenance: Provenance,
}

impl PrimaryFacts {
    fn new(provenance: Provenance) -> Self {
        Self { is_ours: None, dropped: Verdict::default(), needs_repair: false, repaired_ns: None, provenance }
    }
}

/// What no other crate reads.
struct Unpublished {
    machine: Role,
    /// `None` on a primary.
    primary: Option<PrimaryFacts>,
    /// Until this monotonic time full syncs go through a file.
    syncs_by_file_until_ns: u64,
}

pub(crate) struct RoleState {
    /// Taken before the lock of the published peers.
    own: Lock<Unpublished>,
    publisher: RolePublisher,
}

impl RoleOwner for RoleState {
    fn note_link_killed(&self, epoch: u64) {
        self.hear_primary(epoch, PrimaryNews::Killed);
    }
}

impl RoleState {
    pub(super) fn new(publisher: RolePublisher) -> Self {
        let machine = publisher.published().peers().role().clone();
        let primary = machine.is_replica().then(|| PrimaryFacts::new(Provenance::Unknown));
        Self { own: Lock::new(Unpublished { machine, primary, syncs_by_file_until_ns: 0 }), publisher }
    }

    pub fn of(node: &Node) -> &Self {
        let owner: &dyn Any = &**node.role();
        owner.downcast_ref().expect(ONLY_OWNER)
    }

    pub(super) fn shared(node: &Node) -> Arc<Self> {
        let owner: Arc<dyn Any + Send + Sync> = node.role().clone();
        owner.downcast().expect(ONLY_OWNER)
    }

    pub fn mailbox(&self) -> &Mailbox<RoleMessage> {
        self.publisher.mailbox()
    }

    /// `None` on a primary.
    pub fn primary(&self) -> Option<PrimaryFacts> {
        self.own.lock().primary.clone()
    }

    /// Whether a replica was recently too slow for a full sync without a file.
    pub fn syncs_by_file(&self) -> bool {
        time::monotonic_ns() < self.own.lock().syncs_by_file_until_ns
    }

    /// Tells the group's actor that the link of `epoch` applies commands, or that a new epoch waits for a long one.
    pub fn note_applying(&self, epoch: Option<u64>) {
        self.publisher.set_applying(epoch);
    }

    /// Names the epoch of the group that the next link follows.
    pub(super) fn claim_epoch(&self, claim: Option<MemberClaim>) {
        self.publisher.edit().member = claim;
    }

    /// Gives the role's machine an event, and publishes the result.
    pub(super) fn advance(&self, event: RoleEvent) -> Vec<RoleAction> {
        let mut own = self.own.lock();
        let mut peers = self.publisher.edit();
        let actions = own.machine.on(event);
        for action in &actions {
            if let RoleAction::Follow(primary) = action {
                let unknown = || HostPort { host: "?".to_owned(), port: 0 };
                self.follow(&mut own, &mut peers, primary.clone().unwrap_or_else(unknown));
            } else if *action == RoleAction::TakeWrites {
                own.primary = None;
                self.publisher.begin_epoch(&mut peers, None);
            }
        }
        self.publisher.set_role(&mut peers, own.machine.clone());
        actions
    }

    fn follow(&self, own: &mut Unpublished, peers: &mut ReplicationPeers, address: HostPort) {
        // A replica that gets another primary may hold the last copy, and Sentinel would send it to an empty server too.
        let provenance = own.primary.as_ref().map_or(Provenance::Released, |old| old.provenance);
        own.primary = Some(PrimaryFacts::new(provenance));
        let lost_ns = match &peers.upstream {
            Some(old) if old.stage == UpstreamStage::Connected => Some(time::monotonic_ns()),
            Some(old) => old.lost_ns,
            None => None,
        };
        self.publisher.begin_epoch(peers, Some(Upstream::new(address, lost_ns)));
    }

    /// Ignores the news of a link whose `epoch` is over. Returns whether the link has come up by it.
    pub fn hear_primary(&self, epoch: u64, news: PrimaryNews<'_>) -> bool {
        let mut own = self.own.lock();
        let peers = &mut *self.publisher.edit();
        let is_current = self.publisher.published().epoch() == epoch;
        let Some((facts, upstream)) = own.primary.as_mut().zip(peers.upstream.as_mut()).filter(|_| is_current) else {
            return false;
        };
        let was_up = upstream.stage == UpstreamStage::Connected;
        self.take_primary_news(facts, upstream, news);
        let is_up = upstream.stage == UpstreamStage::Connected;
        peers.uptime.note(is_up);
        is_up && !was_up
    }

    fn take_primary_news(&self, facts: &mut PrimaryFacts, upstream: &mut Upstream, news: PrimaryNews<'_>) {
        match news {
            PrimaryNews::Connecting => {
                upstream.stage = UpstreamStage::Connecting;
                upstream.attempts.0 += 1;
                upstream.attempts.1 += 1;
            }
            PrimaryNews::Reached(stage) => upstream.stage = stage,
            PrimaryNews::Heard { at_ns, is_fed } => {
                upstream.heard_ns = at_ns;
                if is_fed {
                    upstream.fed_ns = at_ns;
                }
            }
            PrimaryNews::LoadedFiles => upstream.fed_ns = time::monotonic_ns(),
            PrimaryNews::Applied { pending, health, is_killed } => {
                upstream.pending = pending;
                if !is_killed() {
                    note_health(upstream, health);
                }
            }
            PrimaryNews::Lost { refusal } => {
                lose_link(upstream);
                upstream.pending = 0;
                upstream.refusal = refusal;
            }
            PrimaryNews::Killed if upstream.stage == UpstreamStage::Connected => lose_link(upstream),
            PrimaryNews::Killed => {}
            PrimaryNews::CurrentAt(at_ms) => self.publisher.set_current(Some(at_ms)),
            PrimaryNews::Identified(is_ours) => facts.is_ours = is_ours,
            PrimaryNews::Provenance(provenance) => facts.provenance = provenance,
            PrimaryNews::WritesDropped(dropped) => facts.dropped = dropped,
            PrimaryNews::RepairNeeded => {
                facts.needs_repair = true;
                facts.dropped = Verdict::default();
            }
            PrimaryNews::RepairBegun => facts.repaired_ns = Some(time::monotonic_ns()),
            PrimaryNews::DataReplaced => {
                self.publisher.set_current(None);
                facts.needs_repair = false;
            }
        }
    }

    /// `client` is the id of the link's connection.
    pub fn hear_replica(&self, client: u64, news: ReplicaNews) {
        match news {
            ReplicaNews::Attached(replica) => attach(&mut self.publisher.edit(), client, replica),
            ReplicaNews::Reached(stage) => self.note_alive(client, |replica| replica.stage = stage),
            ReplicaNews::Acknowledged { applied, synced } => self.note_alive(client, |replica| {
                replica.applied = replica.applied.max(applied.unwrap_or(0));
                replica.synced = replica.synced.max(synced);
            }),
            ReplicaNews::NeedsFullSync(needs) => self.note_alive(client, |replica| replica.needs_full_sync = needs),
            ReplicaNews::LacksIndexes(lacks) => self.note_alive(client, |replica| replica.lacks_indexes = lacks),
            ReplicaNews::TooSlowWithoutFile => {
                self.own.lock().syncs_by_file_until_ns = time::monotonic_in(SYNC_BY_FILE_MS)
            }
            // Other replicas may be quick enough to need no file.
            ReplicaNews::FileFailed => self.own.lock().syncs_by_file_until_ns = 0,
            ReplicaNews::Left => detach(&mut self.publisher.edit(), client),
        }
    }

    fn note_alive(&self, client: u64, update: impl FnOnce(&mut AttachedReplica)) {
        if let Some(replica) = self.publisher.edit().replicas.get_mut(&client) {
            replica.heard_ns = time::monotonic_ns();
            update(replica);
        }
    }
}

fn note_health(upstream: &mut Upstream, health: LinkHealth) {
    match health {
        LinkHealth::Unready => {}
        LinkHealth::Following => {
            upstream.stage = UpstreamStage::Connected;
            upstream.refusal.clear();
        }
        LinkHealth::InStep { since_ns, has_caught_up } => {
            upstream.in_step_ns = since_ns;
            if has_caught_up {
                upstream.stage = UpstreamStage::Connected;
            } else if matches!(upstream.stage, UpstreamStage::Sync { .. }) {
                // A full sync has a longer time-out, which must not outlast it.
                upstream.stage = UpstreamStage::Handshake;
            }
        }
    }
}

fn lose_link(upstream: &mut Upstream) {
    if std::mem::replace(&mut upstream.stage, UpstreamStage::Down) == UpstreamStage::Connected {
        upstream.lost_ns = Some(time::monotonic_ns());
        upstream.attempts.0 = 0;
    }
}

fn attach(peers: &mut ReplicationPeers, client: u64, mut replica: AttachedReplica) {
    replica.needs_full_sync = peers.absent.iter().any(|it| it.needs_full_sync && it.address == replica.address);
    peers.absent.retain(|absent| absent.address != replica.address);
    peers.replicas.insert(client, replica);
}

/// Remembers a replica that may want to continue.
fn detach(peers: &mut ReplicationPeers, client: u64) {
    peers.alone_since_ns = time::monotonic_ns();
    let is_remembered = |it: &AttachedReplica| !it.is_member && (it.applied > 0 || it.needs_full_sync);
    let left = peers.replicas.remove(&client).filter(is_remembered);
    // A replica that has connected again may still have had its old link.
    if let Some(left) = left.filter(|left| peers.replicas.values().all(|other| other.address != left.address)) {
        peers.absent.drain(..peers.absent.len().saturating_sub(ABSENT_MAX - 1));
        peers.absent.push(left);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn address(port: u16) -> HostPort {
        HostPort { host: "primary".to_owned(), port }
    }

    fn following(is_killed: &dyn Fn() -> bool) -> PrimaryNews<'_> {
        PrimaryNews::Applied { pending: 0, health: LinkHealth::Following, is_killed }
    }

    #[test]
    fn the_news_of_an_earlier_epoch_change_nothing() {
        let state = RoleState::new(RolePublisher::new(Some(address(1))));
        let published = state.publisher.published();
        let earlier = published.epoch();
        state.advance(RoleEvent::FollowAsked(address(2)));
        assert!(!state.hear_primary(earlier, following(&|| false)));
        state.hear_primary(earlier, PrimaryNews::RepairNeeded);
        assert!(published.peers().is_link_down());
        assert!(!state.primary().unwrap().needs_repair);
        assert!(state.hear_primary(published.epoch(), following(&|| false)));
        assert!(!published.peers().is_link_down());
    }

    #[test]
    fn a_killed_link_stays_down() {
        let state = RoleState::new(RolePublisher::new(Some(address(1))));
        let published = state.publisher.published();
        state.hear_primary(published.epoch(), following(&|| false));
        state.note_link_killed(published.epoch());
        state.hear_primary(published.epoch(), following(&|| true));
        assert!(published.peers().is_link_down());
    }

    #[test]
    fn only_a_former_primary_has_released_its_data() {
        let state = RoleState::new(RolePublisher::new(Some(address(1))));
        state.advance(RoleEvent::FollowAsked(address(2)));
        assert_eq!(state.primary().unwrap().provenance, Provenance::Unknown);
        state.advance(RoleEvent::PromotionAsked);
        assert!(state.primary().is_none());
        state.advance(RoleEvent::FollowAsked(address(1)));
        assert_eq!(state.primary().unwrap().provenance, Provenance::Released);
    }
}
