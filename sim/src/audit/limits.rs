//! The standing audit of the directives that are limits. Usage may be beyond a limit for a while, as after CONFIG SET
//! or a load. It is a finding if usage stays there although the server has had several chances to enforce the limit.

use std::collections::BTreeMap;
use std::sync::atomic::Ordering::Relaxed;

use simurgh_protocol::config::{BytesOrPercent, Config, ConfigKey, MaxMemoryPolicy};
use simurgh_protocol::knobs::Knob;
use simurgh_protocol::resp::{Protocol, Reply};
use simurgh_store::persistence::AofLocation;
use simurgh_store::shard::eviction::{is_eviction_off, least_stock};
use simurgh_store::stats::command_log::CommandLogKind;
use simurgh_system::Node;

use crate::verdict::{Verdict, require};
use crate::{busy, tally};

/// One missed chance proves nothing: a request or a round of the timer may have begun under an earlier limit.
const MISSED_MAX: u32 = 3;

/// The directive, the milliseconds before chances count, and its usage. That is `None` while the limit does not apply.
type Row = (ConfigKey, u64, fn(&Node, &Config) -> Option<Usage>);

const ROWS: &[Row] = &[
    (ConfigKey::MaxClients, 0, connections),
    (ConfigKey::Timeout, 2000, idleness),
    (ConfigKey::MaxMemoryClients, 0, memory_of_clients),
    (ConfigKey::ClientOutputBufferLimit, 0, output_of_clients),
    (ConfigKey::ClientOutputBufferLimit, 0, output_of_replicas),
    (ConfigKey::ReplBacklogSize, 0, backlog),
    (ConfigKey::ReplLogSize, 3000, kept_log),
    (ConfigKey::MaxMemory, 1000, evictable_memory),
    (ConfigKey::MaxMemory, 0, |node, config| growth(node, memory(node, config)?, config.max_memory_bytes, 16 << 10)),
    (ConfigKey::EngineMaxSize, 1000, engine_data),
    (ConfigKey::TrackingTableMaxKeys, 0, tracked_keys),
    (ConfigKey::AclLogMaxLen, 0, acl_log),
    (ConfigKey::SlowlogMaxLen, 0, |node, config| log(node, CommandLogKind::Slow, config.slowlog_len_max)),
    (ConfigKey::CommandlogLargeRequestMaxLen, 0, |node, config| {
        log(node, CommandLogKind::LargeRequest, config.large_request_len_max)
    }),
    (ConfigKey::CommandlogLargeReplyMaxLen, 0, |node, config| {
        log(node, CommandLogKind::LargeReply, config.large_reply_len_max)
    }),
];

#[derive(Clone, Copy, Default)]
struct Usage {
    used: u64,
    limit: u64,
    slack: u64,
    /// Grows whenever the server should have enforced the limit.
    chances: u64,
    /// Another value begins another excess: the id of the client or file, or the number of evicted keys.
    case: u64,
}

/// Usage that has been beyond its limit at every look since `since_ns`.
struct Excess {
    since_ns: u64,
    missed: u32,
    /// The usage and the timer's rounds when a chance was last counted.
    usage: Usage,
    rounds: u64,
}

/// The audit of one node.
#[derive(Default)]
pub struct LimitAudit {
    /// The life of the node, and the version of its configuration.
    generation: (String, u64),
    by_row: BTreeMap<usize, Excess>,
}

impl LimitAudit {
    /// Looks at every limit once. Returns the first one that the node does not keep.
    pub fn judge(&mut self, node: &Node, now_ns: u64) -> Verdict {
        let mut earlier = std::mem::take(&mut self.by_row);
        earlier.retain(|_, _| self.generation.0 == node.process().run_id);
        let figures = node.store().memory().figures();
        if figures.evicted_keys > 0 {
            tally::reach("keys were evicted");
        }
        require(figures.unused_bytes_max == 0, || format!("it is out of memory with room left: {figures:?}"))?;
        if node.store().shutdown().is_asked() || node.debug().cron_paused.load(Relaxed) {
            return Ok(());
        }
        note_closed_clients(node);
        let live = node.configuration().current();
        let rounds = rounds(node);
        // A limit may have been raised and lowered again between two looks.
        let is_unchanged = self.generation.1 == node.configuration().generation();
        self.generation = (node.process().run_id.clone(), node.configuration().generation());
        for (row, (key, grace_ms, read)) in ROWS.iter().enumerate() {
            let Some(usage) = read(node, &live.config) else { continue };
            let Usage { used, limit, slack, case, chances } = usage;
            note_reached(*key, used >= limit.max(1));
            if used <= limit.saturating_add(slack) {
                continue;
            }
            let same = earlier.remove(&row).filter(|excess| excess.usage.limit == limit && excess.usage.case == case);
            let mut excess = same.unwrap_or(Excess { since_ns: now_ns, missed: 0, usage, rounds });
            let lasted_ms = now_ns.saturating_sub(excess.since_ns) / 1_000_000;
            if !is_unchanged || lasted_ms < *grace_ms {
                excess = Excess { usage, rounds, ..excess };
            } else if chances > excess.usage.chances && rounds > excess.rounds {
                excess = Excess { usage, rounds, missed: excess.missed + 1, ..excess };
            }
            if excess.missed >= MISSED_MAX {
                let name = key.row().name;
                return Err(format!("{name} allows {limit}, but usage is {used}, and too high for {lasted_ms} ms"));
            }
            self.by_row.insert(row, excess);
        }
        Ok(())
    }
}

/// The audited directives.
pub fn names() -> impl Iterator<Item = &'static str> {
    ConfigKey::ALL.iter().filter(|key| ROWS.iter().any(|row| row.0 == **key)).map(|key| key.row().name)
}

fn note_reached(key: ConfigKey, is_reached: bool) {
    if is_reached {
        tally::used(&format!("limit:{}", key.row().name));
    }
}

/// A client at one of these limits is gone before the next look.
fn note_closed_clients(node: &Node) {
    note_reached(ConfigKey::MaxMemoryClients, node.stats().evicted_clients.get() > 0);
    note_reached(ConfigKey::ClientOutputBufferLimit, node.stats().client_output_buffer_limit_disconnections.get() > 0);
}

/// The rounds that the timer has begun. They show that the process is not frozen.
fn rounds(node: &Node) -> u64 {
    node.stats().cron_rounds.load(Relaxed)
}

/// The latest reading of the node's own wall clock. After a step back it stands still, so no chance is counted.
fn clock_ms(node: &Node) -> Option<i64> {
    node.clients().all().iter().map(|client| client.last_interaction_ms.load(Relaxed)).max()
}

/// The link to the primary needs no seat. A member may take a spare one, on which no command runs before its login.
fn connections(node: &Node, config: &Config) -> Option<Usage> {
    let mut clients = node.clients().all();
    clients.retain(|client| !client.is_primary.load(Relaxed) && client.member.get().is_none());
    clients.retain(|client| !node.store().log().status().is_in_group || client.commands.load(Relaxed) > 0);
    let chances = clients.last()?.id;
    Some(Usage { used: clients.len() as u64, limit: config.max_clients.into(), chances, ..Usage::default() })
}

fn idleness(node: &Node, config: &Config) -> Option<Usage> {
    let limit = Some(u64::from(config.timeout_seconds) * 1000).filter(|limit| *limit > 0)?;
    let mut clients = node.clients().all();
    clients.retain(|client| !client.is_link() && !client.is_migration.load(Relaxed));
    clients.retain(|client| !client.is_monitor.load(Relaxed) && !client.subscriptions.any());
    clients.retain(|client| !client.waits() && !client.awaits_server.load(Relaxed));
    let (since_ms, case) = clients.iter().map(|client| (client.last_interaction_ms.load(Relaxed), client.id)).min()?;
    let now_ms = clock_ms(node)?;
    Some(Usage { used: now_ms.abs_diff(since_ms), limit, slack: 0, chances: now_ms as u64, case })
}

fn memory_of_clients(node: &Node, config: &Config) -> Option<Usage> {
    let limit = match config.max_memory_clients {
        BytesOrPercent::Bytes(bytes) => bytes,
        BytesOrPercent::Percent(percent) => config.max_memory_bytes.saturating_mul(u64::from(percent)) / 100,
    };
    let evictable =
        node.clients().all().into_iter().filter(|client| !client.no_evict.load(Relaxed) && !client.is_link());
    let used = evictable.map(|client| client.counted_memory.load(Relaxed)).sum();
    (limit > 0).then_some(Usage { used, limit, chances: rounds(node), ..Usage::default() })
}

/// The oldest client that is beyond its hard limit, or has been beyond its soft limit for too long.
fn output_of_clients(node: &Node, config: &Config) -> Option<Usage> {
    let now_ms = clock_ms(node)?;
    let limits = config.client_output_buffer_limits;
    let is_unlimited = limits.normal.hard_bytes == 0 && limits.normal.soft_bytes == 0;
    node.clients().all().iter().filter(|client| !client.is_link()).find_map(|client| {
        let is_listener = client.subscriptions.any() || (client.is_monitor.load(Relaxed) && is_unlimited);
        let class = if is_listener { limits.pubsub } else { limits.normal };
        let since_ms = client.over_soft_since_ms.load(Relaxed);
        let is_overdue = since_ms > 0 && (now_ms - since_ms).max(0) as u64 / 1000 > class.soft_seconds;
        let limit = if is_overdue { class.soft_bytes } else { class.hard_bytes };
        let used = client.output.load(Relaxed) + client.inbox.pushed() as u64;
        (1..used).contains(&limit).then_some(Usage { used, limit, slack: 0, chances: now_ms as u64, case: client.id })
    })
}

/// A replica is not cut within the backlog, because that would free nothing.
fn output_of_replicas(node: &Node, config: &Config) -> Option<Usage> {
    let limit = Some(config.client_output_buffer_limits.replica.hard_bytes).filter(|limit| *limit > 0)?;
    let beyond_backlog = Some(node.store().log().memory().for_replicas as u64).filter(|bytes| *bytes > 0)?;
    let chances = *node.store().log().stream().backlog_offsets?.end();
    Some(Usage { used: config.replication.backlog_bytes + beyond_backlog, limit, chances, ..Usage::default() })
}

/// Bytes that a slow replica lacks do not count, and only whole blocks are freed.
fn backlog(node: &Node, config: &Config) -> Option<Usage> {
    let (start, end) = node.store().log().stream().backlog_offsets?.into_inner();
    let used = (end - start).saturating_sub(node.store().log().memory().for_replicas as u64);
    let slack = Knob::BacklogBlock.or(16_u64 << 10);
    Some(Usage { used, limit: config.replication.backlog_bytes, slack, chances: end, case: 0 })
}

/// The oldest file must go. The timer goes on while a stalled disk delays that, so a long stall ends this rule.
fn kept_log(node: &Node, _: &Config) -> Option<Usage> {
    let limit: u64 = node.configuration().current().settings.number(ConfigKey::ReplLogSize);
    let used = Some(node.store().files().kept.bytes()).filter(|used| *used > limit)?;
    let case = node.store().files().kept.paths(&AofLocation::of(node.store())).first()?.0;
    let has_stalled = tally::tally().reached.contains_key("the disk stalled for over a second");
    Some(Usage { used, limit, slack: 0, chances: if has_stalled { 0 } else { rounds(node) }, case })
}

/// With an engine, `maxmemory` bounds only a cache, whose changed keys must stay until a checkpoint.
fn memory(node: &Node, config: &Config) -> Option<u64> {
    let applies =
        config.max_memory_bytes > 0 && node.store().engine().is_none() && !node.store().loading().is_loading();
    applies.then(|| node.store().memory().used().saturating_sub(node.store().memory().index_bytes()) as u64)
}

/// Memory that stays full without any eviction. A cluster is left out: keys of an arriving slot cannot be evicted.
fn evictable_memory(node: &Node, config: &Config) -> Option<Usage> {
    let store = node.store();
    let limit = config.max_memory_bytes;
    let used = memory(node, config).filter(|used| *used > limit)?;
    let evicts = config.max_memory_policy != MaxMemoryPolicy::NoEviction && !config.import_mode;
    let is_off = config.cluster.is_some() || is_eviction_off(&store.shards().context, &node.configuration().current());
    let least = least_stock(config.max_memory_policy);
    let has_victim = (0..store.layout().shards).any(|shard| store.memory().has_stock(shard, least));
    (evicts && !is_off && has_victim).then(|| {
        let chances = if busy::try_hold(node, store.shards().all()).is_some() { rounds(node) } else { 0 };
        Usage { used, limit, slack: 0, chances, case: store.memory().figures().evicted_keys }
    })
}

/// Data that grows step by step without any eviction. A step is more than what commands like EXPIRE may still add.
/// Replicas and the targets of migrations store what another node has accepted.
fn growth(node: &Node, used: u64, limit: u64, step: u64) -> Option<Usage> {
    let imports = node.clients().all().iter().any(|client| client.is_migration.load(Relaxed));
    let decides = !node.store().replication().is_replica() && !imports && !node.store().loading().is_loading();
    let case = node.store().memory().figures().evicted_keys;
    decides.then_some(Usage { used, limit, slack: 0, chances: used / step, case })
}

/// The manual allows a quarter more. Only refusals are judged: a look cannot tell whether cold keys were evicted.
fn engine_data(node: &Node, config: &Config) -> Option<Usage> {
    let limit = Some(config.engine_max_bytes).filter(|limit| *limit > 0)?;
    let usage = growth(node, node.store().engine()?.data_bytes(), limit, 4 << 10)?;
    let refuses = config.max_memory_policy == MaxMemoryPolicy::NoEviction;
    Some(Usage { slack: limit / 4, chances: if refuses { usage.chances } else { 0 }, ..usage })
}

fn tracked_keys(node: &Node, config: &Config) -> Option<Usage> {
    let limit = config.tracking_table_keys_max;
    let counts = node.observers().tracking.counts();
    let usage = Usage { used: counts.keys as u64, limit, chances: rounds(node), ..Usage::default() };
    (limit > 0 && counts.clients > 0).then_some(usage)
}

/// As in Redis, only a new entry shortens a log.
fn log(node: &Node, kind: CommandLogKind, limit: u64) -> Option<Usage> {
    let log = node.stats().command_logs.lock(kind);
    Some(Usage { used: log.entries.len() as u64, limit, chances: log.next_id as u64, ..Usage::default() })
}

fn acl_log(node: &Node, config: &Config) -> Option<Usage> {
    let mut reply = Reply::new(Protocol::Resp2);
    node.acl_log().write(usize::MAX, 0, &mut reply);
    let text = String::from_utf8_lossy(reply.bytes());
    let ids = text.split("entry-id\r\n:").skip(1).filter_map(|rest| rest.lines().next()?.parse::<u64>().ok());
    let ids: Vec<u64> = ids.collect();
    let chances = *ids.iter().max()?;
    Some(Usage { used: ids.len() as u64, limit: config.acl_log_len_max, chances, ..Usage::default() })
}

#[cfg(test)]
mod tests {
    use simurgh_protocol::config::{ConfigSupport, TABLE};

    /// The reason, and patterns of names. A `*` at the end stands for any rest of the name.
    const EXCUSES: &[(&str, &str)] = &[
        ("it chooses an encoding", "hash-max-* list-max-* set-max-* zset-max-* hll-* stream-node-* array-*"),
        ("it is a default for new values", "bf-* cf-* ts-* stream-idmp-maxsize"),
        ("it tunes work", "maxmemory-policy maxmemory-samples maxmemory-eviction-* active-defrag-* replica-ignore-*"),
        ("it says when work begins", "auto-aof-* repl-diskless-sync-max-replicas cluster-slot-migration-handoff-*"),
        ("it says when requests are refused", "min-replicas-max-lag replica-max-lag-ms"),
        ("it bounds one request", "proto-max-bulk-len script-max-memory search-max-* search-query-* slowlog-entry-*"),
        ("held-back requests may exceed it, and no gauge tells them apart", "client-query-buffer-limit"),
        ("the node has no gauge for it", "cluster-link-sendbuf-limit search-cursor-max-idle"),
        ("it is not simulated", "audit-* http-* tls-*"),
        ("it is handed to the library of a real engine", "engine-cache-size engine-map-size"),
    ];

    #[test]
    fn every_working_limit_has_a_row_or_an_excuse() {
        let is_limit = |name: &str| ["max", "limit", "size", "-len"].iter().any(|word| name.contains(word));
        for row in TABLE.iter().filter(|row| row.state == ConfigSupport::Works && is_limit(row.name)) {
            let name = row.name;
            let fits = |word: &str| word.strip_suffix('*').map_or(word == name, |start| name.starts_with(start));
            let is_excused = EXCUSES.iter().any(|(_, patterns)| patterns.split(' ').any(fits));
            assert_ne!(super::names().any(|it| it == name), is_excused, "{name} needs either a row or an excuse");
        }
    }
}
