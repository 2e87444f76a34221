//! What must hold once all faults have ended: the group is whole, takes a write, has lost nothing, and its members are alike.

use std::time::Duration;

use simurgh_kernel::time;
use simurgh_protocol::resp::decode::Value;

use super::clients::DATABASE;
use super::nodes::{SimGroup, name_of};
use crate::audit::{Contents, Way};
use crate::client::{SimClient, text, try_ask};
use crate::director::drills::within;
use crate::random::SeededRandom;
use crate::verdict::{Verdict, require};
use crate::world::Finding;

/// How often the end is tried, 100 ms apart. A pause or a restart may still be under way at first.
const ROUNDS: usize = 600;

pub async fn judge(group: &SimGroup) {
    group.world.heal();
    let mut missing = "a write";
    for _ in 0..ROUNDS {
        if !group.until_whole().await {
            return;
        }
        match look(group).await {
            Ok(()) => return,
            Err(what) => missing = what,
        }
        time::sleep(Duration::from_millis(100)).await;
    }
    group.world.find(Finding::Stuck, format!("the healed group does not get to {missing}"));
}

/// A drill: a member starts again, or takes over. Neither costs a full sync.
pub async fn change_roles(group: &SimGroup, mut random: SeededRandom) -> Verdict {
    let (primary, members) = group.owners_of(b"a").ok_or("a group has no primary")?;
    if members.is_empty() {
        return Ok(());
    }
    let (member, full_syncs) = (*random.pick(&members), group.state().full_syncs);
    let leader = if random.chance(2) {
        group.terminate(member, 0);
        require(within(3000, || !group.world.nodes[member].is_serving()).await, || {
            format!("node {member} does not stop")
        })?;
        primary
    } else {
        group.order(member, &format!("GROUP SWITCHOVER {}", name_of(member))).await;
        member
    };
    let is_settled = || group.is_whole() && group.owners_of(b"a").is_some_and(|(node, _)| node == leader);
    require(within(10_000, is_settled).await, || format!("node {leader} does not come to lead a whole group"))?;
    require(group.state().full_syncs == full_syncs, || "a restart or a switchover costs a full sync".to_owned())
}

/// The error names what is not there yet.
async fn look(group: &SimGroup) -> Result<(), &'static str> {
    let mut client = group.world.client_in(DATABASE);
    let least = group.state().journal.length();
    let Some(Value::Integer(_)) = try_ask(&mut client, "APPEND journal end,", 1000).await else {
        return Err("a write");
    };
    let reply = try_ask(&mut client, "GET journal", 1000).await;
    let heard = group.state().journal.hear(reply, "", least);
    match heard {
        Ok(is_read) => is_read.then_some(()).ok_or("a read")?,
        Err(what) => group.find(format!("the journal in the end: {what}")),
    }
    let mut users = Vec::new();
    for node in 0..group.world.nodes.len() {
        let Some(Value::Array(lines)) = try_ask(&mut SimClient::of(node), "ACL LIST", 1000).await else {
            return Err("ACL LIST");
        };
        users.push(lines.iter().map(text).collect::<Vec<_>>());
    }
    if users.iter().any(|list| *list != users[0]) {
        return Err("the same users on all nodes");
    }
    compare_copies(group, &(0..group.data_nodes).collect::<Vec<_>>())
}

/// The error names what keeps the `nodes` of one group from being compared yet.
pub fn compare_copies(group: &SimGroup, nodes: &[usize]) -> Result<(), &'static str> {
    let copies: Option<Vec<_>> =
        nodes.iter().map(|node| Contents::read(&*group.world.nodes[*node].server()?)).collect();
    let copies = copies.ok_or("a moment without work")?;
    let (status, first) = &copies[0];
    if copies.iter().any(|(other, _)| (&other.id, other.offset) != (&status.id, status.offset)) {
        return Err("one offset");
    }
    for (node, (_, contents)) in nodes.iter().zip(&copies) {
        if let Some(difference) = first.difference_from_copy(contents, Way::Replica, None) {
            group.find(format!("I15: nodes {} and {node} differ at one offset: {difference}", nodes[0]));
        }
    }
    Ok(())
}
