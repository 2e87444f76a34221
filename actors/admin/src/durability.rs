//! Durability beyond the server's mode: CLIENT DURABILITY, WAIT and WAITAOF
//! (<https://redis.io/docs/latest/commands/waitaof/>).
//!
//! After `CLIENT DURABILITY always`, a connection's replies wait for a sync, which is requested at once. Other
//! connections are not delayed. A mode weaker than the server's has no effect. In a group these modes
//! add to the quorum, and only `async` waives it.

use crate::options::timeout_ms;
use simurgh_kernel::time;
use simurgh_log::{AofStage, DurabilityChoice, GroupChoice};
use simurgh_node::Node;
use simurgh_node::client::Client;
use simurgh_node::client::durability::{Acknowledged, Durability, WAITAOF_OFF};
use simurgh_node::client::late_reply::LateReply;
use simurgh_node::client::wait::GivenUp;
use simurgh_protocol::number::parse_i64;
use simurgh_protocol::{Args, CommandError};
use simurgh_storage::Shards;
use simurgh_store::news::Topic;
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;

const NO_AOF: CommandError = CommandError::Text("ERR there is no log: appendonly is off");
const AOF_NOT_READY: CommandError =
    CommandError::Text("ERR the append-only file has no base yet; see INFO persistence");

const UNKNOWN_MODE: CommandError = CommandError::Text(
    "ERR durability must be default, or always, write, everysec or no, or quorum or async, or one of each kind",
);

/// The choice that the words from `first` on make. `None` stands for `default`.
fn choice_named(args: &Args<'_>, first: usize) -> Result<Option<DurabilityChoice>, CommandError> {
    if args.len() == first + 1 && args.is(first, "DEFAULT") {
        return Ok(None);
    }
    DurabilityChoice::parse(args.from(first)).map(Some).ok_or(UNKNOWN_MODE)
}

/// Answers with the choice in force, without the part that cannot be kept now.
fn show(client: &mut Client) {
    let mut choice = client.session.durability.in_force().unwrap_or_default();
    if client.session.durability.needs_aof() && client.node.store().log().status().stage != AofStage::On {
        choice.file = None;
    }
    let words = choice.words().collect::<Vec<_>>().join(" ");
    client.reply.bulk(if words.is_empty() { "default" } else { &words }.as_bytes());
}

/// `CLIENT DURABILITY [[NEXT] mode [mode]]`. A word replaces only an earlier word of its own kind.
pub fn durability(client: &mut Client, args: &Args<'_>, _shards: &mut dyn Shards) -> Result<(), CommandError> {
    let mut chosen = client.session.durability;
    match args.len() {
        2 => {
            show(client);
            return Ok(());
        }
        4 | 5 if args.is(2, "NEXT") => {
            // A write earlier in the transaction has used the old choice.
            let earlier = chosen.next.filter(|_| !chosen.is_next_used);
            chosen.next = choice_named(args, 3)?.map(|named| named.after(earlier));
        }
        3 | 4 => {
            let named = choice_named(args, 2)?;
            chosen.lasting = named.map(|named| named.after(chosen.lasting));
            chosen.next = named.filter(|_| !chosen.is_next_used).and_then(|named| chosen.next?.without(named));
        }
        _ => return Err(CommandError::Syntax),
    }
    if chosen.needs_aof() && client.node.store().log().status().stage.lacks_base() && !client.session.rules.is_nested {
        let base = wait_while(client.node.clone(), &[AofStage::Scheduled, AofStage::Opening, AofStage::Starting]);
        return LateReply::start(client, GivenUp::WhenKilled, base, move |client, ()| choose(client, chosen));
    }
    choose(client, chosen)
}

fn choose(client: &mut Client, chosen: Durability) -> Result<(), CommandError> {
    let choices = [chosen.lasting, chosen.next];
    let wants_quorum = choices.iter().flatten().any(|choice| choice.group == Some(GroupChoice::Quorum));
    if wants_quorum {
        client.shared.has_chosen_quorum.store(true, Relaxed);
    }
    if wants_quorum && !client.node.store().log().status().is_in_group {
        return Err(CommandError::Text("ERR durability quorum needs a group, and this server is in none"));
    }
    let stage = client.node.store().log().status().stage;
    if chosen.needs_aof() && stage != AofStage::On {
        return Err(if stage.lacks_base() { AOF_NOT_READY } else { NO_AOF });
    }
    // A write earlier in the transaction has used the old choice, not this one.
    client.session.durability.end_next();
    (client.session.durability.lasting, client.session.durability.next) = (chosen.lasting, chosen.next);
    client.reply.ok();
    Ok(())
}

/// Waits until the append-only file has left these stages, or the node stops.
pub(super) async fn wait_while(node: Arc<Node>, stages: &[AofStage]) {
    node.store()
        .news()
        .until(Topic::State, || {
            !stages.contains(&node.store().log().status().stage) || node.store().shutdown().is_asked()
        })
        .await;
}

pub(super) fn deadline(args: &Args<'_>, index: usize) -> Result<Option<u64>, CommandError> {
    let timeout = timeout_ms(args.at(index))?;
    time::wall_ms().checked_add(timeout).ok_or(CommandError::Text("ERR timeout is out of range"))?;
    Ok((timeout > 0).then(|| time::monotonic_in(timeout)))
}

/// Answers at once if the condition holds or blocking is not allowed. Otherwise the connection waits.
fn wait_for(client: &mut Client, mut wanted: Acknowledged) -> Result<(), CommandError> {
    // Writes of this hold get their position when it ends.
    let lacks_position = client.effects.has_records();
    if lacks_position {
        (wanted.position, wanted.offset) = (u64::MAX, u64::MAX);
    } else {
        wanted.position = client.session.durability.last_change;
        wanted.offset = client.node.store().log().head().last_write;
    }
    if wanted.is_met(&client.node) || client.session.rules.is_nested {
        return wanted.reply(&client.node, &mut client.reply);
    }
    if lacks_position {
        return LateReply::after_commit(client, move |client| wait_for(client, wanted));
    }
    let (node, shared) = (client.node.clone(), client.shared.clone());
    LateReply::block_until(client, async move { wanted.reached(&node, &shared).await }, move |client| {
        // Like any blocked client, this one should look for the primary again.
        if wanted.is_outdated(&client.node) {
            client.session.close_after_reply();
        }
        wanted.reply(&client.node, &mut client.reply)
    })
}

fn primary_epoch(client: &Client, refusal: &'static str) -> Result<u64, CommandError> {
    let epoch = client.node.store().replication().epoch();
    if client.node.store().replication().is_replica() { Err(CommandError::Text(refusal)) } else { Ok(epoch) }
}

/// WAIT numreplicas timeout.
pub fn wait(client: &mut Client, args: &Args<'_>, _shards: &mut dyn Shards) -> Result<(), CommandError> {
    let epoch =
        primary_epoch(client, "ERR WAIT cannot be used with replica instances. Writes to a replica stay local.")?;
    let replicas = parse_i64(args.at(1)).ok_or(CommandError::NotAnInteger)?;
    let deadline_ns = deadline(args, 2)?;
    wait_for(client, Acknowledged { is_aof: false, local: false, replicas, position: 0, offset: 0, epoch, deadline_ns })
}

/// WAITAOF numlocal numreplicas timeout.
pub fn waitaof(client: &mut Client, args: &Args<'_>, _shards: &mut dyn Shards) -> Result<(), CommandError> {
    let local = parse_i64(args.at(1)).ok_or(CommandError::NotAnInteger)?;
    if !(0..=1).contains(&local) {
        return Err(CommandError::Text("ERR value is out of range, value must between 0 and 1"));
    }
    let replicas = parse_i64(args.at(2)).filter(|count| *count >= 0);
    let replicas = replicas.ok_or(CommandError::Text("ERR value is out of range, must be positive"))?;
    let deadline_ns = deadline(args, 3)?;
    let epoch =
        primary_epoch(client, "ERR WAITAOF cannot be used with replica instances. Writes to a replica stay local.")?;
    if local > 0 && client.node.store().log().status().stage == AofStage::Off {
        return Err(WAITAOF_OFF);
    }
    wait_for(
        client,
        Acknowledged { is_aof: true, local: local > 0, replicas, position: 0, offset: 0, epoch, deadline_ns },
    )
}
