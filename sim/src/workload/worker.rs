//! The loop that most clients of the workloads share: connect, take a turn, think.

use std::fmt::Display;
use std::io;

use super::pause;
use crate::client::SimClient;
use crate::random::SeededRandom;
use crate::world::SimWorld;

/// One client of a workload.
pub(super) struct Worker {
    pub world: SimWorld,
    pub name: String,
    pub random: SeededRandom,
    pub client: SimClient,
}

impl Worker {
    pub fn new(world: &SimWorld, name: String, client: SimClient) -> Self {
        Self { world: world.clone(), random: SeededRandom::of(world.options.seed, &name), name, client }
    }

    /// Connects if necessary. Returns false once the client must end.
    pub async fn begin_turn(&mut self) -> bool {
        while !self.world.is_stopping() {
            if self.client.is_connected() {
                return true;
            }
            let connected = self.client.connect().await;
            self.end_turn(connected).await;
        }
        false
    }

    /// Adds an event to the trace.
    pub fn note(&self, what: impl Display) {
        self.world.trace.note(&self.name, what);
    }

    /// Judges how the turn has ended, and waits for the next.
    pub async fn end_turn(&mut self, outcome: io::Result<()>) {
        if let Err(error) = outcome {
            self.world.connection_failed(&self.name, &error);
        }
        pause(&self.world, &mut self.random).await;
    }
}
