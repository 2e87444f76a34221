//! What one node says about its group in INFO.

use super::remote::RemoteInfo;
use simurgh_protocol::config::HostPort;

/// One line `group_nodeN`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct GroupNode {
    pub name: String,
    pub address: HostPort,
    /// Whether the node is a replica that counts for the quorum, and so can become the primary.
    pub is_member: bool,
}

impl GroupNode {
    /// The server takes a node's address in place of its name.
    pub fn is_called(&self, text: &str) -> bool {
        text == self.name || text == self.address.to_string()
    }

    fn parse(line: &str) -> Option<Self> {
        let field = |name: &str| line.split(',').find_map(|pair| pair.strip_prefix(name)?.strip_prefix('='));
        let address = HostPort { host: field("host")?.to_owned(), port: field("port")?.parse().ok()? };
        Some(Self { name: field("name")?.to_owned(), address, is_member: field("role")? == "member" })
    }
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct GroupView {
    /// The name of the node that has answered.
    pub own_name: String,
    pub run_id: String,
    pub state: String,
    pub epoch: u64,
    /// The primary's name, while the group takes writes.
    pub primary: Option<String>,
    pub nodes: Vec<GroupNode>,
}

impl GroupView {
    /// `None` if the node is not in a group.
    pub fn of(info: &RemoteInfo) -> Option<Self> {
        let (state, primary) = (info.text("group_state"), info.text("group_primary"));
        let takes_writes = matches!(state, "ok" | "degraded") && !primary.is_empty();
        let nodes = (0_u32..).map_while(|index| GroupNode::parse(info.text(&format!("group_node{index}"))));
        info.is_in_group().then(|| Self {
            own_name: info.text("group_node_name").to_owned(),
            run_id: info.text("run_id").to_owned(),
            state: state.to_owned(),
            epoch: info.number("group_epoch"),
            primary: takes_writes.then(|| primary.to_owned()),
            nodes: nodes.collect(),
        })
    }

    pub fn is_ok(&self) -> bool {
        self.state == "ok"
    }

    /// Whether the node that has answered is the primary.
    pub fn is_from_primary(&self) -> bool {
        self.primary.as_ref() == Some(&self.own_name)
    }

    /// Whether a replica could become the primary.
    pub fn has_successor(&self) -> bool {
        self.nodes.iter().any(|node| node.is_member)
    }

    pub fn node(&self, name: &str) -> Option<&GroupNode> {
        self.nodes.iter().find(|node| node.name == name)
    }

    pub fn primary_node(&self) -> Option<&GroupNode> {
        self.node(self.primary.as_ref()?)
    }
}

impl std::fmt::Display for GroupNode {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        // A node without `group-node-name` is named after its address.
        if self.name == self.address.to_string() {
            formatter.write_str(&self.name)
        } else {
            write!(formatter, "{} at {}", self.name, self.address)
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn view(state: &str) -> GroupView {
        let text = format!(
            "group_enabled:1\r\ngroup_state:{state}\r\ngroup_node_name:a\r\ngroup_primary:a\r\ngroup_nodes:2\r\n\
             group_node0:name=a,host=::1,port=7000,role=primary,voter=1,state=online,lag_bytes=0\r\n\
             group_node1:name=b:7001,host=b,port=7001,role=member,voter=1,state=down,lag_bytes=9\r\n"
        );
        GroupView::of(&RemoteInfo(text)).unwrap()
    }

    #[test]
    fn a_primary_counts_only_while_the_group_takes_writes() {
        assert!(view("degraded").is_from_primary());
        assert_eq!(view("no-majority").primary, None);
        assert_eq!(GroupView::of(&RemoteInfo("role:master\r\n".into())), None);
    }

    #[test]
    fn nodes_are_shown_by_name_and_address() {
        let shown: Vec<String> = view("ok").nodes.iter().map(GroupNode::to_string).collect();
        assert_eq!(shown, ["a at ::1:7000", "b:7001"]);
    }
}
