//! The operator who does what GROUP STATUS and the errors advise, until all nodes are one whole cluster.

use std::sync::Arc;
use std::time::Duration;

use simurgh_cluster::group::{GroupView, cluster_id};
use simurgh_kernel::time;

use super::Mishaps;
use crate::tally;
use crate::world::Finding;
use crate::world::node::host_and_port;

const ROUNDS: usize = 60;
const PAUSE: Duration = Duration::from_millis(500);
/// The operator accepts a loss only once the nodes have had so many rounds to mend themselves.
const PATIENT_ROUNDS: usize = 8;

impl Mishaps {
    /// Returns false after a finding.
    pub(super) async fn repair(&mut self) -> bool {
        for round in 1..=ROUNDS {
            let views: Option<Vec<_>> = (0..self.count()).map(|node| self.view(node)).collect();
            if let Some(views) = views {
                if self.nodes.is_whole() && views.iter().all(|view| view.nodes.len() + view.others.len() == views.len())
                {
                    return true;
                }
                self.mend(&views, round.is_multiple_of(PATIENT_ROUNDS)).await;
            }
            time::sleep(PAUSE).await;
        }
        let views: Vec<_> = (0..self.count()).map(|node| self.view(node).map(|view| view.describe())).collect();
        self.nodes.world.find(Finding::Stuck, format!("K2: the advice does not lead to a whole cluster: {views:?}"));
        false
    }

    pub(super) async fn recover(&self, node: usize) {
        if self.order(node, "CLUSTER RECOVER").await == "OK" {
            tally::reach("an operator recovered a cluster without its majority");
        }
    }

    async fn mend(&mut self, views: &[Arc<GroupView>], accepts_loss: bool) {
        let fellows = self.main_cluster();
        let index_at = |node: &&usize| views[**node].last_place.as_ref().map(|place| place.map_index);
        let informed = fellows.iter().filter(|node| views[**node].hears_majority()).max_by_key(index_at);
        for (node, view) in views.iter().enumerate() {
            let advice = view.describe();
            if advice.contains("GROUP RECOVER FORCE") && self.order(node, "GROUP RECOVER FORCE").await == "OK" {
                tally::reach("a removed node was brought back with its keys");
            } else if advice.contains("CLUSTER RESET") {
                self.order(node, "CLUSTER RESET").await;
            }
        }
        let Some((&main, map)) = informed.and_then(|main| Some((main, views[*main].map.as_ref()?))) else {
            if let Some(newest) = fellows.iter().max_by_key(index_at).filter(|_| accepts_loss) {
                self.recover(*newest).await;
            }
            return;
        };
        for (node, view) in views.iter().enumerate().filter(|(node, _)| !fellows.contains(node)) {
            let Some(own) = view.map.as_ref().filter(|own| own.id != map.id) else { continue };
            // A node that was reset or recovered has left its former id behind.
            if let Some((ghost, _)) =
                map.nodes.iter().find(|(id, entry)| entry.name == view.own_name && **id != view.own_id)
            {
                for fellow in &fellows {
                    self.order(*fellow, &format!("CLUSTER FORGET {}", cluster_id(ghost.0))).await;
                }
            }
            for (first, last) in own.assigned_slots().intersection(&map.assigned_slots()).ranges() {
                self.order(node, &format!("CLUSTER DELSLOTSRANGE {first} {last}")).await;
            }
            self.order(node, &format!("CLUSTER MEET {}", host_and_port(Some(main)))).await;
        }
        if accepts_loss {
            self.take_over(views, &fellows).await;
        }
    }

    async fn take_over(&mut self, views: &[Arc<GroupView>], fellows: &[usize]) {
        for node in fellows.iter().copied().filter(|node| views[*node].describe().contains("TAKEOVER")) {
            let peers = fellows.iter().filter(|other| views[**other].id == views[node].id);
            if peers.max_by_key(|other| views[**other].data_end) == Some(&node) {
                self.ledger.accept_copy_of(node);
                self.order(node, "CLUSTER FAILOVER TAKEOVER").await;
            }
        }
    }
}
