//! The server under test: a whole node, started by the code that starts it in production, on the simulated disk.

use std::io;
use std::sync::Arc;

use simurgh_kernel::core;
use simurgh_kernel::disk::Disk;
use simurgh_kernel::signal::Signals;
use simurgh_protocol::config::{ConfigKey, ConfigSource, ConfigValues, Given};
use simurgh_system::{Node, NodeOptions};

use crate::busy;
use crate::options::DurabilityMode;
use crate::random::SeededRandom;
use crate::world::SimWorld;

/// The settings that decide what a restart finds.
#[derive(Debug, Clone, Copy)]
pub struct PersistenceSettings {
    /// `appendonly`.
    pub append_only: bool,
    /// `appendfsync`.
    pub mode: DurabilityMode,
    /// Whether `save` has a save point.
    pub saves: bool,
    /// `aof-use-rdb-preamble`.
    pub preamble: bool,
    /// `aof-timestamp-enabled`.
    pub timestamps: bool,
}

impl Default for PersistenceSettings {
    fn default() -> Self {
        Self { append_only: true, mode: DurabilityMode::Always, saves: false, preamble: true, timestamps: true }
    }
}

impl PersistenceSettings {
    /// Draws every setting.
    pub fn draw(random: &mut SeededRandom) -> Self {
        Self {
            append_only: !random.chance(4),
            mode: *random.pick(&DurabilityMode::DRAWN),
            saves: random.chance(2),
            preamble: random.chance(2),
            timestamps: !random.chance(4),
        }
    }
}

/// The value of a switch.
pub fn yes_or_no(is_on: bool) -> &'static str {
    if is_on { "yes" } else { "no" }
}

/// The value of `save`: a snapshot about a second after a change, or none.
pub fn save_points(is_on: bool) -> &'static str {
    if is_on { "1 1" } else { "" }
}

/// Runs one life of a node, until it is told to end.
pub async fn run(disk: Arc<dyn Disk>, world: SimWorld, persistence: PersistenceSettings) -> io::Result<()> {
    let options = &world.options;
    let mut signals = Signals::catch()?;
    let started = Node::start(NodeOptions {
        settings: persistence_settings(options.threads, options.shards, persistence),
        config_file: None,
        disk,
        allocator: None,
        set_log_level: None,
    });
    let running = started.await.map_err(|error| io::Error::other(error.to_string()))?;
    world.set_serving(true);
    let node = running.node.clone();
    core::spawn(busy::hold_now_and_then(node.clone(), options.busy, options.seed, world.queued.clone()));
    core::spawn(async move { while !node.store.stop_on_signal(signals.next().await).await {} });
    if running.until_shutdown().await {
        Ok(())
    } else {
        Err(io::Error::other("exit code 1: writes are not on the disk"))
    }
}

/// The settings of a simulated node.
pub fn persistence_settings(threads: u64, shards: u64, persistence: PersistenceSettings) -> ConfigValues {
    let mut settings = ConfigValues::default();
    let (threads, shards) = (threads.to_string(), shards.to_string());
    for (key, value) in [
        (ConfigKey::Bind, "0.0.0.0"),
        (ConfigKey::ProtectedMode, "no"),
        (ConfigKey::AppendOnly, yes_or_no(persistence.append_only)),
        (ConfigKey::Save, save_points(persistence.saves)),
        (ConfigKey::AofUseRdbPreamble, yes_or_no(persistence.preamble)),
        (ConfigKey::AofTimestampEnabled, yes_or_no(persistence.timestamps)),
        (ConfigKey::EnableDebugCommand, "yes"),
        (ConfigKey::AppendFsync, persistence.mode.word()),
        (ConfigKey::Threads, &threads),
        (ConfigKey::Shards, &shards),
    ] {
        settings
            .put(key, Given::Whole(value.as_bytes()), ConfigSource::CommandLine)
            .expect("a value that the table allows");
    }
    settings
}
