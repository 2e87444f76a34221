//! ROLE, REPLICAOF and FAILOVER on a primary without replicas.

use crate::client::Client;
use simurgh_protocol::number::parse_i64;
use simurgh_protocol::{Args, CommandError};
use simurgh_storage::Shards;

/// ROLE.
pub fn role(client: &mut Client, _args: &Args<'_>, _shards: &mut dyn Shards) -> Result<(), CommandError> {
    client.reply.array(3);
    client.reply.bulk(b"master");
    client.reply.integer(0);
    client.reply.array(0);
    Ok(())
}

/// REPLICAOF host port | NO ONE.
pub fn replicaof(client: &mut Client, args: &Args<'_>, _shards: &mut dyn Shards) -> Result<(), CommandError> {
    if args.is(1, "NO") && args.is(2, "ONE") {
        client.reply.ok();
        return Ok(());
    }
    Err(CommandError::Text(match parse_i64(args.at(2)) {
        Some(0..=65535) => "ERR replication is not built yet; copy the primary's data with redis-cli --rdb dump.rdb",
        _ => "ERR Invalid master port",
    }))
}

/// FAILOVER \[TO host port \[FORCE\]\] \[ABORT\] \[TIMEOUT milliseconds\].
pub fn failover(_client: &mut Client, args: &Args<'_>, _shards: &mut dyn Shards) -> Result<(), CommandError> {
    if args.len() == 2 && args.is(1, "ABORT") {
        return Err(CommandError::Text("ERR No failover in progress."));
    }
    // Each option may stand once, and its last value is a number.
    let mut unused = vec![("TIMEOUT", 1), ("TO", 2), ("FORCE", 0)];
    let mut at = 1;
    while at < args.len() {
        let found = unused.iter().position(|(name, values)| args.is(at, name) && at + values < args.len());
        let (name, values) = unused.swap_remove(found.ok_or(CommandError::Syntax)?);
        if values > 0 {
            let number = parse_i64(args.at(at + values)).ok_or(CommandError::NotAnInteger)?;
            if name == "TIMEOUT" && number <= 0 {
                return Err(CommandError::Text("ERR FAILOVER timeout must be greater than 0"));
            }
        }
        at += 1 + values;
    }
    Err(CommandError::Text("ERR FAILOVER requires connected replicas."))
}
