//! The commands that an operator sends, to the right node or to any other.

use std::time::Duration;

use simurgh_cluster::group::cluster_id;
use simurgh_kernel::time;

use super::Mishaps;
use super::ledger::{TAGS, slot_of};
use crate::client::{SimClient, text, try_ask};
use crate::group::OUTAGE_MS_MAX;
use crate::options::Crash;
use crate::swarm::administration::choose;
use crate::tally;
use crate::world::node::host_and_port;

/// An order that takes longer may still take effect during the next steps.
const PATIENCE_MS: u64 = 2500;

/// Each entry is sent in order: `1` to one node, and `2` to another. `$1` and `$2` are their ids, and `$slot` has judged keys.
/// `1 STOP` stands for a stop of that node.
const SEQUENCES: &[&[&str]] = &[
    &["1 CLUSTER {RESET|RESET HARD|REPLICATE NO ONE|REPLICATE $2|FLUSHSLOTS}"],
    &["1 CLUSTER {FAILOVER|FAILOVER FORCE|FORGET $2|MEET $main}"],
    &["1 CLUSTER SETSLOT $slot {NODE $1|NODE $2|STABLE|IMPORTING $2|MIGRATING $2}"],
    &["1 CLUSTER {DELSLOTS $slot|ADDSLOTS $slot|DELSLOTSRANGE $owned}", "2 CLUSTER ADDSLOTS $slot"],
    &[
        "1 CLUSTER MIGRATESLOTS SLOTSRANGE {$slot $slot|$owned} NODE $2",
        "1 CLUSTER {INFO|CANCELSLOTMIGRATIONS|DELSLOTS $slot}",
    ],
    &["1 CLUSTER DELSLOTS $slot", "1 CLUSTER MIGRATESLOTS SLOTSRANGE $owned NODE $2"],
    // A reshard that forgets some keys or all, and may end halfway.
    &[
        "2 CLUSTER SETSLOT $slot IMPORTING $1",
        "1 CLUSTER SETSLOT $slot MIGRATING $2",
        "1 {PING|MIGRATE $address $key 0 1000}",
        "2 CLUSTER SETSLOT $slot {NODE $2|NODE $2|STABLE}",
        "1 CLUSTER SETSLOT $slot {NODE $2|STABLE}",
    ],
    // `redis-cli --cluster del-node`, and then `add-node`.
    &["2 CLUSTER FORGET $1", "1 CLUSTER RESET", "1 CLUSTER MEET $main", "1 CLUSTER REPLICATE $2"],
    &["1 STOP", "2 CLUSTER FORGET $1", "1 WAIT", "1 CLUSTER RESET"],
    // The target has the only copy of the slot's keys, and misses the whole migration.
    &[
        "2 CLUSTER SETSLOT $slot NODE $2",
        "1 STOP",
        "2 CLUSTER MIGRATESLOTS SLOTSRANGE $slot $slot NODE $1",
        "2 CLUSTER {INFO|CANCELSLOTMIGRATIONS}",
    ],
    &[
        "1 DEBUG SLOTMIGRATION PREVENT-PAUSE 1",
        "1 CLUSTER MIGRATESLOTS SLOTSRANGE $slot $slot NODE $2",
        "1 WAIT",
        "2 CLUSTER {INFO|FAILOVER|MIGRATION CANCEL ALL|SETSLOT $slot NODE $2}",
        "1 DEBUG SLOTMIGRATION PREVENT-PAUSE 0",
    ],
    &["1 SHUTDOWN {FAILOVER|NOW FAILOVER|SAFE|SAFE FORCE}"],
];

impl Mishaps {
    /// Sends a command, and returns its reply as text.
    pub(super) async fn order(&self, node: usize, command: &str) -> String {
        let reply = try_ask(&mut SimClient::of(node), command, PATIENCE_MS).await.map(|reply| text(&reply));
        let world = &self.nodes.world;
        world.note_event(&world.nodes[node], &format!("answers {command:.60} with {reply:.200?}"), None);
        reply.unwrap_or_default()
    }

    pub(super) async fn send_commands(&mut self) {
        let tag = *self.random.pick(&TAGS);
        let is_owner = |node: &usize| {
            let view = self.view(*node).filter(|view| view.shows_as_primary(view.own_id));
            view.is_some_and(|view| view.last_place.as_ref().is_some_and(|place| place.slots.contains(slot_of(tag))))
        };
        let owner = (0..self.count()).find(is_owner);
        let first = owner.filter(|_| self.random.chance(2)).unwrap_or_else(|| self.any_node());
        let second = (first + 1 + self.random.index(self.count() - 1)) % self.count();
        let mut ids = [first, second].map(|node| self.nodes.id_of(node));
        for step in *self.random.pick(SEQUENCES) {
            let (node, template) = (if step.starts_with('1') { first } else { second }, &step[2..]);
            for (id, node) in ids.iter_mut().zip([first, second]) {
                *id = self.view(node).map_or_else(|| id.clone(), |view| cluster_id(view.own_id.0));
            }
            match template {
                _ if self.is_cache && (template == "STOP" || template.starts_with("SHUTDOWN")) => return,
                "STOP" => {
                    self.nodes.crash(node, Crash::Kill, 2000);
                    time::sleep(Duration::from_millis(self.random.below(1800))).await;
                }
                "WAIT" => time::sleep(Duration::from_millis(2200)).await,
                _ => {
                    let command =
                        self.fill(template, tag, (first, second)).replace("$1", &ids[0]).replace("$2", &ids[1]);
                    if template.starts_with("SHUTDOWN") {
                        self.nodes.expect_stop(node, self.random.below(OUTAGE_MS_MAX));
                    }
                    let reply = self.order(node, &command).await;
                    if reply.contains("containing keys") || reply.contains("only copy") {
                        tally::reach("a command was refused because it would erase keys");
                    }
                }
            }
        }
    }

    /// A meeting names a node of the main cluster, so that no second one with several nodes and keys forms.
    fn fill(&mut self, template: &str, tag: &str, (first, second): (usize, usize)) -> String {
        let owned = self.view(first).and_then(|view| Some(view.last_place.as_ref()?.slots.clone())).unwrap_or_default();
        let owned: Vec<String> = owned.ranges().map(|(low, high)| format!("{low} {high}")).collect();
        let front = format!("{{{tag}}}");
        let key = self.ledger.kept.iter().find(|key| key.starts_with(front.as_bytes()));
        choose(template, &mut self.random)
            .replace("$slot", &slot_of(tag).to_string())
            .replace("$owned", &owned.join(" "))
            .replace("$main", &host_and_port(self.main_cluster().first().copied().or(Some(second))))
            .replace("$address", &host_and_port(Some(second)))
            .replace("$key", &key.map_or_else(|| front.clone(), |key| String::from_utf8_lossy(key).into_owned()))
    }
}
