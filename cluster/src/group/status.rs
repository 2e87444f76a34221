//! The texts of GROUP STATUS and GROUP RECOVER.

use super::names::LogEnd;
use super::view::{GroupState, GroupView, NodeHealth, NodeRole, NodeView};

impl GroupView {
    /// GROUP STATUS: a verdict, a line for each node, and advice.
    #[must_use]
    pub fn describe(&self) -> String {
        let mut lines = vec![self.verdict()];
        let width = self.nodes.iter().map(|node| node.entry.name.len()).max().unwrap_or(0);
        lines.extend(self.nodes.iter().map(|node| self.describe_node(node, width)));
        lines.extend(self.differences());
        lines.extend(self.open_upgrade());
        lines.extend(self.advice());
        lines.join("\n") + "\n"
    }

    fn verdict(&self) -> String {
        let (service, primary) = (&self.service, self.primary().map_or("", |node| node.entry.name.as_str()));
        let copies = format!("a quorum is {} of {} copies", self.acks(), self.members);
        match self.state {
            GroupState::Ok => format!("The group {service} is healthy: {primary} is the primary, and {copies}."),
            GroupState::Degraded => {
                format!("The group {service} takes writes, but is not whole: {primary} is the primary, and {copies}.")
            }
            GroupState::NoPrimary => {
                let cause = self.hindrance().map(|it| format!(" {primary} {}.", it.describe())).unwrap_or_default();
                format!("The group {service} has no primary that can commit writes.{cause}")
            }
            GroupState::NoMajority => format!("This node hears no majority of the group {service}."),
            GroupState::Joining => {
                format!("This node is in no group yet: {}.", self.obstacle.as_deref().unwrap_or("it is starting"))
            }
            GroupState::Removed => "This node has been removed from its group.".to_owned(),
        }
    }

    fn describe_node(&self, node: &NodeView, width: usize) -> String {
        let may_be_replaced = node.role == NodeRole::Primary && self.state == GroupState::NoMajority;
        let role = if may_be_replaced { "last known primary" } else { node.role.name() };
        let mut facts = vec![role.to_owned(), node.health.name().to_owned()];
        facts.extend((node.lag_bytes > 0).then(|| format!("{} bytes behind", node.lag_bytes)));
        facts.extend(node.hindrance.map(|hindrance| hindrance.describe().to_owned()));
        facts.extend(node.has_lost_writes.then(|| "may lack writes".to_owned()));
        facts.extend(node.is_unsure.then(|| "may lack writes that were not synced".to_owned()));
        let newer = node.newest_version.filter(|newest| *newest > self.version);
        facts.extend(newer.map(|newest| format!("ready for protocol {newest}")));
        facts.extend((!node.is_voter).then(|| "no vote".to_owned()));
        facts.extend((Some(node.id) == self.leader).then(|| "leads elections".to_owned()));
        facts.extend((node.id == self.own_id).then(|| "this node".to_owned()));
        let address = Some(node.entry.address.to_string()).filter(|address| *address != node.entry.name);
        format!("  {:width$}  {}", node.entry.name, address.into_iter().chain(facts).collect::<Vec<_>>().join(", "))
    }

    /// A line for each directive of safety in which a node differs from the primary.
    #[must_use]
    pub fn differences(&self) -> Vec<String> {
        let Some(in_force) = self.primary().and_then(|primary| primary.safety) else { return Vec::new() };
        let mut lines = Vec::new();
        for node in self.nodes.iter().filter(|node| node.role != NodeRole::Arbiter) {
            let pairs = node.safety.unwrap_or(in_force).directives().into_iter().zip(in_force.directives());
            for ((directive, value), (_, of_primary)) in pairs.filter(|(own, other)| own != other) {
                lines.push(format!(
                    "{directive} is {value} on {}, and {of_primary} on the primary. A failover would change it.",
                    node.entry.name
                ));
            }
        }
        lines
    }

    fn open_upgrade(&self) -> Option<String> {
        let is_ready = |node: &NodeView| node.newest_version > Some(self.version);
        (!self.nodes.is_empty() && self.nodes.iter().all(is_ready)).then(|| {
            "The upgrade is open, so each node can go back to the older release. Once all nodes are upgraded, send \
             GROUP FINISH-UPGRADE."
                .to_owned()
        })
    }

    fn advice(&self) -> Option<String> {
        let down = self.nodes.iter().filter(|node| node.health == NodeHealth::Down);
        let down = down.map(|node| node.entry.name.as_str()).collect::<Vec<_>>().join(", ");
        if let Some(obstacle) = self.obstacle.as_ref().filter(|_| self.state == GroupState::NoMajority) {
            return Some(format!(
                "{obstacle}, so it hears nobody. Mend its disk, and ask another node about the group."
            ));
        }
        if self.is_sharded
            && let Some(advice) = self.advice_in_cluster(&down)
        {
            return Some(advice);
        }
        Some(match self.state {
            GroupState::Ok if self.nodes.len() < 2 && !self.others.is_empty() => {
                "This group has no replica, so its slots are not served while this node is down. See CLUSTER REPLICATE."
                    .into()
            }
            GroupState::Ok if self.nodes.len() + self.others.len() < 3 => {
                "With fewer than three nodes, the group cannot replace a primary that fails. Add a node or an arbiter."
                    .into()
            }
            GroupState::Ok if self.lacks_peers && !self.is_cluster => {
                "List all nodes in this node's group-peers. Otherwise it starts as a single node if it loses its folder.".into()
            }
            GroupState::Degraded if !down.is_empty() && self.lacks_peers && self.is_cluster => {
                format!("Start {down} again. For a node that is gone for good, send CLUSTER FORGET, and add an empty node.")
            }
            GroupState::Degraded if !down.is_empty() => {
                format!(
                    "Start {down} again. A node that is gone for good is replaced by an empty one of the same name."
                )
            }
            GroupState::NoPrimary | GroupState::NoMajority if !down.is_empty() => {
                format!("Start {down} again, or mend the network. If they are gone for good, see GROUP RECOVER.")
            }
            GroupState::NoPrimary if self.hindrance().is_some() => "If this lasts, the nodes' logs say why.".into(),
            GroupState::NoPrimary => {
                "If this lasts, the nodes' logs say why. If disks were lost, see GROUP RECOVER.".into()
            }
            GroupState::Removed => format!("{}.", self.obstacle.as_ref()?),
            GroupState::Ok | GroupState::Degraded | GroupState::NoMajority | GroupState::Joining => return None,
        })
    }

    /// GROUP RECOVER would split a sharded cluster, so its advice differs. `down` names the group's silent nodes.
    fn advice_in_cluster(&self, down: &str) -> Option<String> {
        const TAKEOVER: &str =
            "run `simurgh cluster recover`, or send CLUSTER FAILOVER TAKEOVER to the node with the most data";
        if self.state == GroupState::NoMajority {
            return Some(
                "Start the silent nodes of the cluster again, or mend the network. If they are gone for good or have new \
                 addresses, run `simurgh cluster recover` with the addresses of all nodes that run."
                    .to_owned(),
            );
        }
        if self.state != GroupState::NoPrimary || self.hindrance().is_some() {
            return None;
        }
        Some(if down.is_empty() {
            format!(
                "If this lasts, no node has all writes of the group. Start one on its former folder. To go on without those writes, {TAKEOVER}."
            )
        } else {
            format!(
                "Start {down} again, or mend the network. To go on without the writes that only they have, {TAKEOVER}."
            )
        })
    }

    /// GROUP RECOVER: what a new group on this node's data would lose. The error says why none is needed.
    pub fn describe_recovery(&self) -> Result<String, &'static str> {
        if self.takes_writes && self.state != GroupState::NoMajority {
            return Err("the group has a primary and a majority, so there is nothing to recover. See GROUP REMOVE");
        }
        if self.hears_majority() && !self.others.is_empty() {
            return Err("the cluster has a majority, and this would split it. See CLUSTER FAILOVER TAKEOVER");
        }
        let place = |end: LogEnd| format!("epoch {}, offset {}", end.epoch, end.offset);
        let mut lines = vec![
            format!("Recovery makes {} the only member of a new group, with the data that it has.", self.own_name),
            format!(
                "Its data ends at {}. Every later write is lost, even if it was acknowledged.",
                place(self.data_end)
            ),
        ];
        for node in self.nodes.iter().filter(|node| node.id != self.own_id && node.role != NodeRole::Arbiter) {
            let (name, end) = (&node.entry.name, place(node.synced));
            lines.push(match node.health {
                NodeHealth::Down if node.synced.epoch == 0 => format!("  {name} is down, and may have later writes."),
                NodeHealth::Down => format!("  {name} is down, and may have later writes. It was last seen at {end}."),
                _ if node.synced > self.own_end => {
                    format!("  {name} is up and has more, to {end}. Recover there instead.")
                }
                NodeHealth::Online | NodeHealth::Syncing => format!("  {name} is up and has no more."),
            });
        }
        lines.push(
            "Start the other nodes only with empty folders: with their old ones they could go on as a second group."
                .into(),
        );
        Ok(lines.join("\n") + "\n")
    }
}
