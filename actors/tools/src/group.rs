//! `simurgh group`: shows and changes a running group through one of its nodes.

pub mod access;
pub mod restart;
mod switchover;

use super::argument_kinds::{option, seconds, switch, text};
use super::connect_options::{self, ConnectOptions};
use super::remote::text_of;
use access::{GroupAccess, view_of};
use anyhow::{Result, bail, ensure};
use clap::parser::ValueSource;
use clap::{Arg, ArgMatches};
use restart::RollingRestart;
use simurgh_kernel::core;
use std::io::Write;
use std::time::Duration;

const TIMEOUT_DEFAULT: Duration = Duration::from_secs(30);
/// A node has to save and load its data.
const RESTART_TIMEOUT_DEFAULT: Duration = Duration::from_secs(300);

pub fn arguments() -> Vec<Arg> {
    let actions = ["status", "switchover", "restart", "finish-upgrade", "remove", "recover"];
    let own = vec![
        Arg::new("ACTION").required(true).value_parser(actions).help("What to do"),
        Arg::new("ADDRESS").help("Any node of the group. Leave it out after -h, -p or -u"),
        Arg::new("NODE").help("With remove: the node's name, as status prints it"),
        option("to", "NODE", "With switchover: the name of the new primary. Default: the group chooses"),
        switch("accept-loss", "With recover: do it, although acknowledged writes may be lost"),
    ];
    [own, shared_arguments()].concat()
}

/// The options that `cluster` has too.
pub fn shared_arguments() -> Vec<Arg> {
    let own = vec![
        option("command", "COMMAND", "With restart: run this in sh, with NODE_NAME, NODE_HOST and NODE_PORT set"),
        option("timeout", "SECONDS", "How long to wait for each step. Default: 300 with restart, else 30")
            .value_parser(|text: &str| seconds(text, 0.1)),
    ];
    [own, connect_options::arguments()].concat()
}

/// Returns false if `status` finds a problem, or if `recover` has only said what it would do.
pub fn run(matches: &ArgMatches, out: &mut dyn Write) -> Result<bool> {
    let owners = [("NODE", "remove"), ("--to", "switchover"), ("--command", "restart"), ("--accept-loss", "recover")];
    check_owners(matches, "group", &owners)?;
    let action = text(matches, "ACTION").unwrap_or_default();
    let mut address = text(matches, "ADDRESS");
    let mut node = text(matches, "NODE");
    if action == "remove" && ConnectOptions::from_matches(matches).names_server() && node.is_none() {
        node = address.take();
    }
    ensure!(action != "remove" || node.is_some(), "name the node: simurgh group remove ADDRESS NODE");
    let group = &access_to(address, matches, out)?;
    core::run(async {
        match action {
            "status" => return status(group, out).await,
            "recover" => return recover(group, matches.get_flag("accept-loss"), out).await,
            "switchover" => switchover::switch_over(group, group.entry(), text(matches, "to"), out).await?,
            "restart" => RollingRestart::new(group, text(matches, "command")).run(out).await?,
            "finish-upgrade" => finish_upgrade(group, out).await?,
            "remove" => remove(group, node.unwrap_or_default(), out).await?,
            other => bail!("'{other}' is no action. See `simurgh help group`"),
        }
        Ok(true)
    })?
}

/// `owners` has the arguments that only one action takes, each with that action. An ignored argument would mislead:
/// `restart ADDRESS NODE` must not restart every node.
pub fn check_owners(matches: &ArgMatches, tool: &str, owners: &[(&str, &str)]) -> Result<()> {
    for &(name, action) in owners {
        let is_given = matches.value_source(name.trim_start_matches('-')) == Some(ValueSource::CommandLine);
        let is_taken = text(matches, "ACTION") == Some(action);
        ensure!(!is_given || is_taken, "only `{tool} {action}` takes {name}. See `simurgh help {tool}`");
    }
    Ok(())
}

/// Reads [`shared_arguments`]. Without an `address`, they must name the node.
pub fn access_to(address: Option<&str>, matches: &ArgMatches, out: &mut dyn Write) -> Result<GroupAccess> {
    let connect = ConnectOptions::from_matches(matches);
    let url = connect.required_server(address)?;
    let tls = connect.tls.client(url.is_tls, out)?;
    let default = if text(matches, "ACTION") == Some("restart") { RESTART_TIMEOUT_DEFAULT } else { TIMEOUT_DEFAULT };
    Ok(GroupAccess::new(url, tls, matches.get_one("timeout").copied().unwrap_or(default)))
}

async fn status(group: &GroupAccess, out: &mut dyn Write) -> Result<bool> {
    let mut server = group.connect(group.entry()).await?;
    let view = view_of(&mut server).await?;
    writeln!(out, "{}", text_of(&server.ask(&["GROUP", "STATUS"]).await?).trim_end())?;
    Ok(view.is_ok())
}

pub async fn finish_upgrade(group: &GroupAccess, out: &mut dyn Write) -> Result<()> {
    let mut server = group.connect(group.entry()).await?;
    view_of(&mut server).await?;
    server.ask(&["GROUP", "FINISH-UPGRADE"]).await?;
    Ok(writeln!(out, "The upgrade is finished. No node can go back to an older release.")?)
}

async fn remove(group: &GroupAccess, name: &str, out: &mut dyn Write) -> Result<()> {
    let mut server = group.connect(group.entry()).await?;
    view_of(&mut server).await?;
    server.ask(&["GROUP", "REMOVE", name]).await?;
    Ok(writeln!(out, "{name} is no longer in the group. Stop it, and take it out of group-peers on the other nodes.")?)
}

async fn recover(group: &GroupAccess, accepts_loss: bool, out: &mut dyn Write) -> Result<bool> {
    let mut server = group.connect(group.entry()).await?;
    let name = view_of(&mut server).await?.own_name;
    writeln!(out, "{}", text_of(&server.ask(&["GROUP", "RECOVER"]).await?).trim_end())?;
    if !accepts_loss {
        writeln!(out, "Nothing was changed. To go on with the data of {name} alone, add --accept-loss.")?;
        return Ok(false);
    }
    server.ask(&["GROUP", "RECOVER", "FORCE"]).await?;
    let is_primary = async || -> Result<()> {
        let view = group.view(group.entry()).await?;
        ensure!(view.is_from_primary(), "its state is {}", view.state);
        Ok(())
    };
    group.wait_for(&format!("{name} has not become the primary"), is_primary).await?;
    writeln!(out, "{name} is the primary and the only member of a new group. Add nodes with empty data folders.")?;
    Ok(true)
}
