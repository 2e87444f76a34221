//! Answers a query for a whole cluster, on whichever node a client has asked.

use super::choice::Choice;
use super::claim::slots_of;
use super::gathering::{Asked, Patience, ask_primary, gather};
use super::part::{Body, Round, Terms, ask_here};
use super::wire::{self, Question, Share};
use crate::access::Failure;
use crate::attempt::timed_out;
use crate::query::{Found, Query};
use crate::quota::{Quota, offer};
use crate::slices::{self, while_wanted};
use simurgh_cluster::group::GroupId;
use simurgh_kernel::time;
use simurgh_protocol::{CommandError, SlotSet};
use simurgh_search::{Part, Request, Settings, Statistics};
use std::sync::Arc;
use std::sync::atomic::AtomicU64;
use std::sync::atomic::Ordering::Relaxed;

/// Each group keeps a query's limit of time itself, and has the better error. So the coordinator waits a little longer.
const GRACE_NS: u64 = 1_000_000_000;

const OTHER_DEFINITIONS: &str = "The groups have different definitions of indexes for now";
const MIXED_UP: CommandError = CommandError::Text("ERR another node has answered another question");

struct Coordinator {
    query: Arc<Query>,
    reads_replica: bool,
    choice: Choice,
    /// The position that this node's own parts wait for.
    position: AtomicU64,
}

/// A request that is read by one catalog.
struct Reading<'a> {
    request: &'a Request,
    catalog: u64,
    slots: SlotSet,
    /// The memory that each part is offered.
    part_bytes_max: usize,
}

/// Returns the answer, and the position of this node's log that it waits for.
pub(crate) async fn run(query: Arc<Query>, reads_replica: bool, choice: Choice) -> (Found, u64) {
    let coordinator = Coordinator { query, reads_replica, choice, position: AtomicU64::new(0) };
    let found = coordinator.answer().await;
    (found, coordinator.position.into_inner())
}

impl Coordinator {
    async fn answer(&self) -> Found {
        let (node, client, mut patience) = (&self.query.node, &self.query.client, Patience::default());
        let (began_ns, mut quota) = (time::monotonic_ns(), Quota::new(self.query.settings.query_bytes_max));
        loop {
            let roster = node.store.indexes.roster();
            let request = self.query.parse(&roster.catalog, quota.bytes())?;
            let limit_ns = request.timeout_ms().map_or(u64::MAX, |ms| ms.saturating_mul(1_000_000));
            let deadline_ns = began_ns.saturating_add(limit_ns).saturating_add(GRACE_NS);
            let parts = self.parts(&request, self.query.fingerprint(&roster), quota.bytes());
            let failure = match while_wanted(client, deadline_ns, parts).await.ok_or_else(timed_out)? {
                Ok(Some(parts)) => match self.finish(request, parts).await {
                    Ok(found) => return Ok(found),
                    Err(failure) => failure,
                },
                Ok(None) => {
                    patience.pause(node, || OTHER_DEFINITIONS.to_owned()).await?;
                    continue;
                }
                Err(failure) => failure,
            };
            if !matches!(failure, Failure::OutOfMemory) || !quota.can_grow() {
                return Err(failure);
            }
            let growing = quota.grown(node.store.indexes.coordinators_pool.clone());
            quota = while_wanted(client, deadline_ns, growing).await.ok_or_else(timed_out)?;
        }
    }

    /// Returns `None` if a group has another catalog.
    async fn parts(&self, request: &Request, catalog: u64, bytes_max: usize) -> Result<Option<Vec<Part>>, Failure> {
        let Some(definition) = request.definition().filter(|_| request.reads_index()) else {
            return Ok(Some(Vec::new()));
        };
        let routes = self.query.node.slots.routes().ok_or(CommandError::ClusterDown)?;
        if routes.assignment.is_cluster_down && !request.allows_some_shards() {
            return Err(CommandError::ClusterDown.into());
        }
        let slots = slots_of(definition).intersection(&routes.assignment.map.assigned_slots());
        let is_spread =
            !routes.assignment.map.groups.values().any(|it| it.open.is_empty() && slots.without(&it.slots).is_empty());
        let groups = routes.assignment.map.groups.values().filter(|it| !it.slots.intersection(&slots).is_empty());
        let part_bytes_max = offer(bytes_max, groups.count());
        let reading = Reading { request, catalog, slots, part_bytes_max };
        let mut counts = None;
        if request.needs_statistics() && is_spread {
            let Some(bodies) = self.ask_all(&reading, &Round::Counting).await? else { return Ok(None) };
            counts = Some(self.add_up(request.clone(), bodies).await?);
        }
        let Some(bodies) = self.ask_all(&reading, &Round::Finding(counts)).await? else { return Ok(None) };
        let part_of = |body| if let Body::Hits(part) = body { Ok(part) } else { Err(MIXED_UP.into()) };
        bodies.into_iter().map(part_of).collect::<Result<_, _>>().map(Some)
    }

    async fn add_up(&self, request: Request, bodies: Vec<Body>) -> Result<Statistics, Failure> {
        let counts_of = |body| if let Body::Counts(counts) = body { Ok(counts) } else { Err(MIXED_UP) };
        let all = bodies.into_iter().map(counts_of).collect::<Result<_, _>>()?;
        let add = move |pace: &slices::Pace| Ok(pace.with_budget(&request, |budget| Statistics::of(all, budget))?);
        slices::run(&self.query.node, self.query.client.clone(), add).await
    }

    async fn ask_all(&self, reading: &Reading<'_>, round: &Round) -> Result<Option<Vec<Body>>, Failure> {
        let ask = |group, share| -> Asked<'_, Body> { Box::pin(self.ask(reading, round, group, share)) };
        gather(&self.query.node, reading.slots.clone(), reading.request.allows_some_shards(), &ask).await
    }

    async fn ask(
        &self,
        reading: &Reading<'_>,
        round: &Round,
        group: GroupId,
        share: Share,
    ) -> Result<wire::Response<Body>, String> {
        let (query, node) = (&self.query, &self.query.node);
        let terms = Terms { reads_replica: self.reads_replica, may_be_alone: share.slots.0 == reading.slots };
        let question = Question {
            share,
            catalog: reading.catalog,
            choice: self.choice,
            task: (round.clone(), Settings { query_bytes_max: reading.part_bytes_max, ..query.settings.clone() }),
        };
        if self.answers_for(group) {
            let (response, position) = ask_here(query.clone(), question, terms).await;
            self.position.fetch_max(position, Relaxed);
            return Ok(response);
        }
        let encoded = wire::encode(&question);
        let words = [vec![&encoded[..]], query.words.to_vec()].concat();
        Ok(wire::decode(&ask_primary(node, Some(query.client.core()), group, ("FT._PART", &words)).await?)?)
    }

    /// While slots move, a replica may have deleted keys before it learns of their new owner. So it leaves its part to the primary.
    fn answers_for(&self, group: GroupId) -> bool {
        let node = &self.query.node;
        node.slots.routes().filter(|routes| routes.assignment.group == group).is_some_and(|routes| {
            let is_calm =
                || routes.assignment.map.running_migrations().next().is_none() && routes.ownership.open.is_empty();
            !node.store.replication.is_replica() || (self.reads_replica && !routes.assignment.is_behind && is_calm())
        })
    }

    async fn finish(&self, request: Request, parts: Vec<Part>) -> Found {
        let merge = move |pace: &slices::Pace| {
            pace.set_limit_ms(request.timeout_ms().unwrap_or(0));
            let answer = pace.with_budget(&request, |budget| request.finish(parts, budget))?;
            Ok((request, answer))
        };
        slices::run(&self.query.node, self.query.client.clone(), merge).await
    }
}
