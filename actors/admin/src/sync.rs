//! REPLCONF, PSYNC and SYNC: a connection becomes a replica. `actors/replication/src/replica_link.rs` serves it from then on.

use simurgh_cluster::replication::{MemberClaim, SnapshotFilter};
use simurgh_log::CopyState;
use simurgh_node::client::Client;
use simurgh_node::client::late_reply::LateReply;
use simurgh_node::client::wait::GivenUp;
use simurgh_protocol::number::parse_i64;
use simurgh_protocol::{Args, CommandError};
use simurgh_storage::Shards;
use simurgh_storage::lineage::ReplicationId;
use simurgh_store::persistence::Store;
use simurgh_store::role::SyncRequest;
use std::future::poll_fn;

/// REPLCONF \[option value ...\].
pub fn replconf(client: &mut Client, args: &Args<'_>, _shards: &mut dyn Shards) -> Result<(), CommandError> {
    if args.len().is_multiple_of(2) {
        return Err(CommandError::Syntax);
    }
    if args.len() == 3 && args.is(1, "SIMURGH-EPOCHS") {
        return tell_epochs(client);
    }
    if args.len() >= 3 && args.is(1, "SIMURGH-KEYS") {
        return tell_keys(client, args);
    }
    for at in (1..args.len()).step_by(2) {
        // These get no reply, except that the array of EXEC must be complete.
        if (args.is(at, "ACK") || args.is(at, "GETACK")) && !client.session.rules.is_nested {
            return Ok(());
        }
        client.session.replica.get_or_insert_default().profile.announce(args.at(at), args.at(at + 1))?;
    }
    client.reply.ok();
    Ok(())
}

/// The stream's id and its earlier ones, from which a member learns whether its log has parted.
fn tell_epochs(client: &mut Client) -> Result<(), CommandError> {
    let store = client.node.store();
    let member = client.session.replica.as_ref().and_then(|replica| replica.profile.member);
    check_group(store, Some(member.ok_or(CommandError::Syntax)?))?;
    let id = store.log().head().lineage.id;
    client.reply.simple(&format!("{id}{}", store.log().ancestry_of(&id)));
    Ok(())
}

/// REPLCONF simurgh-keys bytes \[key name ...\]: the values with which a member undoes its tail, if they fit into `bytes`.
fn tell_keys(client: &mut Client, args: &Args<'_>) -> Result<(), CommandError> {
    let member = client.session.replica.as_ref().and_then(|replica| replica.profile.member);
    let claim = member.filter(|_| !client.session.rules.is_nested).ok_or(CommandError::Syntax)?;
    check_group(client.node.store(), Some(claim))?;
    check_ticket(client, claim)?;
    let bytes_max = parse_i64(args.at(2)).and_then(|bytes| bytes.try_into().ok()).ok_or(CommandError::NotAnInteger)?;
    client.shared.no_evict.store(true, std::sync::atomic::Ordering::Relaxed);
    let names = args.from(4).step_by(2).map(Vec::from).collect();
    let values = simurgh_replication::dump_for_undo(client.node.clone(), claim, names, bytes_max);
    LateReply::start(client, GivenUp::WhenKilled, values, |client, values| {
        values.map(|values| client.reply.bulk(&values)).map_err(|why| CommandError::Owned(format!("ERR {why}")))
    })
}

/// SYNC.
pub fn sync(client: &mut Client, _args: &Args<'_>, _shards: &mut dyn Shards) -> Result<(), CommandError> {
    become_replica(client, SyncRequest::Legacy)
}

/// PSYNC id offset \[FAILOVER\].
pub fn psync(client: &mut Client, args: &Args<'_>, shards: &mut dyn Shards) -> Result<(), CommandError> {
    let id = ReplicationId::parse(&args.at(1).to_ascii_lowercase());
    let Some(first_missing) = parse_i64(args.at(2)) else {
        tracing::warn!("Replica {} asks for synchronization but with a wrong offset", client.shared.address.remote);
        return Err(CommandError::NotAnInteger);
    };
    if args.len() > 3 && args.is(3, "FAILOVER") {
        if client.node.store().log().status().is_in_group {
            return Err(CommandError::Text(
                "ERR PSYNC FAILOVER not allowed in a group, which chooses its own primary.",
            ));
        }
        if !client.node.store().replication().is_replica() {
            return Err(CommandError::Text("ERR PSYNC FAILOVER can't be sent to a master."));
        }
        if id != Some(client.node.store().log().head().lineage.id) {
            return Err(CommandError::Text("ERR PSYNC FAILOVER replid must match my replid."));
        }
        check_no_failover(client)?;
        super::role::promote(client, shards);
    }
    let history = id.zip(first_missing.checked_sub(1).and_then(|offset| offset.try_into().ok()));
    become_replica(client, if args.at(1) == b"?" { SyncRequest::Full } else { SyncRequest::Continue(history) })
}

fn check_no_failover(client: &Client) -> Result<(), CommandError> {
    if client.node.store().replication().peers().role().is_failing_over() {
        return Err(CommandError::Text("NOMASTERLINK Can't SYNC while failing over"));
    }
    Ok(())
}

/// In a group, a member is served by the primary of its epoch, and any other replica by a node whose data is committed.
fn check_group(store: &Store, member: Option<MemberClaim>) -> Result<(), CommandError> {
    let log = store.log();
    let may_serve = match member {
        Some(claim) => log.progress().leads(claim),
        None => {
            !log.status().is_in_group || log.progress().committed.is_some() || log.status().copy == CopyState::Current
        }
    };
    if may_serve { Ok(()) } else { Err(CommandError::Text("NOMASTERLINK Can't SYNC until the group has a primary")) }
}

fn check_ticket(client: &Client, claim: MemberClaim) -> Result<(), CommandError> {
    if client.shared.member.get().is_none_or(|login| login.ticket.node != claim.node) {
        return Err(CommandError::Text("NOMASTERLINK Can't SYNC as a member without that member's ticket"));
    }
    Ok(())
}

fn become_replica(client: &mut Client, request: SyncRequest) -> Result<(), CommandError> {
    // A failover that waits for its target must let that target reconnect.
    if client.node.store().replication().peers().is_link_down() {
        check_no_failover(client)?;
        return Err(CommandError::Text("NOMASTERLINK Can't SYNC while not connected with my master"));
    }
    let replica = client.session.replica.get_or_insert_default();
    replica.profile.check_release()?;
    check_group(client.node.store(), replica.profile.member)?;
    if let Some(claim) = replica.profile.member {
        check_ticket(client, claim)?;
    }
    let replica = client.session.replica.get_or_insert_default();
    if replica.profile.filter != SnapshotFilter::Everything && !replica.profile.reads_eof {
        return Err(CommandError::Text("ERR Filtered replica requires EOF capability"));
    }
    replica.request = request;
    client.pending.wait(|connection| Box::pin(poll_fn(|cx| connection.poll_become_link(cx).map(Some))));
    Ok(())
}
