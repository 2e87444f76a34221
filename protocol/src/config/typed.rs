//! The typed configuration: plain fields made from [`ConfigValues`] at the start and after each `CONFIG SET`. A key
//! without a field is read from the values by its [`ConfigKey`].

use super::cpu_list::parse_cpu_list;
use crate::secret::Secret;
use std::sync::Arc;

use super::choices::{
    AppendFsync, ConsoleAccess, IoBackend, LogFormat, LogLevel, MaxMemoryPolicy, Permission, Supervised,
};
use super::cluster::ClusterConfig;
use super::durability::GroupDurability;
use super::names::ConfigNames;
use super::packing::Packing;
use super::protection::Protection;
use super::replication::ReplicationConfig;
use super::row::ConfigKind;
use super::settings::ConfigValues;
use super::table::ConfigKey;
use super::value::{BytesOrPercent, ConfigValue, OutputLimits, SavePoint};

/// The configuration of a node.
#[derive(Debug, Clone, PartialEq)]
pub struct Config {
    /// The names of addresses, files and the version.
    pub names: Arc<ConfigNames>,
    /// The TCP port; 0 listens on none.
    pub port: u16,
    /// The TLS port; 0 for none.
    pub tls_port: u16,
    /// The path of a Unix socket.
    pub unix_socket: Option<Vec<u8>>,
    /// The mode of the Unix socket; `None` leaves it to the umask.
    pub unix_socket_mode: Option<u32>,
    /// The name of the Unix socket's group.
    pub unix_socket_group: Option<Vec<u8>>,
    /// How many connections may wait to be accepted.
    pub tcp_backlog: u32,
    /// Seconds between probes of an idle connection; 0 sends none.
    pub tcp_keepalive_seconds: u32,
    /// Close a client that was idle for so long; 0 never does.
    pub timeout_seconds: u32,
    /// Whom `protected-mode` refuses while there is no password.
    pub protection: Protection,
    /// How many clients may be connected.
    pub max_clients: u32,
    /// The longest argument of a command.
    pub proto_max_bulk_bytes: u64,
    /// How much of an unfinished request a client may have outstanding.
    pub client_query_buffer_bytes_max: u64,
    /// How much output may wait for a client.
    pub client_output_buffer_limits: OutputLimits,
    /// Up to which size collections are packed.
    pub packing: Packing,
    /// How many threads; 0 means the default. See [`Config::thread_count`].
    pub threads: u32,
    /// How many shards; 0 means the default.
    pub shards: u32,
    /// How the cores wait for their sockets.
    pub io_backend: IoBackend,
    /// `server-cpulist`; `None` if it cannot be read.
    pub pinned_processors: Option<Vec<usize>>,
    /// `busy-poll-us`.
    pub busy_poll_microseconds: u64,
    /// Whether the log is written through io_uring.
    pub log_io_uring: bool,
    /// How many databases.
    pub databases: u32,
    /// Go to the background.
    pub daemonize: bool,
    /// The name in syslog, if the log also goes there.
    pub syslog_ident: Option<Vec<u8>>,
    /// The facility in syslog, numbered as in RFC 5424.
    pub syslog_facility: u8,
    /// The service manager to notify when the server is ready.
    pub supervised: Supervised,
    /// A file for the number of the process.
    pub pid_file: Option<Vec<u8>>,
    /// How much is logged.
    pub log_level: LogLevel,
    /// Whether the log leaves out keys and values.
    pub hides_user_data_from_log: bool,
    /// Where the log goes; `None` is standard output.
    pub log_file: Option<Vec<u8>>,
    /// The format of log lines.
    pub log_format: LogFormat,
    /// How often a second periodic work runs, from 1 to 500.
    pub hz: u32,
    /// The connections that may use DEBUG.
    pub enable_debug_command: Permission,
    /// `enable-module-command`.
    pub enable_module_command: Permission,
    /// The connections that may set protected keys.
    pub enable_protected_configs: Permission,
    /// The connections that may open the console.
    pub http_console: ConsoleAccess,
    /// How much memory the data may use, by `maxmemory` and the container's limit; 0 means no limit.
    pub max_memory_bytes: u64,
    /// `maxmemory` as it is set, whatever the container allows.
    pub chosen_memory_bytes: u64,
    /// Only the container limits the memory. Nobody has asked for eviction then, whatever the policy is.
    pub is_max_memory_implied: bool,
    /// The name of the storage engine, if there is one.
    pub storage_engine: Option<&'static str>,
    /// `engine-max-size`.
    pub engine_max_bytes: u64,
    /// `engine-cache-size`.
    pub engine_cache_bytes: u64,
    /// `engine-disk-reserve`.
    pub engine_reserve_bytes: u64,
    /// `engine-flush-grace`.
    pub engine_flush_grace_seconds: u64,
    /// `engine-open-files`.
    pub engine_open_files: usize,
    /// `engine-map-size`.
    pub engine_map_bytes: usize,
    /// `engine-drop-keys`.
    pub engine_drops_keys: bool,
    /// The eviction policy.
    pub max_memory_policy: MaxMemoryPolicy,
    /// How many keys are compared to find one to evict.
    pub max_memory_samples: u32,
    /// From 0 to 100.
    pub max_memory_eviction_tenacity: u32,
    /// How much memory all clients together may use; 0 bytes means no limit.
    pub max_memory_clients: BytesOrPercent,
    /// How slowly access counters grow.
    pub lfu_log_factor: u32,
    /// After how many minutes an access counter loses one.
    pub lfu_decay_minutes: u32,
    /// From 1 to 10.
    pub active_expire_effort: u32,
    /// Whether there is a log of all writes.
    pub append_only: bool,
    /// What a reply promises about the log.
    pub append_fsync: AppendFsync,
    /// Start although the end of the log is cut.
    pub aof_load_truncated: bool,
    /// Whether the base of the log is a snapshot, or commands.
    pub aof_use_rdb_preamble: bool,
    /// Sync a rewrite's base now and then while it is written.
    pub aof_rewrite_incremental_sync: bool,
    /// Rewrite the log when it has grown by so many percent; 0 never does.
    pub auto_rewrite_percentage: u64,
    /// Do not rewrite a log that is smaller.
    pub auto_rewrite_bytes_least: u64,
    /// When a snapshot is due.
    pub save_points: Vec<SavePoint>,
    /// Compress strings in snapshots.
    pub rdb_compression: bool,
    /// End snapshots in a sum.
    pub rdb_checksum: bool,
    /// Microseconds for each key of a snapshot, or, below 0, keys for each microsecond.
    pub rdb_key_save_delay: i64,
    /// Read payloads and files of versions that are not known.
    pub rdb_any_version: bool,
    /// Microseconds for each key that is loaded, or, below 0, keys for each microsecond.
    pub key_load_delay: i64,
    /// Sync a snapshot now and then while it is written.
    pub rdb_incremental_sync: bool,
    /// Refuse writes when the last snapshot failed.
    pub stop_writes_on_save_error: bool,
    /// `aof-timestamp-enabled`, which `repl-log-retention` implies.
    pub aof_tells_time: bool,
    /// Milliseconds until a running script causes BUSY replies; 0 for never.
    pub busy_reply_threshold_ms: u64,
    /// The bytes that one run of a script may add to its engine.
    pub script_memory_max: usize,
    /// `plugin-fuel`.
    pub plugin_fuel: u64,
    /// Data is imported: nothing expires by itself.
    pub import_mode: bool,
    /// What `group-durability` means here.
    pub group_durability: GroupDurability,
    /// `group-timeout-ms`.
    pub group_timeout_ms: u64,
    /// `None` without `cluster-enabled`.
    pub cluster: Option<ClusterConfig>,
    /// A primary may refuse commands too: it has `min-replicas-to-write` or `cluster-enabled`.
    pub restricts_primary: bool,
    /// Replication.
    pub replication: ReplicationConfig,
    /// Log commands that took so long; `None` logs none.
    pub slowlog_microseconds_least: Option<u64>,
    /// How many slow commands are kept.
    pub slowlog_len_max: u64,
    /// How many words of a command its entry keeps.
    pub slowlog_words_max: usize,
    /// How many bytes of each.
    pub slowlog_word_bytes_max: usize,
    /// Keep requests of so many bytes in COMMANDLOG; a number that none has keeps none.
    pub large_request_bytes_least: u64,
    /// How many large requests are kept.
    pub large_request_len_max: u64,
    /// Keep commands with replies of so many bytes in COMMANDLOG; a number that none has keeps none.
    pub large_reply_bytes_least: u64,
    /// How many commands with large replies are kept.
    pub large_reply_len_max: u64,
    /// How many refused passwords are kept.
    pub acl_log_len_max: u64,
    /// Remember events that took so long; `None` remembers none.
    pub latency_monitor_milliseconds_least: Option<u64>,
    /// Keep a histogram of each command's latency.
    pub latency_tracking: bool,
    /// The letters of the enabled keyspace events.
    pub notify_keyspace_events: Vec<u8>,
    /// How many keys client tracking remembers; 0: any number.
    pub tracking_table_keys_max: u64,
}

impl ConfigValues {
    /// The configuration as plain fields.
    pub fn config(&self) -> Config {
        let (replication, cluster) = (self.replication(), self.cluster());
        let chosen_memory = self.number(ConfigKey::MaxMemory);
        let cluster_databases = cluster.as_ref().map_or(0, |cluster| cluster.databases);
        Config {
            names: self.names.clone(),
            port: self.number(ConfigKey::Port),
            tls_port: self.number(ConfigKey::TlsPort),
            unix_socket: self.filled(ConfigKey::UnixSocket),
            unix_socket_mode: Some(self.number(ConfigKey::UnixSocketPerm)).filter(|&mode: &u32| mode != 0),
            unix_socket_group: self.filled(ConfigKey::UnixSocketGroup),
            tcp_backlog: self.number(ConfigKey::TcpBacklog),
            tcp_keepalive_seconds: self.number(ConfigKey::TcpKeepalive),
            timeout_seconds: self.number(ConfigKey::Timeout),
            protection: self.protection(),
            max_clients: self.number(ConfigKey::MaxClients),
            proto_max_bulk_bytes: self.number(ConfigKey::ProtoMaxBulkLen),
            client_query_buffer_bytes_max: self.number(ConfigKey::ClientQueryBufferLimit),
            client_output_buffer_limits: self.output_limits_in_force(),
            threads: self.number(ConfigKey::Threads),
            shards: self.number(ConfigKey::Shards),
            pinned_processors: parse_cpu_list(&self.text(ConfigKey::ServerCpulist)),
            io_backend: self.chosen(ConfigKey::IoBackend, &IoBackend::BY_NAME),
            busy_poll_microseconds: self.number(ConfigKey::BusyPollUs),
            log_io_uring: self.on(ConfigKey::LogIoUring),
            packing: self.packing(),
            databases: cluster_databases.max(self.number(ConfigKey::Databases)),
            daemonize: self.on(ConfigKey::Daemonize),
            syslog_ident: self.on(ConfigKey::SyslogEnabled).then(|| self.bytes(ConfigKey::SyslogIdent)),
            syslog_facility: self.chosen(ConfigKey::SyslogFacility, &[1, 16, 17, 18, 19, 20, 21, 22, 23]),
            supervised: self.chosen(ConfigKey::Supervised, &Supervised::BY_NAME),
            pid_file: self.filled(ConfigKey::PidFile),
            hides_user_data_from_log: self.on(ConfigKey::HideUserDataFromLog),
            log_level: self.chosen(ConfigKey::LogLevel, &LogLevel::BY_NAME),
            log_file: self.filled(ConfigKey::LogFile),
            log_format: self.chosen(ConfigKey::LogFormat, &LogFormat::BY_NAME),
            hz: self.number(ConfigKey::Hz),
            enable_module_command: self.chosen(ConfigKey::EnableModuleCommand, &Permission::BY_NAME),
            enable_debug_command: self.chosen(ConfigKey::EnableDebugCommand, &Permission::BY_NAME),
            enable_protected_configs: self.chosen(ConfigKey::EnableProtectedConfigs, &Permission::BY_NAME),
            http_console: self.chosen(ConfigKey::HttpConsole, &ConsoleAccess::BY_NAME),
            max_memory_bytes: self.container.map_or(chosen_memory, |container| container.bound(chosen_memory)),
            chosen_memory_bytes: chosen_memory,
            is_max_memory_implied: self.container.is_some() && chosen_memory == 0,
            storage_engine: Some(self.choice(ConfigKey::StorageEngine)).filter(|name| *name != "none"),
            engine_max_bytes: self.number(ConfigKey::EngineMaxSize),
            engine_cache_bytes: self.number(ConfigKey::EngineCacheSize),
            engine_reserve_bytes: self.number(ConfigKey::EngineDiskReserve),
            engine_flush_grace_seconds: self.number(ConfigKey::EngineFlushGrace),
            engine_open_files: self.number(ConfigKey::EngineOpenFiles),
            engine_map_bytes: self.number(ConfigKey::EngineMapSize),
            engine_drops_keys: self.on(ConfigKey::EngineDropKeys),
            max_memory_policy: self.chosen(ConfigKey::MaxMemoryPolicy, &MaxMemoryPolicy::BY_NAME),
            max_memory_samples: self.number(ConfigKey::MaxMemorySamples),
            max_memory_eviction_tenacity: self.number(ConfigKey::MaxMemoryEvictionTenacity),
            max_memory_clients: self.share(ConfigKey::MaxMemoryClients),
            lfu_log_factor: self.number(ConfigKey::LfuLogFactor),
            lfu_decay_minutes: self.number(ConfigKey::LfuDecayTime),
            active_expire_effort: self.number(ConfigKey::ActiveExpireEffort),
            append_only: self.on(ConfigKey::AppendOnly),
            append_fsync: self.chosen(ConfigKey::AppendFsync, &AppendFsync::BY_NAME),
            aof_load_truncated: self.on(ConfigKey::AofLoadTruncated),
            aof_use_rdb_preamble: self.on(ConfigKey::AofUseRdbPreamble),
            aof_rewrite_incremental_sync: self.on(ConfigKey::AofRewriteIncrementalFsync),
            auto_rewrite_percentage: self.number(ConfigKey::AutoAofRewritePercentage),
            auto_rewrite_bytes_least: self.number(ConfigKey::AutoAofRewriteMinSize),
            save_points: self.save_points(ConfigKey::Save),
            rdb_compression: self.on(ConfigKey::RdbCompression),
            rdb_checksum: self.on(ConfigKey::RdbChecksum),
            rdb_key_save_delay: self.integer(ConfigKey::RdbKeySaveDelay),
            rdb_any_version: self.is_other_than_first(ConfigKey::RdbVersionCheck),
            key_load_delay: self.integer(ConfigKey::KeyLoadDelay),
            rdb_incremental_sync: self.on(ConfigKey::RdbSaveIncrementalFsync),
            stop_writes_on_save_error: self.on(ConfigKey::StopWritesOnBgsaveError),
            aof_tells_time: self.on(ConfigKey::AofTimestampEnabled)
                || self.number::<u64>(ConfigKey::ReplLogRetention) > 0,
            busy_reply_threshold_ms: self.number(ConfigKey::BusyReplyThreshold),
            plugin_fuel: self.number(ConfigKey::PluginFuel),
            script_memory_max: self.number(ConfigKey::ScriptMaxMemory),
            restricts_primary: replication.replicas_min > 0 || cluster.is_some(),
            cluster,
            replication,
            import_mode: self.on(ConfigKey::ImportMode),
            group_durability: self.group_durability(),
            group_timeout_ms: self.number(ConfigKey::GroupTimeoutMs),
            slowlog_microseconds_least: u64::try_from(self.integer(ConfigKey::SlowlogLogSlowerThan)).ok(),
            slowlog_words_max: self.number(ConfigKey::SlowlogEntryMaxArgc),
            slowlog_word_bytes_max: self.number(ConfigKey::SlowlogEntryMaxStringLen),
            slowlog_len_max: self.number(ConfigKey::SlowlogMaxLen),
            // -1 becomes the largest number.
            large_request_bytes_least: self.integer(ConfigKey::CommandlogRequestLargerThan) as u64,
            large_request_len_max: self.number(ConfigKey::CommandlogLargeRequestMaxLen),
            large_reply_bytes_least: self.integer(ConfigKey::CommandlogReplyLargerThan) as u64,
            large_reply_len_max: self.number(ConfigKey::CommandlogLargeReplyMaxLen),
            acl_log_len_max: self.number(ConfigKey::AclLogMaxLen),
            latency_monitor_milliseconds_least: Some(self.number(ConfigKey::LatencyMonitorThreshold))
                .filter(|&least| least > 0),
            latency_tracking: self.on(ConfigKey::LatencyTracking),
            notify_keyspace_events: self.bytes(ConfigKey::NotifyKeyspaceEvents),
            tracking_table_keys_max: self.number(ConfigKey::TrackingTableMaxKeys),
        }
    }

    /// The value of a key that is `yes` or `no`.
    #[inline(always)]
    pub fn on(&self, key: ConfigKey) -> bool {
        let ConfigValue::Bool(on) = self.value(key) else { other_kind(key) };
        *on
    }

    #[inline(always)]
    fn integer(&self, key: ConfigKey) -> i64 {
        let ConfigValue::Integer(number) = self.value(key) else { other_kind(key) };
        *number
    }

    /// A number whose bounds in the table fit the field's type.
    #[inline(always)]
    pub fn number<T: TryFrom<i64>>(&self, key: ConfigKey) -> T {
        T::try_from(self.integer(key)).ok().expect("the bounds in the table fit the field; a test checks both ends")
    }

    pub(super) fn bytes(&self, key: ConfigKey) -> Vec<u8> {
        let ConfigValue::Text(text) = self.value(key) else { other_kind(key) };
        text.clone()
    }

    /// The value of a key that is a text.
    pub fn string(&self, key: ConfigKey) -> String {
        lossy_string(self.bytes(key))
    }

    /// The value of a key that is a text, unless it is empty.
    #[inline]
    pub fn filled(&self, key: ConfigKey) -> Option<Vec<u8>> {
        debug_assert!(!key.row().secret, "a copy of {} must be wiped", key.row().name);
        let ConfigValue::Text(text) = self.value(key) else { other_kind(key) };
        (!text.is_empty()).then(|| text.clone())
    }

    /// The value of a key that is a password, unless it is empty.
    pub fn secret(&self, key: ConfigKey) -> Option<Secret> {
        Some(Secret::from(self.bytes(key))).filter(|secret| !secret.is_empty())
    }

    /// In a container, the stream that waits for a replica must fit beside the data.
    fn output_limits_in_force(&self) -> OutputLimits {
        let mut limits = self.output_limits(ConfigKey::ClientOutputBufferLimit);
        if let Some(container) = self.container
            && !(1..container.replication_bytes()).contains(&limits.replica.hard_bytes)
        {
            limits.replica.hard_bytes = container.replication_bytes();
        }
        limits
    }

    /// The value of a key that is a list of words.
    pub fn words(&self, key: ConfigKey) -> Vec<String> {
        let ConfigValue::Words(words) = self.value(key) else { other_kind(key) };
        words.iter().map(|word| lossy_string(word.clone())).collect()
    }

    fn chosen<T: Copy, const N: usize>(&self, key: ConfigKey, by_name: &[T; N]) -> T {
        let ConfigValue::Choice(at) = self.value(key) else { other_kind(key) };
        by_name[*at]
    }

    /// The name that a choice has.
    #[must_use]
    pub fn choice(&self, key: ConfigKey) -> &'static str {
        let (ConfigValue::Choice(at), ConfigKind::Choice(names)) = (self.value(key), key.row().kind) else {
            other_kind(key)
        };
        names[*at]
    }

    /// Whether a choice of two is the second.
    fn is_other_than_first(&self, key: ConfigKey) -> bool {
        self.chosen(key, &[false, true])
    }

    fn share(&self, key: ConfigKey) -> BytesOrPercent {
        let ConfigValue::Share(share) = self.value(key) else { other_kind(key) };
        *share
    }

    fn save_points(&self, key: ConfigKey) -> Vec<SavePoint> {
        let ConfigValue::SavePoints(points) = self.value(key) else { other_kind(key) };
        points.clone()
    }

    fn output_limits(&self, key: ConfigKey) -> OutputLimits {
        let ConfigValue::OutputLimits(limits) = self.value(key) else { other_kind(key) };
        *limits
    }

    /// The percentiles that INFO latencystats gives.
    pub fn latency_percentiles(&self) -> &[f64] {
        let key = ConfigKey::LatencyTrackingInfoPercentiles;
        let ConfigValue::Percentiles(percentiles) = self.value(key) else { other_kind(key) };
        percentiles
    }
}

fn lossy_string(bytes: Vec<u8>) -> String {
    String::from_utf8(bytes).unwrap_or_else(|error| String::from_utf8_lossy(error.as_bytes()).into_owned())
}

/// A value has the shape of its row's kind; a test reads every field, so a field that asks for another never ships.
fn other_kind(key: ConfigKey) -> ! {
    unreachable!("{key:?} is {:?} in the table", key.row().kind)
}
