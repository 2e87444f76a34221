//! The settings that a simulated node starts with.

use simurgh_protocol::config::{ConfigKey, ConfigSource, ConfigValues, Given};

use crate::options::DurabilityMode;
use crate::random::SeededRandom;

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
            mode: DurabilityMode::draw(random),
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

/// Sets a directive as the command line does.
pub fn set(settings: &mut ConfigValues, key: ConfigKey, value: &str) {
    if let Err(error) = settings.put(key, Given::Whole(value.as_bytes()), ConfigSource::CommandLine) {
        panic!("{} cannot be {value:?}: {error}", key.row().name);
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
        (ConfigKey::EnableModuleCommand, "yes"),
        (ConfigKey::AppendFsync, persistence.mode.word()),
        (ConfigKey::Threads, &threads),
        (ConfigKey::Shards, &shards),
    ] {
        set(&mut settings, key, value);
    }
    settings
}
