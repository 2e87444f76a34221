//! Moves the primary's role to another node, and waits until that node has it.

use super::access::{GroupAccess, view_of};
use crate::group_view::GroupNode;
use anyhow::{Context as _, Result, ensure};
use simurgh_protocol::config::HostPort;
use std::io::Write;

/// Asks the node at `address`. Without a `successor`, the group chooses one.
pub async fn switch_over(
    group: &GroupAccess,
    address: &HostPort,
    successor: Option<&str>,
    out: &mut dyn Write,
) -> Result<()> {
    let mut server = group.connect(address).await?;
    let before = view_of(&mut server).await?;
    let former =
        before.primary_node().with_context(|| format!("there is no primary: the state is {}", before.state))?;
    if successor.is_some_and(|name| former.is_called(name)) {
        return Ok(writeln!(out, "The primary is already {former}.")?);
    }
    let words: Vec<&str> = ["GROUP", "SWITCHOVER"].into_iter().chain(successor).collect();
    server.ask(words.as_slice()).await?;
    let has_moved = async || new_primary(group, address, former).await;
    let primary = group.wait_for("the switchover has not ended", has_moved).await?;
    ensure!(successor.is_none_or(|name| primary.is_called(name)), "the role has gone to {primary} instead");
    Ok(writeln!(out, "The primary is now {primary}.")?)
}

async fn new_primary(group: &GroupAccess, address: &HostPort, former: &GroupNode) -> Result<GroupNode> {
    let view = group.view(address).await?;
    let primary = view.primary_node().with_context(|| format!("the state is {}", view.state))?;
    ensure!(primary.name != former.name, "{former} is still the primary. Its log may say why");
    // The others may learn of the choice before the new primary takes writes. This machine need not reach it.
    if let Ok(own) = group.view_from(primary).await {
        ensure!(own.is_from_primary(), "{primary} has not taken over yet");
    }
    Ok(primary.clone())
}
