//! The source cluster: its shards, the watch on their slots and primaries, and the pause of their writes.

use super::{ClusterMove, slots_move};
use crate::cluster::listing::{ListedNode, NodeListing};
use crate::indexes::SourceCatalog;
use crate::remote::RemoteServer;
use crate::together::{all_of, together};
use crate::url::ServerUrl;
use anyhow::{Result, ensure};
use simurgh_kernel::net::tls::TlsClient;
use simurgh_kernel::time;
use simurgh_protocol::SlotSet;
use std::cell::{Cell, RefCell};
use std::collections::BTreeMap;
use std::time::Duration;

const SURVEY_INTERVAL: Duration = Duration::from_millis(500);
/// A node that takes longer is left out of one survey.
const SURVEY_TIMEOUT: Duration = Duration::from_secs(5);

/// A place in a shard's replication stream.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct StreamPosition {
    pub id: String,
    pub offset: u64,
}

/// A shard is known by its slots, which outlast its primaries.
pub struct SourceShard {
    pub slots: SlotSet,
    pub primary: RefCell<ListedNode>,
    /// What the target has confirmed. `None` until it has a whole snapshot.
    pub applied: RefCell<Option<StreamPosition>>,
    /// The keys of the latest snapshot that were read so far.
    pub copied_keys: Cell<u64>,
    /// Its search indexes, as far as its stream was read.
    pub catalog: RefCell<SourceCatalog>,
}

impl SourceShard {
    pub fn url(&self) -> ServerUrl {
        self.primary.borrow().url.clone()
    }
}

pub struct SourceCluster {
    pub shards: Vec<SourceShard>,
    /// Every node that was ever listed, by its id. Any of them may tell of a failover.
    nodes: RefCell<BTreeMap<String, ServerUrl>>,
    /// The nodes that were asked to pause.
    paused: RefCell<Vec<ServerUrl>>,
}

impl SourceCluster {
    pub async fn discover(seed: &mut RemoteServer) -> Result<Self> {
        let listing = NodeListing::read(seed).await?;
        let shard = |primary: ListedNode| SourceShard {
            slots: primary.slots.clone(),
            primary: RefCell::new(primary),
            applied: RefCell::default(),
            copied_keys: Cell::default(),
            catalog: RefCell::default(),
        };
        let shards = listing.primaries(&seed.url.address)?.into_iter().map(shard).collect();
        let nodes = listing.0.into_iter().map(|node| (node.id, node.url)).collect();
        Ok(Self { shards, nodes: RefCell::new(nodes), paused: RefCell::default() })
    }

    pub fn has_node(&self, id: &str) -> bool {
        self.nodes.borrow().contains_key(id)
    }

    /// A connection to each shard's primary.
    pub async fn connect(&self, tls: Option<&TlsClient>) -> Result<Vec<RemoteServer>> {
        together(self.shards.iter().map(|shard| RemoteServer::connect(shard.url(), tls))).await
    }

    /// Holds the writes of these primaries, or prolongs that.
    pub async fn pause(&self, primaries: &mut [RemoteServer], length: Duration) -> Result<()> {
        self.paused.replace(primaries.iter().map(|primary| primary.url.clone()).collect());
        let words = ["CLIENT", "PAUSE", &length.as_millis().to_string(), "WRITE"];
        all_of(primaries.iter_mut().map(|primary| primary.ask(&words)))
            .await
            .into_iter()
            .try_for_each(|reply| reply.map(drop))
    }

    /// Ends the pause, if there is one. Returns what is left for the operator to do.
    pub async fn resume(&self, tls: Option<&TlsClient>) -> Vec<String> {
        let resume = async |url: ServerUrl| {
            let address = url.address.clone();
            let result = async { RemoteServer::connect(url, tls).await?.ask(&["CLIENT", "UNPAUSE"]).await }.await;
            result.err().map(|error| format!("{address} may still hold writes. Send it CLIENT UNPAUSE ({error:#})."))
        };
        // The list stays until the end, because a signal may drop this future.
        let paused = self.paused.borrow().clone();
        let leftovers = all_of(paused.into_iter().map(resume)).await;
        self.paused.take();
        leftovers.into_iter().flatten().collect()
    }
}

/// Asks the source's nodes for their map.
pub struct SourceWatch<'a> {
    whole: &'a ClusterMove<'a>,
    connections: BTreeMap<String, RemoteServer>,
}

impl<'a> SourceWatch<'a> {
    pub fn new(whole: &'a ClusterMove<'a>) -> Self {
        Self { whole, connections: BTreeMap::new() }
    }

    /// Ends only with an error.
    pub async fn run(mut self) -> Result<()> {
        loop {
            time::sleep(SURVEY_INTERVAL).await;
            self.survey().await?;
        }
    }

    /// Notes new primaries, and fails if slots move. Returns whether every shard has the same primary, which has answered.
    pub async fn survey(&mut self) -> Result<bool> {
        let source = &self.whole.source;
        let primaries: BTreeMap<_, _> =
            source.shards.iter().map(|shard| (shard.primary.borrow().id.clone(), shard.url())).collect();
        let mut views = self.ask(primaries.clone()).await;
        let mut is_settled = views.len() == primaries.len();
        // A lone primary that is cut off from its replicas has nobody to contradict it.
        if !is_settled || primaries.len() == 1 {
            let mut others = source.nodes.borrow().clone();
            others.retain(|id, _| !primaries.contains_key(id));
            views.extend(self.ask(others).await);
        }
        let listed: Vec<_> = views.into_iter().flat_map(|view| view.0).collect();
        source.nodes.borrow_mut().extend(listed.iter().map(|node| (node.id.clone(), node.url.clone())));
        if let Some((node, slot)) = listed.iter().find_map(|node| Some((node, node.open_slot?))) {
            return Err(slots_move(format_args!("slot {slot} is open on {}", node.url.address)));
        }
        for shard in &source.shards {
            is_settled &= self.update(shard, &listed)?;
        }
        Ok(is_settled)
    }

    /// Returns whether the shard's primary is still the same, by its own word too.
    fn update(&self, shard: &SourceShard, listed: &[ListedNode]) -> Result<bool> {
        let known = shard.primary.borrow().clone();
        let own = listed.iter().find(|node| node.id == known.id && node.is_myself && !node.slots.is_empty());
        let claims = listed.iter().filter(|node| !node.slots.intersection(&shard.slots).is_empty());
        let newest = claims.max_by_key(|node| (node.epoch, node.id == known.id, node.is_myself));
        let successor = newest.filter(|node| node.id != known.id && node.epoch > own.unwrap_or(&known).epoch);
        for node in own.into_iter().chain(successor) {
            let change = format!("{} owns {}, and its shard had {}", node.url.address, node.slots, shard.slots);
            ensure!(node.slots == shard.slots, slots_move(change));
        }
        if let Some(node) = successor {
            self.whole.say(&format!("The slots {} have a new primary, {}.", shard.slots, node.url.address));
        }
        // The others know a node's new address before it can be asked there.
        if let Some(node) = successor.or(own).or(newest.filter(|node| node.id == known.id)) {
            shard.primary.replace(node.clone());
        }
        Ok(own.is_some() && successor.is_none())
    }

    /// The maps of those nodes that answer.
    async fn ask(&mut self, nodes: BTreeMap<String, ServerUrl>) -> Vec<NodeListing> {
        let tls = self.whole.tls;
        let questions = nodes.into_iter().map(|(id, url)| {
            let open = self.connections.remove(&id);
            time::timeout(SURVEY_TIMEOUT, async move {
                let mut server = match open {
                    Some(server) => server,
                    None => RemoteServer::connect(url, tls).await?,
                };
                let view = NodeListing::read(&mut server).await?;
                ensure!(view.0.iter().any(|node| node.is_myself && node.id == id), "another node has the address");
                Ok((id, server, view))
            })
        });
        let answers = all_of(questions).await.into_iter().flatten().flatten();
        let keep = |(id, server, view)| {
            self.connections.insert(id, server);
            view
        };
        answers.map(keep).collect()
    }
}
