//! The connected clients, as other threads see and reach them.

pub mod detached;
pub mod inbox;
pub mod limits;
pub mod line;
pub mod push;
pub mod shared;
pub mod subscriptions;
pub mod tracking_mode;

mod counts;

use crate::registry::shared::ClientShared;
use counts::{ClientContribution, ClientCounts};
use simurgh_kernel::lock::Lock;
use simurgh_kernel::net::{Address, PeerAddress};
use simurgh_kernel::sync::Notify;
use simurgh_store::stats::Stats;
use std::collections::{BTreeMap, BTreeSet};
use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicI64, AtomicU64, Ordering};

/// Every client, in the order of connecting.
#[derive(Debug)]
pub struct Clients {
    stats: Arc<Stats>,
    emptied: Notify,
    /// The memory of all clients, in bytes.
    pub memory: AtomicI64,
    next_id: AtomicU64,
    registry: Lock<Registry>,
    pub counts: Arc<ClientCounts>,
}

#[derive(Debug, Default)]
struct Registry {
    by_id: BTreeMap<u64, Arc<ClientShared>>,
    /// The ids of TCP clients, each under both its remote and its local address.
    by_address: BTreeSet<(SocketAddr, u64)>,
    /// The number of clients on each core.
    by_core: BTreeMap<usize, usize>,
}

impl Clients {
    /// An empty registry that counts disconnections in `stats`.
    pub fn new(stats: Arc<Stats>) -> Self {
        Self {
            stats,
            memory: AtomicI64::new(0),
            next_id: AtomicU64::new(0),
            registry: Lock::default(),
            counts: Arc::default(),
            emptied: Notify::new(),
        }
    }

    /// Adds a client if fewer than `limit` are connected.
    pub fn add(&self, address: PeerAddress, core: usize, now_ms: i64, limit: usize) -> Option<Arc<ClientShared>> {
        let mut clients = self.registry.lock();
        if clients.by_id.len() >= limit {
            return None;
        }
        let id = self.next_id.fetch_add(1, Ordering::Relaxed) + 1;
        let client = Arc::new(ClientShared {
            share: ClientContribution::of(&self.counts),
            ..ClientShared::new(id, address, core, now_ms)
        });
        client.recount();
        clients.by_address.extend(tcp_addresses(&client).map(|address| (address, id)));
        *clients.by_core.entry(core).or_default() += 1;
        clients.by_id.insert(id, client.clone());
        Some(client)
    }

    /// The highest id so far.
    pub fn last_id(&self) -> u64 {
        self.next_id.load(Ordering::Relaxed)
    }

    /// Gives later clients ids above `last`.
    pub fn skip_ids(&self, last: u64) {
        self.next_id.fetch_max(last, Ordering::Relaxed);
    }

    /// Removes a client that has gone.
    pub fn remove(&self, id: u64) {
        let mut clients = self.registry.lock();
        let Some(client) = clients.by_id.remove(&id) else { return };
        client.share.end();
        for address in tcp_addresses(&client) {
            clients.by_address.remove(&(address, id));
        }
        clients.by_core.entry(client.core()).and_modify(|count| *count -= 1);
        if clients.by_id.is_empty() {
            self.emptied.notify_one();
        }
    }

    /// For the stop.
    pub async fn until_empty(&self) {
        while !self.is_empty() {
            self.emptied.notified().await;
        }
    }

    /// Notes that another core serves a client from now on.
    pub fn move_to(&self, client: &ClientShared, core: usize) {
        let mut clients = self.registry.lock();
        let before = client.core.swap(core, Ordering::Relaxed);
        if clients.by_id.contains_key(&client.id) {
            clients.by_core.entry(before).and_modify(|count| *count -= 1);
            *clients.by_core.entry(core).or_default() += 1;
        }
    }

    /// How many are connected.
    #[must_use]
    pub fn len(&self) -> usize {
        self.registry.lock().by_id.len()
    }

    /// Whether no client is connected.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }

    /// All clients, except killed ones.
    #[must_use]
    pub fn all(&self) -> Vec<Arc<ClientShared>> {
        let stays = |client: &&Arc<ClientShared>| !client.close_asap.load(Ordering::Relaxed);
        self.registry.lock().by_id.values().filter(stays).cloned().collect()
    }

    /// The ids of the clients that are connected from or to `address`.
    pub fn ids_at(&self, address: SocketAddr) -> BTreeSet<u64> {
        self.registry.lock().by_address.range((address, 0)..=(address, u64::MAX)).map(|(_, id)| *id).collect()
    }

    /// The number of clients that a core serves.
    pub fn count_on(&self, core: usize) -> usize {
        self.registry.lock().by_core.get(&core).copied().unwrap_or(0)
    }

    /// The client with this id.
    #[must_use]
    pub fn get(&self, id: u64) -> Option<Arc<ClientShared>> {
        self.registry.lock().by_id.get(&id).cloned()
    }
}

fn tcp_addresses(client: &ClientShared) -> impl Iterator<Item = SocketAddr> {
    [&client.address.remote, &client.address.local].into_iter().filter_map(|address| match address {
        Address::Tcp(address) => Some(*address),
        Address::Unix(_) => None,
    })
}

/// A client from 127.0.0.1:50000 that has connected to core 1 at the time 1000.
#[cfg(test)]
pub(crate) fn test_client(id: u64) -> Arc<ClientShared> {
    let address = |text: &str| Address::Tcp(text.parse().expect("an address"));
    let address = PeerAddress { remote: address("127.0.0.1:50000"), local: address("127.0.0.1:6379") };
    Arc::new(ClientShared::new(id, address, 1, 1_000))
}
