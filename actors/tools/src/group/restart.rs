//! Restarts a group node by node, so that it keeps its majority and changes its primary only once.

use super::access::GroupAccess;
use super::switchover::switch_over;
use crate::group_view::{GroupNode, GroupView};
use crate::indexes::{search_info, until_built};
use crate::remote::within;
use anyhow::{Context as _, Result, bail, ensure};
use simurgh_kernel::time;
use simurgh_protocol::resp::decode::Value;
use std::io::Write;
use std::process::Command;

const SUPERVISOR_ADVICE: &str = "If nothing starts it after SHUTDOWN, start it yourself, and use --command next time";

pub struct RollingRestart<'a> {
    group: &'a GroupAccess,
    /// The shell command that restarts one node. Without it, the node gets SHUTDOWN.
    command: Option<&'a str>,
}

impl<'a> RollingRestart<'a> {
    pub fn new(group: &'a GroupAccess, command: Option<&'a str>) -> Self {
        Self { group, command }
    }

    pub async fn run(&self, out: &mut dyn Write) -> Result<()> {
        let view = self.group.view(self.group.entry()).await?;
        let checked = async {
            ensure!(!view.is_ok() || view.has_successor(), "the group has no replica that could become the primary");
            self.check(&view).await
        };
        checked.await.context("no node was restarted")?;
        let total = view.nodes.len();
        Self::warn(total, out)?;
        self.restart_nodes(view, out).await?;
        Ok(writeln!(out, "All {total} nodes have restarted, and the group is ok.")?)
    }

    /// Restarts the nodes of the group that `view` shows. A primary without a successor keeps its role.
    pub async fn restart_nodes(&self, mut view: GroupView, out: &mut dyn Write) -> Result<()> {
        let mut pending = view.nodes.clone();
        let total = pending.len();
        self.until_built(&view, out).await?;
        while !pending.is_empty() {
            // The role may move by itself meanwhile, so the order is not fixed in advance.
            let next = pending.iter().position(|node| view.primary.as_ref() != Some(&node.name)).unwrap_or(0);
            let node = pending.remove(next);
            let done = total - pending.len() - 1;
            let restarted = self.restart(&node, &view, out).await;
            view = restarted.with_context(|| format!("stopped at {}, after {done} of {total} nodes", node.name))?;
        }
        Ok(())
    }

    /// Finds what would stop the restart halfway.
    pub async fn check(&self, view: &GroupView) -> Result<()> {
        ensure!(view.is_ok(), "the state is {}, and must be ok. See `simurgh group status`", view.state);
        for node in &view.nodes {
            let need = "this command must reach every node under the address that the group knows";
            let own = self.group.view_from(node).await.context(need)?;
            // Through a tunnel, the addresses may lead to a group on this machine whose nodes have the same names.
            let is_impostor = own.own_name == view.own_name && own.run_id != view.run_id;
            ensure!(!is_impostor, "{need}, and another server answers at {}", node.address);
        }
        self.group.wait_for("the nodes have not agreed", async || self.agreed_view(view).await).await?;
        Ok(())
    }

    /// `nodes` is the number of those that elect together.
    pub fn warn(nodes: usize, out: &mut dyn Write) -> Result<()> {
        if nodes == 2 {
            writeln!(out, "warning: one of two nodes is no majority, so writes pause during each restart.")?;
        }
        Ok(())
    }

    /// Returns the view of the group once it is ok again.
    async fn restart(&self, node: &GroupNode, view: &GroupView, out: &mut dyn Write) -> Result<GroupView> {
        if view.primary.as_ref() == Some(&node.name) && view.has_successor() {
            writeln!(out, "Switching over from {node}.")?;
            switch_over(self.group, &node.address, None, out).await?;
            self.until_ok(view).await?;
        }
        let old_run = self.group.view_from(node).await?.run_id;
        writeln!(out, "Restarting {node}.")?;
        match self.command {
            Some(command) => self.run_command(command, node).await?,
            None => self.shut_down(node).await?,
        }
        self.until_back(node, &old_run).await?;
        let view = self.until_ok(view).await?;
        self.until_built(&view, out).await?;
        Ok(view)
    }

    /// A node that builds its search indexes is ok, but its queries wait. So it must not become the primary yet.
    async fn until_built(&self, view: &GroupView, out: &mut dyn Write) -> Result<()> {
        for node in &view.nodes {
            let (address, patience, mut has_told) = (&node.address, self.group.timeout, false);
            let ask = async || {
                within(patience, address, async { search_info(&mut self.group.connect(address).await?).await }).await
            };
            let tell = |state: &str| {
                if !std::mem::replace(&mut has_told, true) {
                    let _ = writeln!(out, "Waiting for the search indexes of {node}: {state}.");
                }
            };
            until_built(patience, ask, tell).await.with_context(|| format!("{} is not ready", node.name))?;
        }
        Ok(())
    }

    async fn shut_down(&self, node: &GroupNode) -> Result<()> {
        let mut server = self.group.connect(&node.address).await?;
        // A server that stops closes the connection without a reply.
        if let Ok(Ok(Value::Error(text))) = time::timeout(self.group.timeout, server.exchange(&["SHUTDOWN"])).await {
            bail!("it refused SHUTDOWN: {}", String::from_utf8_lossy(&text));
        }
        Ok(())
    }

    async fn run_command(&self, command: &str, node: &GroupNode) -> Result<()> {
        let port = node.address.port.to_string();
        let variables = [("NODE_NAME", &node.name), ("NODE_HOST", &node.address.host), ("NODE_PORT", &port)];
        let mut shell = Command::new("sh").args(["-c", command]).envs(variables).spawn().context("cannot start sh")?;
        // A command that overruns is left alone: ending it halfway could keep the node down.
        let process = shell.id();
        let has_ended = async || -> Result<std::process::ExitStatus> {
            shell.try_wait()?.with_context(|| format!("it still runs as process {process}"))
        };
        let status = self.group.wait_for("the command has not ended", has_ended).await?;
        ensure!(status.success(), "the command failed ({status})");
        Ok(())
    }

    async fn until_back(&self, node: &GroupNode, old_run: &str) -> Result<()> {
        let is_back = async || -> Result<()> {
            ensure!(self.group.view_from(node).await?.run_id != old_run, "the old process still answers");
            Ok(())
        };
        match self.group.wait_for("it has not come back", is_back).await {
            Err(error) if self.command.is_none() => bail!("{error:#}. {SUPERVISOR_ADVICE}"),
            result => result,
        }
    }

    async fn until_ok(&self, view: &GroupView) -> Result<GroupView> {
        self.group.wait_for("the group has not become ok", async || self.agreed_view(view).await).await
    }

    /// Asks every node of `earlier`, because one node alone may not have noticed a restart yet.
    async fn agreed_view(&self, earlier: &GroupView) -> Result<GroupView> {
        let mut agreed: Option<GroupView> = None;
        for node in &earlier.nodes {
            let view = self.group.view_from(node).await?;
            ensure!(view.is_ok(), "{} reports the state {}", node.name, view.state);
            let first = agreed.get_or_insert_with(|| view.clone());
            let is_same = first.epoch == view.epoch && first.primary == view.primary;
            ensure!(is_same, "{} and {} report different epochs", first.own_name, node.name);
        }
        agreed.context("the group lists no nodes")
    }
}
