//! CLUSTER, ASKING, READONLY and READWRITE on a server with `cluster-enabled no`. Clients probe with them and match the error.

use crate::client::Client;
use simurgh_protocol::{Args, CommandError};
use simurgh_storage::Shards;

/// Any command of cluster mode.
pub fn disabled(_client: &mut Client, _args: &Args<'_>, _shards: &mut dyn Shards) -> Result<(), CommandError> {
    Err(CommandError::Text("ERR This instance has cluster support disabled"))
}
