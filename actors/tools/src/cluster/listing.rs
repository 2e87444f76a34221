//! Reads CLUSTER NODES: each node's claim to slots. Unlike a chart it shows epochs and open slots, and a node tells it
//! without a majority, and before Redis 7.0.

use super::replies::parse_slots;
use crate::remote::{RemoteServer, text_of};
use crate::url::ServerUrl;
use anyhow::{Context as _, Result, ensure};
use simurgh_protocol::config::HostPort;
use simurgh_protocol::{HashSlot, SlotSet};

#[derive(Debug, Clone)]
pub struct ListedNode {
    pub id: String,
    /// With the login and the transport of the node that was asked.
    pub url: ServerUrl,
    pub is_myself: bool,
    pub refuses_failover: bool,
    /// Of two claims to a slot, the one with the higher epoch holds.
    pub epoch: u64,
    /// Empty unless it is a primary.
    pub slots: SlotSet,
    /// The first slot that it imports or exports key by key. Only the node itself tells.
    pub open_slot: Option<HashSlot>,
}

pub struct NodeListing(pub Vec<ListedNode>);

impl NodeListing {
    pub async fn read(server: &mut RemoteServer) -> Result<Self> {
        let text = text_of(&server.ask(&["CLUSTER", "NODES"]).await?);
        Self::parse(&text, &server.url)
    }

    pub fn parse(text: &str, asked: &ServerUrl) -> Result<Self> {
        let node = |line: &str| {
            ListedNode::parse(line, asked)
                .with_context(|| format!("{} lists a node as '{}'", asked.address, line.escape_debug()))
        };
        let mut nodes = text.lines().map(node).collect::<Result<Vec<_>>>()?;
        nodes.retain(|node| node.url.address.port != 0);
        Ok(Self(nodes))
    }

    /// The nodes that own slots, by their first slot. Fails unless each slot has one owner.
    pub fn primaries(&self, asked: &HostPort) -> Result<Vec<ListedNode>> {
        let mut primaries: Vec<_> = self.0.iter().filter(|node| !node.slots.is_empty()).cloned().collect();
        primaries.sort_by_key(|node| node.slots.first());
        let mut free = SlotSet::all();
        for node in &primaries {
            let doubled = node.slots.without(&free);
            ensure!(doubled.is_empty(), "in the cluster of {asked}, the slots {doubled} have two owners");
            free = free.without(&node.slots);
        }
        ensure!(free.is_empty(), "in the cluster of {asked}, the slots {free} have no owner");
        Ok(primaries)
    }
}

impl ListedNode {
    fn parse(line: &str, asked: &ServerUrl) -> Option<Self> {
        let words: Vec<_> = line.split_ascii_whitespace().collect();
        let [id, place, flags, _primary, _ping, _pong, epoch, _link, ranges @ ..] = &words[..] else { return None };
        let has = |flag| flags.split(',').any(|found| found == flag);
        let (open, owned): (Vec<&str>, Vec<&str>) = ranges.iter().partition(|range| range.starts_with('['));
        let slots = if has("master") { parse_slots(&owned.join(" "))? } else { SlotSet::default() };
        let open_slot = match open.first() {
            Some(open) => Some(HashSlot::new(open[1..].split('-').next()?.parse().ok()?)?),
            None => None,
        };
        let url = ServerUrl { address: parse_place(place, asked)?, ..asked.clone() };
        Some(Self {
            id: (*id).to_owned(),
            url,
            is_myself: has("myself"),
            refuses_failover: has("nofailover"),
            epoch: epoch.parse().ok()?,
            slots,
            open_slot,
        })
    }
}

/// Reads `ip:port@bus[,hostname[,...]]`. A node that has met no other does not know its own address.
fn parse_place(place: &str, asked: &ServerUrl) -> Option<HostPort> {
    let mut parts = place.split(',');
    let (ip, port) = parts.next()?.split('@').next()?.rsplit_once(':')?;
    // Certificates name hosts.
    let name = parts.next().filter(|name| asked.is_tls && !name.is_empty());
    let host = name.unwrap_or(if ip.is_empty() { &asked.address.host } else { ip });
    Some(HostPort { host: host.trim_matches(['[', ']']).to_owned(), port: port.parse().ok()? })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn primaries(text: &str, asked: &str) -> Result<Vec<String>> {
        let asked = ServerUrl::parse(asked, false)?;
        let primaries = NodeListing::parse(text, &asked)?.primaries(&asked.address)?;
        let open = |node: &ListedNode| node.open_slot.map(HashSlot::index);
        Ok(primaries.iter().map(|node| format!("{} {} {:?}", node.url.address, node.slots, open(node))).collect())
    }

    #[test]
    fn primaries_come_with_their_addresses_and_slots() {
        let text = "a ::1:7001@17001,one.example master - 0 0 2 connected 7 10-16383\n\
                    b :7000@17000 myself,master - 0 0 1 connected 0-6 8-9 [8->-a]\n\
                    c 10.0.0.3:7002@17002,,tls-port=0 slave a 0 0 2 connected\n\
                    d :0@0 master,fail,noaddr - 0 0 0 disconnected\n";
        assert_eq!(primaries(text, "seed").unwrap(), ["seed:7000 0-6 8-9 Some(8)", "::1:7001 7 10-16383 None"]);
        assert_eq!(primaries(text, "rediss://seed").unwrap()[1], "one.example:7001 7 10-16383 None");
    }

    #[test]
    fn a_map_with_holes_or_nonsense_is_refused() {
        let line = |slots| format!("a h:1@2 master - 0 0 1 connected {slots}\n");
        for (text, error) in [
            (line("0-16382"), "16383 have no owner"),
            (line("0-16383") + &line("5"), "5 have two owners"),
            (line("0-16384"), "lists a node as"),
            ("a h:1".to_owned(), "lists a node as"),
        ] {
            assert!(primaries(&text, "seed").unwrap_err().to_string().contains(error), "{text}");
        }
    }
}
