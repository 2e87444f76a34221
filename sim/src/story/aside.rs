//! Stories beside the other workloads of a long timeline. Its steps are their events and faults.

use std::cell::RefCell;
use std::sync::Arc;
use std::time::Duration;

use simurgh_kernel::time;
use simurgh_protocol::resp::decode::Value;

use super::plot::Plot;
use super::premise::{Form, Premise};
use super::teller::{Acknowledgement, Teller};
use crate::audit::read_patiently;
use crate::client::{SimClient, try_ask};
use crate::habits;
use crate::random::SeededRandom;
use crate::reference::{self, Tenure, Weather};
use crate::request::{self, Request};
use crate::world::{Finding, SimWorld};

/// The slots that migrations move.
const TAGS: [&str; 2] = ["{a}", "{b}"];
/// The databases that stories use.
pub const DATABASES: usize = 3;
/// More would make a long timeline dear.
const STORIES_MAX: usize = 120;

struct Told {
    plot: Plot,
    acknowledgements: Vec<Acknowledgement>,
}

thread_local! {
    /// The stories that wait for their verdict.
    static TOLD: RefCell<Vec<Told>> = const { RefCell::new(Vec::new()) };
}

/// Tells stories until all faults have ended.
pub async fn run(world: SimWorld) {
    let mut random = SeededRandom::of(world.options.seed, "stories aside");
    let (kept, pause_ms_max) =
        (habits::count("kept stories", 4, 24) as usize, habits::count("pause between stories", 2, 200));
    for _ in 0..STORIES_MAX {
        time::sleep(Duration::from_millis(random.below(pause_ms_max))).await;
        world.rest().await;
        if world.is_stopping() || world.is_healed() {
            return;
        }
        if TOLD.with_borrow(Vec::len) < kept {
            tell(&world, &mut random).await;
        } else if judge(&world).await.is_some() {
            let judged: Vec<Plot> = TOLD.with_borrow_mut(|told| told.drain(..kept / 2).map(|it| it.plot).collect());
            retire(&judged).await;
        } else {
            time::sleep(Duration::from_millis(200)).await;
        }
    }
}

async fn tell(world: &SimWorld, random: &mut SeededRandom) -> Option<()> {
    let tag = if world.options.has_cluster_mode() || random.chance(4) { *random.pick(&TAGS) } else { "" };
    let node = &world.nodes[reference::owner_of(world, tag.as_bytes())?];
    let settings = Arc::new(node.server()?.configuration().current().storage.clone());
    let mut premise = Premise::draw(random);
    // The keys of the workloads must fit under `maxmemory`.
    if world.options.may_evict() {
        premise.form = premise.form.min(Form::Small);
    }
    let mut plot = Plot::new(world, premise, tag, settings);
    let teller = Teller::new(world, &plot, Weather::Stormy);
    let mut acknowledgements = teller.clone().tell(plot.value(node.clock().ms, node.clock().ms + 6)).await;
    acknowledgements.extend(teller.tell(plot.commands(node.clock().ms, Weather::Stormy)).await);
    TOLD.with_borrow_mut(|told| told.push(Told { plot, acknowledgements }));
    Some(())
}

/// Compares the stories with each primary that has some of them. `None` if one does not serve.
pub async fn judge(world: &SimWorld) -> Option<()> {
    let has_stories = TOLD.with_borrow(|told| !told.is_empty());
    for tag in TAGS.iter().take(world.options.groups).filter(|_| has_stories) {
        let node = reference::owner_of(world, tag.as_bytes())?;
        let tenure = Tenure::of(world, node, tag.as_bytes())?;
        // A primary that commits a write has all that was promised before.
        let reply = try_ask(&mut world.with_quorum(SimClient::of(node)), &format!("INCR {tag}clock"), 500).await;
        matches!(reply, Some(Value::Integer(_))).then_some(())?;
        let contents = read_patiently(&world.nodes[node]).await?;
        (Tenure::of(world, node, tag.as_bytes()) == Some(tenure)
            && reference::owner_of(world, tag.as_bytes()) == Some(node))
        .then_some(())?;
        let judge = |Told { plot, acknowledgements }: &Told| {
            let kept = acknowledgements.iter().filter(|it| world.must_survive(it.sent_ns, it.answered_ns));
            let floor = kept.map(|it| it.position).max();
            reference::with(plot.account, |account| {
                let floor = if account.is_held_by(node) { Some(account.position()) } else { floor };
                let has_tag = plot.keys()[0].windows(tag.len()).any(|it| it == tag.as_bytes());
                if world.options.groups > 1 && !has_tag {
                    Ok(None)
                } else {
                    account.locate(&format!("node {node}"), &contents, floor)
                }
            })
        };
        if let Err(what) = TOLD.with_borrow(|told| told.iter().try_for_each(|told| judge(told).map(drop))) {
            world.find(Finding::Broken, what);
        }
    }
    Some(())
}

/// Closes the accounts of these stories, and deletes their keys.
pub async fn retire(plots: &[Plot]) {
    let mut by_owner: std::collections::BTreeMap<usize, Vec<Request>> = std::collections::BTreeMap::new();
    for plot in plots {
        let owner = reference::with(plot.account, |account| account.owner());
        reference::close(plot.account);
        by_owner.entry(owner.unwrap_or(0)).or_default().push([vec![b"DEL".to_vec()], plot.keys().to_vec()].concat());
    }
    for (owner, deletions) in by_owner {
        let in_database = |database| [vec![request::parse(&format!("SELECT {database}"))], deletions.clone()].concat();
        let requests: Vec<Request> = (0..DATABASES).flat_map(in_database).collect();
        SimClient::of(owner).try_pipeline(&requests, Duration::from_millis(500)).await;
    }
}
