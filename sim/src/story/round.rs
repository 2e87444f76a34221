//! A timeline of stories is a row of *rounds* on the same nodes:
//!
//! ```text
//! make the values ─> level ─> commands, event and fault at once ─> a primary serves ─> sequels ─> heal ─> level
//! ```
//!
//! The reference judges the primary before and after the sequels, and the replicas whenever they are level.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use simurgh_kernel::sync::oneshot::Receiver;
use simurgh_kernel::time;
use simurgh_protocol::resp::decode::Value;

use super::events::{self, Cast};
use super::plot::{Frame, Plot};
use super::premise::{Framing, Premise};
use super::scene::{Event, Fault, Scene, Topology};
use super::stage::Stage;
use super::teller::{Teller, spawn, until_time};
use super::{aside, copies, solo};
use crate::audit;
use crate::client::{SimClient, text};
use crate::random::SeededRandom;
use crate::reference::{self, Level, Weather};
use crate::request;
use crate::steering::steps;
use crate::swarm::ending::fails_audit;
use crate::world::{Finding, SimWorld};

/// The time that a round gives its values, a checkpoint and the replicas.
const PREPARATION_MS: i64 = 75;
/// A story that spans the event begins so long before it.
const LEAD_MS: u64 = 6;
/// The rounds that are the scene's own.
const OWN_ROUNDS: usize = Scene::ROUNDS / 2;
/// The steps of an event that no round has counted yet.
const STEPS_GUESSED: u64 = 60;

/// When a fault strikes.
#[derive(Debug, Clone, Copy)]
enum Cue {
    /// After so many 1024ths of the event's steps.
    Step(u64),
    /// After the last reply of one of the stories.
    Reply,
}

struct Round {
    premises: Vec<Premise>,
    events: Vec<Event>,
    fault: Option<(Fault, Cue)>,
    /// A client writes without a pause. That adds steps, so no fault waits for one then.
    has_ticker: bool,
}

impl Round {
    /// The first has no fault, and counts the steps. The others strike in each part of the event, or after a reply.
    fn own(scene: Scene, number: usize, premises: &[Premise], random: &mut SeededRandom) -> Self {
        let parts = OWN_ROUNDS as u64 - 3;
        let cue = match number as u64 {
            0 => None,
            part if part <= parts => Some(Cue::Step(((part - 1) * 1024 + random.below(1024)) / parts)),
            _ => Some(Cue::Reply),
        };
        let premises = premises.iter().skip(number).step_by(OWN_ROUNDS).copied().collect();
        let has_ticker = matches!(cue, Some(Cue::Reply));
        Self { premises, events: vec![scene.event], fault: cue.map(|cue| (scene.fault, cue)), has_ticker }
    }

    /// Few stories leave the nodes idle in between, which many would hide. Two events may meet.
    fn drawn(scene: Scene, all: &[Premise], random: &mut SeededRandom) -> Self {
        let count = *random.pick(&[1, 1, 2, 4, 12]);
        let mut premises: Vec<Premise> = (0..count).map(|_| Premise::draw(random)).collect();
        let waiters: Vec<Premise> = all.iter().copied().filter(|premise| premise.waits).collect();
        premises.extend((0..count.min(6) - 1).map(|_| *random.pick(&waiters)));
        let fitting: Vec<Event> = Event::ALL.iter().copied().filter(|event| event.fits(scene.topology)).collect();
        let mut events = vec![if scene.topology == Topology::Cluster { Event::Migration } else { scene.event }];
        events.push(*random.pick(&fitting));
        events.drain(..usize::from(events[0] == events[1] || random.chance(3)));
        // Both give orders to the same replica, which would make two primaries.
        if scene.topology == Topology::Replicas && events.contains(&Event::FullSync) {
            events.retain(|event| *event != Event::Switchover);
        }
        if events.contains(&Event::KeyByKey) {
            events = vec![Event::KeyByKey];
        }
        let cue = if random.chance(3) { Cue::Reply } else { Cue::Step(random.below(1024)) };
        let fault = Some(*random.pick(Fault::ALL)).filter(|fault| fault.fits(scene.topology) && random.chance(2));
        Self { premises, events, fault: fault.map(|fault| (fault, cue)), has_ticker: fault.is_none() && count > 1 }
    }

    fn weather(&self) -> Weather {
        let is_gentle = |event: &Event| *event <= Event::Checkpoint || *event == Event::Shrinking;
        match self.fault {
            None if self.events.iter().all(is_gentle) => Weather::Calm,
            None => Weather::Eventful,
            Some(_) => Weather::Stormy,
        }
    }

    /// Outside a group, a fault in the middle of a change of roles or of a full sync may leave any node as the primary.
    fn may_lose_all(&self) -> bool {
        self.fault.is_some() && self.events.iter().any(|event| matches!(event, Event::Switchover | Event::FullSync))
    }
}

struct Director {
    world: SimWorld,
    stage: Arc<Stage>,
    /// The stories of the last round.
    earlier: Vec<Plot>,
    /// The steps that each event has taken when it was alone and had no fault.
    steps: BTreeMap<Event, u64>,
    /// The version of the library that is known to be loaded.
    library: usize,
}

async fn join<T>(tasks: Vec<Receiver<T>>) -> Vec<T> {
    let mut results = Vec::new();
    for task in tasks {
        results.extend(task.await);
    }
    results
}

/// Runs the rounds until they end or something is found.
pub async fn run(world: SimWorld) {
    let stage = Stage::set_up(&world).await;
    let premises = Premise::all_of(world.options.seed);
    let mut director =
        Director { world: world.clone(), stage, earlier: Vec::new(), steps: BTreeMap::new(), library: 0 };
    let mut is_sound = director.stage.until_level().await.is_some();
    if let Some(server) = world.nodes[director.stage.primary()].server()
        && let Err(what) =
            solo::play_all(world.options.seed, &Arc::new(server.configuration().current().storage.clone()))
    {
        world.find(Finding::Broken, what);
        is_sound = false;
    }
    if is_sound && !world.options.has_cluster_mode() && world.options.seed.is_multiple_of(4) {
        director
            .stage
            .order(director.stage.primary(), "FT.CREATE stories ON HASH PREFIX 1 story: SCHEMA f TEXT g TAG")
            .await;
    }
    for number in 0..world.options.steps {
        let (scene, mut random) =
            (director.stage.scene, SeededRandom::of(world.options.seed, &format!("round {number}")));
        let round = if number % 2 == 0 {
            Round::own(scene, number / 2, &premises, &mut random)
        } else {
            Round::drawn(scene, &premises, &mut random)
        };
        is_sound = is_sound && director.play(&round, number + 1, random).await.is_some() && world.findings().is_empty();
    }
    for node in (0..world.nodes.len()).filter(|_| is_sound) {
        if let Some(reply) = director.stage.order(node, "DEBUG AUDIT").await.filter(fails_audit) {
            world.find(Finding::Broken, format!("node {node} answers DEBUG AUDIT with {}", text(&reply)));
        }
    }
    world.stop();
}

impl Director {
    fn now_ms(&self) -> i64 {
        self.world.nodes[self.stage.primary()].clock().ms
    }

    /// A group may still have an election ahead.
    fn between_rounds(&self) -> Weather {
        if self.stage.group.is_none() { Weather::Calm } else { Weather::Stormy }
    }

    async fn play(&mut self, round: &Round, number: usize, mut random: SeededRandom) -> Option<()> {
        self.world.trace.note("director", format_args!("round {number}: {:?}, {:?}", round.events, round.fault));
        let spread_ms = *random.pick(&[2, 10, 30]);
        let start_ms = self.now_ms() + PREPARATION_MS;
        let plots = self.prepare(round, start_ms, spread_ms, &mut random).await?;
        let cast = Cast::of(&self.stage);
        until_time(&self.world, cast.primary, start_ms - LEAD_MS as i64).await;
        let library = (!self.world.options.has_cluster_mode())
            .then(|| self.load_library(number, LEAD_MS + random.below(spread_ms)));
        let (mut plots, level) = self.act(round, &cast, plots, &mut random).await;
        let level = level.filter(|_| self.stage.group.is_some() || !round.may_lose_all());
        if let Some(library) = library
            && library.await == Ok(true)
        {
            self.library = number;
        }
        self.judge_primary(level).await?;
        self.tell_sequels(&mut plots, Weather::Stormy).await;
        self.settle().await?;
        audit::judge_files(&self.world, &self.world.nodes[cast.any(&mut random)]).await;
        let former = std::mem::replace(&mut self.earlier, plots);
        aside::retire(&former).await;
        Some(())
    }

    /// Makes the values, and returns each story with the time of its commands. All nodes then have those values on their disks.
    async fn prepare(
        &mut self,
        round: &Round,
        start_ms: i64,
        spread_ms: u64,
        random: &mut SeededRandom,
    ) -> Option<Vec<(Plot, i64)>> {
        let settings =
            Arc::new(self.world.nodes[self.stage.primary()].server()?.configuration().current().storage.clone());
        let mut plots = Vec::new();
        let mut tasks = Vec::new();
        for premise in &round.premises {
            let tag = if self.world.options.has_cluster_mode() || random.chance(4) { "{a}" } else { "" };
            let mut plot = Plot::new(&self.world, *premise, tag, settings.clone());
            let at_ms = start_ms + random.below(spread_ms) as i64;
            let turns = plot.value(self.now_ms(), at_ms);
            tasks.push(spawn(Teller::new(&self.world, &plot, self.between_rounds()).tell(turns)));
            plots.push((plot, at_ms));
        }
        let mut earlier = std::mem::take(&mut self.earlier);
        self.read_at_replica(&mut earlier, random).await;
        self.tell_sequels(&mut earlier, self.between_rounds()).await;
        self.earlier = earlier;
        join(tasks).await;
        if !random.chance(3) {
            events::cool(&self.stage, self.stage.primary()).await;
        }
        self.settle().await?;
        Some(plots)
    }

    /// Heals the nodes and judges them. All that has happened so far is then on the primary's disk and on each replica.
    async fn settle(&mut self) -> Option<()> {
        let mut positions = BTreeMap::new();
        reference::each(&self.world, |number, account| {
            positions.extend(account.is_held_by(self.stage.primary()).then(|| (number, account.position())));
            Ok(())
        });
        self.stage.until_level().await?;
        let primary = self.stage.primary();
        self.judge_primary(Some(Level::Acknowledged)).await?;
        reference::each(&self.world, |number, account| {
            let position = positions.get(&number).copied().filter(|_| self.stage.primary() == primary).unwrap_or(0);
            [Level::Acknowledged, Level::Synced, Level::Replicated]
                .into_iter()
                .for_each(|level| account.promise(level, position));
            Ok(())
        });
        Some(())
    }

    async fn read_at_replica(&self, plots: &mut [Plot], random: &mut SeededRandom) -> Option<()> {
        let replica = *self.stage.replicas().first()?;
        let mut tasks = Vec::new();
        for plot in plots.iter_mut().filter(|_| random.chance(3)) {
            let is_copied =
                reference::with(plot.account, |it| it.may_go_on_at(self.stage.primary()) && it.is_replicated());
            let read = plot.read(self.now_ms()).filter(|_| is_copied);
            tasks
                .extend(read.map(|read| spawn(Teller::new(&self.world, plot, Weather::Stormy).read_at(replica, read))));
        }
        join(tasks).await;
        Some(())
    }

    async fn tell_sequels(&self, plots: &mut [Plot], weather: Weather) {
        let mut tasks = Vec::new();
        for plot in plots.iter_mut() {
            if plot.random.chance(2) {
                let turns = plot.sequel(self.now_ms());
                tasks.push(spawn(Teller::new(&self.world, plot, weather).tell(turns)));
            }
        }
        join(tasks).await;
    }

    /// Returns whether the new version is acknowledged.
    fn load_library(&self, version: usize, delay_ms: u64) -> Receiver<bool> {
        let mut client = self.world.with_quorum(SimClient::of(self.stage.primary()));
        let source = format!("#!lua name=stories\nredis.register_function('version', function() return {version} end)");
        let load = [request::parse("FUNCTION LOAD REPLACE"), vec![source.into_bytes()]].concat();
        spawn(async move {
            time::sleep(Duration::from_millis(delay_ms)).await;
            let replies = client.try_pipeline(&[load], Duration::from_millis(600)).await;
            replies.is_some_and(|replies| matches!(replies[..], [Value::Bulk(_)]))
        })
    }

    /// Runs the commands, the events and the fault at once. Returns the promise that the next primary must keep.
    async fn act(
        &mut self,
        round: &Round,
        cast: &Cast,
        plots: Vec<(Plot, i64)>,
        random: &mut SeededRandom,
    ) -> (Vec<Plot>, Option<Level>) {
        steps::reset();
        let expected: u64 =
            round.events.iter().map(|event| self.steps.get(event).copied().unwrap_or(STEPS_GUESSED)).sum();
        let step_at = move |share: u64| 1 + expected * share / 1024;
        let mut fork = || SeededRandom::of(random.bits(), "part of a round");
        let (mut striker, mut looker) = (fork(), fork());
        let mut tellers: Vec<_> =
            plots.into_iter().map(|(plot, at_ms)| self.start_story(plot, at_ms, step_at, round.weather())).collect();
        time::sleep(Duration::from_millis(LEAD_MS)).await;
        steps::begin();
        if round.has_ticker {
            drop(spawn(events::tick(self.stage.clone())));
        }
        let start_event = |event: &Event| {
            let (stage, event, cast, random) = (self.stage.clone(), *event, cast.clone(), fork());
            spawn(async move { events::make(&stage, event, &cast, random).await })
        };
        let events: Vec<_> = round.events.iter().map(start_event).collect();
        let looks: Vec<_> =
            (0..4).map(|number| self.start_look(cast, step_at(looker.below(1024)), number == 0, &mut looker)).collect();
        let events = spawn(async move {
            join(events).await;
            steps::end()
        });
        let (mut plots, mut level) = (Vec::new(), Some(Level::Acknowledged));
        // An asynchronous target confirms a MIGRATE before its replica has the keys, as in Redis.
        let is_spared = round.events == [Event::KeyByKey] && self.world.options.has_async_group();
        if let Some((fault, cue)) = round.fault.filter(|_| !is_spared) {
            match cue {
                _ if round.events == [Event::KeyByKey] => steps::until(steps::END).await,
                Cue::Step(share) => steps::until(step_at(share)).await,
                Cue::Reply => plots.extend(tellers.swap_remove(striker.index(tellers.len())).await),
            }
            let copy = cast
                .target
                .filter(|_| !striker.chance(3))
                .or_else(|| cast.replicas.get(striker.index(cast.replicas.len().max(1))).copied());
            level = self.stage.strike(fault, cast.primary, copy.unwrap_or(cast.primary), striker).await;
        }
        if let (Ok(count), [event], None, false) = (events.await, &round.events[..], round.fault, round.has_ticker) {
            self.steps.insert(*event, count);
        }
        plots.extend(join(tellers).await);
        join(looks).await;
        (plots, level)
    }

    /// An event may be idle for a second, and then take many steps at once. So a story without a time may wait for a step. Or it
    /// begins before the event, and its last turn comes at a step or after the end.
    fn start_story(
        &self,
        mut plot: Plot,
        at_ms: i64,
        step_at: impl Fn(u64) -> u64,
        weather: Weather,
    ) -> Receiver<Plot> {
        let step = (!plot.is_timed() && !plot.random.chance(3)).then(|| step_at(plot.random.below(1024)));
        let spans = plot.premise.framing.has_turns() && (plot.premise.waits || !plot.random.chance(3));
        let last_step = step.filter(|_| spans).map(|step| *plot.random.pick(&[step, steps::END]));
        let (world, primary) = (self.world.clone(), self.stage.primary());
        spawn(async move {
            match step {
                Some(_) if spans => {}
                Some(step) => steps::until(step).await,
                None => until_time(&world, primary, at_ms).await,
            }
            let mut turns = plot.commands(world.nodes[primary].clock().ms, weather);
            if let Some(last) = turns.last_mut() {
                last.at_step = last_step;
                last.queues_early = last.frame == Frame::Transaction
                    && (plot.premise.framing == Framing::Transaction || plot.random.chance(2));
            }
            Teller::new(&world, &plot, weather).tell(turns).await;
            plot
        })
    }

    fn start_look(&self, cast: &Cast, step: u64, is_at_disk: bool, random: &mut SeededRandom) -> Receiver<Option<()>> {
        let (stage, cast, mut random) = (self.stage.clone(), cast.clone(), SeededRandom::of(random.bits(), "look"));
        spawn(async move {
            steps::until(step).await;
            if is_at_disk {
                return copies::judge_disk(&stage, &cast, random).await;
            }
            copies::judge_replica(&stage.world, *cast.replicas.get(random.index(cast.replicas.len().max(1)))?)
        })
    }

    /// Waits for a primary, which must have kept the promises of this level. The stories go on from what it has.
    async fn judge_primary(&mut self, level: Option<Level>) -> Option<()> {
        let (node, contents) = self.stage.until_served().await?;
        reference::each(&self.world, |_, account| {
            account.go_on_from(node, &contents, level.map(|it| account.promised(it)))
        });
        let has = |version: &usize| contents.defines(&format!("return {version} end"));
        let library = (0..=Scene::ROUNDS).rfind(has).unwrap_or(0);
        if library < self.library && level == Some(Level::Acknowledged) {
            self.world.find(
                Finding::Broken,
                format!("P3: node {node} has version {library} of a library, not {}", self.library),
            );
        }
        self.library = library;
        self.world.findings().is_empty().then_some(())
    }
}
