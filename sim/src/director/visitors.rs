//! The added features that act at the beginning of each step. Acting all the time would cost much and meet no more faults.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use std::time::Duration;

use simurgh_kernel::{core, time};
use simurgh_protocol::resp::decode::Value;

use super::settings::MEMORY_BYTES;
use crate::client::{SimClient, try_ask};
use crate::features::Feature;
use crate::options::Course;
use crate::random::SeededRandom;
use crate::request::Request;
use crate::swarm::administration::{self, Vocabulary};
use crate::swarm::directives;
use crate::world::{Finding, SimWorld};
use crate::{busy, recording};

/// No judged key is in this database or the next.
const DATABASE: u64 = 14;
const VISIT: Duration = Duration::from_millis(300);
const PAUSE_MS_MAX: u64 = 25;
/// Without the transaction, a refused SELECT would let the others run in a database with judged keys.
const ERASING: &str = "MULTI;SELECT 14;SET $key 1;{FLUSHDB|FLUSHDB ASYNC|SWAPDB 14 15};EXEC";
const ERASING_AT_CUT: &str =
    "SET visitor:frozen 1;BGREWRITEAOF;{FLUSHDB|FLUSHDB ASYNC|SWAPDB 14 15|DEL visitor:frozen}";
/// Longer than most steps.
const STEP_MS: u64 = 3000;
/// The families of administrative requests that hold no other client up.
const QUIET_FAMILIES: &[&str] = &["walks", "directives", "connection", "tracking"];
/// Under a lasting fault, visitors come this often.
const QUIET_PERIOD: Duration = Duration::from_secs(4);

pub struct Visitors {
    world: SimWorld,
    random: SeededRandom,
}

/// The families of administrative requests that the judges of a course can account for.
fn families_of(course: Course) -> Vec<&'static str> {
    let others: &[&str] = match course {
        // Its judges bound how long a client waits.
        Course::Faults => &[],
        // Its steps count full syncs, and make their own pauses.
        Course::Replication => &["snapshots", "slow-scripts"],
        _ => &["snapshots", "slow-scripts", "pause", "kills", "reports", "plugins"],
    };
    [QUIET_FAMILIES, others].concat()
}

impl Visitors {
    pub fn new(world: &SimWorld) -> Self {
        Self { world: world.clone(), random: SeededRandom::of(world.options.seed, "visitors") }
    }

    /// Starts the visitors of one step.
    pub fn arrive(&mut self) {
        let world = self.world.clone();
        self.administer(&families_of(world.options.course));
        if world.options.adds(Feature::MemoryLimit) {
            let filler = format!("MULTI;SETRANGE visitor:$key {} x;PEXPIRE visitor:$key 300;EXEC", MEMORY_BYTES / 3);
            let fillers: Vec<String> = (0..8).map(|key| filler.replace("$key", &key.to_string())).collect();
            self.visit(Feature::MemoryLimit, world.hasty_client_in(DATABASE), &fillers);
        }
        if world.options.adds(Feature::AimedFaults) {
            self.aim();
        }
        self.hold_shards();
    }

    /// Sends the visitors that cost no write, again and again, until a lasting fault `is_over`.
    pub async fn stay_quietly(mut self, is_over: Arc<AtomicBool>) {
        while !is_over.load(Relaxed) {
            self.administer(QUIET_FAMILIES);
            self.hold_shards();
            time::sleep(QUIET_PERIOD).await;
        }
    }

    fn administer(&mut self, families: &[&str]) {
        if self.world.options.adds(Feature::Administration) {
            for node in [self.world.primary().index, self.random.index(self.world.nodes.len())] {
                let templates = self.draw_templates(families);
                self.visit(Feature::Administration, SimClient::of(node).in_database(DATABASE), &templates);
            }
        }
    }

    fn hold_shards(&mut self) {
        if self.world.options.adds(Feature::BusyShards) {
            Feature::BusyShards.note();
            self.world.nodes.iter().for_each(|node| busy::hold_for(node, VISIT, self.random.bits()));
        }
    }

    /// Leaves a blocked write for a change of role to meet, and erases keys that a checkpoint has just frozen.
    fn aim(&mut self) {
        Feature::AimedFaults.note();
        let mut requests = vec!["BLPOP visitor:never 0".to_owned()];
        // In a cluster it would end most migrations.
        if self.world.options.adds(Feature::Engine) && self.world.options.groups == 1 {
            requests.push(administration::choose(ERASING_AT_CUT, &mut self.random));
        }
        for commands in requests {
            let mut client = self.world.hasty_client_in(DATABASE);
            let visit = async move { drop(try_ask(&mut client, &commands, STEP_MS).await) };
            core::spawn(recording::named("visitor", Feature::AimedFaults as u64, visit));
        }
    }

    fn draw_templates(&mut self, families: &[&str]) -> Vec<String> {
        let names = families.iter().filter(|_| self.random.chance(2));
        let families = names.map(|name| administration::family(name).expect("the name of a family"));
        families.flat_map(|family| family.templates).chain([&ERASING]).map(|text| (*text).to_owned()).collect()
    }

    fn visit(&mut self, feature: Feature, mut client: SimClient, templates: &[String]) {
        let mut random = SeededRandom::of(self.random.bits(), "visit");
        let vocabulary = Vocabulary {
            keys: ["visitor:{a}1", "visitor:{a}2", "visitor:{b}"].map(str::to_owned).into(),
            nodes: self.world.nodes.len(),
            directives: self
                .world
                .options
                .added_directives()
                .into_iter()
                .filter(|key| directives::may_change(*key))
                .collect(),
        };
        let units: Vec<Vec<Request>> =
            (0..10).map(|_| vocabulary.expand(random.pick::<String>(templates), &mut random)).collect();
        let visit = async move {
            for unit in units {
                let replies = client.try_pipeline(&unit, VISIT).await;
                feature.note_if(replies.is_some());
                if replies.is_none() {
                    return;
                }
                time::sleep(Duration::from_millis(random.below(PAUSE_MS_MAX))).await;
            }
        };
        core::spawn(recording::named("visitor", feature as u64, visit));
    }

    /// Lifts the limit of memory, because the last judges need their writes.
    pub async fn leave(&self) {
        if !self.world.options.adds(Feature::MemoryLimit) {
            return;
        }
        for node in 0..self.world.nodes.len() {
            let lifted = time::timeout(Duration::from_secs(60), async {
                let mut client = SimClient::of(node);
                while !matches!(try_ask(&mut client, "CONFIG SET maxmemory 0", 1000).await, Some(Value::Simple(_))) {
                    time::sleep(Duration::from_millis(100)).await;
                }
            });
            if self.world.findings().is_empty() && lifted.await.is_err() {
                self.world.find(Finding::Stuck, format!("node {node} takes no CONFIG SET after the last fault"));
            }
        }
    }
}
