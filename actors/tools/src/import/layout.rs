//! Keeps the chart of a target current through failovers, for a single node, a group and a cluster alike.

use crate::cluster::chart::{Chart, promptly};
use crate::group::access::GroupAccess;
use crate::group_view::GroupView;
use crate::remote::within;
use anyhow::{Context as _, Result, anyhow, ensure};
use simurgh_kernel::interruption::unless;
use simurgh_kernel::time;
use simurgh_protocol::config::HostPort;
use std::time::Duration;

/// After this time without a reply, a node may be frozen.
const PATIENCE: Duration = Duration::from_secs(2);

#[derive(Clone)]
pub struct TargetLayout {
    pub chart: Chart,
    /// The nodes that can tell the layout, in the order in which they are asked.
    nodes: Vec<HostPort>,
}

impl TargetLayout {
    /// Asks the node on the command line.
    pub async fn discover(access: &GroupAccess) -> Result<Self> {
        promptly(access.entry(), Self::told_by(access.entry(), access)).await
    }

    async fn told_by(address: &HostPort, access: &GroupAccess) -> Result<Self> {
        let mut server = access.connect(address).await?;
        let info = server.info().await?;
        ensure!(info.text("redis_mode") != "sentinel", "{address} is a Sentinel. Name a node that holds data");
        ensure!(info.is_in_group() || info.number("loading") == 0, "{address} is still loading its data");
        if info.is_in_cluster() {
            return Ok(Self::of_chart(Chart::of(&mut server).await?));
        }
        if let Some(view) = GroupView::of(&info) {
            return Self::of_group(&view, address);
        }
        let primary = format!("{}:{}", info.text("master_host"), info.text("master_port"));
        ensure!(info.text("role") == "master", "{address} is a replica. Name its primary, {primary}");
        Ok(Self::of_chart(Chart::of_one(address)))
    }

    pub fn of_chart(mut chart: Chart) -> Self {
        let nodes = chart.groups.iter().flat_map(|group| group.nodes()).map(|node| node.address.clone()).collect();
        // Redis lists a failed primary as a group of its own, without slots.
        chart.groups.retain(|group| !group.slots.is_empty() || group.primary.health == "online");
        Self { chart, nodes }
    }

    /// The node that has answered keeps the address under which it was reached. Its own may not work from here.
    fn of_group(view: &GroupView, asked: &HostPort) -> Result<Self> {
        let state = &view.state;
        let primary = view.primary_node().with_context(|| format!("the group of {asked} takes no writes: {state}"))?;
        let primary = if view.is_from_primary() { asked } else { &primary.address };
        let nodes = view.nodes.iter().map(|node| node.address.clone()).collect();
        Ok(Self { chart: Chart::of_one(primary), nodes })
    }

    /// Asks one node. Each call asks another, because a node may be dead or may hold an old view.
    pub async fn refresh(&mut self, access: &GroupAccess) -> Result<()> {
        self.nodes.rotate_left(1);
        let address = self.nodes.first().ok_or_else(|| anyhow!("the target names no nodes"))?;
        let told = within(PATIENCE, address, Self::told_by(address, access)).await?;
        self.chart = told.chart;
        for node in told.nodes {
            if !self.nodes.contains(&node) {
                self.nodes.push(node);
            }
        }
        Ok(())
    }

    /// Repeats `attempt` with a fresh chart until it succeeds, or the time for a failover is over.
    pub async fn repeat<T>(
        &mut self,
        access: &GroupAccess,
        failure: &str,
        attempt: impl AsyncFn(&Chart) -> Result<T>,
    ) -> Result<T> {
        let attempt_or_refresh = async || {
            let outcome = attempt(&self.chart).await;
            if outcome.is_err() {
                let _ = self.refresh(access).await;
            }
            outcome
        };
        access.wait_for(failure, attempt_or_refresh).await
    }

    /// Runs `work` on the primary at `address`. Fails once that has a successor, because a frozen primary closes no connection.
    pub async fn unless_replaced<T>(
        &mut self,
        access: &GroupAccess,
        address: &HostPort,
        work: impl Future<Output = Result<T>>,
    ) -> Result<T> {
        let replaced = async {
            loop {
                time::sleep(PATIENCE).await;
                if self.refresh(access).await.is_ok() && self.chart.primaries().all(|(primary, _)| primary != address) {
                    break;
                }
            }
        };
        unless(replaced, work).await.unwrap_or_else(|| Err(anyhow!("{address} is silent, and no longer a primary")))
    }
}
