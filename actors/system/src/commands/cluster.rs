//! CLUSTER, ASKING, READONLY and READWRITE on a server with `cluster-enabled no`. Clients probe with them and match the error.

use crate::client::Client;
use simurgh_protocol::{Args, CommandError};
use simurgh_storage::Shards;
use std::sync::atomic::Ordering::Relaxed;

const DISABLED: CommandError = CommandError::Text("ERR This instance has cluster support disabled");

/// Any command of cluster mode.
pub fn disabled(_client: &mut Client, _args: &Args<'_>, _shards: &mut dyn Shards) -> Result<(), CommandError> {
    Err(DISABLED)
}

/// READONLY: a replica serves this client's reads instead of redirecting them.
pub fn readonly(client: &mut Client, _args: &Args<'_>, _shards: &mut dyn Shards) -> Result<(), CommandError> {
    set_read_only(client, true)
}

/// READWRITE: undoes READONLY.
pub fn readwrite(client: &mut Client, _args: &Args<'_>, _shards: &mut dyn Shards) -> Result<(), CommandError> {
    set_read_only(client, false)
}

/// The reply is Valkey's after CLIENT CAPA REDIRECT, and Redis's before. The mode is kept in both cases, because Valkey takes
/// the two commands in either order.
fn set_read_only(client: &mut Client, is_read_only: bool) -> Result<(), CommandError> {
    client.shared.is_read_only.store(is_read_only, Relaxed);
    if !client.shared.may_redirect.load(Relaxed) {
        return Err(DISABLED);
    }
    client.reply.ok();
    Ok(())
}
