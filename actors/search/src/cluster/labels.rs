//! TS.MRANGE and the other queries by labels in a cluster of several groups. Each slot's series are read at one moment.

use super::choice::Choice;
use super::claim::Claim;
use super::gathering::{Asked, ask_primary, gather};
use super::wire::{self, Response, Share, Slots};
use crate::access::{Access, Failure};
use crate::words::OwnedWords;
use simurgh_kernel::blocking;
use simurgh_node::Node;
use simurgh_node::client::Client;
use simurgh_node::client::deferred::{Conclusion, DeferredRead};
use simurgh_node::client::label_query::may_read;
use simurgh_protocol::{Args, CommandError, SlotSet};
use simurgh_storage::Shards;
use simurgh_storage::series::{LabelQuery, NOT_READABLE, Part, Selection};

/// The slots, the number of the database, and the client's choice.
type Question = (Share, usize, Choice);

/// Whether a client's query needs other groups.
#[must_use]
pub fn is_spread(client: &Client) -> bool {
    !client.rules.is_nested && client.node.slots.routes().is_some_and(|routes| !routes.assignment.map.is_unsharded())
}

async fn gather_parts(
    node: &Node,
    core: usize,
    (database, choice): (usize, Choice),
    words: &OwnedWords,
) -> Result<Vec<Part>, Failure> {
    if node.slots.routes().is_none_or(|routes| routes.assignment.is_cluster_down) {
        return Err(CommandError::ClusterDown.into());
    }
    let ask = |group, share: Share| -> Asked<'_, Part> {
        Box::pin(async move {
            let question = wire::encode(&(share, database, choice));
            let words = [vec![&question[..]], words.to_vec()].concat();
            Ok(wire::decode(&ask_primary(node, Some(core), group, ("TS._PART", &words)).await?)?)
        })
    };
    Ok(gather(node, SlotSet::all(), false, &ask).await?.ok_or(CommandError::ClusterDown)?)
}

/// Answers a query for all groups.
pub fn coordinate(client: &mut Client, args: &Args<'_>, query: LabelQuery) -> Result<(), CommandError> {
    let words = OwnedWords::new(Access::of(client, args).words(args));
    let (node, core, database) = (client.node.clone(), client.shared.core(), client.session.database);
    let choice = Choice::of(client);
    DeferredRead::start(client, async move {
        let parts = gather_parts(&node, core, (database, choice), &words).await;
        Box::new(move |client: &mut Client| {
            let parts = parts.map_err(|failure| failure.report(client))?;
            if !parts.iter().flat_map(Part::keys).all(may_read(client, &words.args())) {
                return Err(NOT_READABLE);
            }
            query.merge(parts, &mut client.reply);
            Ok(())
        }) as Conclusion
    });
    Ok(())
}

fn parse(args: &Args<'_>) -> Result<LabelQuery, CommandError> {
    match args.at(0) {
        b"ts.queryindex" => LabelQuery::queryindex(args),
        b"ts.mget" => LabelQuery::mget(args),
        b"ts.mrange" => LabelQuery::mrange(args, false),
        b"ts.mrevrange" => LabelQuery::mrange(args, true),
        _ => Err(CommandError::Syntax),
    }
}

/// `TS._PART question word...`: one group's part. All shards are held while its series are selected, so its slots stand still.
pub fn series_part(client: &mut Client, args: &Args<'_>, shards: &mut dyn Shards) -> Result<(), CommandError> {
    if let Some(outcome) = DeferredRead::conclude(client) {
        return outcome;
    }
    let (share, database, choice): Question =
        wire::decode(args.at(1)).map_err(|reason| CommandError::Owned(format!("ERR {reason}")))?;
    let (query, store) = (parse(&args.skip(2))?, client.node.store.clone());
    if database >= store.layout.databases {
        return Err(CommandError::DatabaseOutOfRange);
    }
    Access::check_peer(client, args, database, false)?;
    choice.adopt(client);
    let (slots, epoch) = (Claim::stake(&client.node, &share, false).slots, store.replication.epoch());
    let position = shards.last_position();
    let selection = client.with_context(shards, None, |cx| {
        cx.database = database;
        Selection::take(cx, &query, Some(&slots), &|_| true)
    });
    let is_long = selection.as_ref().is_ok_and(Selection::is_long);
    let compute = move || {
        wire::encode(&match selection.and_then(|selection| selection.compute(&query)) {
            Ok(part) => Response::Served(Slots(slots), Some(part)),
            Err(error) => Response::Failed(error.to_string()),
        })
    };
    DeferredRead::start(client, async move {
        let bytes = if is_long { blocking::run(compute).await } else { compute() };
        Box::new(move |client: &mut Client| {
            DeferredRead::hold_reply_of_epoch(client, epoch, position)?;
            client.reply.bulk(&bytes);
            Ok(())
        }) as Conclusion
    });
    Ok(())
}
