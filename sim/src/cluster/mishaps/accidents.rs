//! What happens to the nodes. A disk or the memory of a cache is lost only while another node of the group has the same keys.

use std::time::Duration;

use simurgh_cluster::group::STATE_FILE;
use simurgh_kernel::time;
use simurgh_protocol::config::GroupDurability;

use super::Mishaps;
use crate::audit::files_of;
use crate::group::OUTAGE_MS_MAX;
use crate::options::Crash;
use crate::tally;

/// Longer than an operator needs to notice, and to send a few commands.
const LONG_OUTAGE_MS: u64 = 6000;

impl Mishaps {
    pub(super) async fn meet_accident(&mut self) {
        let node = self.any_node();
        match self.random.below(11) {
            0..3 => self.lose_data(node).await,
            3 | 4 => self.start_from_copies().await,
            10 => self.move_in().await,
            _ if self.is_cache => self.lose_data(node).await,
            5 => self.lose_majority(node).await,
            6 => {
                self.faults.isolate(node);
                self.was_parted = true;
            }
            7 => self.faults.stop(node),
            8 => self.nodes.crash(node, Crash::Kill, LONG_OUTAGE_MS),
            _ => self.faults.crash(node),
        }
    }

    /// Whether the cluster is whole and at rest, and stays so for a moment.
    pub(super) async fn is_calm(&mut self) -> bool {
        let was_parted = std::mem::take(&mut self.was_parted);
        let index = |node| self.view(node).map(|view| view.map_index);
        let is_at_rest = || {
            let map = self.view(0).and_then(|view| view.map.clone());
            let is_moving = map.is_none_or(|map| map.running_migrations().next().is_some());
            self.nodes.is_whole() && !is_moving && (1..self.count()).all(|node| index(node) == index(0))
        };
        let before = is_at_rest().then(|| index(0));
        self.faults.heal();
        // The views show a partition only after a timeout.
        let wait_ms = if was_parted { 2000 } else { 300 };
        time::sleep(Duration::from_millis(wait_ms)).await;
        is_at_rest() && before == Some(index(0))
    }

    /// The node returns with an empty folder, or with only its state file.
    async fn lose_data(&mut self, node: usize) {
        let has_twin = |this: &Self| this.view(node).is_some_and(|view| view.nodes.len() > 1);
        if !self.is_calm().await || !has_twin(self) {
            return;
        }
        let platter = &self.nodes.world.nodes[node].platter;
        let state = platter.get(STATE_FILE).filter(|_| self.random.chance(2));
        let down_ms = self.random.below(OUTAGE_MS_MAX);
        if self.is_cache && self.random.chance(2) {
            self.nodes.crash(node, Crash::Kill, down_ms);
        } else {
            self.nodes.crash(node, Crash::Wipe, down_ms);
            state.iter().for_each(|state| platter.put(STATE_FILE, state));
        }
        self.nodes.until_whole().await;
    }

    /// The folders are copied one after the other, while keys are written and the map may change. Later all nodes start from them.
    async fn start_from_copies(&mut self) {
        if !self.is_calm().await {
            return;
        }
        let kept = if self.is_cache { Default::default() } else { self.ledger.kept.clone() };
        let mut copies = Vec::new();
        for node in 0..self.count() {
            copies.push(files_of(&self.nodes.world.nodes[node].platter));
            if self.random.chance(2) {
                self.order(node, &format!("ACL SETUSER app reset on ~{}", self.ledger.kept.len())).await;
            }
            self.ledger.write(3, self.is_cache).await;
            time::sleep(Duration::from_millis(self.random.below(1200))).await;
        }
        for (node, files) in copies.iter().enumerate() {
            self.nodes.crash(node, Crash::Wipe, self.random.below(OUTAGE_MS_MAX));
            files.iter().for_each(|(path, bytes)| self.nodes.world.nodes[node].platter.put(path, bytes));
        }
        self.ledger.kept = kept;
        tally::reach("a cluster started from copies of its folders");
        if self.nodes.world.options.group_durability() != GroupDurability::Quorum {
            self.nodes.until_whole().await;
        } else {
            time::sleep(Duration::from_millis(OUTAGE_MS_MAX)).await;
            self.repair().await;
        }
    }

    /// Most nodes stay away while the operator goes on without them, and then return.
    async fn lose_majority(&mut self, survivor: usize) {
        if !self.is_calm().await {
            return;
        }
        for node in (0..self.count()).filter(|node| *node != survivor && !self.random.chance(4)).collect::<Vec<_>>() {
            self.nodes.crash(node, Crash::Power, LONG_OUTAGE_MS);
        }
        time::sleep(Duration::from_millis(1500)).await;
        if self.random.chance(2) {
            self.recover(survivor).await;
        } else {
            self.ledger.accept_copy_of(survivor);
            self.order(survivor, "CLUSTER FAILOVER TAKEOVER").await;
        }
    }
}
