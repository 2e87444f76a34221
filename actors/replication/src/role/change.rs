//! Changes of role. The machine in `simurgh_cluster::role` decides, and this file performs its actions.

use super::handles::RoleHandles;
use simurgh_cluster::role::{RoleAction, RoleEvent};
use simurgh_kernel::sim_hooks::{report_fact, without_stops};
use simurgh_log::{Promise, StreamEvent};
use simurgh_node::registry::Clients;
use simurgh_node::registry::inbox::{ConnectionMessage, WaitEnd};
use simurgh_node::registry::shared::ClientShared;
use simurgh_node::registry::tracking_mode::TrackingFlags;
use simurgh_protocol::config::{ConfigKey, ConfigSource, Given, GroupDurability, HostPort};
use simurgh_store::configuration::Configuration;
use simurgh_store::control::pause::WriteFence;
use simurgh_store::facts::Demoted;
use simurgh_store::news::Topic;
use simurgh_store::role::RoleMessage;
use simurgh_store::shard::AllShards;
use std::sync::atomic::Ordering::Relaxed;

/// The only way in which the role changes.
pub(super) fn change_role(role: &RoleHandles, held: &AllShards<'_>, event: RoleEvent) {
    let was_primary = !role.replication.is_replica();
    let actions = role.state.advance(event);
    for action in actions.iter().filter(|action| matches!(action, RoleAction::Follow(_) | RoleAction::TakeWrites)) {
        role.acks.forget();
        if *action == RoleAction::TakeWrites {
            role.replacement.give_up(held);
        }
    }
    // The judge of a demotion cannot tell a client that has connected meanwhile from one that has stayed.
    without_stops(|| {
        for action in actions {
            perform(role, action);
        }
        if was_primary && role.replication.is_replica() {
            report_fact(|| Demoted);
        }
    });
    role.state.mailbox().send_once(RoleMessage::RoleChanged);
    role.news.announce(Topic::State);
}

fn perform(role: &RoleHandles, action: RoleAction) {
    match action {
        RoleAction::FenceWrites => {
            tracing::info!("FAILOVER requested: writes wait until a replica has caught up");
            role.pause.raise_fence(WriteFence::Failover);
        }
        RoleAction::LiftFence => role.pause.lift_fence(WriteFence::Failover),
        RoleAction::EndWaits => end_waits(&role.clients),
        RoleAction::RetryWaits => retry_waits(&role.clients),
        RoleAction::CloseClients => close_clients(role),
        RoleAction::Follow(Some(primary)) => tracing::info!("This server is now a replica of {primary}"),
        RoleAction::Follow(None) | RoleAction::TakeWrites => {}
        RoleAction::DrawNewId => {
            role.log.tell_stream(StreamEvent::RelayEnded);
            tracing::info!("This server is now a primary, with replication id {}", role.log.head().lineage.id);
        }
        RoleAction::Configure(primary) => note_replicaof(&role.configuration, primary),
        RoleAction::Warn(warning) => tracing::warn!("{warning}"),
    }
}

/// Served on a replica, a waiting pop would change the data. A read goes on waiting if its client has sent READONLY.
fn end_waits(clients: &Clients) {
    for client in clients.all().iter().filter(|client| !(client.reads_on_replica() && client.waits_to_read())) {
        client.unblock(WaitEnd::RoleChange);
    }
}

/// Lets every waiting command look at its keys again.
pub(crate) fn retry_waits(clients: &Clients) {
    for client in clients.all().iter().filter(|client| client.is_blocked.load(Relaxed)) {
        client.inbox.send(ConnectionMessage::Retry);
    }
}

/// Closes the connections, so that their replies that wait for a quorum are never sent. The link to a primary stays.
pub(crate) fn close_clients(role: &RoleHandles) {
    if role.is_cluster {
        return close_clients_in_doubt(role);
    }
    close_all_clients(role);
}

pub(super) fn close_all_clients(role: &RoleHandles) {
    role.clients.all().iter().filter(|client| !must_stay(client)).for_each(|client| client.kill());
}

fn must_stay(client: &ClientShared) -> bool {
    client.is_primary.load(Relaxed) || client.outlasts_role.load(Relaxed)
}

/// Cluster clients follow `-MOVED`, so most may stay. Those must go that may wait for a quorum which never comes, and those
/// that would miss messages without noticing.
fn close_clients_in_doubt(role: &RoleHandles) {
    let status = role.log.status();
    let is_open =
        |promise| role.log.head().file_position > role.log.kept(promise) || role.log.progress().has_open_round;
    let (is_quorum_open, is_replication_open) = (is_open(Promise::Quorum), is_open(Promise::Replicated));
    for client in role.clients.all().iter().filter(|client| !must_stay(client)) {
        let has_chosen_quorum = client.has_chosen_quorum.load(Relaxed);
        let has_open_reply = if has_chosen_quorum || status.has_promised_quorum {
            is_quorum_open
        } else {
            status.has_promised_replication && is_replication_open
        };
        let durability = if has_chosen_quorum { GroupDurability::Quorum } else { status.durability };
        let is_wait_in_doubt = match durability {
            GroupDurability::Quorum => true,
            // A blocked client is redirected, as in Redis.
            GroupDurability::Replicated => !client.is_blocked.load(Relaxed),
            GroupDurability::Async => status.has_promised_quorum,
        };
        let may_wait = has_open_reply || (is_wait_in_doubt && client.waits_in_command());
        let is_observer = client.subscriptions.any() || client.tracking.get().has(TrackingFlags::ON);
        if is_observer || client.is_replica.load(Relaxed) || may_wait {
            client.kill();
        }
    }
}

/// In cluster mode, ends the waits that an election has left open.
pub(crate) fn redirect_waits(role: &RoleHandles) {
    if role.is_cluster {
        end_waits(&role.clients);
    }
}

/// For CONFIG GET and CONFIG REWRITE.
fn note_replicaof(configuration: &Configuration, primary: Option<HostPort>) {
    let _alone = configuration.changing.lock();
    let words = primary.map_or(["no".into(), "one".into()], |it| [it.host.into(), it.port.to_string().into()]);
    let mut settings = configuration.current().settings.clone();
    settings
        .put(ConfigKey::ReplicaOf, Given::Words(&words), ConfigSource::Client)
        .expect("any host and a valid port are accepted");
    configuration.replace(settings);
}
