//! FUNCTION with `cluster-shared-functions yes`. A change is tried on a copy and goes into the map, which every primary follows.
//!
//! Cluster clients send such a command to all primaries, so repeating one succeeds.

use super::{map_of, view};
use crate::group::order_with_reply;
use crate::order_reply::OrderReply;
use simurgh_cluster::group::{MapChange, Order, SharedTexts};
use simurgh_node::client::Client;
use simurgh_protocol::CommandError;
use simurgh_protocol::config::ConfigKey;
use simurgh_script_registry::functions::{Collision, Libraries, LoadRules, register};

pub fn is_on(client: &Client) -> bool {
    let live = client.live();
    live.config.cluster.is_some()
        && live.settings.on(ConfigKey::ClusterSharedFunctions)
        && !client.session.rules.is_relayed
}

fn share(client: &mut Client, changes: SharedTexts, reply: OrderReply) -> Result<(), CommandError> {
    order_with_reply(client, Order::Change(vec![MapChange::SetLibraries(changes)]), reply)
}

pub fn load(client: &mut Client, source: &[u8], collision: Collision, rules: LoadRules) -> Result<(), CommandError> {
    let (node, mut copy) = (client.node.clone(), client.node.scripting().libraries().clone());
    let collision = if copy.all().any(|library| *library.source == *source) { Collision::Replace } else { collision };
    let mut library = copy.read(node.scripting(), source, collision).map_err(|error| error.reply())?;
    library.functions = register(node.scripting(), &library, rules).map_err(|error| error.reply())?;
    let name = library.name.as_bytes().to_vec();
    copy.add(library, collision).map_err(|error| error.reply())?;
    share(client, [(name.clone(), Some(source.to_vec()))].into(), OrderReply::Text(name))
}

pub(crate) fn delete(client: &mut Client, name: &[u8]) -> Result<(), CommandError> {
    if !map_of(&*view(client)?)?.libraries.contains_key(name) {
        client.node.scripting().libraries().clone().delete(name).map_err(|error| error.reply())?;
    }
    share(client, [(name.to_vec(), None)].into(), OrderReply::Ok)
}

/// Makes `wanted` the libraries of all groups.
pub fn replace(client: &mut Client, wanted: &Libraries) -> Result<(), CommandError> {
    let mut changes: SharedTexts = map_of(&*view(client)?)?.libraries.keys().map(|name| (name.clone(), None)).collect();
    changes.extend(client.node.scripting().libraries().all().map(|library| (library.name.as_bytes().to_vec(), None)));
    changes.extend(wanted.all().map(|library| (library.name.as_bytes().to_vec(), Some(library.source.to_vec()))));
    share(client, changes, OrderReply::Ok)
}
