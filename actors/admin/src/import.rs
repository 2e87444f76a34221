//! Import mode (`import-mode`, CLIENT IMPORT-SOURCE): a tool replays another server's changes with a delay. If a key
//! expired or was evicted here in between, the two servers would diverge.
//!
//! So active expiry and eviction stop, and an expiry time in the past is stored. The source client sees expired keys.
//! Other clients do not, and remove one only by writing to it.
//!
//! A tool that is killed cannot end the mode. So the mode is *transient* if a client sets it after CLIENT CAPA
//! TRANSIENT-IMPORT: it ends once no such client and no import source is connected. Any other CONFIG SET of the mode lasts.

use crate::config::put_in_force;
use crate::options::on_or_off;
use simurgh_node::Node;
use simurgh_node::client::Client;
use simurgh_protocol::{Args, CommandError};
use simurgh_storage::Shards;
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;

/// CLIENT IMPORT-SOURCE (ON | OFF).
pub fn import_source(client: &mut Client, args: &Args<'_>, _shards: &mut dyn Shards) -> Result<(), CommandError> {
    if !args.is(2, "OFF") && !client.live().config.import_mode {
        return Err(CommandError::Text("ERR Server is not in import mode"));
    }
    client.shared.is_import_source.store(on_or_off(args.at(2))?, Relaxed);
    client.choose_expiry();
    client.reply.ok();
    Ok(())
}

/// The client's CONFIG SET has named `import-mode`. The caller holds `Configuration::changing`.
pub(crate) fn note_mode_set_by(client: &Client) {
    let is_on = client.node.configuration().current().config.import_mode;
    client.node.set_transient_import(is_on && client.shared.wants_transient_import.load(Relaxed));
}

/// Ends a transient import mode whose tool is gone.
pub async fn end_if_abandoned(node: &Arc<Node>) {
    if !is_abandoned(node) {
        return;
    }
    let all = node.store().shards().suspend().await;
    let _alone = node.configuration().changing.lock();
    if !is_abandoned(node) {
        return;
    }
    node.set_transient_import(false);
    let change = node.configuration().current().settings.change(&[b"import-mode", b"no"], true);
    match change.and_then(|change| put_in_force(node, &all, change)) {
        Ok(()) => tracing::warn!("import-mode has ended, because its tool is gone. The data may be incomplete"),
        Err(error) => tracing::warn!("import-mode stays on, although its tool is gone: {error}"),
    }
}

fn is_abandoned(node: &Node) -> bool {
    // The pause of an upgrade takes all connections away, although their clients are still there.
    if !node.has_transient_import() || node.store().pause().is_active() {
        return false;
    }
    let clients = node.clients().all();
    !clients.iter().any(|client| client.wants_transient_import.load(Relaxed) || client.is_import_source.load(Relaxed))
}
