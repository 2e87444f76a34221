//! The settings of replication.

use super::ConfigValues;
use super::table::ConfigKey;

/// Another server, by name or address.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct HostPort {
    /// A host name, or an IPv4 or IPv6 address.
    pub host: String,
    /// Its TCP port.
    pub port: u16,
}

impl HostPort {
    /// Whether both are written alike, apart from case.
    #[must_use]
    pub fn is_same(&self, other: &Self) -> bool {
        self.port == other.port && self.host.eq_ignore_ascii_case(&other.host)
    }
}

impl std::fmt::Display for HostPort {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(formatter, "{}:{}", self.host, self.port)
    }
}

/// `repl-diskless-load`: what a replica does with its old data while it loads a snapshot.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum DisklessLoad {
    /// `disabled`: serves it.
    Serve,
    /// `swapdb`: serves it if the snapshot has the same replication id.
    Swap,
    /// `on-empty-db`: keeps it, and answers LOADING.
    Hide,
    /// `flushdb` and `flush-before-load`: drops it first, and answers LOADING.
    Flush,
}

/// The deletions that are recorded as UNLINK, so that a Redis replica frees their values in the background.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct LazyFree {
    /// `lazyfree-lazy-eviction`.
    pub eviction: bool,
    /// `lazyfree-lazy-expire`.
    pub expiry: bool,
    /// `lazyfree-lazy-server-del`.
    pub by_command: bool,
}

/// One field for each directive but `masterauth`: some copies of this live as long as the process.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ReplicationConfig {
    /// `replicaof`.
    pub primary: Option<HostPort>,
    /// `masteruser`.
    pub user: Option<Vec<u8>>,
    /// `min-replicas-to-write`, or 0 if `min-replicas-max-lag` switches it off.
    pub replicas_min: u64,
    /// `min-replicas-max-lag`.
    pub lag_seconds_max: u64,
    /// `propagation-error-behavior` is not `ignore`.
    pub stops_on_error: bool,
    /// `repl-backlog-size`.
    pub backlog_bytes: u64,
    /// `repl-backlog-ttl`; 0 is for ever.
    pub backlog_seconds: u64,
    /// `repl-disable-tcp-nodelay`.
    pub gathers_packets: bool,
    /// `repl-diskless-sync`.
    pub is_diskless: bool,
    /// `repl-diskless-sync-delay`.
    pub sync_delay_seconds: u64,
    /// `repl-diskless-sync-max-replicas`; 0 for no limit.
    pub sync_replicas_max: u64,
    /// `repl-diskless-load`.
    pub diskless_load: DisklessLoad,
    /// `lazyfree-lazy-*`.
    pub lazy_free: LazyFree,
    /// `repl-ping-replica-period`.
    pub ping_seconds: u64,
    /// `repl-timeout`.
    pub timeout_seconds: u64,
    /// `shutdown-timeout`.
    pub shutdown_seconds: u64,
    /// `replica-announce-ip`.
    pub announced_address: Option<Vec<u8>>,
    /// `replica-announce-port`, or else the port that peers connect to.
    pub announced_port: u16,
    /// `replica-announced`.
    pub is_announced: bool,
    /// `replica-ignore-maxmemory`.
    pub ignores_max_memory: bool,
    /// `replica-max-lag-ms`; 0 for no bound.
    pub read_lag_ms_max: i64,
    /// `repl-throttle-bytes`.
    pub throttle_bytes: u64,
    /// `replica-priority`.
    pub priority: u64,
    /// `replica-read-only`.
    pub is_read_only: bool,
    /// `replica-serve-stale-data`.
    pub serves_stale_data: bool,
}

impl ConfigValues {
    pub(super) fn replication(&self) -> ReplicationConfig {
        ReplicationConfig {
            primary: self.primary(),
            user: self.filled(ConfigKey::MasterUser),
            replicas_min: if self.number::<u64>(ConfigKey::MinReplicasMaxLag) == 0 {
                0
            } else {
                self.number(ConfigKey::MinReplicasToWrite)
            },
            lag_seconds_max: self.number(ConfigKey::MinReplicasMaxLag),
            stops_on_error: self.choice(ConfigKey::PropagationErrorBehavior) != "ignore",
            backlog_bytes: self.number(ConfigKey::ReplBacklogSize),
            throttle_bytes: self.number(ConfigKey::ReplThrottleBytes),
            backlog_seconds: self.number(ConfigKey::ReplBacklogTtl),
            gathers_packets: self.on(ConfigKey::ReplDisableTcpNodelay),
            is_diskless: self.on(ConfigKey::ReplDisklessSync),
            sync_delay_seconds: self.number(ConfigKey::ReplDisklessSyncDelay),
            sync_replicas_max: self.number(ConfigKey::ReplDisklessSyncMaxReplicas),
            diskless_load: match self.choice(ConfigKey::ReplDisklessLoad) {
                "swapdb" => DisklessLoad::Swap,
                "on-empty-db" => DisklessLoad::Hide,
                "flushdb" | "flush-before-load" => DisklessLoad::Flush,
                _ => DisklessLoad::Serve,
            },
            lazy_free: LazyFree {
                eviction: self.on(ConfigKey::LazyfreeLazyEviction),
                expiry: self.on(ConfigKey::LazyfreeLazyExpire),
                by_command: self.on(ConfigKey::LazyfreeLazyServerDel),
            },
            ping_seconds: self.number(ConfigKey::ReplPingReplicaPeriod),
            timeout_seconds: self.number(ConfigKey::ReplTimeout),
            shutdown_seconds: self.number(ConfigKey::ShutdownTimeout),
            announced_address: self.filled(ConfigKey::ReplicaAnnounceIp),
            announced_port: self.announced_port(),
            is_announced: self.on(ConfigKey::ReplicaAnnounced),
            ignores_max_memory: self.on(ConfigKey::ReplicaIgnoreMaxmemory),
            read_lag_ms_max: self.number::<u32>(ConfigKey::ReplicaMaxLagMs).into(),
            priority: self.number(ConfigKey::ReplicaPriority),
            is_read_only: self.on(ConfigKey::ReplicaReadOnly),
            serves_stale_data: self.on(ConfigKey::ReplicaServeStaleData),
        }
    }

    fn primary(&self) -> Option<HostPort> {
        let [host, port] = self.words(ConfigKey::ReplicaOf).try_into().ok()?;
        Some(HostPort { host, port: port.parse().ok()? })
    }

    fn announced_port(&self) -> u16 {
        match self.number(ConfigKey::ReplicaAnnouncePort) {
            0 if self.on(ConfigKey::TlsReplication) && self.number::<u16>(ConfigKey::TlsPort) != 0 => {
                self.number(ConfigKey::TlsPort)
            }
            0 => self.number(ConfigKey::Port),
            port => port,
        }
    }
}
