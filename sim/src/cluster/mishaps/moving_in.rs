//! All nodes start from folders as Redis leaves them: with `dump.rdb` and `nodes.conf`, and without `cluster/state`.

use simurgh_cluster::group::cluster_id;
use simurgh_protocol::config::ConfigKey;

use super::Mishaps;
use crate::group::OUTAGE_MS_MAX;
use crate::options::Crash;
use crate::{settings, tally};

const SNAPSHOT_FILE: &str = "dump.rdb";
const NODES_FILE: &str = "nodes.conf";

impl Mishaps {
    pub(super) async fn move_in(&mut self) {
        if !self.is_calm().await {
            return;
        }
        let mut folders = Vec::new();
        for node in 0..self.count() {
            let Some(files) = self.files_as_redis_has_them(node).await else { return };
            folders.push(files);
        }
        let usual: Vec<_> = self.nodes.state().nodes.iter().map(|node| node.settings.clone()).collect();
        for (node, files) in folders.iter().enumerate() {
            settings::set(&mut self.nodes.state().nodes[node].settings, ConfigKey::GroupPeers, "");
            settings::set(&mut self.nodes.state().nodes[node].settings, ConfigKey::ClusterGroups, "1");
            self.nodes.crash(node, Crash::Wipe, self.random.below(OUTAGE_MS_MAX));
            files.iter().for_each(|(path, bytes)| self.nodes.world.nodes[node].platter.put(path, bytes));
        }
        if self.nodes.until_whole().await {
            tally::reach("a cluster formed from the files of Redis");
        }
        // A node that loses its folder later finds the others by `group-peers`.
        self.nodes.state().nodes.iter_mut().zip(usual).for_each(|(node, settings)| node.settings = settings);
    }

    async fn files_as_redis_has_them(&self, node: usize) -> Option<[(&'static str, Vec<u8>); 2]> {
        let (id, lines) = (cluster_id(self.view(node)?.own_id.0), self.order(node, "CLUSTER NODES").await);
        let is_saved = lines.contains(&id) && self.order(node, "SAVE").await == "OK";
        let snapshot = self.nodes.world.nodes[node].platter.get(SNAPSHOT_FILE).filter(|_| is_saved)?;
        Some([
            (SNAPSHOT_FILE, snapshot),
            (NODES_FILE, format!("{lines}vars currentEpoch 1 lastVoteEpoch 0\n").into_bytes()),
        ])
    }
}
