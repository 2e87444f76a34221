//! One member of a replication group: a node of the world with its settings.

use std::io;
use std::time::Duration;

use simurgh_kernel::time;
use simurgh_protocol::config::{ConfigKey, ConfigValues};
use simurgh_protocol::resp::decode::Value;

use super::clients::client_of;
use crate::client::SimClient;
use crate::features::Feature;
use crate::options::{Crash, DurabilityMode};
use crate::random::SeededRandom;
use crate::settings::{self, PersistenceSettings, persistence_settings};
use crate::world::node::host_and_port;
use crate::world::process::Process;
use crate::world::{Finding, SimNode, SimWorld};

/// Longer than `shutdown-timeout` and a checkpoint.
const STOP_PATIENCE: Duration = Duration::from_secs(2);

pub struct GroupMember {
    /// The node that it follows.
    pub parent: Option<usize>,
    pub node: SimNode,
    pub client: SimClient,
    pub persistence: PersistenceSettings,
    world: SimWorld,
    settings: ConfigValues,
    process: Option<Process>,
}

impl GroupMember {
    pub fn draw(world: &SimWorld, node: &SimNode, random: &mut SeededRandom) -> Self {
        world.step_clock(node, random.below(2_000_000) as i64);
        let persistence = PersistenceSettings::draw(random);
        let mut member = Self {
            parent: (node.index > 0).then(|| random.index(node.index)),
            node: node.clone(),
            client: client_of(node.index),
            persistence,
            world: world.clone(),
            settings: persistence_settings(random.between(1, 2), random.between(1, 4), persistence),
            process: None,
        };
        member.set(ConfigKey::ReplDisklessSync, random.pick::<&str>(&["yes", "yes", "no"]));
        member.set(ConfigKey::ReplDisklessSyncDelay, random.pick::<&str>(&["0", "0", "0", "1"]));
        member.set(ConfigKey::ReplBacklogSize, random.pick::<&str>(&["16kb", "1mb"]));
        for (key, value) in
            [(ConfigKey::ReplTimeout, "2"), (ConfigKey::ReplPingReplicaPeriod, "1"), (ConfigKey::ShutdownTimeout, "1")]
        {
            member.set(key, value);
        }
        member
    }

    fn set(&mut self, key: ConfigKey, value: &str) {
        settings::set(&mut self.settings, key, value);
    }

    /// Starts the server and waits until it has loaded its data.
    pub async fn start(&mut self) {
        self.set(ConfigKey::ReplicaOf, &host_and_port(self.parent));
        let process = self.process.insert(self.world.start(&self.node, self.settings.clone()));
        if let Err(outcome) = self.node.serving(process).await {
            self.world.find(Finding::Broken, format!("node {} does not start: {outcome:?}", self.node.index));
        }
        self.client.disconnect();
        self.ask("PING").await;
    }

    /// Whether the server has ended by itself.
    pub fn has_ended(&self) -> bool {
        self.process.as_ref().is_some_and(Process::is_finished)
    }

    /// Ends the server. Returns whether its disk must have every write that it acknowledged.
    pub async fn stop(&mut self, crash: Crash) -> bool {
        let mut is_kept = self.persistence.mode == DurabilityMode::Always && crash != Crash::Wipe;
        if let Some(mut process) = self.process.take().filter(|_| crash == Crash::Shutdown) {
            is_kept |= matches!(self.terminate(&mut process).await, Some(Ok(())));
        }
        self.world.crash(&self.node, crash);
        is_kept && self.persistence.append_only
    }

    /// A node goes on if its last checkpoint fails and no append-only file has a base. The signal is then sent again.
    async fn terminate(&self, process: &mut Process) -> Option<io::Result<()>> {
        loop {
            // A full sync may take the base away while the node stops.
            let keeps_base = self
                .node
                .server()
                .map(|server| server.status())
                .is_some_and(|it| it.has_aof && (!it.is_replica || it.is_link_up));
            self.node.machine.terminate();
            if keeps_base || !self.world.options.adds(Feature::FailingEngine) {
                return process.output().await;
            }
            if let Ok(outcome) = time::timeout(STOP_PATIENCE, process.output()).await {
                return outcome;
            }
        }
    }

    /// Repeats commands until their connection survives them.
    pub async fn ask(&mut self, commands: &str) -> Value {
        loop {
            if let Ok(reply) = self.client.ask(commands).await {
                return reply;
            }
        }
    }

    pub async fn follow(&mut self, parent: Option<usize>) {
        self.parent = parent;
        self.ask(&format!("REPLICAOF {}", host_and_port(parent))).await;
    }
}
