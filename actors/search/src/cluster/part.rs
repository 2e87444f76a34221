//! One group's part of a query, for a coordinator on this node or another one.

use super::claim::Claim;
use super::wire::{self, Question, Response, Side, Slots};
use crate::access::{Access, Failure};
use crate::attempt::{Setback, persevere};
use crate::query::Query;
use crate::settings;
use crate::slices::{self, Pace};
use crate::words::OwnedWords;
use serde::{Deserialize, Serialize};
use simurgh_node::client::Client;
use simurgh_node::client::deferred::{Conclusion, DeferredRead};
use simurgh_node::execution::admit::routing::check_encryption;
use simurgh_protocol::{Args, CommandError};
use simurgh_search::{Counts, Merge, Part, Portion, Scope, SearchError, Settings, Statistics};
use simurgh_storage::Shards;
use simurgh_storage::feed::INDEXED_DATABASE;
use std::sync::Arc;

/// The round of a query.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) enum Round {
    /// The counts of its terms, which scores need from all groups.
    Counting,
    /// Its hits, scored by these counts.
    Finding(Option<Statistics>),
    /// Only this portion of them.
    FindingPortion(Option<Statistics>, Portion),
}

/// A round, with the coordinator's settings. Otherwise the groups might read the query in different ways.
/// Their limit of memory is what the coordinator offers this part.
pub(crate) type Task = (Round, Settings);

#[derive(Serialize, Deserialize)]
pub(crate) enum Body {
    Counts(Counts),
    Hits(Part),
}

/// How the part is used.
#[derive(Clone, Copy)]
pub(crate) struct Terms {
    /// The client has asked this very node, and may read it although it is a replica.
    pub reads_replica: bool,
    /// The coordinator is this node, and needs no other part if this one has all the slots that it asks for.
    pub may_be_alone: bool,
}

/// Answers a question in the fiber of `query`. Returns the position that the answer waits for.
pub(crate) fn answer(query: &Query, question: &Question<Task>, terms: Terms, pace: &Pace) -> (Response<Body>, u64) {
    let (node, share) = (&query.node, &question.share);
    pace.set_limit_ms(query.settings.timeout_ms);
    let stake = || Claim::stake(node, share, terms.reads_replica);
    let (outcome, position) = persevere(node, pace, query.settings.query_bytes_max, stake, |attempt, claim| {
        if !claim.holds(node) {
            return Err(Setback::Outdated);
        }
        if claim.slots.is_empty() {
            return Ok(Response::Served(Slots::default(), None));
        }
        if query.fingerprint(&attempt.version().index_set) != question.catalog {
            return Ok(Response::OtherCatalog);
        }
        let offered_bytes = question.task.1.query_bytes_max;
        let request = query.begin(&attempt.version().index_set.catalog, pace, attempt.bytes_max.min(offered_bytes))?;
        let portion = if let Round::FindingPortion(_, portion) = &question.task.0 { Some(portion) } else { None };
        let request = request.with_portion(portion.cloned());
        if !request.reads_index() {
            return Err(CommandError::Text("ERR this request has no parts").into());
        }
        let merge = match share.side {
            Side::Owner if terms.may_be_alone && claim.slots == share.slots.0 => Merge::Alone,
            Side::Owner => Merge::Disjoint,
            Side::Source | Side::Target => Merge::ByKey,
        };
        let scope = Scope { now_ms: attempt.now_ms, slots: Some(&claim.slots), merge };
        let body = attempt.with_index(&request, |attempt, opened| {
            pace.with_budget(&request, |budget| match &question.task.0 {
                Round::Counting => Ok(Body::Counts(request.counts(&opened.state.index, &scope, budget)?)),
                Round::Finding(counts) | Round::FindingPortion(counts, _) => {
                    attempt.part(&request, opened, (&scope, counts.as_ref()), budget).map(Body::Hits)
                }
            })
        });
        match body {
            Err(Setback::Failed(Failure::OutOfMemory)) if offered_bytes <= attempt.bytes_max => Ok(Response::TooLarge),
            body => Ok(Response::Served(Slots(claim.slots), Some(body?))),
        }
    });
    let failed = |failure| match failure {
        Failure::Error(error) => Response::Failed(error.to_string()),
        Failure::OutOfMemory => Response::Failed(SearchError::OutOfMemory.to_string()),
        // The coordinator has checked the user, so the alias must name another index by now.
        Failure::Denied(_) => Response::OtherCatalog,
    };
    (outcome.unwrap_or_else(failed), position)
}

/// `FT._PART question word...`, from the coordinator on another node. Its reply waits for this group's quorum as any read does.
pub fn part(client: &mut Client, args: &Args<'_>, _shards: &mut dyn Shards) -> Result<(), CommandError> {
    if let Some(outcome) = DeferredRead::conclude(client) {
        return outcome;
    }
    check_encryption(&client.session)?;
    Access::check_peer(client, args, INDEXED_DATABASE, false)?;
    let question: Question<Task> = wire::question_of(args)?;
    question.choice.adopt(client);
    let (node, shared, theirs) = (client.node.clone(), client.shared.clone(), &question.task.1);
    let query_bytes_max = settings::in_force(client.live()).query_bytes_max;
    let settings = Settings { query_bytes_max, ..theirs.clone() };
    let words = OwnedWords::new(args.from(2));
    let query = Query::new(client, None, words, settings);
    let epoch = node.store().replication().epoch();
    DeferredRead::start(client, async move {
        let run = move |pace: &Pace| {
            let (response, position) =
                answer(&query, &question, Terms { reads_replica: false, may_be_alone: false }, pace);
            (wire::encode(&response), position)
        };
        let (bytes, position) = slices::run(&node, shared, run).await;
        send_part(bytes, epoch, position)
    });
    Ok(())
}

/// Replies with an encoded part that was read in `epoch`, once the log is safe up to `position`.
pub(super) fn send_part(bytes: Vec<u8>, epoch: u64, position: u64) -> Conclusion {
    Box::new(move |client: &mut Client| {
        DeferredRead::hold_reply_of_epoch(client, epoch, position)?;
        client.reply.bulk(&bytes);
        Ok(())
    })
}

/// Answers a question of the coordinator on this node.
pub(crate) async fn ask_here(query: Arc<Query>, question: Question<Task>, terms: Terms) -> (Response<Body>, u64) {
    slices::run(&query.node.clone(), query.client.clone(), move |pace| answer(&query, &question, terms, pace)).await
}
