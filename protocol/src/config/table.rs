//! The table of config keys: every directive of Redis 8.2, those of Valkey 9.1 that it lacks, and our own.
//!
//! To add a key, add its row here in its group, and run `UPDATE_DOCS=1 cargo test -p simurgh-protocol document` to
//! bring `docs/operators/configuration.md` up to date. The text above a row is its documentation. A key that requests read also gets
//! a field in `typed.rs`.
//! Defaults and bounds were taken from a running Redis 8.2.3.

use super::row::{
    Bounds, ConfigEffect, ConfigKind, ConfigRow, ConfigSupport, TextRule, choice, integer, memory, special, switch,
    text,
};
use std::sync::LazyLock;

const INT_MAX: i64 = i32::MAX as i64;

/// A count that Redis keeps in an `int`.
const COUNT: Bounds = Bounds::new(0, INT_MAX);
/// A count of at least one.
const POSITIVE: Bounds = Bounds::new(1, INT_MAX);
/// A count or a duration that Redis keeps in a `long long`.
const LONG: Bounds = Bounds::new(0, i64::MAX);
/// A size, which Redis keeps unsigned.
const SIZE: Bounds = Bounds::unsigned(0, i64::MAX);
/// A port; 0 means none.
const PORT: Bounds = Bounds::new(0, 65535);
/// From -1, which switches a threshold off.
const THRESHOLD: Bounds = Bounds::new(-1, i64::MAX);

const NO_CLUSTER: &str = "see docs/operators/cluster.md for what a cluster does instead";
const NO_GOSSIP: &str = "nodes agree by Raft and have no gossip; see the group-* directives";
const BY_EFFORT: &str = "a command leaves its core if it is long, whatever its type";
const NO_RDMA: &str = "RDMA is not supported";
const NO_MPTCP: &str = "connections use ordinary TCP";
const NO_FORK: &str = "there is no child process";
const ALWAYS_LAZY: &str = "large values are always freed in the background";
const USE_TASKSET: &str = "background threads are not pinned; start the server under taskset or a cpuset";
const COPIES: &str = "a string value of 16 KiB or more is sent without a copy; the size is fixed";

/// Names of the values of `maxmemory-policy`, in the order of Redis's error text. The last two are ours.
pub(super) const POLICIES: &[&str] = &[
    "volatile-lru",
    "volatile-lfu",
    "volatile-random",
    "volatile-ttl",
    "volatile-lrm",
    "allkeys-lru",
    "allkeys-lfu",
    "allkeys-random",
    "allkeys-lrm",
    "noeviction",
    "volatile-density",
    "allkeys-density",
];
/// Names of the values of `appendfsync`; the last two are ours.
pub(super) const FSYNC_MODES: &[&str] = &["everysec", "always", "no", "write", "deferred"];
/// Names of the values of `loglevel`.
pub(super) const LOG_LEVELS: &[&str] = &["debug", "verbose", "notice", "warning", "nothing"];
/// Names of the values of `log-format`; `legacy` is Valkey's word for `text`.
pub(super) const LOG_FORMATS: &[&str] = &["text", "json", "legacy"];
pub(super) const STORAGE_ENGINES: &[&str] = &["none", "fjall", "rocksdb", "lmdb"];
pub(super) const IO_BACKENDS: &[&str] = &["auto", "epoll", "uring"];
/// Names of the values of `supervised`.
pub(super) const SUPERVISORS: &[&str] = &["upstart", "systemd", "auto", "no"];
/// Names of the values of `enable-debug-command` and its kin.
pub(super) const CONSOLE_ACCESS: &[&str] = &["no", "yes", "local", "auto"];
pub(super) const PERMISSIONS: &[&str] = &["no", "yes", "local"];
const SCORERS: &[&str] =
    &["bm25std", "bm25std.norm", "bm25std.tanh", "bm25", "tfidf", "tfidf.docnorm", "dismax", "docscore", "hamming"];
const SHUTDOWN: &[&str] = &["default", "save", "nosave", "now", "force", "safe", "failover"];
const FACILITIES: &[&str] = &["user", "local0", "local1", "local2", "local3", "local4", "local5", "local6", "local7"];

macro_rules! rows {
    ($( $(#[doc = $summary:literal])+ $key:ident => $row:expr; )+) => {
        /// A config key: the position of its row in [`TABLE`].
        #[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
        pub enum ConfigKey {
            $( $(#[doc = $summary])+ $key, )+
        }

        /// Every config key, in the order of the documentation.
        pub const TABLE: &[ConfigRow] = &[ $( $row.summary(concat!($($summary),+)), )+ ];

        impl ConfigKey {
            /// Every key, in the order of [`TABLE`].
            pub const ALL: &[ConfigKey] = &[ $( ConfigKey::$key, )+ ];
        }
    };
}

impl ConfigKey {
    /// The key's row.
    pub fn row(self) -> &'static ConfigRow {
        &TABLE[self as usize]
    }

    /// The key of this name or alias, in any case.
    pub fn named(name: &[u8]) -> Option<ConfigKey> {
        static BY_LENGTH: LazyLock<Vec<(&str, ConfigKey)>> = LazyLock::new(|| {
            let mut names: Vec<_> =
                ConfigKey::ALL.iter().flat_map(|key| key.row().names().map(|name| (name, *key))).collect();
            names.sort_by_key(|(name, _)| name.len());
            names
        });
        let first = BY_LENGTH.partition_point(|(other, _)| other.len() < name.len());
        let initial = name.first()?.to_ascii_lowercase();
        let is_same = |other: &[u8]| other[0] == initial && (other == name || other.eq_ignore_ascii_case(name));
        BY_LENGTH[first..].iter().find(|(other, _)| is_same(other.as_bytes())).map(|(_, key)| *key)
    }
}

rows! {
    // Network.

    /// The TCP port; 0 listens on none.
    Port => integer("port", "6379", PORT).effect(ConfigEffect::Listen);
    /// The addresses to listen on. `*` and `::*` mean all addresses. An address that begins with `-` is skipped if this
    /// machine lacks it.
    Bind => special("bind", "* -::*", ConfigKind::Words(16)).effect(ConfigEffect::Listen);
    /// Refuse connections from other machines while there is no password.
    ProtectedMode => switch("protected-mode", "yes");
    /// The path of a Unix socket to listen on, relative to `dir`.
    UnixSocket => text("unixsocket", "").start_only();
    /// The mode of the Unix socket, in octal; 0 leaves it to the umask.
    UnixSocketPerm => special("unixsocketperm", "0", ConfigKind::Octal(0o777)).start_only();
    /// The group of the Unix socket.
    UnixSocketGroup => text("unixsocketgroup", "").own_start_only();
    /// How many connections may wait to be accepted.
    TcpBacklog => integer("tcp-backlog", "511", COUNT).start_only();
    /// Seconds between probes of an idle connection; 0 sends none.
    TcpKeepalive => integer("tcp-keepalive", "300", COUNT);
    /// Close a client that was idle for this many seconds; 0 never does.
    Timeout => integer("timeout", "0", COUNT);
    /// How many clients may be connected; lowered at the start if the limit of open files is too small.
    MaxClients => integer("maxclients", "10000", Bounds::unsigned(1, u32::MAX as i64));
    /// How many connections one turn of the event loop accepts.
    MaxNewConnectionsPerCycle => integer("max-new-connections-per-cycle", "10", Bounds::unsigned(1, 1000)).no_meaning("connections are accepted beside the handling of commands");
    /// How many TLS connections one turn of the event loop accepts.
    MaxNewTlsConnectionsPerCycle => integer("max-new-tls-connections-per-cycle", "1", Bounds::unsigned(1, 1000)).no_meaning("handshakes take turns with requests on all threads");
    /// The longest argument of a command.
    ProtoMaxBulkLen => memory("proto-max-bulk-len", "512mb", Bounds::new(1 << 20, i64::MAX));
    /// How much of an unfinished request a client may have outstanding.
    ClientQueryBufferLimit => memory("client-query-buffer-limit", "1gb", Bounds::unsigned(1 << 20, i64::MAX));
    /// How much output may wait for a client before it is disconnected: class (normal, replica, pubsub), hard limit, soft limit, seconds.
    ClientOutputBufferLimit => special("client-output-buffer-limit", "normal 0 0 0 replica 256mb 64mb 60 pubsub 32mb 8mb 60", ConfigKind::OutputLimits).effect(ConfigEffect::LimitClients);
    /// The mark of sockets, for packet filters.
    SocketMarkId => integer("socket-mark-id", "0", Bounds::unsigned(0, u32::MAX as i64)).start_only().refused("sockets are not marked; set it to 0 and filter packets by port, user or cgroup");
    /// The local address of connections to a primary or to the target of MIGRATE.
    BindSourceAddr => text("bind-source-addr", "");
    /// Accept multipath TCP.
    Mptcp => switch("mptcp", "no").own_start_only().no_meaning(NO_MPTCP);
    /// Use multipath TCP between replicas.
    ReplMptcp => switch("repl-mptcp", "no").own_start_only().no_meaning(NO_MPTCP);
    /// The addresses to listen on by RDMA.
    RdmaBind => text("rdma-bind", "").own_start_only().no_meaning(NO_RDMA);
    /// The RDMA port.
    RdmaPort => integer("rdma-port", "0", PORT).refused("RDMA is not supported; set it to 0 and connect by TCP");
    /// The RDMA receive buffer.
    RdmaRxSize => integer("rdma-rx-size", "1048576", Bounds::new(65536, 16 << 20)).own_start_only().no_meaning(NO_RDMA);
    /// The RDMA completion vector.
    RdmaCompletionVector => integer("rdma-completion-vector", "-1", Bounds::new(-1, 1024)).own_start_only().no_meaning(NO_RDMA);

    // The process.

    /// How many threads serve clients; 0 means one for each processor, and fewer under a low limit of memory.
    Threads => integer("threads", "0", Bounds::new(0, 1024)).own_start_only();
    /// Into how many shards the keys are divided; 0 means the default for the number of threads.
    Shards => integer("shards", "0", Bounds::new(0, crate::SHARDS_MAX as i64)).own_start_only();
    /// How the threads wait for their sockets. `uring` needs Linux 6.1, and falls back to `epoll` with a warning where the system
    /// refuses it. `auto` moves busy connections with small requests to io_uring, on Linux 6.12 and later.
    IoBackend => choice("io-backend", "auto", IO_BACKENDS).own_start_only();
    /// For how many microseconds after a command a thread looks for the next one before it sleeps; 0 sleeps at once. This lowers
    /// latency where the threads have processors to themselves, and costs CPU time.
    BusyPollUs => integer("busy-poll-us", "0", Bounds::new(0, 1_000_000));
    /// Write the append-only file through io_uring where the kernel allows it. Plain system calls are usually faster,
    /// because the kernel hands a ring's sync to a worker thread.
    LogIoUring => switch("log-io-uring", "no").own_start_only();
    /// From how many threads on Valkey sends a value from where it lies.
    MinIoThreadsAvoidCopyReply => integer("min-io-threads-avoid-copy-reply", "7", COUNT).hidden().no_meaning(COPIES);
    /// From how many bytes on it does.
    MinStringSizeAvoidCopyReply => integer("min-string-size-avoid-copy-reply", "16384", COUNT).hidden().no_meaning(COPIES);
    /// The same with several threads.
    MinStringSizeAvoidCopyReplyThreaded => integer("min-string-size-avoid-copy-reply-threaded", "65536", COUNT).hidden().no_meaning(COPIES);
    /// How many threads read and write sockets.
    IoThreads => integer("io-threads", "1", Bounds::new(1, 128)).start_only().no_meaning("every thread serves its own connections; see threads");
    /// How many databases there are.
    Databases => integer("databases", "16", POSITIVE).start_only();
    /// How many databases there are in cluster mode.
    ClusterDatabases => integer("cluster-databases", "1", POSITIVE).own_start_only();
    /// The folder of the data files; it must exist. `CONFIG SET` cannot change it.
    Dir => text("dir", "./").protected().effect(ConfigEffect::MoveData);
    /// Go to the background, unless systemd supervises the server. The pid file then defaults to `/var/run/redis.pid`.
    Daemonize => switch("daemonize", "no").start_only();
    /// The service manager to notify when the server is ready; `upstart` is refused.
    Supervised => choice("supervised", "no", SUPERVISORS).start_only();
    /// A file that holds the process id while the server runs, relative to `dir`.
    PidFile => text("pidfile", "").start_only();
    /// How much is logged: `debug`, `verbose`, `notice`, `warning` or `nothing`.
    LogLevel => choice("loglevel", "notice", LOG_LEVELS).effect(ConfigEffect::ConfigureLog);
    /// The file that the log is written to, relative to `dir`; empty means standard output. It is created again after `mv`.
    LogFile => text("logfile", "").start_only();
    /// The format of log lines.
    LogFormat => choice("log-format", "text", LOG_FORMATS).own_start_only();
    /// How a time looks in the log.
    LogTimestampFormat => choice("log-timestamp-format", "legacy", &["legacy", "iso8601", "milliseconds"]).no_meaning("the log writes ISO 8601 times");
    /// Also send the log to syslog.
    SyslogEnabled => switch("syslog-enabled", "no").start_only();
    /// The name in syslog.
    SyslogIdent => text("syslog-ident", "redis").start_only();
    /// The facility in syslog.
    SyslogFacility => choice("syslog-facility", "local0", FACILITIES).start_only();
    /// Print the logo at the start.
    AlwaysShowLogo => switch("always-show-logo", "no").start_only().no_meaning("there is no logo");
    /// Change the title of the process.
    SetProcTitle => switch("set-proc-title", "yes").start_only().no_meaning("the title of the process stays its command line");
    /// What the title of the process looks like.
    ProcTitleTemplate => text("proc-title-template", "{title} {listen-addr} {server-mode}").no_meaning("the title of the process stays its command line");
    /// Log where the server crashed.
    CrashLogEnabled => switch("crash-log-enabled", "yes").no_meaning("a crash is always logged");
    /// Test the memory after a crash.
    CrashMemcheckEnabled => switch("crash-memcheck-enabled", "yes").no_meaning("memory is not tested after a crash");
    /// The options of SHUTDOWN that SIGINT stands for.
    ShutdownOnSigint => special("shutdown-on-sigint", "default", ConfigKind::Flags(SHUTDOWN));
    /// The options of SHUTDOWN that SIGTERM stands for.
    ShutdownOnSigterm => special("shutdown-on-sigterm", "default", ConfigKind::Flags(SHUTDOWN));
    /// How many seconds a shutdown waits for replicas.
    ShutdownTimeout => integer("shutdown-timeout", "10", COUNT);
    /// Which warnings about the system are not given.
    IgnoreWarnings => text("ignore-warnings", "").no_meaning("the warnings that it silences do not exist");
    /// Adjust the scores of the kernel's out-of-memory killer.
    OomScoreAdj => choice("oom-score-adj", "no", &["no", "yes", "relative", "absolute"]).no_meaning("the score is left to the service manager");
    /// The scores of the out-of-memory killer.
    OomScoreAdjValues => special("oom-score-adj-values", "0 200 800", ConfigKind::OomScores).no_meaning("the score is left to the service manager");
    /// Never use transparent huge pages, from which a large keyspace is read faster. The default of Redis is `yes`, because it forks.
    DisableThp => switch("disable-thp", "no").start_only();
    /// Pins each thread that serves clients to one of these processors, such as `0-7:2,9`. `threads 0` then means one
    /// thread for each listed processor.
    ServerCpulist => text("server-cpulist", "").aliases(&["server_cpulist"]).start_only();
    /// The cores of background threads.
    BioCpulist => text("bio-cpulist", "").aliases(&["bio_cpulist"]).start_only().no_meaning(USE_TASKSET);
    /// The cores of the process that rewrites the append-only file.
    AofRewriteCpulist => text("aof-rewrite-cpulist", "").aliases(&["aof_rewrite_cpulist"]).start_only().no_meaning(NO_FORK);
    /// The cores of the process that writes snapshots.
    BgsaveCpulist => text("bgsave-cpulist", "").aliases(&["bgsave_cpulist"]).start_only().no_meaning(NO_FORK);
    /// How many times a second periodic work runs. A value outside 1 to 500 counts as the nearer end of that range.
    Hz => integer("hz", "10", COUNT.clamped(1, 500));
    /// Run periodic work more often when there are many clients.
    DynamicHz => switch("dynamic-hz", "yes").no_meaning("periodic work does not grow with the number of clients");
    /// The collation of SORT ALPHA.
    LocaleCollate => text("locale-collate", "").no_meaning("texts compare by their bytes");
    /// The version of Redis that INFO and HELLO name.
    AdvertisedVersion => text("simurgh-advertised-version", "8.2.3").own_start_only();
    /// Name the server Redis in INFO.
    ExtendedRedisCompatibility => switch("extended-redis-compatibility", "no").no_meaning("the server always answers as Redis");
    /// The node's zone. A cluster spreads its voters and each group's nodes over the zones.
    AvailabilityZone => text("availability-zone", "");
    /// How many keys are fetched ahead in a batch of commands.
    PrefetchBatchMaxSize => integer("prefetch-batch-max-size", "16", Bounds::new(0, 128)).no_meaning("a batch is always prefetched as a whole");

    // Security.

    /// The password of the default user; empty asks for none.
    RequirePass => text("requirepass", "").secret();
    /// The connections that may use DEBUG: `no`, `yes`, or only connections from this machine (`local`).
    EnableDebugCommand => choice("enable-debug-command", "no", PERMISSIONS).start_only();
    /// The connections that may set protected keys by CONFIG SET: `no`, `yes` or `local`.
    EnableProtectedConfigs => choice("enable-protected-configs", "no", PERMISSIONS).start_only();
    /// The connections that may load a plug-in: `no`, `yes` or `local`.
    EnableModuleCommand => choice("enable-module-command", "no", PERMISSIONS).start_only();
    /// A file of `user` lines, relative to `dir`, read at the start and by ACL LOAD, written by ACL SAVE.
    AclFile => text("aclfile", "").start_only();
    /// How many refusals ACL LOG keeps.
    AclLogMaxLen => integer("acllog-max-len", "128", LONG);
    /// The channels that a new user may use.
    AclPubsubDefault => choice("acl-pubsub-default", "resetchannels", &["allchannels", "resetchannels"]);
    /// The file of the [audit trail](security.md#audit-trail), relative to `dir`; empty keeps none.
    AuditFile => text("audit-file", "").own_start_only();
    /// Record the command and keys of every write in the audit trail.
    AuditWrites => switch("audit-writes", "no").own_start_only();
    /// The size at which the audit file is rotated; 0 leaves that to another program.
    AuditFileSize => memory("audit-file-size", "100mb", SIZE).own_start_only();
    /// How many rotated audit files are kept.
    AuditFilesKept => integer("audit-files-kept", "10", Bounds::new(1, 1000)).own_start_only();
    /// Include heap and stacks in core dumps, and with them data, passwords and private keys.
    CoreDumpMemory => switch("core-dump-memory", "no").own_start_only();
    /// Write `*redacted*` in the log in place of keys, values and the errors of commands.
    HideUserDataFromLog => switch("hide-user-data-from-log", "no").effect(ConfigEffect::ConfigureLog);
    /// How carefully DUMP payloads are checked.
    SanitizeDumpPayload => choice("sanitize-dump-payload", "no", &["no", "yes", "clients"]).no_meaning("payloads are always checked in full");
    /// The seed of the hash function.
    HashSeed => text("hash-seed", "").own_start_only().no_meaning("the seed is drawn at every start");

    // Memory.

    /// How much memory the data may use; 0 means no limit.
    MaxMemory => memory("maxmemory", "0", SIZE).effect(ConfigEffect::LimitClients);
    /// The keys to evict when memory is full.
    MaxMemoryPolicy => choice("maxmemory-policy", "noeviction", POLICIES);
    /// How many keys are compared to find one to evict. The `*-density` policies compare three times as many.
    MaxMemorySamples => integer("maxmemory-samples", "5", Bounds::new(1, 64));
    /// How long a command may wait for eviction: 0 is least, 100 is without limit.
    MaxMemoryEvictionTenacity => integer("maxmemory-eviction-tenacity", "10", Bounds::new(0, 100));
    /// How much memory all clients together may use, in bytes or percent of maxmemory; 0 means no limit.
    MaxMemoryClients => special("maxmemory-clients", "0", ConfigKind::Share).effect(ConfigEffect::LimitClients);
    /// Where the data is kept. With an engine it may exceed memory, and `maxmemory` bounds only the cache. `rocksdb` and `lmdb` need
    /// a build with that feature.
    StorageEngine => choice("storage-engine", "none", STORAGE_ENGINES).own_start_only();
    /// How large the keys and values in a storage engine may be; 0 means no limit. At the limit, `maxmemory-policy`
    /// decides whether keys are evicted or writes are refused.
    EngineMaxSize => memory("engine-max-size", "0", SIZE);
    /// The size of the storage engine's own cache of blocks, which is part of `maxmemory`. 0 means a sixteenth of
    /// `maxmemory`, or 32 MiB if `maxmemory` is not set.
    EngineCacheSize => memory("engine-cache-size", "0", SIZE).own_start_only();
    /// Writes that add data are refused while the engine's disk has less room than this, so that deleting still works.
    /// With 0 the server adds up two parts. The first is half of the engine's files up to 64 MiB, or an eighth of them
    /// up to 4 GiB, whichever is more. The second is room for two checkpoints, but at most an eighth of a small disk.
    EngineDiskReserve => memory("engine-disk-reserve", "0", SIZE);
    /// For how many seconds a flush delays the next checkpoint, so that `simurgh restore` can undo the flush. A
    /// checkpoint that is needed ends the delay early. While the engine's files take at most 64 MiB, any value but 0
    /// counts as at least five minutes.
    EngineFlushGrace => integer("engine-flush-grace", "10", COUNT);
    /// The most files that the storage engine keeps open.
    EngineOpenFiles => integer("engine-open-files", "256", Bounds::new(16, 1_000_000)).own_start_only();
    /// The address space that LMDB reserves, and so the most that it can store.
    EngineMapSize => memory("engine-map-size", "1024gb", SIZE).own_start_only();
    /// For tests: make a checkpoint and drop every key from memory before each command.
    EngineDropKeys => switch("engine-drop-keys", "no");
    /// How fast access counters grow. A larger value makes them grow more slowly.
    LfuLogFactor => integer("lfu-log-factor", "10", COUNT);
    /// After how many minutes without a use a key's access counter falls by one.
    LfuDecayTime => integer("lfu-decay-time", "1", COUNT);
    /// How much work goes into finding expired keys, from 1 to 10.
    ActiveExpireEffort => integer("active-expire-effort", "1", Bounds::new(1, 10));
    /// Replicate an eviction as UNLINK instead of DEL.
    LazyfreeLazyEviction => switch("lazyfree-lazy-eviction", "no");
    /// Replicate an expiry as UNLINK instead of DEL.
    LazyfreeLazyExpire => switch("lazyfree-lazy-expire", "no");
    /// SCAN and RANDOMKEY delete the expired keys that they meet, even in a transaction or script.
    LazyexpireNestedArbitraryKeys => switch("lazyexpire-nested-arbitrary-keys", "yes").hidden();
    /// Replicate a deletion by SPOP or RESTORE as UNLINK instead of DEL.
    LazyfreeLazyServerDel => switch("lazyfree-lazy-server-del", "no");
    /// Make DEL behave as UNLINK.
    LazyfreeLazyUserDel => switch("lazyfree-lazy-user-del", "no").no_meaning(ALWAYS_LAZY);
    /// Make FLUSHALL behave as FLUSHALL ASYNC.
    LazyfreeLazyUserFlush => switch("lazyfree-lazy-user-flush", "no").no_meaning(ALWAYS_LAZY);
    /// Grow tables between commands.
    ActiveRehashing => switch("activerehashing", "yes").no_meaning("tables are small and grow on their own");
    /// Let the allocator return memory in the background.
    JemallocBgThread => switch("jemalloc-bg-thread", "yes").no_meaning("the allocator's background thread always runs");
    /// Move values out of sparsely used pages, so that the allocator can give those back.
    ActiveDefrag => switch("activedefrag", "no");
    /// The wasted bytes below which nothing is defragmented.
    ActiveDefragIgnoreBytes => memory("active-defrag-ignore-bytes", "100mb", Bounds::new(1, i64::MAX));
    /// The waste, in percent of the memory in use, at which defragmentation starts.
    ActiveDefragThresholdLower => integer("active-defrag-threshold-lower", "10", Bounds::new(0, 1000));
    /// The waste in percent at which defragmentation works hardest.
    ActiveDefragThresholdUpper => integer("active-defrag-threshold-upper", "100", Bounds::new(0, 1000));
    /// The least share of one processor for defragmentation, in percent.
    ActiveDefragCycleMin => integer("active-defrag-cycle-min", "1", Bounds::new(1, 99));
    /// The largest share of one processor for defragmentation, in percent.
    ActiveDefragCycleMax => integer("active-defrag-cycle-max", "25", Bounds::new(1, 99));
    /// For how many microseconds defragmentation holds a shard at once.
    ActiveDefragCycleUs => integer("active-defrag-cycle-us", "500", Bounds::new(0, 100_000));
    /// How many elements of a collection defragmentation handles between two looks at the clock.
    ActiveDefragMaxScanFields => integer("active-defrag-max-scan-fields", "1000", Bounds::new(1, i64::MAX));

    // The append-only file and snapshots.

    /// Keep an append-only file of all writes, from which a restart recovers.
    AppendOnly => switch("appendonly", "yes").effect(ConfigEffect::SwitchAof);
    /// When a reply may promise that a write is safe: `always` (on the disk), `everysec` or its other name `write` (in the kernel, which
    /// survives `kill -9`; synced each second), `no` (in the kernel), or `deferred` (in memory: written about 10 ms later).
    AppendFsync => choice("appendfsync", "everysec", FSYNC_MODES).effect(ConfigEffect::SetFsync);
    /// The base of the names of the append-only files.
    AppendFileName => special("appendfilename", "appendonly.aof", ConfigKind::Text(TextRule::FileName)).start_only();
    /// The folder of the append-only files, below dir.
    AppendDirName => special("appenddirname", "appendonlydir", ConfigKind::Text(TextRule::FolderName)).start_only();
    /// Start even if the append-only file ends in an incomplete record, and cut that record off.
    AofLoadTruncated => switch("aof-load-truncated", "yes");
    /// Begin a rewritten append-only file with a snapshot.
    AofUseRdbPreamble => switch("aof-use-rdb-preamble", "yes");
    /// Write times into the append-only file, which `simurgh restore --to` needs.
    AofTimestampEnabled => switch("aof-timestamp-enabled", "yes").effect(ConfigEffect::SetTimestamps);
    /// Sync a rewritten append-only file in steps.
    AofRewriteIncrementalFsync => switch("aof-rewrite-incremental-fsync", "yes");
    /// By how many percent the append-only file grows before it is rewritten.
    AutoAofRewritePercentage => integer("auto-aof-rewrite-percentage", "100", COUNT);
    /// The least size at which the append-only file is rewritten while the disk has room. While this directive and
    /// `auto-aof-rewrite-percentage` have their defaults, a rewrite that would save little waits for up to a minute.
    AutoAofRewriteMinSize => memory("auto-aof-rewrite-min-size", "64mb", LONG);
    /// Do not sync while a child writes.
    NoAppendfsyncOnRewrite => switch("no-appendfsync-on-rewrite", "no").no_meaning(NO_FORK);
    /// When a snapshot is due: pairs of seconds and changes. Unless it is empty, an orderly stop writes one too.
    Save => special("save", "3600 1 300 100 60 10000", ConfigKind::SavePoints);
    /// The name of the snapshot. If it is empty, none is loaded and every save fails.
    DbFileName => special("dbfilename", "dump.rdb", ConfigKind::Text(TextRule::OptionalFileName)).protected();
    /// Compress snapshots.
    RdbCompression => switch("rdbcompression", "yes");
    /// Put a checksum into snapshots.
    RdbChecksum => switch("rdbchecksum", "yes").start_only();
    /// For tests: wait this many microseconds for each key that a snapshot writes. A value of -N waits one microsecond
    /// for every N keys.
    RdbKeySaveDelay => integer("rdb-key-save-delay", "0", Bounds::new(i32::MIN as i64, INT_MAX)).hidden();
    /// For tests: wait this many microseconds for each key that is loaded. A value of -N waits one microsecond for
    /// every N keys.
    KeyLoadDelay => integer("key-load-delay", "0", Bounds::new(i32::MIN as i64, INT_MAX)).hidden();
    /// Remove snapshots that replication left.
    RdbDelSyncFiles => switch("rdb-del-sync-files", "no").no_meaning("the temporary file of a full sync is always deleted");
    /// Sync a snapshot in steps.
    RdbSaveIncrementalFsync => switch("rdb-save-incremental-fsync", "yes");
    /// What happens to a snapshot or a payload of RESTORE whose version is unknown. `strict` refuses it. `relaxed`
    /// reads it as far as its values are of known kinds.
    RdbVersionCheck => choice("rdb-version-check", "strict", &["strict", "relaxed"]);
    /// With `yes`, keys of a type that this server lacks are skipped in files and in a primary's stream. With `no`,
    /// such a key stops the start or the replication.
    SkipMissingTypes => switch("skip-missing-types", "no");
    /// With `yes`, the server takes another server's files or stream even if a write, key, rule or index would be
    /// dropped or changed. With `no`, such a loss stops the start or the replication. The log names the losses in both
    /// cases.
    AcceptLoss => switch("accept-loss", "no");
    /// Refuse writes after a snapshot failed.
    StopWritesOnBgsaveError => switch("stop-writes-on-bgsave-error", "yes");

    // Watching the server.

    /// Log commands that took at least this many microseconds; -1 logs none.
    SlowlogLogSlowerThan => integer("slowlog-log-slower-than", "10000", THRESHOLD).aliases(&["commandlog-execution-slower-than"]);
    /// How many slow commands are kept.
    SlowlogMaxLen => integer("slowlog-max-len", "128", LONG).aliases(&["commandlog-slow-execution-max-len"]);
    /// Remember events that took at least this many milliseconds; 0 remembers none.
    LatencyMonitorThreshold => integer("latency-monitor-threshold", "0", LONG);
    /// Keep a histogram of each command's latency.
    LatencyTracking => switch("latency-tracking", "yes");
    /// The percentiles that INFO latencystats gives.
    LatencyTrackingInfoPercentiles => special("latency-tracking-info-percentiles", "50 99 99.9", ConfigKind::Percentiles);
    /// How many large requests COMMANDLOG keeps.
    CommandlogLargeRequestMaxLen => integer("commandlog-large-request-max-len", "128", LONG);
    /// Keep requests of at least this many bytes; -1 keeps none.
    CommandlogRequestLargerThan => integer("commandlog-request-larger-than", "1048576", THRESHOLD);
    /// How many commands with large replies COMMANDLOG keeps.
    CommandlogLargeReplyMaxLen => integer("commandlog-large-reply-max-len", "128", LONG);
    /// Keep commands with replies of at least this many bytes; -1 keeps none.
    CommandlogReplyLargerThan => integer("commandlog-reply-larger-than", "1048576", THRESHOLD);
    /// The port for [metrics and health checks](monitoring.md); 0 listens on none.
    HttpPort => integer("http-port", "0", PORT).own_start_only();
    /// The addresses of `http-port`, written as for `bind`.
    HttpBind => special("http-bind", "127.0.0.1 -::1", ConfigKind::Words(16)).own_start_only();
    /// The host names by which `http-port` may be reached, besides `localhost` and IP addresses; `*` allows all.
    HttpHosts => special("http-hosts", "", ConfigKind::Words(64));
    /// Serve HTTPS on `http-port`, with the `tls-` settings.
    HttpTls => switch("http-tls", "no").own_start_only();
    /// Who may open the console on `http-port`. `auto` admits this machine, as `local` does, but asks for a password if
    /// the peer could not reach the client port.
    HttpConsole => choice("http-console", "auto", CONSOLE_ACCESS).own_start_only();
    /// How many HTTP connections may be open.
    HttpMaxClients => integer("http-maxclients", "128", Bounds::new(1, 10_000)).own_start_only();
    /// Close an HTTP connection that takes this many seconds to send its next request or to read a response.
    HttpTimeout => integer("http-timeout", "90", Bounds::new(1, 86_400));
    /// The most batches of requests a second whose stages are timed. Timing runs only if `http-port` or `otlp-endpoint`
    /// is set.
    TraceSamplesPerSecond => integer("trace-samples-per-second", "10", Bounds::new(0, 500));
    /// The `http://` URL of an OpenTelemetry collector, which gets each timed batch as a trace.
    OtlpEndpoint => text("otlp-endpoint", "").own_start_only();
    /// Which events are published for keys.
    NotifyKeyspaceEvents => special("notify-keyspace-events", "", ConfigKind::Text(TextRule::EventClasses));
    /// How many keys client tracking remembers.
    TrackingTableMaxKeys => integer("tracking-table-max-keys", "1000000", SIZE);

    // Data types.

    /// Keeps keys and values shrunk in memory, by what the server has learned of them. `no` leaves new data plain, and `lz4` and `deflate`
    /// mean `yes`. `eager` is for tests: it shrinks even where that costs memory.
    StringCompression => choice("string-compression", "yes", &["yes", "no", "lz4", "deflate", "eager"]).effect(ConfigEffect::SetShrinking);
    /// The most fields that a compact hash has.
    HashMaxListpackEntries => integer("hash-max-listpack-entries", "512", SIZE).aliases(&["hash-max-ziplist-entries"]);
    /// A hash with a longer field or value has the encoding `hashtable`. Up to 8 KiB it still stays packed in memory.
    HashMaxListpackValue => memory("hash-max-listpack-value", "64", SIZE).aliases(&["hash-max-ziplist-value"]);
    /// How large a node of a list is.
    ListMaxListpackSize => integer("list-max-listpack-size", "-2", Bounds::new(i32::MIN as i64, INT_MAX)).aliases(&["list-max-ziplist-size"]);
    /// How many nodes at each end of a list stay uncompressed; 0 compresses none. A new value applies to nodes that are made or
    /// changed later.
    ListCompressDepth => integer("list-compress-depth", "0", COUNT);
    /// The most numbers that a compact set of integers has.
    SetMaxIntsetEntries => integer("set-max-intset-entries", "512", SIZE);
    /// The most members that a compact set has.
    SetMaxListpackEntries => integer("set-max-listpack-entries", "128", SIZE);
    /// A set with a longer member has the encoding `hashtable`. Up to 8 KiB it still stays packed in memory.
    SetMaxListpackValue => integer("set-max-listpack-value", "64", SIZE);
    /// The most members that a compact sorted set has.
    ZsetMaxListpackEntries => integer("zset-max-listpack-entries", "128", SIZE).aliases(&["zset-max-ziplist-entries"]);
    /// A sorted set with a longer member has the encoding `skiplist`. Up to 8 KiB it still stays packed in memory.
    ZsetMaxListpackValue => memory("zset-max-listpack-value", "64", SIZE).aliases(&["zset-max-ziplist-value"]);
    /// The size up to which a HyperLogLog stays sparse.
    HllSparseMaxBytes => memory("hll-sparse-max-bytes", "3000", SIZE);
    /// The most bytes in a node of a stream.
    StreamNodeMaxBytes => memory("stream-node-max-bytes", "4kb", SIZE);
    /// The most entries in a node of a stream.
    StreamNodeMaxEntries => integer("stream-node-max-entries", "100", LONG);
    /// Run vector set commands on one thread.
    VsetForceSingleThreadedExecution => switch("vset-force-single-threaded-execution", "no").no_meaning(BY_EFFORT);
    /// After how many milliseconds a script may be interrupted.
    BusyReplyThreshold => integer("busy-reply-threshold", "5000", LONG).aliases(&["lua-time-limit"]);
    /// The memory that one run of a script or function may take.
    ScriptMaxMemory => memory("script-max-memory", "1gb", Bounds::new(16 << 20, 1 << 40));
    /// The work that one command of a plug-in may do, in instructions of WebAssembly. An instruction of Lua counts as
    /// four. Copied bytes count too.
    PluginFuel => integer("plugin-fuel", "4000000", Bounds::new(100_000, 1 << 40));
    /// Let no key expire by itself, and evict none, while data is imported (CLIENT IMPORT-SOURCE).
    ImportMode => switch("import-mode", "no");

    // Replication.

    /// The primary that this server follows: a host and a port, or `no one`.
    ReplicaOf => special("replicaof", "no one", ConfigKind::Master).aliases(&["slaveof"]).start_only();
    /// The password with which a replica logs in to its primary.
    MasterAuth => text("masterauth", "").aliases(&["primaryauth"]).secret();
    /// The user as which a replica logs in to its primary.
    MasterUser => text("masteruser", "").aliases(&["primaryuser"]);
    /// How many replicas must be connected for writes to be accepted.
    MinReplicasToWrite => integer("min-replicas-to-write", "0", COUNT).aliases(&["min-slaves-to-write"]);
    /// How many seconds a replica may lag and still count for `min-replicas-to-write`.
    MinReplicasMaxLag => integer("min-replicas-max-lag", "10", COUNT).aliases(&["min-slaves-max-lag"]);
    /// Whether a replica stops when a command from its primary fails (both `panic` values) or only logs it.
    PropagationErrorBehavior => choice("propagation-error-behavior", "ignore", &["ignore", "panic", "panic-on-replicas"]);
    /// How much of the replication stream a primary keeps in memory for its replicas.
    ReplBacklogSize => memory("repl-backlog-size", "1mb", Bounds::new(1, i64::MAX).clamped(16384, i64::MAX)).effect(ConfigEffect::LimitClients);
    /// For how many seconds a primary without replicas keeps its backlog.
    ReplBacklogTtl => integer("repl-backlog-ttl", "3600", LONG);
    /// How much of the append-only file is kept after a rewrite or a checkpoint, for members and replicas that lack
    /// those writes, and for `repl-log-retention`. The default does not shorten a retention; a value that you set does.
    ReplLogSize => memory("repl-log-size", "8gb", LONG);
    /// For how many seconds old parts of the append-only file are kept even if no replica needs them, so that
    /// `simurgh restore --from` can continue a backup. Any value but 0 turns timestamps on, whatever
    /// `aof-timestamp-enabled` says.
    ReplLogRetention => integer("repl-log-retention", "0", LONG).effect(ConfigEffect::SetTimestamps);
    /// Gather small packets for replicas.
    ReplDisableTcpNodelay => switch("repl-disable-tcp-nodelay", "no");
    /// Whether a replica serves, hides or drops its old data while it loads a snapshot.
    ReplDisklessLoad => choice("repl-diskless-load", "disabled", &["disabled", "on-empty-db", "swapdb", "flushdb", "flush-before-load"]);
    /// Send the snapshot of a full sync straight to the replicas, without a file.
    ReplDisklessSync => switch("repl-diskless-sync", "yes");
    /// How many seconds to wait for more replicas, which then share one snapshot.
    ReplDisklessSyncDelay => integer("repl-diskless-sync-delay", "5", COUNT);
    /// `repl-diskless-sync-delay` ends early once this many replicas wait; 0 never ends it early.
    ReplDisklessSyncMaxReplicas => integer("repl-diskless-sync-max-replicas", "0", COUNT);
    /// How many seconds between pings of replicas.
    ReplPingReplicaPeriod => integer("repl-ping-replica-period", "10", POSITIVE).aliases(&["repl-ping-slave-period"]);
    /// Send the snapshot beside the stream.
    ReplRdbChannel => switch("repl-rdb-channel", "yes").hidden().no_meaning("a full sync uses one connection, and the primary keeps the stream meanwhile");
    /// A primary slows writing clients down while a replica lacks more than this; 0 means never. Keep it below the replicas'
    /// `client-output-buffer-limit`.
    ReplThrottleBytes => memory("repl-throttle-bytes", "0", LONG).effect(ConfigEffect::LimitClients);
    /// After how many seconds a silent link is given up.
    ReplTimeout => integer("repl-timeout", "60", POSITIVE);
    /// The address that a replica announces.
    ReplicaAnnounceIp => text("replica-announce-ip", "").aliases(&["slave-announce-ip"]);
    /// The port that a replica announces.
    ReplicaAnnouncePort => integer("replica-announce-port", "0", PORT).aliases(&["slave-announce-port"]);
    /// Let Sentinel see this replica.
    ReplicaAnnounced => switch("replica-announced", "yes");
    /// How much a replica keeps of the stream during a full sync.
    ReplicaFullSyncBufferLimit => memory("replica-full-sync-buffer-limit", "0", SIZE).no_meaning("a full sync uses one connection, and the primary keeps the stream meanwhile");
    /// Let a replica go on after it could not write.
    ReplicaIgnoreDiskWriteErrors => switch("replica-ignore-disk-write-errors", "no").no_meaning("a replica waits until its disk takes writes again");
    /// A replica evicts no keys by itself, and leaves eviction to its primary.
    ReplicaIgnoreMaxmemory => switch("replica-ignore-maxmemory", "yes").aliases(&["slave-ignore-maxmemory"]);
    /// Free a replica's old data in the background.
    ReplicaLazyFlush => switch("replica-lazy-flush", "no").aliases(&["slave-lazy-flush"]).no_meaning("old data is always freed in the background");
    /// A replica refuses reads if it may lack a write that is older than this many milliseconds; 0 for no bound.
    ReplicaMaxLagMs => integer("replica-max-lag-ms", "0", COUNT);
    /// Which replica is promoted first: a lower number is preferred, and 0 asks not to be promoted.
    ReplicaPriority => integer("replica-priority", "100", COUNT).aliases(&["slave-priority"]);
    /// Refuse writes to a replica.
    ReplicaReadOnly => switch("replica-read-only", "yes").aliases(&["slave-read-only"]);
    /// A replica answers from its old data while its link to the primary is down.
    ReplicaServeStaleData => switch("replica-serve-stale-data", "yes").aliases(&["slave-serve-stale-data"]);
    /// How many milliseconds a promotion by Sentinel waits for the old primary to hand over its last writes; 0 promotes at once.
    ReplicaSwitchoverTimeoutMs => integer("replica-switchover-timeout-ms", "2000", COUNT);
    /// Send the snapshot beside the stream.
    DualChannelReplicationEnabled => switch("dual-channel-replication-enabled", "no").no_meaning("a full sync uses one connection, and the primary keeps the stream meanwhile");

    // Groups.

    /// The nodes with which this one forms or joins a group, each as `host:port` or `host:port@group-port`.
    GroupPeers => special("group-peers", "", ConfigKind::Words(super::value::PEERS_MAX)).own_start_only();
    /// The port for messages between the nodes of a group; 0 is 10000 above the port for clients.
    GroupPort => integer("group-port", "0", PORT).own_start_only();
    /// The secret that the nodes of a group share. Without it, the group port accepts only peers on this machine or
    /// with a TLS certificate, and a new node must know the password. A running group changes its secret only with the
    /// help of `group-second-secret`.
    GroupSecret => text("group-secret", "").secret();
    /// A further secret that is accepted from peers, so that `group-secret` can change node by node.
    GroupSecondSecret => text("group-second-secret", "").secret();
    /// The name by which Sentinel's clients ask for the group. In a group, it changes only with a restart of all nodes.
    GroupName => text("group-name", "mymaster");
    /// This node's name in its group; empty takes its address at the first start.
    GroupNodeName => text("group-node-name", "").own_start_only();
    /// Vote in the group, and hold no data.
    GroupArbiter => switch("group-arbiter", "no").own_start_only();
    /// What a reply in a group waits for. `quorum` waits for the disks of a majority, `replicated` for its append-only
    /// files, and `async` only for what `appendfsync` promises. `auto` means `quorum`, except in a cluster that has no
    /// `group-peers` or has several `cluster-groups`. There it means `replicated`, or `async` with `appendonly no` or only
    /// two nodes, or `quorum` once all nodes have had that.
    GroupDurability => choice("group-durability", "auto", &["auto", "quorum", "replicated", "async"]).effect(ConfigEffect::SetFsync);
    /// After how many milliseconds of silence a node of the group counts as lost.
    GroupTimeoutMs => integer("group-timeout-ms", "1000", Bounds::new(200, 600_000)).own_start_only();
    /// A port on which a node of a group answers only Sentinel's commands; 0 for none.
    GroupSentinelPort => integer("group-sentinel-port", "0", PORT);
    /// The password of `group-sentinel-port`.
    GroupSentinelPassword => text("group-sentinel-password", "").secret();

    // Cluster.

    /// Run as a node of a cluster. Without `group-peers`, the node begins alone and without slots, as in Redis.
    ClusterEnabled => switch("cluster-enabled", "no").start_only();
    /// In cluster mode, let a command, a transaction or a script use keys of several slots that one group owns.
    ClusterAllowCrossSlot => switch("cluster-allow-cross-slot", "no");
    /// How many groups the nodes of `group-peers` form. A node that joins later begins a new group while the cluster
    /// has fewer groups than this.
    ClusterGroups => integer("cluster-groups", "1", Bounds::new(1, 1000)).own_start_only();
    /// FUNCTION LOAD, DELETE, FLUSH and RESTORE on this node change the libraries of all groups.
    ClusterSharedFunctions => switch("cluster-shared-functions", "no");
    /// The file in which Redis or Valkey has described its cluster. A node that has never been in a cluster of Simurgh
    /// reads it, and forms that cluster.
    ClusterConfigFile => text("cluster-config-file", "nodes.conf").start_only();
    /// How that file is saved.
    ClusterConfigSaveBehavior => choice("cluster-config-save-behavior", "sync", &["sync", "best-effort"]).no_meaning(NO_GOSSIP);
    /// The port for messages between nodes, unless `group-port` is set.
    ClusterPort => integer("cluster-port", "0", PORT).start_only();
    /// For how many milliseconds a silent primary keeps its role. The default applies only in an asynchronous cluster
    /// that does not set `group-timeout-ms`. If `group-timeout-ms` is longer, or this directive does not apply,
    /// `group-timeout-ms` takes its place. CONFIG GET shows the time in force.
    ClusterNodeTimeout => integer("cluster-node-timeout", "15000", LONG);
    /// For how many node timeouts, plus ten seconds, a silent replica of an asynchronous cluster keeps its right to take over. With 0 there is no limit, and a replica that has restarted may take over too.
    ClusterReplicaValidityFactor => integer("cluster-replica-validity-factor", "10", COUNT).aliases(&["cluster-slave-validity-factor"]);
    /// How many replicas a master keeps.
    ClusterMigrationBarrier => integer("cluster-migration-barrier", "1", COUNT).no_meaning("replicas change their group only by CLUSTER REPLICATE");
    /// A group that gives away its last slot joins the new owner as replicas.
    ClusterAllowReplicaMigration => switch("cluster-allow-replica-migration", "yes");
    /// Refuse commands while any slot has no owner, or while the group that owns it has no primary and its failover is
    /// overdue.
    ClusterRequireFullCoverage => switch("cluster-require-full-coverage", "yes");
    /// This replica does not take over from its primary by itself. If an election takes place, it still wins if it has
    /// the newest data.
    ClusterReplicaNoFailover => switch("cluster-replica-no-failover", "no").aliases(&["cluster-slave-no-failover"]);
    /// Answer reads while the cluster is down.
    ClusterAllowReadsWhenDown => switch("cluster-allow-reads-when-down", "no");
    /// Serve sharded channels while the cluster is down.
    ClusterAllowPubsubshardWhenDown => switch("cluster-allow-pubsubshard-when-down", "yes");
    /// How many bytes of Pub/Sub messages may wait for another node; 0 is 256 MiB. Further messages are dropped.
    ClusterLinkSendbufLimit => memory("cluster-link-sendbuf-limit", "0", SIZE);
    /// The address that the node announces.
    ClusterAnnounceIp => text("cluster-announce-ip", "");
    /// The port that the node announces.
    ClusterAnnouncePort => integer("cluster-announce-port", "0", PORT);
    /// The TLS port that the node announces.
    ClusterAnnounceTlsPort => integer("cluster-announce-tls-port", "0", PORT);
    /// The bus port that the node announces.
    ClusterAnnounceBusPort => integer("cluster-announce-bus-port", "0", PORT);
    /// The host name that the node announces.
    ClusterAnnounceHostname => special("cluster-announce-hostname", "", ConfigKind::Text(TextRule::HostName));
    /// The name of the node for people.
    ClusterAnnounceHumanNodename => text("cluster-announce-human-nodename", "");
    /// The IPv4 address for clients.
    ClusterAnnounceClientIpv4 => text("cluster-announce-client-ipv4", "");
    /// The IPv6 address for clients.
    ClusterAnnounceClientIpv6 => text("cluster-announce-client-ipv6", "");
    /// The port for clients.
    ClusterAnnounceClientPort => integer("cluster-announce-client-port", "0", PORT);
    /// The TLS port for clients.
    ClusterAnnounceClientTlsPort => integer("cluster-announce-client-tls-port", "0", PORT);
    /// How nodes are named to clients, as in a redirect: by IP address, by host name, or not at all.
    ClusterPreferredEndpointType => choice("cluster-preferred-endpoint-type", "ip", &["ip", "hostname", "unknown-endpoint"]);
    /// For how many seconds a forgotten node stays forgotten.
    ClusterBlacklistTtl => integer("cluster-blacklist-ttl", "60", LONG).no_meaning(NO_GOSSIP);
    /// For how many milliseconds a failover by hand may take.
    ClusterManualFailoverTimeout => integer("cluster-manual-failover-timeout", "5000", POSITIVE).no_meaning(NO_GOSSIP);
    /// How many migrations of slots are remembered.
    ClusterSlotMigrationLogMaxLen => integer("cluster-slot-migration-log-max-len", "1000", LONG).no_meaning(NO_CLUSTER);
    /// How much of the stream may be missing when a slot changes its owner.
    SlotMigrationMaxFailoverReplBytes => memory("slot-migration-max-failover-repl-bytes", "0", LONG).no_meaning(NO_CLUSTER);
    /// Count each slot's processor time and network bytes, for CLUSTER SLOT-STATS.
    ClusterSlotStatsEnabled => switch("cluster-slot-stats-enabled", "no");
    /// How many commands are checked for whether a cluster would take them.
    ClusterCompatibilitySampleRatio => integer("cluster-compatibility-sample-ratio", "0", Bounds::new(0, 100)).no_meaning(NO_CLUSTER);

    // Redis 8.4 to 8.8. Patterns of CONFIG GET do not find these, as Redis 8.2 has none of them.

    /// How many indexes a slice of a new array covers: a power of two.
    ArraySliceSize => integer("array-slice-size", "4096", Bounds::new(256, 65536)).hidden();
    /// Up to how many elements a slice of an array stays sparse.
    ArraySparseKmax => integer("array-sparse-kmax", "10", Bounds::new(0, 256)).hidden();
    /// At how few elements a slice of an array becomes sparse again.
    ArraySparseKmin => integer("array-sparse-kmin", "5", Bounds::new(0, 256)).hidden();
    /// How large a damaged end of the append-only file may be cut off.
    AofLoadCorruptTailMaxSize => memory("aof-load-corrupt-tail-max-size", "0", LONG).hidden().no_meaning("damage is handled as docs/applications/durability.md describes; see simurgh check-aof");
    /// How many bytes of changes a migration's target may lack when the source stops serving the slots.
    ClusterSlotMigrationHandoffMaxLagBytes => memory("cluster-slot-migration-handoff-max-lag-bytes", "1mb", LONG).hidden();
    /// A migration fails if its target has not taken the last changes within this many milliseconds.
    ClusterSlotMigrationWritePauseTimeout => integer("cluster-slot-migration-write-pause-timeout", "10000", LONG).hidden();
    /// Keep histograms of the memory of keys.
    KeyMemoryHistograms => switch("key-memory-histograms", "no").hidden().no_meaning("these histograms are not kept");
    /// How many requests are parsed ahead.
    Lookahead => integer("lookahead", "16", COUNT).hidden().no_meaning("a batch is always parsed as a whole");
    /// How many arguments SLOWLOG and COMMANDLOG keep.
    SlowlogEntryMaxArgc => integer("slowlog-entry-max-argc", "32", Bounds::new(2, INT_MAX)).hidden();
    /// How much of an argument SLOWLOG and COMMANDLOG keep.
    SlowlogEntryMaxStringLen => memory("slowlog-entry-max-string-len", "128", Bounds::new(1, i64::MAX)).hidden();
    /// How many seconds XADD remembers an idempotent id, unless XCFGSET has set that for the stream.
    StreamIdmpDuration => integer("stream-idmp-duration", "100", Bounds::new(1, 86_400)).hidden();
    /// How many idempotent ids XADD remembers of each producer, unless XCFGSET has set that for the stream.
    StreamIdmpMaxsize => integer("stream-idmp-maxsize", "100", Bounds::new(1, 10_000)).hidden();

    // Redis's module `bf`.

    /// The milliseconds that a query without `TIMEOUT` may take, also while it waits for a build. 0 is no limit.
    /// Redis's default is 500.
    SearchTimeout => integer("search-timeout", "30000", LONG);
    /// What a query does at `search-timeout`: `fail` answers an error, and `return` answers the hits so far. Redis's
    /// default is `return`.
    SearchOnTimeout => choice("search-on-timeout", "fail", &["return", "fail"]);
    /// The dialect of a query without `DIALECT`.
    SearchDefaultDialect => integer("search-default-dialect", "1", Bounds::new(1, 4));
    /// The scorer of a query without `SCORER`.
    SearchDefaultScorer => choice("search-default-scorer", "bm25std", SCORERS);
    /// The greatest offset and count in the `LIMIT` of FT.SEARCH.
    SearchMaxSearchResults => integer("search-max-search-results", "1000000", Bounds::new(0, 1 << 31));
    /// The greatest offset and count in the `LIMIT` of FT.AGGREGATE.
    SearchMaxAggregateResults => integer("search-max-aggregate-results", "2147483648", Bounds::new(0, 1 << 31));
    /// The most terms that a prefix, a wildcard or a fuzzy term may stand for. A query with more gets an error. Redis's
    /// default is 200, and Redis drops the further terms.
    SearchMaxPrefixExpansions => integer("search-max-prefix-expansions", "4294967295", Bounds::new(1, u32::MAX as i64));
    /// The least length of a prefix in a query. A shorter prefix matches nothing.
    SearchMinPrefix => integer("search-min-prefix", "2", Bounds::new(1, u32::MAX as i64));
    /// The milliseconds for which a cursor may be idle.
    SearchCursorMaxIdle => integer("search-cursor-max-idle", "300000", Bounds::new(1, i64::MAX));
    /// The memory that one query or cursor may take. It is never more than a quarter of `maxmemory`.
    SearchQueryMemoryMax => memory("search-query-memory-max", "1gb", Bounds::unsigned(1 << 20, i64::MAX));
    /// The rate of false positives of a Bloom filter that its first item creates: above 0 and below 1.
    BfErrorRate => special("bf-error-rate", "0.01", ConfigKind::Text(TextRule::Rate));
    /// The capacity of a Bloom filter that its first item creates.
    BfInitialSize => integer("bf-initial-size", "100", Bounds::new(1, 1 << 30));
    /// By which factor a new Bloom filter grows. With 0 the filter does not grow.
    BfExpansionFactor => integer("bf-expansion-factor", "2", Bounds::new(0, 32_768));
    /// The capacity of a cuckoo filter that its first item creates. It is at least twice the bucket size.
    CfInitialSize => integer("cf-initial-size", "1024", Bounds::new(1, 1 << 30));
    /// The items in a bucket of a new cuckoo filter.
    CfBucketSize => integer("cf-bucket-size", "2", Bounds::new(1, 255));
    /// How often a new cuckoo filter moves items to make room before it grows.
    CfMaxIterations => integer("cf-max-iterations", "20", Bounds::new(1, 65_535));
    /// By which factor a new cuckoo filter grows. With 0 the filter does not grow.
    CfExpansionFactor => integer("cf-expansion-factor", "1", Bounds::new(0, 32_768));
    /// A cuckoo filter that has this many layers takes no more items.
    CfMaxExpansions => integer("cf-max-expansions", "32", Bounds::new(1, 65_536));

    // Redis's module `timeseries`.

    /// The retention of a new time series, in milliseconds. With 0 it keeps all samples.
    TsRetentionPolicy => integer("ts-retention-policy", "0", Bounds::new(0, i64::MAX));
    /// What a new time series does with a second sample at the same time. This also applies to a series that Redis has
    /// stored without a policy.
    TsDuplicatePolicy => choice("ts-duplicate-policy", "block", &["block", "first", "last", "min", "max", "sum"]);
    /// The most bytes in a chunk of a new time series: a multiple of 8 from 48 to 1048576.
    TsChunkSizeBytes => special("ts-chunk-size-bytes", "4096", ConfigKind::Text(TextRule::ChunkBytes));
    /// How a new time series holds its samples. With `ts-compaction-policy`, it applies only to the destinations.
    TsEncoding => choice("ts-encoding", "compressed", &["compressed", "uncompressed"]);
    /// The first argument of IGNORE for a new time series.
    TsIgnoreMaxTimeDiff => integer("ts-ignore-max-time-diff", "0", Bounds::new(0, i64::MAX));
    /// The second argument of IGNORE for a new time series.
    TsIgnoreMaxValDiff => special("ts-ignore-max-val-diff", "0", ConfigKind::Text(TextRule::Distance));
    /// The rules of a time series that TS.ADD, TS.INCRBY or TS.DECRBY creates, such as `max:1M:1h;avg:1h:30d`.
    TsCompactionPolicy => special("ts-compaction-policy", "", ConfigKind::Text(TextRule::CompactionPolicy));

    // TLS.

    /// The TLS port; 0 listens on none.
    TlsPort => integer("tls-port", "0", PORT).effect(ConfigEffect::Listen);
    /// The server's certificate.
    TlsCertFile => text("tls-cert-file", "");
    /// The server's key.
    TlsKeyFile => text("tls-key-file", "");
    /// The password of the server's key.
    TlsKeyFilePass => text("tls-key-file-pass", "").secret();
    /// The certificate for outgoing connections.
    TlsClientCertFile => text("tls-client-cert-file", "");
    /// The key for outgoing connections.
    TlsClientKeyFile => text("tls-client-key-file", "");
    /// The password of the key for outgoing connections.
    TlsClientKeyFilePass => text("tls-client-key-file-pass", "").secret();
    /// The Diffie-Hellman parameters.
    TlsDhParamsFile => text("tls-dh-params-file", "").no_meaning("keys are exchanged on elliptic curves, which need no parameters");
    /// The certificates that are trusted.
    TlsCaCertFile => text("tls-ca-cert-file", "");
    /// A folder of trusted certificates, prepared by `openssl rehash`.
    TlsCaCertDir => text("tls-ca-cert-dir", "");
    /// Ask clients for a certificate.
    TlsAuthClients => choice("tls-auth-clients", "yes", &["no", "yes", "optional"]);
    /// Take the user from the client's certificate.
    TlsAuthClientsUser => choice("tls-auth-clients-user", "off", &["CN", "URI", "off"]);
    /// With `yes`, a certificate that names no enabled user counts as no certificate, as in Valkey. With `no`, its
    /// client needs a password.
    TlsAuthClientsFallback => switch("tls-auth-clients-fallback", "no");
    /// Look for changed certificate files every so many seconds; 0 never looks.
    TlsAutoReloadInterval => integer("tls-auto-reload-interval", "5", COUNT);
    /// Use TLS on the link to the primary, on the group port and on the Sentinel port.
    TlsReplication => switch("tls-replication", "no");
    /// Use TLS for MIGRATE, for migrations of slots, for queries between groups, and on the group port. This also needs `tls-port` or `tls-replication`.
    TlsCluster => switch("tls-cluster", "no");
    /// `TLSv1.2`, `TLSv1.3`, or both if empty.
    TlsProtocols => text("tls-protocols", "");
    /// The ciphers of TLS 1.2, as an OpenSSL cipher list.
    TlsCiphers => text("tls-ciphers", "");
    /// The ciphers of TLS 1.3.
    TlsCiphersuites => text("tls-ciphersuites", "");
    /// Prefer the server's ciphers.
    TlsPreferServerCiphers => switch("tls-prefer-server-ciphers", "no");
    /// Resume sessions.
    TlsSessionCaching => switch("tls-session-caching", "yes");
    /// How many sessions are kept. 0, or any value above 262144, keeps 262144.
    TlsSessionCacheSize => integer("tls-session-cache-size", "20480", COUNT);
    /// For how many seconds a session is kept.
    TlsSessionCacheTimeout => integer("tls-session-cache-timeout", "300", COUNT);
}

/// A line of redis.conf that is not a key: it cannot be read or set by `CONFIG`.
#[derive(Debug, Clone, Copy)]
pub struct Directive {
    /// Its name.
    pub name: &'static str,
    /// The least number of words that follow it.
    pub least_words: usize,
    /// One sentence for the documentation.
    pub summary: &'static str,
    /// Whether it does anything here.
    pub state: ConfigSupport,
}

/// Every directive that is not a key.
pub const DIRECTIVES: &[Directive] = &[
    Directive {
        name: "include",
        least_words: 1,
        summary: "Read another file in this place.",
        state: ConfigSupport::Works,
    },
    Directive {
        name: "rename-command",
        least_words: 2,
        summary: "Give a command another name, or none.",
        state: ConfigSupport::Works,
    },
    Directive { name: "user", least_words: 1, summary: "Declare a user.", state: ConfigSupport::Works },
    Directive {
        name: "loadmodule",
        least_words: 1,
        summary: "Load a module.",
        state: ConfigSupport::Refused(
            "modules in C are not supported, but plug-ins are (docs/applications/plugins.md); remove this line if clients do not use the module",
        ),
    },
    Directive {
        name: "sentinel",
        least_words: 1,
        summary: "Configure Sentinel.",
        state: ConfigSupport::Refused(
            "sentinel directive while not in sentinel mode; run this file with redis-sentinel",
        ),
    },
    Directive {
        name: "io-threads-do-reads",
        least_words: 1,
        summary: "Read sockets on several threads.",
        state: ConfigSupport::NoMeaning("Redis 8 ignores it too"),
    },
    Directive {
        name: "lua-replicate-commands",
        least_words: 1,
        summary: "Record the effects of scripts.",
        state: ConfigSupport::NoMeaning("the effects of scripts are always recorded"),
    },
    Directive {
        name: "gopher-enabled",
        least_words: 1,
        summary: "Speak Gopher.",
        state: ConfigSupport::NoMeaning("Gopher is not spoken; Redis 7 removed it too"),
    },
    Directive {
        name: "list-max-ziplist-entries",
        least_words: 1,
        summary: "How many elements a compact list has.",
        state: ConfigSupport::NoMeaning("Redis has ignored it since 3.2"),
    },
    Directive {
        name: "list-max-ziplist-value",
        least_words: 1,
        summary: "How long an element of a compact list is.",
        state: ConfigSupport::NoMeaning("Redis has ignored it since 3.2"),
    },
];

impl Directive {
    /// The directive of this name, in any case.
    pub fn named(name: &[u8]) -> Option<&'static Directive> {
        DIRECTIVES.iter().find(|directive| directive.name.as_bytes().eq_ignore_ascii_case(name))
    }
}
