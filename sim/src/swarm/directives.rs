//! The directives of a swarm, from the configuration table. A new switch, choice or number joins by its row. A directive
//! of another kind needs a line in `VALUES` or in `EXCUSES`.

use simurgh_protocol::config::{ConfigKey, ConfigKind, ConfigSupport, Mutability};

use super::plan::PASSWORD;
use crate::random::SeededRandom;

/// Directives that the swarm does not draw, with the reason. A `*` at the end stands for any rest of the name.
pub const EXCUSES: &[(&str, &str)] = &[
    ("port", "the clients know one address for each node"),
    ("tls-*", "TLS is not simulated"),
    ("group-*", "the directors of groups and clusters set them"),
    ("cluster-*", "the directors of groups and clusters set them"),
    ("storage-engine", "the scenario `engine` sets it"),
    ("engine-*", "the scenario `engine` sets them"),
    ("availability-zone", "the director of clusters sets it"),
    ("http-*", "the simulator has no HTTP client"),
    ("otlp-endpoint", "the simulator has no collector"),
    ("unixsocket*", "Unix sockets are not simulated"),
    ("log-io-uring", "io_uring is not simulated"),
    ("dir", "the simulated disk is the data folder"),
    ("aclfile", "this file is not on the simulated disk"),
    ("audit-*", "this file is not on the simulated disk"),
    ("daemonize", "it concerns the process, not the node"),
    ("supervised", "it concerns the process, not the node"),
    ("pidfile", "it concerns the process, not the node"),
    ("logfile", "it concerns the process, not the node"),
    ("log-format", "it concerns the process, not the node"),
    ("syslog-*", "it concerns the process, not the node"),
    ("disable-thp", "it concerns the process, not the node"),
    ("core-dump-memory", "it concerns the process, not the node"),
    ("shutdown-on-sigint", "SIGINT is not simulated"),
    ("bind-source-addr", "a simulated machine has one address"),
    ("aof-load-truncated", "with `no`, every torn tail rightly refuses the start"),
];

/// Directives that every node gets from its director, so they are not drawn.
const GIVEN: &[ConfigKey] = &[
    ConfigKey::Bind,
    ConfigKey::ProtectedMode,
    ConfigKey::EnableDebugCommand,
    ConfigKey::EnableModuleCommand,
    ConfigKey::Threads,
    ConfigKey::Shards,
    ConfigKey::ReplicaOf,
];

/// Directives that decide what a restart finds.
pub const PERSISTENCE: &[ConfigKey] =
    &[ConfigKey::AppendOnly, ConfigKey::AppendFsync, ConfigKey::Save, ConfigKey::ShutdownOnSigterm];

/// Directives with which a replica may change its own data. Commands from its primary may then fail.
pub const DIVERGING: &[ConfigKey] = &[ConfigKey::ReplicaReadOnly, ConfigKey::ReplicaIgnoreMaxmemory];

/// Directives that all nodes and their files must agree on. They keep their first value.
pub const COMMON: &[&str] = &["databases", "hll-sparse-max-bytes", "appendfilename", "appenddirname", "dbfilename"];

/// Values for directives whose kind gives none, or whose smallest values would only stop the timeline.
const VALUES: &[(&str, &[&str])] = &[
    ("requirepass", &[PASSWORD]),
    ("masterauth", &[PASSWORD]),
    ("masteruser", &["default"]),
    // A timeline has too little data for the usual mode.
    ("string-compression", &["eager", "eager", "eager", "eager", "yes", "no"]),
    ("databases", &["2", "3", "100"]),
    ("maxclients", &["14", "40"]),
    ("client-output-buffer-limit", &["normal 8kb 0 0", "pubsub 2kb 1kb 1", "replica 20kb 0 0", "normal 0 1kb 1"]),
    ("maxmemory", &["15kb", "25kb", "40kb", "60kb"]),
    ("maxmemory-clients", &["0", "200kb", "1mb"]),
    ("bf-error-rate", &["0.1", "0.001"]),
    ("ts-retention-policy", &["0", "120"]),
    ("ts-duplicate-policy", &["last", "sum"]),
    ("ts-chunk-size-bytes", &["48", "128"]),
    ("ts-ignore-max-val-diff", &["0", "2.5"]),
    ("ts-compaction-policy", &["sum:10m:0", "max:7m:100m;twa:50m:0:3m"]),
    ("plugin-fuel", &["100000", "4000000"]),
    ("script-max-memory", &["16mb", "1gb"]),
    ("simurgh-advertised-version", &["7.2.4"]),
    ("shutdown-on-sigterm", &["default", "save", "nosave", "now", "now force", "safe", "now failover"]),
    ("shutdown-timeout", &["0", "1"]),
    ("hz", &["1", "2", "100", "500"]),
    ("server-cpulist", &["0", "0-7:2", "none"]),
    ("save", &["", "1 1"]),
    ("appendfilename", &["log.aof"]),
    ("appenddirname", &["logs"]),
    ("dbfilename", &["snapshot.rdb"]),
    ("auto-aof-rewrite-min-size", &["2kb", "20kb"]),
    ("rdb-key-save-delay", &["100", "1000", "5000"]),
    ("key-load-delay", &["100", "1000", "5000"]),
    ("slowlog-log-slower-than", &["0", "0", "1", "-1"]),
    ("latency-tracking-info-percentiles", &["", "0 100"]),
    ("notify-keyspace-events", &["KEA", "Exe", "KEAnm", "KEASTIV", ""]),
    ("list-max-listpack-size", &["1", "2", "4", "-1"]),
    ("array-sparse-kmax", &["0", "6", "64"]),
    ("array-sparse-kmin", &["0", "2"]),
    ("repl-timeout", &["2", "5"]),
    ("repl-ping-replica-period", &["1"]),
    ("repl-backlog-size", &["1", "16kb"]),
    ("repl-log-size", &["0", "500", "5kb"]),
    ("repl-throttle-bytes", &["0", "1", "200"]),
    ("repl-diskless-sync-delay", &["0", "1"]),
    ("replica-announce-ip", &["", "10.0.9.9"]),
    ("min-replicas-to-write", &["0", "0", "1"]),
    ("replica-max-lag-ms", &["0", "20", "200"]),
];

/// Directives that refuse requests, close connections, delay, or change what is kept. Only the swarm's judges allow for that.
const INTRUSIVE: &[&str] = &[
    "requirepass",
    "master*",
    "max*",
    "min-replicas-*",
    "repl*",
    "shutdown-*",
    "client-*",
    "timeout",
    "tcp-keepalive",
    "proto-max-bulk-len",
    "import-mode",
    "propagation-error-behavior",
    "busy-reply-threshold",
    "aof-use-rdb-preamble",
    "aof-timestamp-enabled",
    "auto-aof-*",
    "rdbchecksum",
    "rdb-key-save-delay",
    "key-load-delay",
    "notify-keyspace-events",
    "tracking-table-max-keys",
    "hz",
    "bf-*",
    "cf-*",
    "ts-compaction-policy",
    "search-*",
];

/// The numbers tried for any other numeric directive, as far as its bounds allow.
const NUMBERS: [i64; 6] = [0, 1, 2, 3, 8, 64];

/// Directives that are drawn more often than the rest, because they open whole features: one timeline in so many.
const FREQUENT: &[(ConfigKey, u64)] = &[
    (ConfigKey::MaxMemory, 3),
    (ConfigKey::RdbKeySaveDelay, 2),
    (ConfigKey::KeyLoadDelay, 3),
    (ConfigKey::Hz, 3),
    (ConfigKey::StringCompression, 2),
];

/// A limit, and a directive that is drawn with it, because otherwise the limit would seldom be reached.
const COMPANIONS: &[(ConfigKey, ConfigKey)] = &[
    (ConfigKey::MaxMemory, ConfigKey::MaxMemoryPolicy),
    (ConfigKey::ReplLogSize, ConfigKey::ReplLogRetention),
    (ConfigKey::SlowlogMaxLen, ConfigKey::SlowlogLogSlowerThan),
    (ConfigKey::CommandlogLargeRequestMaxLen, ConfigKey::CommandlogRequestLargerThan),
    (ConfigKey::CommandlogLargeReplyMaxLen, ConfigKey::CommandlogReplyLargerThan),
];

/// Directives of a full sync, which every timeline with replicas has.
const SYNCING: &[ConfigKey] = &[ConfigKey::ReplDisklessLoad, ConfigKey::ReplDisklessSyncDelay];

/// One timeline in so many has a directive that switches a judge off.
const SELDOM: u64 = 25;

/// Why the swarm does not draw this directive, if so.
pub fn excuse(key: ConfigKey) -> Option<&'static str> {
    EXCUSES.iter().find(|(pattern, _)| is_named(key, pattern)).map(|(_, reason)| *reason)
}

fn is_named(key: ConfigKey, pattern: &str) -> bool {
    let name = key.row().name;
    pattern.strip_suffix('*').map_or(pattern == name, |start| name.starts_with(start))
}

/// The directives under whose values every judge holds, even if each node has another value.
pub fn neutral() -> impl Iterator<Item = ConfigKey> {
    let free = wanted().filter(|key| !GIVEN.contains(key) && !PERSISTENCE.contains(key));
    free.filter(|key| !INTRUSIVE.iter().chain(COMMON).any(|pattern| is_named(*key, pattern)))
}

/// The directives that work and have no excuse.
pub fn wanted() -> impl Iterator<Item = ConfigKey> {
    ConfigKey::ALL.iter().copied().filter(|key| key.row().state == ConfigSupport::Works && excuse(*key).is_none())
}

/// The values that a directive may get. Empty if its kind gives none.
pub fn values(key: ConfigKey) -> Vec<String> {
    let row = key.row();
    let words = |words: &[&str]| words.iter().map(|word| (*word).to_owned()).collect();
    if let Some((_, values)) = VALUES.iter().find(|(name, _)| *name == row.name) {
        return words(values);
    }
    match row.kind {
        ConfigKind::Bool => words(&["yes", "no"]),
        ConfigKind::Choice(names) => words(names),
        ConfigKind::Integer(bounds) | ConfigKind::Memory(bounds) => {
            let numbers = NUMBERS.iter().map(|number| (*number).clamp(bounds.least, bounds.largest));
            numbers.map(|number| number.to_string()).collect()
        }
        _ => Vec::new(),
    }
}

/// Draws one of its values.
pub fn value(key: ConfigKey, random: &mut SeededRandom) -> String {
    random.pick(&values(key)).clone()
}

/// Whether clients may change it with CONFIG SET.
pub fn may_change(key: ConfigKey) -> bool {
    key.row().mutability == Mutability::Runtime && !COMMON.contains(&key.row().name)
}

/// Draws the directives of a timeline.
pub fn draw(nodes: usize, random: &mut SeededRandom) -> Vec<ConfigKey> {
    let usual_one_in = *random.pick(&[30, 8, 3]);
    let one_in = |key: ConfigKey| match FREQUENT.iter().find(|(frequent, _)| *frequent == key) {
        Some((_, one_in)) => *one_in,
        None if nodes > 1 && SYNCING.contains(&key) => 1,
        None if PERSISTENCE.contains(&key) => SELDOM,
        None if DIVERGING.contains(&key) => SELDOM,
        None => usual_one_in,
    };
    let mut keys: Vec<_> = wanted().filter(|key| !GIVEN.contains(key) && random.chance(one_in(*key))).collect();
    for (limit, companion) in COMPANIONS {
        if keys.contains(limit) && !keys.contains(companion) {
            keys.push(*companion);
        }
    }
    if DIVERGING.iter().any(|key| keys.contains(key)) {
        keys.retain(|key| *key != ConfigKey::PropagationErrorBehavior);
    }
    keys
}

#[cfg(test)]
mod tests {
    use simurgh_protocol::config::ConfigValues;

    use super::*;
    use crate::settings;

    #[test]
    fn every_working_directive_has_valid_values_or_an_excuse() {
        for key in wanted().filter(|key| !GIVEN.contains(key)) {
            assert!(!values(key).is_empty(), "{} needs a line in VALUES or EXCUSES", key.row().name);
            values(key).iter().for_each(|value| settings::set(&mut ConfigValues::default(), key, value));
        }
    }

    #[test]
    fn the_lists_name_only_directives_that_exist() {
        for name in VALUES.iter().map(|(name, _)| name).chain(COMMON) {
            assert!(wanted().any(|key| key.row().name == *name), "{name}");
        }
        for (pattern, _) in EXCUSES {
            assert!(ConfigKey::ALL.iter().any(|key| key.row().name.starts_with(pattern.trim_end_matches('*'))));
        }
    }
}
