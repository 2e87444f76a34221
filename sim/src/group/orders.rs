//! The commands of groups and clusters that an operator may send to any node at any time, also by mistake. None may cost a
//! committed write, so all judges stay in force. Those that need a certain state are in [`super::procedures`].

use std::sync::Arc;
use std::time::Duration;

use simurgh_kernel::{core, time};
use simurgh_protocol::resp::decode::Value;

use super::nodes::{SimGroup, name_of};
use super::secret;
use crate::client::SimClient;
use crate::features::Feature;
use crate::random::SeededRandom;
use crate::request::{self, Request};
use crate::swarm::administration::choose;
use crate::world::node::host_and_port;
use crate::{recording, tally};

/// Templates as in [`crate::swarm::administration`]. `$name`, `$id` and `$node` are those of one drawn node.
const OF_GROUPS: &[&str] = &[
    "GROUP {STATUS|HELP|FINISH-UPGRADE|RECOVER|CREATE|REMOVE nobody}",
    "SENTINEL {MASTER|REPLICAS|SENTINELS|CKQUORUM|GET-MASTER-ADDR-BY-NAME} mymaster",
    "{GROUP SWITCHOVER $name|FAILOVER TO $node|FAILOVER ABORT|REPLICAOF $node|REPLICAOF NO ONE}",
];

/// No judged key is in slot 1.
const OF_CLUSTERS: &[&str] = &[
    "CLUSTER {INFO|NODES|SLOTS|SHARDS|LINKS|OVERVIEW|INVENTORY|MYID|MYSHARDID|HELP}",
    "CLUSTER {REPLICAS|SLAVES|COUNT-FAILURE-REPORTS} $id",
    "CLUSTER {KEYSLOT a|COUNTKEYSINSLOT 3300|GETKEYSINSLOT 3300 9|SLOT-STATS SLOTSRANGE 3299 3301}",
    "CLUSTER {BUMPEPOCH|SAVECONFIG|SET-CONFIG-EPOCH 9|MEET $node|ADDSLOTS 3300|FLUSHSLOT 1|SETSLOT 1 STABLE}",
    "CLUSTER {GETSLOTMIGRATIONS|MIGRATION STATUS ALL|CANCELSLOTMIGRATIONS}",
    "{CLUSTER FAILOVER|CLUSTER FAILOVER FORCE|CLUSTERSCAN 0}",
];

/// Only the source of a migration sends the first. The second needs a lost majority, so only the scenario `mishaps` has it.
const SENT_ELSEWHERE: [&str; 2] = ["cluster|syncslots", "cluster|recover"];

/// Counts the command as one that a node of a group has carried out, unless the reply is an error.
pub fn note_reply(request: &Request, reply: &Value) {
    if let Some(spec) = request::spec(request).filter(|_| !matches!(reply, Value::Error(_))) {
        tally::used(&format!("order:{}", spec.name));
    }
}

/// The commands of groups and clusters that no node of a group has carried out.
pub fn missing(sum: &tally::TimelineTally) -> Vec<String> {
    let is_order = |name: &&str| ["cluster|", "group|", "sentinel"].iter().any(|start| name.starts_with(start));
    let names = request::rows().map(|spec| spec.name).filter(is_order).filter(|name| !SENT_ELSEWHERE.contains(name));
    names.map(|name| format!("order:{name}")).filter(|name| !sum.used.contains_key(name)).collect()
}

/// Sends a few orders during the step of this number, each on its own connection.
pub fn give(group: &Arc<SimGroup>, step: usize) {
    let options = &group.world.options;
    if !options.adds(Feature::Orders) {
        return;
    }
    let mut random = SeededRandom::of(options.seed, &format!("orders of step {step}"));
    if step == 0 && random.chance(2) {
        core::spawn(recording::named("operator", 1, secret::change(group.clone())));
    }
    let templates = if options.has_cluster_mode() { [OF_GROUPS, OF_CLUSTERS].concat() } else { OF_GROUPS.to_vec() };
    for template in templates {
        let named = random.index(options.nodes);
        let order = choose(template, &mut random)
            .replace("$name", &name_of(named))
            .replace("$id", &group.id_of(named))
            .replace("$node", &host_and_port(Some(named)));
        let mut client = SimClient::of(random.index(options.nodes));
        let delay = Duration::from_millis(random.below(300));
        core::spawn(recording::named("operator", 0, async move {
            time::sleep(delay).await;
            let request = [request::parse(&order)];
            if let Some(replies) = client.try_pipeline(&request, Duration::from_secs(2)).await {
                Feature::Orders.note();
                note_reply(&request[0], &replies[0]);
            }
        }));
    }
}
