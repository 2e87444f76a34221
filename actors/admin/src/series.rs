//! The commands that find time series by their labels. They need the user and all shards, so they are no data commands.

use simurgh_node::client::Client;
use simurgh_node::client::deferred::DeferredRead;
use simurgh_node::client::label_query::run_label_query;
use simurgh_protocol::{Args, CommandError};
use simurgh_queries::labels;
use simurgh_storage::Shards;
use simurgh_storage::series::LabelQuery;

pub use simurgh_queries::labels::series_part as part;

fn run(client: &mut Client, args: &Args<'_>, shards: &mut dyn Shards, query: LabelQuery) -> Result<(), CommandError> {
    match DeferredRead::conclude(client) {
        Some(outcome) => outcome,
        None if labels::is_spread(client) => labels::coordinate(client, args, query),
        None => run_label_query(client, args, shards, query),
    }
}

/// TS.QUERYINDEX.
pub fn queryindex(client: &mut Client, args: &Args<'_>, shards: &mut dyn Shards) -> Result<(), CommandError> {
    run(client, args, shards, LabelQuery::queryindex(args)?)
}

/// TS.QUERYLABELS.
pub fn querylabels(client: &mut Client, args: &Args<'_>, shards: &mut dyn Shards) -> Result<(), CommandError> {
    run(client, args, shards, LabelQuery::querylabels(args)?)
}

/// TS.MGET.
pub fn mget(client: &mut Client, args: &Args<'_>, shards: &mut dyn Shards) -> Result<(), CommandError> {
    run(client, args, shards, LabelQuery::mget(args)?)
}

/// TS.MRANGE.
pub fn mrange(client: &mut Client, args: &Args<'_>, shards: &mut dyn Shards) -> Result<(), CommandError> {
    run(client, args, shards, LabelQuery::mrange(args, false)?)
}

/// TS.MREVRANGE.
pub fn mrevrange(client: &mut Client, args: &Args<'_>, shards: &mut dyn Shards) -> Result<(), CommandError> {
    run(client, args, shards, LabelQuery::mrange(args, true)?)
}
