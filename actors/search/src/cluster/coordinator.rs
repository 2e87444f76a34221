//! Answers a query for a whole cluster, on whichever node a client has asked.

use super::choice::Choice;
use super::claim::slots_of;
use super::gathering::{Asked, Patience, ask_for_part, gather};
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
use simurgh_search::{Answer, Part, Request, Settings, Statistics};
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
struct Reading {
    request: Request,
    catalog: u64,
    slots: SlotSet,
    /// The memory that each part is offered.
    part_bytes_max: usize,
    /// Whether it has several parts.
    is_spread: bool,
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
            let index_set = node.store().indexes().index_set();
            let request = self.query.parse(&index_set.catalog, quota.bytes())?;
            let limit_ns = request.timeout_ms().map_or(u64::MAX, |ms| ms.saturating_mul(1_000_000));
            let deadline_ns = began_ns.saturating_add(limit_ns).saturating_add(GRACE_NS);
            let catalog = self.query.fingerprint(&index_set);
            let failure = match self.attempt(request, catalog, quota.bytes(), deadline_ns).await {
                Ok(Some(found)) => return Ok(found),
                Ok(None) => {
                    patience.pause(node, || OTHER_DEFINITIONS.to_owned()).await?;
                    continue;
                }
                Err(failure) => failure,
            };
            if !matches!(failure, Failure::OutOfMemory) || !quota.can_grow() {
                return Err(failure);
            }
            let growing = quota.grown(node.store().indexes().coordinators_pool.clone());
            quota = while_wanted(client, deadline_ns, growing).await.ok_or_else(timed_out)?;
        }
    }

    /// Returns `None` if a group has another catalog.
    async fn attempt(
        &self,
        request: Request,
        catalog: u64,
        bytes_max: usize,
        deadline_ns: u64,
    ) -> Result<Option<(Request, Answer)>, Failure> {
        if !request.reads_index() {
            return self.finish(request, Vec::new()).await.map(Some);
        }
        let (client, reading) = (&self.query.client, self.plan(request, catalog, bytes_max)?);
        let Some(parts) = while_wanted(client, deadline_ns, self.parts(&reading)).await.ok_or_else(timed_out)?? else {
            return Ok(None);
        };
        let (request, mut answer) = self.finish(reading.request.clone(), parts).await?;
        let Some(count) = answer.wanted_count() else { return Ok(Some((request, answer))) };
        let counting = Reading { request: request.clone().with_portion(Some(count)), ..reading };
        let Some(parts) =
            while_wanted(client, deadline_ns, self.find(&counting, None)).await.ok_or_else(timed_out)??
        else {
            return Ok(None);
        };
        let recount = move |pace: &slices::Pace| {
            pace.with_budget(&request, |budget| answer.recount(parts, budget))?;
            Ok(Some((request, answer)))
        };
        slices::run(&self.query.node, client.clone(), recount).await
    }

    fn plan(&self, request: Request, catalog: u64, bytes_max: usize) -> Result<Reading, Failure> {
        let (node, cursor) = (&self.query.node, self.query.cursor.as_ref());
        let routes = node.slots().routes().ok_or(CommandError::ClusterDown)?;
        if routes.assignment.is_cluster_down && !request.allows_some_shards() {
            return Err(CommandError::ClusterDown.into());
        }
        let (map, definition) = (&routes.assignment.map, request.definition().expect("it reads an index"));
        let slots = slots_of(definition).intersection(&map.assigned_slots());
        let is_spread = !map.groups.values().any(|it| it.open.is_empty() && slots.without(&it.slots).is_empty());
        let groups = map.groups.values().filter(|it| !it.slots.intersection(&slots).is_empty()).count();
        let request = request.in_portions(groups, cursor);
        Ok(Reading { request, catalog, slots, part_bytes_max: offer(bytes_max, groups), is_spread })
    }

    async fn parts(&self, reading: &Reading) -> Result<Option<Vec<Part>>, Failure> {
        let mut counts = None;
        if reading.request.needs_statistics() && reading.is_spread {
            let Some(bodies) = self.ask_all(reading, &Round::Counting).await? else { return Ok(None) };
            counts = Some(self.add_up(reading.request.clone(), bodies).await?);
        }
        self.find(reading, counts).await
    }

    async fn find(&self, reading: &Reading, counts: Option<Statistics>) -> Result<Option<Vec<Part>>, Failure> {
        let round = match reading.request.portion() {
            Some(portion) => Round::FindingPortion(counts, portion.clone()),
            None => Round::Finding(counts),
        };
        let Some(bodies) = self.ask_all(reading, &round).await? else { return Ok(None) };
        let part_of = |body| if let Body::Hits(part) = body { Ok(part) } else { Err(MIXED_UP.into()) };
        bodies.into_iter().map(part_of).collect::<Result<_, _>>().map(Some)
    }

    async fn add_up(&self, request: Request, bodies: Vec<Body>) -> Result<Statistics, Failure> {
        let counts_of = |body| if let Body::Counts(counts) = body { Ok(counts) } else { Err(MIXED_UP) };
        let all = bodies.into_iter().map(counts_of).collect::<Result<_, _>>()?;
        let add = move |pace: &slices::Pace| Ok(pace.with_budget(&request, |budget| Statistics::of(all, budget))?);
        slices::run(&self.query.node, self.query.client.clone(), add).await
    }

    async fn ask_all(&self, reading: &Reading, round: &Round) -> Result<Option<Vec<Body>>, Failure> {
        let ask = |group, share| -> Asked<'_, Body> { Box::pin(self.ask(reading, round, group, share)) };
        gather(&self.query.node, reading.slots.clone(), reading.request.allows_some_shards(), &ask).await
    }

    async fn ask(
        &self,
        reading: &Reading,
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
        ask_for_part(node, query.client.core(), group, ("FT._PART", &words)).await
    }

    /// While slots move, a replica may have deleted keys before it learns of their new owner. So it leaves its part to the primary.
    fn answers_for(&self, group: GroupId) -> bool {
        let node = &self.query.node;
        node.slots().routes().filter(|routes| routes.assignment.group == group).is_some_and(|routes| {
            let is_calm =
                || routes.assignment.map.running_migrations().next().is_none() && routes.ownership.open.is_empty();
            !node.store().replication().is_replica()
                || (self.reads_replica && !routes.assignment.is_behind && is_calm())
        })
    }

    async fn finish(&self, request: Request, parts: Vec<Part>) -> Found {
        let query = self.query.clone();
        let merge = move |pace: &slices::Pace| {
            pace.set_limit_ms(request.timeout_ms().unwrap_or(0));
            let answer =
                pace.with_budget(&request, |budget| request.finish_after(query.cursor.as_ref(), parts, budget))?;
            Ok((request, answer))
        };
        slices::run(&self.query.node, self.query.client.clone(), merge).await
    }
}
