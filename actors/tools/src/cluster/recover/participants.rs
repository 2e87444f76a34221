//! The nodes of a cluster that answer, and what each has. It needs no majority and no map.

use crate::cluster::chart::{Chart, promptly};
use crate::cluster::figures::{ranges_text, write_table};
use crate::cluster::inventory::Inventory;
use crate::cluster::listing::NodeListing;
use crate::group::access::GroupAccess;
use crate::remote::{Refusal, text_of};
use crate::together::{all_of, together};
use crate::url::ServerUrl;
use anyhow::{Context as _, Result, bail, ensure};
use simurgh_protocol::config::HostPort;
use std::io::Write;

#[derive(Debug, Clone)]
pub struct FoundNode {
    pub address: HostPort,
    pub inventory: Inventory,
}

impl FoundNode {
    /// Also returns the addresses that the node has for the others.
    async fn ask(access: &GroupAccess, address: &HostPort) -> Result<(Self, Vec<HostPort>)> {
        let asked = async {
            let mut server = access.connect(address).await?;
            let inventory = Inventory::of(&mut server).await?;
            let listing = text_of(&server.exchange(&["CLUSTER", "NODES"]).await?);
            // With TLS the listing would prefer announced host names, which may lead nowhere from here.
            let listing = NodeListing::parse(&listing, &ServerUrl { is_tls: false, ..server.url })?;
            let others = listing.0.into_iter().filter(|node| !node.is_myself).map(|node| node.url.address);
            Ok((Self { address: address.clone(), inventory }, others.collect()))
        };
        promptly(address, asked).await
    }
}

pub struct Participants {
    /// There is at least one. All have a map of the same cluster.
    pub nodes: Vec<FoundNode>,
    /// Why other addresses take no part.
    left_out: Vec<String>,
}

impl Participants {
    /// Asks at these addresses, and at those that the nodes know. The cluster is that of the first node with a map.
    pub async fn take(access: &GroupAccess, mut addresses: Vec<HostPort>) -> Result<Self> {
        let (mut participants, mut asked) = (Self { nodes: Vec::new(), left_out: Vec::new() }, 0);
        while asked < addresses.len() {
            let round = addresses[asked..].iter().map(|address| FoundNode::ask(access, address));
            let answers = all_of(round).await;
            asked = addresses.len();
            for answer in answers {
                // A node that loads its data, runs a script or lacks the user may have more than all others.
                let refusal = answer.as_ref().err().and_then(|error| error.downcast_ref::<Refusal>());
                if let Some(refusal) = refusal.filter(|it| !it.reply.contains("cluster support disabled")) {
                    bail!(
                        "{refusal}. Nothing was changed, because its data cannot be judged. Run the command once it can"
                    );
                }
                let known = answer.and_then(|(node, known)| participants.add(node).map(|()| known));
                for address in
                    known.map_err(|error| participants.left_out.push(format!("{error:#}"))).unwrap_or_default()
                {
                    if !addresses.contains(&address) {
                        addresses.push(address);
                    }
                }
            }
        }
        ensure!(!participants.nodes.is_empty(), "no node can take part: {}", participants.left_out.join("; "));
        Ok(participants)
    }

    fn add(&mut self, node: FoundNode) -> Result<()> {
        let FoundNode { address, inventory } = &node;
        ensure!(inventory.state != "removed", "{address} has been removed from its cluster. See GROUP STATUS there");
        ensure!(!inventory.cluster.is_empty(), "{address} knows no map of a cluster. See GROUP STATUS there");
        let is_fellow = self.nodes.first().is_none_or(|first| first.inventory.cluster == inventory.cluster);
        ensure!(is_fellow, "{address} belongs to another cluster than {}", self.nodes[0].address);
        // A node may be known by its name and by its IP address.
        if self.nodes.iter().all(|known| known.inventory.name != inventory.name) {
            self.nodes.push(node);
        }
        Ok(())
    }

    /// The same nodes as they are now. Each must answer.
    pub async fn take_again(&self, access: &GroupAccess) -> Result<Self> {
        let nodes = self.nodes.iter().map(async |node| Ok(FoundNode::ask(access, &node.address).await?.0));
        Ok(Self { nodes: together(nodes).await?, left_out: Vec::new() })
    }

    /// The node with the newest map.
    pub fn newest(&self) -> &FoundNode {
        self.nodes.iter().max_by_key(|node| node.inventory.map_index).expect("a node takes part")
    }

    /// Fails while no node hears a majority.
    pub async fn chart(&self, access: &GroupAccess) -> Result<Chart> {
        let now = self.take_again(access).await?;
        let informed = now.nodes.iter().filter(|node| node.inventory.hears_majority());
        let node = informed.max_by_key(|node| node.inventory.map_index).context("no node hears a majority")?;
        Chart::fetch(&access.at(&node.address)).await
    }

    pub fn write(&self, out: &mut dyn Write) -> Result<()> {
        let mut nodes: Vec<&FoundNode> = self.nodes.iter().collect();
        nodes.sort_by_key(|FoundNode { inventory, .. }| {
            (inventory.slots.first(), std::cmp::Reverse(inventory.data_end))
        });
        let row = |FoundNode { address, inventory }: &FoundNode| {
            let Inventory { name, state, keys, slots, data_end: (epoch, offset), .. } = inventory;
            [
                name.clone(),
                address.to_string(),
                state.clone(),
                keys.to_string(),
                format!("{epoch}:{offset}"),
                ranges_text(slots),
            ]
        };
        let headings = ["NODE", "ADDRESS", "STATE", "KEYS", "DATA ENDS AT", "SLOTS"].map(str::to_owned);
        write_table(&[headings].into_iter().chain(nodes.into_iter().map(row)).collect::<Vec<_>>(), out)?;
        Ok(self.left_out.iter().try_for_each(|reason| writeln!(out, "left out: {reason}"))?)
    }
}
