//! TS.MRANGE and the other queries by labels in a cluster of several groups. Each slot's series are read at one moment.

use super::choice::Choice;
use super::claim::Claim;
use super::gathering::{Asked, ask_for_part, gather};
use super::part::send_part;
use super::wire::{self, Response, Share, Slots};
use crate::access::{Access, Failure};
use crate::quota::{Quota, offer};
use crate::settings;
use crate::words::OwnedWords;
use simurgh_kernel::blocking;
use simurgh_node::Node;
use simurgh_node::client::Client;
use simurgh_node::client::deferred::{Conclusion, DeferredRead};
use simurgh_node::client::label_query::{ReadCheck, can_answer_alone, on_worker};
use simurgh_node::execution::admit::routing::check_encryption;
use simurgh_node::readers::ReadWork;
use simurgh_protocol::{Args, CommandError, Reply};
use simurgh_storage::series::{LabelQuery, NOT_READABLE, Part, Selection, TOO_MANY_VALUES};
use simurgh_storage::{Shards, effort};
use std::collections::BTreeSet;
use std::sync::Arc;

/// The option, right after the range, that lets a group reduce its samples.
const REDUCED: &[u8] = b"_REDUCED";
const REDUCED_AT: usize = 3;

/// The slots, the number of the database, the client's choice, and the memory that the part is offered.
type Question = (Share, usize, Choice, Option<usize>);

/// Whether a client's query needs other nodes.
#[must_use]
pub fn is_spread(client: &Client) -> bool {
    !client.session.rules.is_nested && client.node.slots().routes().is_some() && !can_answer_alone(client)
}

/// A client's query on its way through the groups.
struct Coordinator {
    node: Arc<Node>,
    core: usize,
    words: OwnedWords,
    database: usize,
    choice: Choice,
    check: ReadCheck,
}

impl Coordinator {
    async fn gather(&self, bytes_max: Option<usize>, reduces: bool) -> Result<Vec<Part>, Failure> {
        let node = &self.node;
        let routes = node.slots().routes().filter(|routes| !routes.assignment.is_cluster_down);
        let routes = routes.ok_or(CommandError::ClusterDown)?;
        let (slots, groups) = (routes.assignment.map.assigned_slots(), routes.assignment.map.groups.len());
        let ask = |group, share: Share| -> Asked<'_, Part> {
            let offered_bytes = bytes_max.map(|bytes| offer(bytes, groups));
            Box::pin(async move {
                let question = wire::encode(&(&share, self.database, self.choice, offered_bytes));
                let mut words = self.words.to_vec();
                if reduces {
                    words.insert(REDUCED_AT, REDUCED);
                }
                words.insert(0, &question);
                ask_for_part(node, self.core, group, ("TS._PART", &words)).await
            })
        };
        Ok(gather(node, slots, false, &ask).await?.ok_or(CommandError::ClusterDown)?)
    }

    /// Asks until the parts fit. A query that has the whole pool is limited only by its count of values.
    ///
    /// Groups reduce their own samples only if those do not fit at first, because a sum is then rounded otherwise than on one node.
    async fn gather_within(&self, mut quota: Quota, mut may_reduce: bool) -> Result<(Vec<Part>, Quota), Failure> {
        let mut reduces = false;
        loop {
            match self.gather((may_reduce || quota.can_grow()).then(|| quota.bytes()), reduces).await {
                Err(Failure::OutOfMemory) if may_reduce => reduces = std::mem::take(&mut may_reduce),
                Err(Failure::OutOfMemory) if quota.can_grow() => {
                    quota = quota.grown(self.node.store().indexes().coordinators_pool.clone()).await;
                }
                // A series that has just moved would count twice.
                Ok(parts) if reduces && share_a_key(&parts) => reduces = false,
                parts => return Ok((parts?, quota)),
            }
        }
    }

    /// Writes the answer, and returns its keys too.
    async fn answer(&self, query: LabelQuery, quota: Quota, mut reply: Reply) -> Result<Merged, Failure> {
        let (mut parts, _quota) = self.gather_within(quota, query.is_grouped()).await?;
        if query.lists_labels() {
            parts.iter_mut().for_each(|part| part.retain(&|key| self.check.allows(&self.words.args(), key)));
        }
        let steps = parts.iter().map(Part::steps).sum();
        let merge = move || {
            let keys = parts.iter().flat_map(Part::keys).map(Box::from).collect();
            query.merge(parts, &mut reply);
            Merged { keys, reply }
        };
        if steps < effort::long_steps() {
            return Ok(merge());
        }
        let turn = self.node.readers().turn(ReadWork::Steps(steps)).await;
        Ok(blocking::compute(move || (merge(), turn).0).await)
    }
}

fn share_a_key(parts: &[Part]) -> bool {
    let mut seen = BTreeSet::new();
    parts.iter().flat_map(Part::keys).any(|key| !seen.insert(key))
}

/// A reply, and the keys that the user must be allowed to read for it.
struct Merged {
    keys: Vec<Box<[u8]>>,
    reply: Reply,
}

/// Answers a query for all groups.
pub fn coordinate(client: &mut Client, args: &Args<'_>, query: LabelQuery) -> Result<(), CommandError> {
    let coordinator = Coordinator {
        node: client.node.clone(),
        core: client.shared.core(),
        words: OwnedWords::new(Access::of(client, args).words(args)),
        database: client.session.database,
        choice: Choice::of(client),
        check: ReadCheck::of(client),
    };
    let (quota, reply) = (Quota::new(settings::in_force(client.live()).query_bytes_max), client.reply.for_part());
    DeferredRead::start(client, async move {
        let merged = coordinator.answer(query, quota, reply).await;
        Box::new(move |client: &mut Client| {
            let merged = merged.map_err(|failure| failure.report(client))?;
            let check = ReadCheck::of(client);
            if !merged.keys.iter().all(|key| check.allows(&coordinator.words.args(), key)) {
                return Err(NOT_READABLE);
            }
            client.reply.append(&merged.reply);
            Ok(())
        }) as Conclusion
    });
    Ok(())
}

fn parse(args: &Args<'_>) -> Result<LabelQuery, CommandError> {
    match args.at(0) {
        b"ts.queryindex" => LabelQuery::queryindex(args),
        b"ts.querylabels" => LabelQuery::querylabels(args),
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
    check_encryption(&client.session)?;
    let (share, database, choice, offered_bytes): Question = wire::question_of(args)?;
    let (query, store) = (parse(&args.skip(2))?, client.node.store().clone());
    if database >= store.layout().databases {
        return Err(CommandError::DatabaseOutOfRange);
    }
    Access::check_peer(client, args, database, false)?;
    choice.adopt(client);
    let (slots, epoch) = (Claim::stake(&client.node, &share, false).slots, store.replication().epoch());
    let position = shards.last_position();
    let selection = client.with_context(shards, None, |cx| {
        cx.database = database;
        Selection::take(cx, &query, Some(&slots), &|_| true)
    });
    let node = client.node.clone();
    let reduces = args.skip(2).get(REDUCED_AT) == Some(REDUCED);
    let compute = move |selection: Selection| {
        let empty = offered_bytes.map_or_else(Part::default, Part::within);
        let mut part = selection.compute(&query, if reduces { empty.reducing() } else { empty })?;
        part.pack(&query);
        Ok(wire::encode(&Response::Served(Slots(slots), Some(part))))
    };
    DeferredRead::start(client, async move {
        let computed = match selection {
            Ok(selection) if selection.is_long() => on_worker(&node, selection, compute).await,
            selection => selection.and_then(compute),
        };
        let bytes = computed.unwrap_or_else(|error| {
            let needs_more = error == TOO_MANY_VALUES && offered_bytes.is_some();
            wire::encode(&if needs_more { Response::<Part>::TooLarge } else { Response::Failed(error.to_string()) })
        });
        send_part(bytes, epoch, position)
    });
    Ok(())
}
