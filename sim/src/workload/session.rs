//! The connection of a client that goes on through elections and migrations: its pace, and the errors that it accepts.

use std::time::Duration;

use simurgh_kernel::time;
use simurgh_protocol::resp::decode::Value;

use super::think;
use crate::client::SimClient;
use crate::habits;
use crate::random::SeededRandom;
use crate::request::{self, Request};
use crate::world::{Finding, SimWorld};

/// Outside a group, a reply that takes this long is a finding.
const PATIENCE: Duration = Duration::from_secs(100);
/// The longest pause of a group's clients while the other workloads rest. Elections and migrations happen then.
const RESTING_MS_MAX: u64 = 200;

/// One client, with the recorder of its workload.
pub struct Session<Recorder> {
    pub world: SimWorld,
    pub recorder: Recorder,
    pub name: String,
    pub random: SeededRandom,
    pub client: SimClient,
}

impl<Recorder: Clone> Session<Recorder> {
    /// A client of the primary, in database 0. No other has indexes.
    pub fn new(world: &SimWorld, recorder: &Recorder, name: String) -> Self {
        let random = SeededRandom::of(world.options.seed, &name);
        Self { world: world.clone(), recorder: recorder.clone(), name, random, client: world.client_in(0) }
    }

    /// Waits for the next turn. Returns false once the client must end.
    pub async fn pause(&mut self) -> bool {
        think(&mut self.random).await;
        if self.world.options.has_groups() && self.world.is_resting() {
            time::sleep(Duration::from_millis(self.random.below(RESTING_MS_MAX))).await;
        }
        if !self.world.options.has_groups() {
            self.world.rest().await;
        }
        let is_over = self.world.options.has_groups() && self.world.is_healed();
        !(is_over || self.world.is_stopping())
    }

    /// Tries once to connect, if that is necessary.
    pub async fn connect(&mut self) -> Option<()> {
        if !self.client.is_connected() && self.client.try_pipeline(&[], self.patience()).await.is_none() {
            time::sleep(Duration::from_millis(20)).await;
        }
        self.client.is_connected().then_some(())
    }

    fn patience(&self) -> Duration {
        // The node of a group may be frozen or cut off, so its clients give up.
        let group_patience = Duration::from_millis(habits::count("patience with a group", 1500, 6000));
        if self.world.options.has_groups() { group_patience } else { PATIENCE }
    }

    /// Sends a pipeline on the open connection, and returns its replies.
    pub async fn exchange(&mut self, requests: &[Request]) -> Option<Vec<Value>> {
        self.client.is_connected().then_some(())?;
        let (trace, began_ns) = (self.world.trace.clone(), time::monotonic_ns());
        let replies = self.client.try_pipeline(requests, self.patience()).await;
        trace.note(&self.name, format_args!("{replies:?}"));
        let is_excused = self.world.options.has_groups() || self.client.was_silenced;
        if !is_excused && Duration::from_nanos(time::monotonic_ns() - began_ns) >= PATIENCE {
            self.world.find(Finding::Stuck, format!("{} waited in vain", self.name));
        }
        replies
    }

    /// The same for one line.
    pub async fn ask(&mut self, line: &str) -> Option<Value> {
        self.exchange(&[request::parse(line)]).await?.pop()
    }

    pub fn find(&self, what: String) {
        self.world.find(Finding::Broken, format!("{}: {what}", self.name));
    }
}
