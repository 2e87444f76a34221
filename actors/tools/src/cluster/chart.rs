//! The groups of a cluster with their slots and nodes, as CLUSTER SHARDS shows them.

use super::replies::{number_of, slot_of};
use crate::group::access::GroupAccess;
use crate::remote::{Refusal, RemoteServer, text_of, within};
use crate::reply_fields::{field, items_of};
use anyhow::{Context as _, Result, anyhow, bail, ensure};
use simurgh_protocol::config::HostPort;
use simurgh_protocol::resp::decode::Value;
use simurgh_protocol::{HashSlot, SlotSet};
use std::time::Duration;

/// A frozen node accepts connections and never answers.
const ANSWER_TIMEOUT: Duration = Duration::from_secs(10);

/// Gives up on a node that does not answer simple questions.
pub async fn promptly<T>(address: &HostPort, questions: impl Future<Output = Result<T>>) -> Result<T> {
    within(ANSWER_TIMEOUT, address, questions).await
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ChartNode {
    pub id: String,
    pub address: HostPort,
    /// `online`, `loading` or `fail`.
    pub health: String,
}

impl ChartNode {
    fn parse(node: &Value, asked: &ServerPlace<'_>) -> Option<Self> {
        let host = match text_of(field(node, "endpoint")).as_str() {
            "" | "?" => text_of(field(node, "ip")),
            endpoint => endpoint.to_owned(),
        };
        let host = if host.is_empty() { asked.host.to_owned() } else { host };
        let [own, other] = if asked.is_tls { ["tls-port", "port"] } else { ["port", "tls-port"] };
        let port = number_of(field(node, own)).or(number_of(field(node, other)))?.try_into().ok()?;
        let (id, health) = (text_of(field(node, "id")), text_of(field(node, "health")));
        Some(Self { id, address: HostPort { host, port }, health })
    }

    /// Fails if another server answers: from this machine, a node's address may lead elsewhere.
    pub async fn connect(&self, access: &GroupAccess) -> Result<RemoteServer> {
        let mut server = access.connect(&self.address).await?;
        let id = text_of(&server.ask(&["CLUSTER", "MYID"]).await?);
        ensure!(id == self.id, "the server at {} is not the node that the cluster knows there", self.address);
        Ok(server)
    }
}

/// How the node that has sent a chart was reached.
struct ServerPlace<'a> {
    host: &'a str,
    is_tls: bool,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ChartGroup {
    pub slots: SlotSet,
    pub primary: ChartNode,
    pub replicas: Vec<ChartNode>,
}

impl ChartGroup {
    fn parse(group: &Value, asked: &ServerPlace<'_>) -> Option<Self> {
        let mut slots = SlotSet::default();
        for [first, last] in items_of(field(group, "slots")).as_chunks().0 {
            slots = slots.union(&SlotSet::range(slot_of(first)?, slot_of(last)?));
        }
        let mut listed: Vec<&Value> = items_of(field(group, "nodes")).iter().collect();
        listed.sort_by_key(|node| text_of(field(node, "role")) != "master");
        let mut nodes = listed.into_iter().map(|node| ChartNode::parse(node, asked));
        Some(Self { slots, primary: nodes.next()??, replicas: nodes.collect::<Option<_>>()? })
    }

    /// The primary comes first.
    pub fn nodes(&self) -> impl Iterator<Item = &ChartNode> {
        std::iter::once(&self.primary).chain(&self.replicas)
    }

    /// Clients see no id of a group, so it is known by its nodes.
    pub fn is_same(&self, other: &Self) -> bool {
        self.nodes().any(|node| other.nodes().any(|theirs| theirs.id == node.id))
    }
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Chart {
    /// By their first slot. Those without slots come last.
    pub groups: Vec<ChartGroup>,
}

impl Chart {
    pub async fn of(server: &mut RemoteServer) -> Result<Self> {
        let reply = server.ask(&["CLUSTER", "SHARDS"]).await?;
        let (address, is_tls) = (&server.url.address, server.url.is_tls);
        let asked = ServerPlace { host: &address.host, is_tls };
        let listed = items_of(&reply).iter().filter(|group| !items_of(field(group, "nodes")).is_empty());
        let groups: Option<Vec<_>> = listed.map(|group| ChartGroup::parse(group, &asked)).collect();
        let mut groups = groups.with_context(|| format!("cannot read the reply of {address} to CLUSTER SHARDS"))?;
        ensure!(!groups.is_empty(), "{address} has not joined a cluster yet");
        groups.sort_by_key(|group| (group.slots.is_empty(), group.slots.first()));
        Ok(Self { groups })
    }

    /// Outside a cluster, one primary takes all keys. It has no id.
    pub fn of_one(address: &HostPort) -> Self {
        let primary = ChartNode { id: String::new(), address: address.clone(), health: "online".to_owned() };
        Self { groups: vec![ChartGroup { slots: SlotSet::all(), primary, replicas: Vec::new() }] }
    }

    /// Asks the node on the command line.
    pub async fn fetch(access: &GroupAccess) -> Result<Self> {
        let address = access.entry();
        let asked = async {
            let mut server = access.connect(address).await?;
            let info = server.info().await?;
            ensure!(info.is_in_cluster(), "{address} is not in a cluster: it lacks cluster-enabled yes");
            ensure!(info.is_in_group() || info.number("loading") == 0, "{address} is still loading its data");
            ensure!(info.is_in_group(), "{address} is no Simurgh server. `simurgh follow` moves its cluster in");
            let state = info.text("group_state");
            let chart = Self::of(&mut server).await;
            let is_down = |error: &anyhow::Error| {
                matches!(state, "no-majority" | "joining" | "removed")
                    || error.downcast_ref::<Refusal>().is_some_and(|refusal| refusal.reply.starts_with("CLUSTERDOWN"))
            };
            if chart.as_ref().is_err_and(is_down) {
                bail!("{}", text_of(&server.ask(&["GROUP", "STATUS"]).await?).trim_end());
            }
            chart
        };
        promptly(address, asked).await
    }

    /// The chart as it is now, from the first node of `group` or else of this chart that answers.
    pub async fn fetch_again(&self, group: &ChartGroup, access: &GroupAccess) -> Result<Self> {
        let others = self.groups.iter().filter(|other| !other.is_same(group)).map(|other| &other.primary);
        let mut failure = None;
        for node in group.nodes().chain(others) {
            match promptly(&node.address, async { Self::of(&mut node.connect(access).await?).await }).await {
                Ok(chart) => return Ok(chart),
                Err(error) => failure = failure.or(Some(error)),
            }
        }
        Err(failure.unwrap_or_else(|| anyhow!("the cluster has no nodes")))
    }

    /// A group of an earlier chart, as it is in this one.
    pub fn find(&self, group: &ChartGroup) -> Option<&ChartGroup> {
        self.groups.iter().find(|ours| ours.is_same(group))
    }

    pub fn owners(&self) -> impl Iterator<Item = &ChartGroup> {
        self.groups.iter().filter(|group| !group.slots.is_empty())
    }

    pub fn primaries(&self) -> impl Iterator<Item = (&HostPort, &SlotSet)> {
        self.groups.iter().map(|group| (&group.primary.address, &group.slots))
    }

    pub fn primary_of(&self, slot: HashSlot) -> Option<&HostPort> {
        self.primaries().find(|(_, slots)| slots.contains(slot)).map(|(address, _)| address)
    }

    pub fn unowned(&self) -> SlotSet {
        self.groups.iter().fold(SlotSet::all(), |rest, group| rest.without(&group.slots))
    }

    /// Whether each slot belongs to the same group in both, whoever its primary is.
    pub fn has_same_owners(&self, other: &Self) -> bool {
        self.owners().count() == other.owners().count()
            && self
                .owners()
                .zip(other.owners())
                .all(|(ours, theirs)| ours.slots == theirs.slots && ours.is_same(theirs))
    }
}
