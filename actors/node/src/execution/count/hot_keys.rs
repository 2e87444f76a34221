//! Charges a finished command to its keys while HOTKEYS is tracking.

use crate::client::Client;
use crate::execution::request_size::encoded_bytes;
use simurgh_kernel::time;
use simurgh_protocol::Args;
use simurgh_protocol::command::{Command, Origin, each_key};
use simurgh_storage::Layout;
use simurgh_store::stats::hot_keys::HotKeySession;

/// As in Redis, a transaction counts by its commands, and a script as a whole for its declared keys.
#[inline(never)]
pub(crate) fn note_hot_keys(client: &mut Client, command: Command, args: &Args<'_>, reply_bytes: u64, nanos: u64) {
    let Some(session) = &client.session.identity.hot_keys else { return };
    let is_counted = command.spec().has_keys() && client.origin() != Origin::Script;
    if !session.is_running(&client.node.configuration) || !is_counted {
        return;
    }
    let bytes = encoded_bytes(args) as u64 + reply_bytes;
    session.all_nanos.add(nanos);
    session.all_bytes.add(bytes);
    if client.random.below(session.options.ratio as usize) == 0 {
        let began = time::ticks();
        charge_keys(client.node.store.layout(), client.session.database, session, (command, args), bytes, nanos);
        // The next command's time begins here.
        client.batch.ticks = time::ticks();
        session.overhead_ns.add(time::ticks_to_ns(began, client.batch.ticks));
    }
}

/// The keys of one command get equal shares.
fn charge_keys(
    layout: &Layout,
    database: usize,
    session: &HotKeySession,
    (command, args): (Command, &Args<'_>),
    bytes: u64,
    nanos: u64,
) {
    let mut keys = 0;
    let _ = each_key(command.spec(), args, |_| keys += 1);
    let _ = each_key(command.spec(), args, |key| {
        let name = args.at(key.index);
        let hash = layout.hasher.key(name).hash;
        if session.options.tracks_cpu {
            session.by_nanos.add(hash, database, name, nanos / keys);
        }
        if session.options.tracks_net {
            session.by_bytes.add(hash, database, name, bytes / keys);
            session.sampled_bytes.add(bytes / keys);
        }
    });
}
