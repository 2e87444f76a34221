//! `simurgh group`: shows and changes a running group through one of its nodes.

pub mod access;
pub mod restart;
mod switchover;

use super::connect_options::ConnectOptions;
use super::remote::text_of;
use access::{GroupAccess, view_of};
use anyhow::{Result, bail, ensure};
use clap::ArgMatches;
use restart::RollingRestart;
use simurgh_kernel::core;
use std::io::Write;
use std::time::Duration;

pub const TIMEOUT_DEFAULT: Duration = Duration::from_secs(30);
/// A node has to save and load its data.
pub const RESTART_TIMEOUT_DEFAULT: Duration = Duration::from_secs(300);

/// The arguments of the tool.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct GroupOrder {
    action: String,
    address: Option<String>,
    node: Option<String>,
    successor: Option<String>,
    command: Option<String>,
    accepts_loss: bool,
    timeout: Option<Duration>,
    connect: ConnectOptions,
}

impl GroupOrder {
    /// The order in the arguments of `group`.
    pub fn from_matches(matches: &ArgMatches) -> Option<Self> {
        let action: String = matches.get_one("ACTION").cloned()?;
        let connect = ConnectOptions::from_matches(matches);
        let mut address = matches.get_one("ADDRESS").cloned();
        let mut node = matches.get_one("NODE").cloned();
        if action == "remove" && connect.names_server() && node.is_none() {
            node = address.take();
        }
        Some(Self {
            action,
            address,
            node,
            successor: matches.get_one("to").cloned(),
            command: matches.get_one("command").cloned(),
            accepts_loss: matches.get_flag("accept-loss"),
            timeout: matches.get_one("timeout").copied(),
            connect,
        })
    }

    /// Returns false if `status` finds a problem, or if `recover` has only said what it would do.
    pub fn run(&self, out: &mut impl Write) -> Result<bool> {
        self.check_arguments()?;
        let url = self.connect.required_server(self.address.as_deref())?;
        let tls = self.connect.tls.client(url.is_tls, out)?;
        let default = if self.action == "restart" { RESTART_TIMEOUT_DEFAULT } else { TIMEOUT_DEFAULT };
        let group = GroupAccess::new(url, tls, self.timeout.unwrap_or(default));
        core::run(self.act(&group, out))?
    }

    /// An ignored argument would mislead: `restart ADDRESS NODE` must not restart every node.
    fn check_arguments(&self) -> Result<()> {
        let given = [
            ("NODE", self.node.is_some(), "remove"),
            ("--to", self.successor.is_some(), "switchover"),
            ("--command", self.command.is_some(), "restart"),
            ("--accept-loss", self.accepts_loss, "recover"),
        ];
        for (name, is_given, action) in given {
            ensure!(!is_given || self.action == action, "only `group {action}` takes {name}. See `simurgh help group`");
        }
        ensure!(self.action != "remove" || self.node.is_some(), "name the node: simurgh group remove ADDRESS NODE");
        Ok(())
    }

    async fn act(&self, group: &GroupAccess, out: &mut impl Write) -> Result<bool> {
        match self.action.as_str() {
            "status" => return status(group, out).await,
            "recover" => return recover(group, self.accepts_loss, out).await,
            "switchover" => switchover::switch_over(group, group.entry(), self.successor.as_deref(), out).await?,
            "restart" => RollingRestart::new(group, self.command.as_deref()).run(out).await?,
            "remove" => remove(group, self.node.as_deref().unwrap_or_default(), out).await?,
            other => bail!("'{other}' is no action. See `simurgh help group`"),
        }
        Ok(true)
    }
}

async fn status(group: &GroupAccess, out: &mut impl Write) -> Result<bool> {
    let mut server = group.connect(group.entry()).await?;
    let view = view_of(&mut server).await?;
    writeln!(out, "{}", text_of(&server.ask(&["GROUP", "STATUS"]).await?).trim_end())?;
    Ok(view.is_ok())
}

async fn remove(group: &GroupAccess, name: &str, out: &mut impl Write) -> Result<()> {
    let mut server = group.connect(group.entry()).await?;
    view_of(&mut server).await?;
    server.ask(&["GROUP", "REMOVE", name]).await?;
    Ok(writeln!(out, "{name} is no longer in the group. Stop it, and take it out of group-peers on the other nodes.")?)
}

async fn recover(group: &GroupAccess, accepts_loss: bool, out: &mut impl Write) -> Result<bool> {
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
