//! The configuration in force, shared by all cores and replaced as a whole by CONFIG SET.
//!
//! Readers keep an `Arc` and check an atomic version counter, so the data path takes no lock.

use crate::news::{News, Topic};
use simurgh_kernel::lock::Lock;
use simurgh_protocol::acl::PrefixCounters;
use simurgh_protocol::command::{Origin, Renames};
use simurgh_protocol::config::{BytesOrPercent, Config, ConfigKey, ConfigValues};
use simurgh_storage::Class;
use simurgh_storage::eviction::access_policy;
use simurgh_storage::rdb::dump::Trust;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};

/// Settings that only DEBUG changes.
#[derive(Clone, Copy, Debug, Default)]
pub struct Debugged {
    /// The size from which a list element gets its own node; `None` follows `list-max-listpack-size`.
    pub list_plain: Option<u64>,
    /// RESTORE ignores the payload's checksum.
    pub any_sum: bool,
}

/// One version of the configuration, in each form that readers need.
#[derive(Clone, Debug)]
pub struct ActiveSettings {
    /// By name and as text: CONFIG GET, SET and REWRITE.
    pub settings: ConfigValues,
    /// The typed form.
    pub config: Config,
    /// The limit of all clients together; 0 where there is none. Every request asks several times.
    pub clients_bytes_max: i64,
    /// That limit, the one of a client's output, or a container bounds a reply.
    pub limits_replies: bool,
    /// The prefixes of the users that have `maxmemory`.
    pub prefixes: PrefixCounters,
    /// The timer has counted the existing keys under them.
    pub are_prefixes_counted: Arc<AtomicBool>,
    /// The settings for data commands.
    pub storage: simurgh_storage::HandlerSettings,
    storage_for_primary: simurgh_storage::HandlerSettings,
    storage_for_import: simurgh_storage::HandlerSettings,
}

fn clients_bytes_max(config: &Config) -> i64 {
    let bytes = match config.max_memory_clients {
        BytesOrPercent::Bytes(bytes) => u128::from(bytes),
        BytesOrPercent::Percent(percent) => u128::from(config.max_memory_bytes) * u128::from(percent) / 100,
    };
    i64::try_from(bytes).unwrap_or(i64::MAX)
}

impl ActiveSettings {
    pub fn new(settings: ConfigValues, debugged: Debugged) -> Self {
        let mut config = settings.config();
        config.packing.list_plain = debugged.list_plain;
        let storage = simurgh_storage::HandlerSettings {
            access: access_policy(config.max_memory_policy, config.lfu_log_factor, config.lfu_decay_minutes),
            bulk_max: config.proto_max_bulk_bytes,
            memory_max: config.max_memory_bytes,
            is_in_container: settings.container.is_some(),
            // Flushed data is always freed in the background.
            lazy_flush: true,
            expires_nested: settings.on(ConfigKey::LazyexpireNestedArbitraryKeys),
            packing: config.packing.clone(),
            events: Class::of_letters(&config.notify_keyspace_events),
            filters: settings.filter_defaults(),
            series: simurgh_storage::series::defaults(&settings),
            trust: Trust { any_sum: debugged.any_sum, any_version: config.rdb_any_version },
        };
        // Another node has accepted these commands, whatever `proto-max-bulk-len` is here.
        let bulk_max = simurgh_storage::LENGTH_MAX as u64;
        let storage_for_primary =
            simurgh_storage::HandlerSettings { bulk_max: bulk_max.max(storage.bulk_max), ..storage.clone() };
        let storage_for_import = simurgh_storage::HandlerSettings { bulk_max, events: Class::NONE, ..storage.clone() };
        let prefixes = settings.users.prefix_counters();
        let clients_bytes_max = clients_bytes_max(&config);
        let has_output_limit = config.client_output_buffer_limits.normal.hard_bytes > 0;
        Self {
            clients_bytes_max,
            limits_replies: clients_bytes_max > 0 || has_output_limit || settings.container.is_some(),
            settings,
            config,
            are_prefixes_counted: Arc::new(prefixes.is_empty().into()),
            prefixes,
            storage,
            storage_for_primary,
            storage_for_import,
        }
    }

    /// The settings for the data commands of an origin.
    #[must_use]
    #[inline]
    pub fn storage_for(&self, origin: Origin) -> &simurgh_storage::HandlerSettings {
        match origin {
            Origin::Primary => &self.storage_for_primary,
            Origin::Import => &self.storage_for_import,
            Origin::Client | Origin::Transaction | Origin::Script | Origin::Replay | Origin::Timer => &self.storage,
        }
    }
}

/// Gets each new version during the probation of an upgrade.
pub trait SettingsMirror: Send + Sync + std::fmt::Debug {
    fn settings(&self, settings: &ConfigValues);
}

/// The configuration of a node.
#[derive(Debug)]
pub struct Configuration {
    /// `rename-command`, which is fixed at the start.
    pub renames: Renames,
    /// Held while the configuration changes.
    pub changing: Lock<()>,
    /// Held from reading the settings until they are in a file, so that older settings never replace newer ones.
    pub saving: Lock<()>,
    generation: AtomicU64,
    news: Arc<News>,
    current: Lock<Arc<ActiveSettings>>,
    debugged: Lock<Debugged>,
    mirror: Lock<Option<Arc<dyn SettingsMirror>>>,
}

impl Configuration {
    /// The configuration at the start.
    #[must_use]
    pub fn new(settings: ConfigValues, news: Arc<News>) -> Self {
        let renames = settings.renames().clone();
        let current = Lock::new(Arc::new(ActiveSettings::new(settings, Debugged::default())));
        Self {
            renames,
            changing: Lock::default(),
            saving: Lock::default(),
            generation: AtomicU64::new(0),
            news,
            current,
            debugged: Lock::default(),
            mirror: Lock::default(),
        }
    }

    /// Grows whenever the configuration is replaced.
    #[must_use]
    #[inline]
    pub fn generation(&self) -> u64 {
        self.generation.load(Ordering::Acquire)
    }

    /// The current version.
    #[must_use]
    pub fn current(&self) -> Arc<ActiveSettings> {
        self.current.lock().clone()
    }

    /// Publishes a new version.
    pub fn replace(&self, settings: ConfigValues) {
        if let Some(mirror) = &*self.mirror.lock() {
            mirror.settings(&settings);
        }
        let debugged = *self.debugged.lock();
        *self.current.lock() = Arc::new(ActiveSettings::new(settings, debugged));
        self.announce();
        self.news.announce(Topic::State);
    }

    /// Makes each client derive its flags again before its next batch.
    pub fn announce(&self) {
        self.generation.fetch_add(1, Ordering::Release);
    }

    pub fn set_mirror(&self, mirror: Option<Arc<dyn SettingsMirror>>) {
        *self.mirror.lock() = mirror;
    }

    /// Changes the DEBUG settings.
    pub fn debug(&self, set: impl FnOnce(&mut Debugged)) {
        let _alone = self.changing.lock();
        set(&mut self.debugged.lock());
        self.replace(self.current().settings.clone());
    }
}
