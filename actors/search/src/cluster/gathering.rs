//! Asks the groups of a cluster until each slot is answered exactly once.
//!
//! A group answers for those of the asked slots that it serves, and the rest is asked again by the newest map. For a slot that moves
//! key by key, the source is asked and then the target. A key leaves the source only after it has arrived, so one of them has it.

use super::wire::{Response, Share, Side, Slots};
use crate::access::Failure;
use simurgh_cluster::OpenSlot;
use simurgh_cluster::group::{ClusterMap, GroupId, GroupView};
use simurgh_kernel::interruption::first_of;
use simurgh_kernel::time;
use simurgh_node::Node;
use simurgh_protocol::config::HostPort;
use simurgh_protocol::{CommandError, SlotSet, sometimes};
use simurgh_store::control::group::GroupHandle;
use std::collections::BTreeMap;
use std::future::poll_fn;
use std::pin::Pin;
use std::task::Poll;
use std::time::Duration;

/// The pause before slots are asked again.
const RETRY: Duration = Duration::from_millis(10);
/// Slots may stay unanswered for so many `group-timeout-ms`, which is enough for an election.
const PATIENCE_TIMEOUTS: u64 = 3;

/// A group's response, or why there is none.
pub(crate) type Asked<'a, Body> = Pin<Box<dyn Future<Output = Result<Response<Body>, String>> + Send + 'a>>;

/// Asks one group for a share.
pub(crate) type Ask<'a, Body> = &'a (dyn Fn(GroupId, Share) -> Asked<'a, Body> + Send + Sync);

/// The slots that one group has, or that are on their way from it to one other group.
struct Errand {
    group: GroupId,
    target: Option<GroupId>,
    slots: SlotSet,
}

/// What an errand has brought.
enum Brought<Body> {
    Answers(SlotSet, Vec<Body>),
    OtherCatalog,
    Failed(String),
    TooLarge,
    /// The group has not answered, for this reason.
    Nothing(String),
}

fn plan(map: &ClusterMap, wanted: &SlotSet) -> Vec<Errand> {
    let mut errands = Vec::new();
    for (&group, record) in &map.groups {
        let own = record.slots.intersection(wanted);
        let mut open = BTreeMap::<Option<GroupId>, SlotSet>::new();
        for (slot, state) in record.open.iter().filter(|(slot, _)| own.contains(**slot)) {
            let target = if let OpenSlot::Migrating(target) = state { *target } else { group };
            let slots = open.entry(Some(target)).or_default();
            *slots = slots.union(&(*slot).into());
        }
        let plain = own.without(&SlotSet::union_of(open.values()));
        let shares = open.into_iter().chain([(None, plain)]).filter(|(_, slots)| !slots.is_empty());
        errands.extend(shares.map(|(target, slots)| Errand { group, target, slots }));
    }
    errands
}

async fn ask_side<Body>(ask: Ask<'_, Body>, group: GroupId, slots: &SlotSet, side: Side) -> Brought<Body> {
    match ask(group, Share { slots: Slots(slots.clone()), side }).await {
        Ok(Response::Served(Slots(served), _)) if !served.without(slots).is_empty() => {
            Brought::Nothing("it has answered for other slots".to_owned())
        }
        Ok(Response::Served(Slots(served), body)) => Brought::Answers(served, body.into_iter().collect()),
        Ok(Response::OtherCatalog) => Brought::OtherCatalog,
        Ok(Response::Failed(error)) => Brought::Failed(error),
        Ok(Response::TooLarge) => Brought::TooLarge,
        Err(reason) => Brought::Nothing(reason),
    }
}

impl Errand {
    async fn run<Body>(&self, node: &Node, ask: Ask<'_, Body>) -> Brought<Body> {
        let side = if self.target.is_some() { Side::Source } else { Side::Owner };
        let first = ask_side(ask, self.group, &self.slots, side).await;
        let (Some(target), Brought::Answers(served, _)) = (self.target.filter(|it| *it != self.group), &first) else {
            return first;
        };
        let served = served.clone();
        match (first, ask_side(ask, target, &served, Side::Target).await) {
            (Brought::Answers(_, mut bodies), Brought::Answers(arrived, more)) => {
                if !self.is_before_import(node.group(), &served.without(&arrived), target) {
                    return Brought::Answers(SlotSet::default(), Vec::new());
                }
                sometimes!(BothSidesAsked);
                bodies.extend(more);
                Brought::Answers(served, bodies)
            }
            (_, second) => second,
        }
    }

    /// Whether these slots are still open at their source although the target does not take their keys. Then no key has left.
    fn is_before_import(&self, group: &GroupHandle, slots: &SlotSet, target: GroupId) -> bool {
        let Some(map) = group.view().and_then(|view| view.map.clone()) else { return false };
        let state = |group, slot| map.groups.get(&group).and_then(|record| record.open.get(&slot).copied());
        slots
            .iter()
            .all(|slot| state(self.group, slot) == Some(OpenSlot::Migrating(target)) && state(target, slot).is_none())
    }
}

/// Runs futures side by side.
pub(crate) async fn join<F: Future>(futures: impl Iterator<Item = F>) -> Vec<F::Output> {
    let mut running: Vec<_> = futures.map(|future| (Box::pin(future), None)).collect();
    poll_fn(|cx| {
        for (future, output) in running.iter_mut().filter(|(_, output)| output.is_none()) {
            if let Poll::Ready(result) = future.as_mut().poll(cx) {
                *output = Some(result);
            }
        }
        if running.iter().all(|(_, output)| output.is_some()) { Poll::Ready(()) } else { Poll::Pending }
    })
    .await;
    running.into_iter().filter_map(|(_, output)| output).collect()
}

/// The answers for `wanted`, each source's before its target's. With `skips_silent`, groups that do not answer are left out.
/// Returns `None` if a group has another catalog.
pub(crate) async fn gather<Body: Send>(
    node: &Node,
    mut wanted: SlotSet,
    skips_silent: bool,
    ask: Ask<'_, Body>,
) -> Result<Option<Vec<Body>>, Failure> {
    let (mut bodies, mut patience, mut is_too_large) = (Vec::new(), Patience::default(), false);
    loop {
        let routes = node.slots().routes().ok_or(CommandError::ClusterDown)?;
        let map = &routes.assignment.map;
        // Otherwise a slot that has lost its owner meanwhile is awaited, because the answer would silently lack its keys.
        if skips_silent {
            wanted = wanted.intersection(&map.assigned_slots());
        }
        let mut errands = plan(map, &wanted);
        // The other groups can work while this node does its own part.
        errands.sort_by_key(|errand| errand.group == routes.assignment.group);
        let mut reason = "they are changing their owner".to_owned();
        for (errand, brought) in errands.iter().zip(join(errands.iter().map(|errand| errand.run(node, ask))).await) {
            match brought {
                Brought::Answers(served, more) => {
                    wanted = wanted.without(&served);
                    bodies.extend(more);
                }
                Brought::OtherCatalog => return Ok(None),
                Brought::Failed(error) => return Err(CommandError::Owned(error).into()),
                // The other slots are still awaited, so that a query which must fail does not take more memory first.
                Brought::TooLarge => (wanted, is_too_large) = (wanted.without(&errand.slots), true),
                Brought::Nothing(_) if skips_silent => wanted = wanted.without(&errand.slots),
                Brought::Nothing(why) => reason = why,
            }
        }
        if wanted.is_empty() {
            return if is_too_large { Err(Failure::OutOfMemory) } else { Ok(Some(bodies)) };
        }
        sometimes!(SlotsAskedAgain);
        patience.pause(node, || format!("No group answers for the slots {wanted}: {reason}")).await?;
    }
}

/// The time for which a coordinator tries again.
#[derive(Default)]
pub(crate) struct Patience {
    since_ns: Option<u64>,
}

impl Patience {
    /// Pauses before the next try, or fails with `reason`.
    pub async fn pause(&mut self, node: &Node, reason: impl FnOnce() -> String) -> Result<(), Failure> {
        let now_ns = time::monotonic_ns();
        let waited_ms = (now_ns - *self.since_ns.get_or_insert(now_ns)) / 1_000_000;
        if waited_ms > PATIENCE_TIMEOUTS * node.configuration().current().config.group_timeout_ms {
            return Err(CommandError::Owned(format!("CLUSTERDOWN {}", reason().replace(['\r', '\n'], " "))).into());
        }
        time::sleep(RETRY * (1 + waited_ms.min(1000) as u32 / 100)).await;
        Ok(())
    }
}

/// The address of a group's primary, unless that is down.
pub(crate) fn primary_of(view: &GroupView, group: GroupId) -> Option<HostPort> {
    let map = view.map.as_ref()?;
    let primary = map.groups.get(&group)?.current_reign()?.primary;
    (primary == view.own_id || view.target_in(group).is_some()).then(|| map.nodes[&primary].address.for_clients())
}

/// Asks a group's primary for its part of a query, on a connection of this core's pool.
pub(crate) async fn ask_for_part<Body: serde::de::DeserializeOwned>(
    node: &Node,
    core: usize,
    group: GroupId,
    request: (&str, &[&[u8]]),
) -> Result<Response<Body>, String> {
    let response = super::wire::decode(&ask_primary(node, Some(core), group, request).await?)?;
    // A stale name may have led this connection to another node, which would never serve the slots.
    if matches!(&response, Response::Served(Slots(served), _) if served.is_empty())
        && let Some(address) = node.group().view().and_then(|view| primary_of(&view, group))
    {
        node.peers().of_core(core).take(&address);
    }
    Ok(response)
}

/// Sends a command to a group's primary. It gives up when that node is down or no longer the primary.
pub(crate) async fn ask_primary(
    node: &Node,
    core: Option<usize>,
    group: GroupId,
    request: (&str, &[&[u8]]),
) -> Result<Vec<u8>, String> {
    let current = || node.group().view().and_then(|view| primary_of(&view, group));
    let address = current().ok_or("their group has no primary that answers")?;
    let asking =
        simurgh_replication::outgoing::ask_peer(node, core, (group, &address), request, super::wire::BYTES_MAX);
    let lost = async {
        node.group().until(|| current().as_ref() != Some(&address)).await;
        Err("it does not answer".to_owned())
    };
    first_of(asking, lost).await.and_then(|reply| reply).map_err(|reason| format!("{address}: {reason}"))
}
