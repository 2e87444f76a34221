//! ROLE, REPLICAOF and FAILOVER.

use simurgh_cluster::role::{FailoverOrder, RoleEvent};
use simurgh_kernel::time;
use simurgh_node::client::Client;
use simurgh_protocol::config::HostPort;
use simurgh_protocol::number::parse_i64;
use simurgh_protocol::{Args, CommandError};
use simurgh_replication::role;
use simurgh_storage::Shards;
use simurgh_store::role::{ReplicaStage, ReplicationPeers, UpstreamStage};

/// ROLE.
pub fn role(client: &mut Client, _args: &Args<'_>, _shards: &mut dyn Shards) -> Result<(), CommandError> {
    let (store, reply) = (client.node.store(), &mut client.reply);
    let (peers, offset) = (store.replication().peers(), store.log().head().offset as i64);
    if let Some(upstream) = &peers.upstream {
        reply.array(5);
        reply.bulk(b"slave");
        reply.bulk(upstream.address.host.as_bytes());
        reply.integer(upstream.address.port.into());
        reply.bulk(match upstream.stage {
            UpstreamStage::Down => b"connect",
            UpstreamStage::Connecting => b"connecting",
            UpstreamStage::Handshake => b"handshake",
            UpstreamStage::Sync { .. } => b"sync",
            UpstreamStage::Connected => b"connected",
        });
        reply.integer(if peers.is_link_down() { -1 } else { offset });
        return Ok(());
    }
    reply.array(3);
    reply.bulk(b"master");
    reply.integer(if store.log().has_backlog() { offset } else { 0 });
    reply.array(peers.online().count());
    for replica in peers.online() {
        reply.array(3);
        reply.bulk(replica.address.host.as_bytes());
        reply.bulk_integer(replica.address.port.into());
        reply.bulk_integer(replica.applied as i64);
    }
    Ok(())
}

/// REPLICAOF host port | NO ONE.
pub fn replicaof(client: &mut Client, args: &Args<'_>, shards: &mut dyn Shards) -> Result<(), CommandError> {
    if client.live().config.cluster.is_some() {
        return Err(CommandError::Text("ERR REPLICAOF not allowed in cluster mode."));
    }
    if client.node.store().log().status().is_in_group {
        return Err(CommandError::Text("ERR REPLICAOF not allowed in a group, which chooses its own primary."));
    }
    if client.node.store().replication().peers().role().is_failing_over() {
        return Err(CommandError::Text("ERR REPLICAOF not allowed while failing over."));
    }
    if args.is(1, "NO") && args.is(2, "ONE") {
        promote(client, shards);
        client.reply.ok();
        return Ok(());
    }
    let port = parse_i64(args.at(2)).and_then(|port| port.try_into().ok());
    let port = port.ok_or(CommandError::Text("ERR Invalid master port"))?;
    let primary = HostPort { host: String::from_utf8_lossy(args.at(1)).into_owned(), port };
    if client.node.store().replication().peers().upstream.as_ref().is_some_and(|old| old.address.is_same(&primary)) {
        client.reply.simple("OK Already connected to specified master");
    } else {
        change_role(client, shards, RoleEvent::FollowAsked(primary));
        client.reply.ok();
    }
    Ok(())
}

fn change_role(client: &Client, shards: &mut dyn Shards, event: RoleEvent) {
    role::handle_now(&client.node, &client.node.store().shards().of_command(shards), event);
}

/// Promotes the node in the middle of a hold of all shards.
pub(super) fn promote(client: &mut Client, shards: &mut dyn Shards) {
    if !client.session.rules.is_nested {
        client.commit_so_far(shards);
    }
    change_role(client, shards, RoleEvent::PromotionAsked);
    client.choose_expiry();
}

/// FAILOVER \[TO host port \[FORCE\]\] \[ABORT\] \[TIMEOUT milliseconds\].
pub fn failover(client: &mut Client, args: &Args<'_>, shards: &mut dyn Shards) -> Result<(), CommandError> {
    let (node, replication) = (&client.node, client.node.store().replication());
    if args.len() == 2 && args.is(1, "ABORT") {
        if !replication.peers().role().is_failing_over() {
            return Err(CommandError::Text("ERR No failover in progress."));
        }
        change_role(client, shards, RoleEvent::FailoverAborted);
        client.choose_expiry();
    } else {
        let order = parse_failover(args)?;
        if node.store().log().status().is_in_group {
            if order.is_forced || order.deadline_ns.is_some() {
                return Err(CommandError::Text("ERR FAILOVER in a group takes neither FORCE nor TIMEOUT."));
            }
            return super::group::fail_over(client, order.target.map(|target| target.to_string()));
        }
        check_failover(&order, &replication.peers()).map_err(CommandError::Text)?;
        if node.scripting().plugins_version() != 0 && may_choose_foreign(&order, &replication.peers()) {
            return Err(CommandError::Text("ERR FAILOVER to Redis or Valkey would lose the values of plug-ins."));
        }
        change_role(client, shards, RoleEvent::FailoverAsked(order));
    }
    client.reply.ok();
    Ok(())
}

fn parse_failover(args: &Args<'_>) -> Result<FailoverOrder, CommandError> {
    let (mut order, mut at) = (FailoverOrder::default(), 1);
    let number = |at| parse_i64(args.at(at)).ok_or(CommandError::NotAnInteger);
    while at < args.len() {
        if args.is(at, "TIMEOUT") && at + 1 < args.len() && order.deadline_ns.is_none() {
            let ms = u64::try_from(number(at + 1)?).ok().filter(|&ms| ms > 0);
            let ms = ms.ok_or(CommandError::Text("ERR FAILOVER timeout must be greater than 0"))?;
            order.deadline_ns = Some(time::monotonic_ns().saturating_add(ms.saturating_mul(1_000_000)));
            at += 2;
        } else if args.is(at, "TO") && at + 2 < args.len() && order.target.is_none() {
            let host = String::from_utf8_lossy(args.at(at + 1)).into_owned();
            order.target = Some(HostPort { host, port: number(at + 2)?.try_into().unwrap_or(0) });
            at += 3;
        } else if args.is(at, "FORCE") && !order.is_forced {
            order.is_forced = true;
            at += 1;
        } else {
            return Err(CommandError::Syntax);
        }
    }
    Ok(order)
}

fn check_failover(order: &FailoverOrder, peers: &ReplicationPeers) -> Result<(), &'static str> {
    let refuse_if = |condition: bool, text| if condition { Err(text) } else { Ok(()) };
    refuse_if(peers.role().is_failing_over(), "ERR FAILOVER already in progress.")?;
    refuse_if(peers.upstream.is_some(), "ERR FAILOVER is not valid when server is a replica.")?;
    refuse_if(peers.replicas.is_empty(), "ERR FAILOVER requires connected replicas.")?;
    refuse_if(
        order.is_forced && (order.deadline_ns.is_none() || order.target.is_none()),
        "ERR FAILOVER with force option requires both a timeout and target HOST and IP.",
    )?;
    let Some(target) = &order.target else { return Ok(()) };
    // The newest link counts: an older one may be dead.
    let replica = peers.replicas.values().rfind(|replica| target.port != 0 && replica.address.is_same(target));
    let stage = replica.ok_or("ERR FAILOVER target HOST and PORT is not a replica.")?.stage;
    refuse_if(stage != ReplicaStage::Online, "ERR FAILOVER target replica is not online.")
}

fn may_choose_foreign(order: &FailoverOrder, peers: &ReplicationPeers) -> bool {
    let mut foreign = peers.replicas.values().filter(|replica| replica.is_foreign);
    foreign.any(|replica| order.target.as_ref().is_none_or(|target| target.is_same(&replica.address)))
}
