//! The commands that find time series by their labels. They need the user and all shards, so they are no data commands.

use simurgh_node::client::Client;
use simurgh_node::client::label_query::run_label_query;
use simurgh_protocol::{Args, CommandError};
use simurgh_storage::Shards;
use simurgh_storage::series::LabelQuery;

/// TS.QUERYINDEX.
pub fn queryindex(client: &mut Client, args: &Args<'_>, shards: &mut dyn Shards) -> Result<(), CommandError> {
    run_label_query(client, args, shards, LabelQuery::queryindex(args)?)
}

/// TS.MGET.
pub fn mget(client: &mut Client, args: &Args<'_>, shards: &mut dyn Shards) -> Result<(), CommandError> {
    run_label_query(client, args, shards, LabelQuery::mget(args)?)
}

/// TS.MRANGE.
pub fn mrange(client: &mut Client, args: &Args<'_>, shards: &mut dyn Shards) -> Result<(), CommandError> {
    run_label_query(client, args, shards, LabelQuery::mrange(args, false)?)
}

/// TS.MREVRANGE.
pub fn mrevrange(client: &mut Client, args: &Args<'_>, shards: &mut dyn Shards) -> Result<(), CommandError> {
    run_label_query(client, args, shards, LabelQuery::mrange(args, true)?)
}
