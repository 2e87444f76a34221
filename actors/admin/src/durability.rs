//! Durability beyond the server's mode: CLIENT DURABILITY, WAIT and WAITAOF
//! (<https://redis.io/docs/latest/commands/waitaof/>).
//!
//! After `CLIENT DURABILITY always`, a connection's replies wait for a sync, which is requested at once. Other
//! connections are not delayed. A mode weaker than the server's has no effect. In a group the default
//! is `quorum`, and any other mode is less.

use simurgh_kernel::time;
use simurgh_node::Node;
use simurgh_node::client::Client;
use simurgh_node::client::durability::{Acknowledged, AofWait, Durability, WAITAOF_OFF};
use simurgh_node::client::wait::Wait;
use simurgh_node::registry::shared::ClientShared;
use simurgh_protocol::number::parse_i64;
use simurgh_protocol::{Args, CommandError};
use simurgh_storage::Shards;
use simurgh_store::stream::log::{AofStage, DurabilityLevel};
use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;

const NO_AOF: CommandError = CommandError::Text("ERR there is no log: appendonly is off");
const AOF_NOT_READY: CommandError =
    CommandError::Text("ERR the append-only file has no base yet; see INFO persistence");

fn name_of(mode: Option<DurabilityLevel>) -> &'static str {
    mode.map_or("default", DurabilityLevel::name)
}

fn mode_named(args: &Args<'_>, index: usize) -> Result<Option<DurabilityLevel>, CommandError> {
    let mut modes = DurabilityLevel::ALL.into_iter().map(Some).chain([None]);
    let found = modes.find(|&mode| args.at(index).eq_ignore_ascii_case(name_of(mode).as_bytes()));
    found.ok_or(CommandError::Text("ERR durability must be quorum, always, write, everysec, no or default"))
}

/// `CLIENT DURABILITY [[NEXT] mode]`: without a mode, the one chosen, or `default` while that cannot be kept.
pub fn durability(client: &mut Client, args: &Args<'_>, _shards: &mut dyn Shards) -> Result<(), CommandError> {
    let chosen = match args.len() {
        2 => {
            let is_kept = !client.session.durability.needs_aof() || client.node.store.log.stage() == AofStage::On;
            client.reply.bulk(name_of(client.session.durability.in_force().filter(|_| is_kept)).as_bytes());
            return Ok(());
        }
        3 => Durability { lasting: mode_named(args, 2)?, next: None, ..client.session.durability },
        4 if args.is(2, "NEXT") => Durability { next: mode_named(args, 3)?, ..client.session.durability },
        _ => return Err(CommandError::Syntax),
    };
    if chosen.needs_aof() && client.node.store.log.stage().lacks_base() && may_wait(client) {
        client.pending.wait = Some(Wait::Aof(AofWait::Choice(chosen)));
        return Ok(());
    }
    choose(client, chosen)
}

fn choose(client: &mut Client, chosen: Durability) -> Result<(), CommandError> {
    if chosen.in_force() == Some(DurabilityLevel::Quorum) {
        client.shared.has_chosen_quorum.store(true, std::sync::atomic::Ordering::Relaxed);
    }
    if chosen.in_force() == Some(DurabilityLevel::Quorum) && !client.node.store.commitment.is_in_group() {
        return Err(CommandError::Text("ERR durability quorum needs a group, and this server is in none"));
    }
    let stage = client.node.store.log.stage();
    if chosen.needs_aof() && stage != AofStage::On {
        return Err(if stage.lacks_base() { AOF_NOT_READY } else { NO_AOF });
    }
    // A write earlier in the transaction has used the old choice, not this one.
    client.session.durability.end_next();
    (client.session.durability.lasting, client.session.durability.next) = (chosen.lasting, chosen.next);
    client.reply.ok();
    Ok(())
}

/// Waits and replies, or sets the client's next wait.
pub async fn wait_for_aof(wait: AofWait, client: &mut Client) {
    let (node, shared) = (client.node.clone(), client.shared.clone());
    match wait {
        AofWait::Position(wanted) => {
            let position = client.session.durability.last_change;
            wait_for(client, Acknowledged { position, ..wanted });
        }
        AofWait::Opened => {
            wait_while(&node, &shared, &[AofStage::Opening]).await;
            match super::config::confirm_aof(&node).await {
                Ok(()) => client.reply.ok(),
                Err(error) => client.reply.error(error),
            }
        }
        AofWait::Choice(chosen) => {
            wait_while(&node, &shared, &[AofStage::Scheduled, AofStage::Opening, AofStage::Starting]).await;
            if let Err(error) = choose(client, chosen) {
                error.reply(&mut client.reply);
            }
        }
    }
}

async fn wait_while(node: &Node, client: &ClientShared, states: &[AofStage]) {
    while states.contains(&node.store.log.stage())
        && !client.close_asap.load(Relaxed)
        && !node.store.shutdown.is_asked()
    {
        time::sleep(Duration::from_millis(1)).await;
    }
}

/// Whether the running command may leave its reply to an [`AofWait`].
pub(super) fn may_wait(client: &Client) -> bool {
    !client.rules.is_nested && !client.output.mode.is_silent()
}

pub(super) fn deadline(args: &Args<'_>, index: usize) -> Result<Option<u64>, CommandError> {
    let timeout =
        parse_i64(args.at(index)).ok_or(CommandError::Text("ERR timeout is not an integer or out of range"))?;
    match timeout {
        ..0 => Err(CommandError::Text("ERR timeout is negative")),
        0 => Ok(None),
        _ => {
            let deadline = time::wall_ms().checked_add(timeout);
            deadline.map(|_| Some(time::monotonic_in(timeout))).ok_or(CommandError::Text("ERR timeout is out of range"))
        }
    }
}

/// Answers at once if the condition holds or blocking is not allowed. Otherwise the connection waits.
fn wait_for(client: &mut Client, mut wanted: Acknowledged) {
    // Writes of this hold get their position when it ends.
    let lacks_position = client.effects.has_records();
    if lacks_position {
        (wanted.position, wanted.offset) = (u64::MAX, u64::MAX);
    } else {
        wanted.offset = client.node.store.stream.head().last_write;
    }
    if wanted.is_met(&client.node) || client.rules.is_nested {
        if !wanted.is_silent {
            wanted.reply(&client.node, &mut client.reply);
        }
    } else if lacks_position {
        client.pending.wait = Some(Wait::Aof(AofWait::Position(wanted)));
    } else {
        client.pending.wait = Some(Wait::Acknowledged(wanted));
    }
}

fn primary_epoch(client: &Client, refusal: &'static str) -> Result<u64, CommandError> {
    let epoch = client.node.store.replication.epoch();
    if client.node.store.replication.is_replica() { Err(CommandError::Text(refusal)) } else { Ok(epoch) }
}

/// WAIT numreplicas timeout.
pub fn wait(client: &mut Client, args: &Args<'_>, _shards: &mut dyn Shards) -> Result<(), CommandError> {
    let epoch =
        primary_epoch(client, "ERR WAIT cannot be used with replica instances. Writes to a replica stay local.")?;
    let replicas = parse_i64(args.at(1)).ok_or(CommandError::NotAnInteger)?;
    let deadline_ns = deadline(args, 2)?;
    let (position, is_silent) = (client.session.durability.last_change, client.output.mode.is_silent());
    wait_for(
        client,
        Acknowledged { is_aof: false, local: false, replicas, position, offset: 0, epoch, deadline_ns, is_silent },
    );
    Ok(())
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
    if local > 0 && client.node.store.log.stage() == AofStage::Off {
        return Err(WAITAOF_OFF);
    }
    let (position, is_silent) = (client.session.durability.last_change, client.output.mode.is_silent());
    wait_for(
        client,
        Acknowledged { is_aof: true, local: local > 0, replicas, position, offset: 0, epoch, deadline_ns, is_silent },
    );
    Ok(())
}
