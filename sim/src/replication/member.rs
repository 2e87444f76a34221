//! One node of a replication timeline: its machine, its disk and its settings.

use std::net::SocketAddr;
use std::sync::Arc;

use simurgh_kernel::core;
use simurgh_kernel::signal::Signals;
use simurgh_kernel::simulation::{Machine, Task};
use simurgh_protocol::config::{ConfigKey, ConfigSource, ConfigValues, Given};
use simurgh_protocol::resp::decode::Value;
use simurgh_system::{Node, NodeOptions};

use super::clients::{call, client_of};
use crate::client::SimClient;
use crate::disk::{DiskFaults, Platter};
use crate::options::{Crash, DurabilityMode};
use crate::random::SeededRandom;
use crate::server::{PersistenceSettings, persistence_settings};

pub fn address_of(node: usize) -> SocketAddr {
    SocketAddr::from(([10, 0, 0, 1 + node as u8], 6379))
}

/// The arguments of REPLICAOF.
pub fn host_and_port(node: Option<usize>) -> String {
    node.map(address_of).map_or("NO ONE".to_owned(), |address| format!("{} {}", address.ip(), address.port()))
}

pub struct GroupMember {
    /// The node that it follows.
    pub parent: Option<usize>,
    pub platter: Platter,
    pub client: SimClient,
    pub persistence: PersistenceSettings,
    machine: Machine,
    settings: ConfigValues,
    process: Option<Task<bool>>,
}

impl GroupMember {
    pub fn draw(node: usize, random: &mut SeededRandom) -> Self {
        let machine = Machine::new(&format!("node{node}"), address_of(node).ip());
        machine.step_clock(random.below(2_000_000) as i64, 0);
        let persistence = PersistenceSettings::draw(random);
        let mut member = Self {
            parent: (node > 0).then(|| random.index(node)),
            platter: Platter::new(random.bits(), DiskFaults::default()),
            client: client_of(node),
            persistence,
            machine,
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
        self.settings.put(key, Given::Whole(value.as_bytes()), ConfigSource::CommandLine).expect("a valid value");
    }

    /// Starts the server and waits until it has loaded its data.
    pub async fn start(&mut self) {
        self.set(ConfigKey::ReplicaOf, &host_and_port(self.parent));
        let (settings, disk) = (self.settings.clone(), Arc::new(self.platter.mount()));
        let options = NodeOptions { settings, config_file: None, disk, allocator: None, set_log_level: None };
        self.process = Some(self.machine.spawn(async move {
            let mut signals = Signals::catch().expect("simulated signals can be caught");
            let running = Node::start(options).await.expect("a node starts on its own files");
            let node = running.node.clone();
            core::spawn(async move { while !node.store.stop_on_signal(signals.next().await).await {} });
            running.until_shutdown().await
        }));
        self.client.disconnect();
        self.ask("PING").await;
    }

    /// Ends the server. Returns whether its disk must have every write that it acknowledged.
    pub async fn stop(&mut self, crash: Crash) -> bool {
        let mut is_kept = self.persistence.mode == DurabilityMode::Always && crash != Crash::Wipe;
        if let Some(mut process) = self.process.take().filter(|_| crash == Crash::Shutdown) {
            self.machine.terminate();
            is_kept |= process.output().await == Some(true);
        }
        match crash {
            Crash::Power => self.platter.lose_power(),
            Crash::Wipe => self.platter.wipe(),
            _ => self.platter.kill(),
        }
        if crash == Crash::Power {
            self.machine.lose_power()
        } else {
            self.machine.kill()
        }
        is_kept && self.persistence.append_only
    }

    /// Repeats commands until their connection survives them.
    pub async fn ask(&mut self, commands: &str) -> Value {
        loop {
            if let Ok(reply) = call(&mut self.client, commands).await {
                return reply;
            }
        }
    }

    pub async fn follow(&mut self, parent: Option<usize>) {
        self.parent = parent;
        self.ask(&format!("REPLICAOF {}", host_and_port(parent))).await;
    }
}
