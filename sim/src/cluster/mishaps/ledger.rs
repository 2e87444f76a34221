//! The keys that the cluster has acknowledged, and that no command has given up. Each is written once.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use simurgh_kernel::time;
use simurgh_protocol::HashSlot;

use crate::audit::Contents;
use crate::client::{SimClient, redirected_to, text, try_ask};
use crate::group::SimGroup;
use crate::world::Finding;

/// Their slots lie in all shares of up to four groups.
pub const TAGS: [&str; 5] = ["b", "c", "d", "a", "g"];
const DATABASES: [u64; 2] = [0, 3];
const WRITE_PATIENCE_MS: u64 = 400;
/// A node may be down or loading for a while after the last step.
const LOOKS: usize = 200;

pub type Keys = BTreeSet<Vec<u8>>;

pub fn slot_of(tag: &str) -> HashSlot {
    HashSlot::of_key(tag.as_bytes())
}

pub struct Ledger {
    nodes: Arc<SimGroup>,
    pub kept: Keys,
    written: usize,
}

impl Ledger {
    pub fn new(nodes: Arc<SimGroup>) -> Self {
        Self { nodes, kept: Keys::new(), written: 0 }
    }

    /// `None` while the node is down, loads, or is at work.
    pub fn keys_at(&self, node: usize) -> Option<Keys> {
        Some(Contents::read(&*self.nodes.world.nodes[node].server()?)?.1.keys())
    }

    /// Tries to write so many new keys. A cache promises nothing, so there a key counts once its whole group has it.
    pub async fn write(&mut self, count: usize, is_cache: bool) {
        for _ in 0..count {
            self.written += 1;
            let key = format!("{{{}}}{}", TAGS[self.written % TAGS.len()], self.written);
            let Some(node) = self.set(&key, is_cache).await else { continue };
            if !is_cache || self.is_in_whole_group(key.as_bytes(), node).await {
                self.nodes.world.trace.note("ledger", format_args!("node {node} has acknowledged {key}"));
                self.kept.insert(key.into_bytes());
            }
        }
    }

    /// Returns the node that has acknowledged the key.
    async fn set(&self, key: &str, is_cache: bool) -> Option<usize> {
        let mut node = self.written % self.nodes.world.nodes.len();
        let mut request = format!("SET {key} 1");
        for _ in 0..3 {
            let client = SimClient::of(node).in_database(DATABASES[self.written % DATABASES.len()]);
            let mut client = if is_cache { client } else { self.nodes.world.with_quorum(client) };
            let reply = try_ask(&mut client, &request, WRITE_PATIENCE_MS).await?;
            if text(&reply) == "OK" {
                return Some(node);
            }
            let asked = redirected_to("ASK", &reply);
            request = format!("{}SET {key} 1", if asked.is_some() { "ASKING;" } else { "" });
            node = asked.or(redirected_to("MOVED", &reply))?;
        }
        None
    }

    async fn is_in_whole_group(&self, key: &[u8], primary: usize) -> bool {
        time::sleep(Duration::from_millis(100)).await;
        let views: Vec<_> = self.nodes.state().nodes.iter().map(|node| node.view.clone()).collect();
        let Some(own) = &views[primary] else { return false };
        let has_key = |node: &usize| {
            views[*node].as_ref().is_some_and(|view| view.id == own.id)
                && self.keys_at(*node).is_some_and(|keys| keys.contains(key))
        };
        own.shows_as_primary(own.own_id) && (0..views.len()).filter(has_key).count() == own.nodes.len()
    }

    /// A command is about to make the node's copy that of its group. What no node of another group has either is given up.
    pub fn accept_copy_of(&mut self, node: usize) {
        let views: Vec<_> = self.nodes.state().nodes.iter().map(|node| node.view.clone()).collect();
        let group_of = |node: usize| Some(views[node].as_ref()?.last_place.as_ref()?.group);
        let is_other_primary = |other: usize| {
            group_of(other) != group_of(node)
                && views[other].as_ref().is_some_and(|view| view.takes_writes && view.shows_as_primary(view.own_id))
        };
        let holders = (0..views.len()).filter(|other| *other == node || is_other_primary(*other));
        let safe: Keys = holders.filter_map(|holder| self.keys_at(holder)).flatten().collect();
        self.kept.retain(|key| safe.contains(key));
    }

    /// Returns false, with a finding that begins with `what`, unless the nodes that `count` have all keys.
    pub async fn judge(&self, what: &str, counts: impl Fn(usize) -> bool) -> bool {
        for _ in 0..LOOKS {
            let held: Option<Vec<Keys>> = (0..self.nodes.world.nodes.len()).map(|node| self.keys_at(node)).collect();
            if let Some(held) = held {
                let is_held =
                    |key: &&Vec<u8>| held.iter().enumerate().any(|(node, keys)| counts(node) && keys.contains(*key));
                let Some(lost) = self.kept.iter().find(|key| !is_held(key)) else { return true };
                self.nodes.find(format!("{what} the key {}", lost.escape_ascii()));
                return false;
            }
            time::sleep(Duration::from_millis(50)).await;
        }
        self.nodes.world.find(Finding::Stuck, "a node does not start again".to_owned());
        false
    }
}
