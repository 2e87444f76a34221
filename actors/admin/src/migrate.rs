//! MIGRATE (<https://redis.io/docs/latest/commands/migrate/>).
//!
//! The shards of the keys stay held until the target has answered, so no write falls between the copy and the deletion. Only
//! confirmed keys are deleted, and the change stream gets a DEL for them.

use simurgh_kernel::fiber;
use simurgh_log::Promise;
use simurgh_node::client::Client;
use simurgh_node::execution::execute::suspension::note_wait;
use simurgh_node::idle_sockets::MigrationTarget;
use simurgh_protocol::command::{migrate_keys, migrate_options};
use simurgh_protocol::config::{ConfigKey, HostPort};
use simurgh_protocol::number::parse_i64;
use simurgh_protocol::resp::encode_command;
use simurgh_protocol::secret::Secret;
use simurgh_protocol::{Args, CommandError, ShardSet};
use simurgh_replication::Migration;
use simurgh_storage::rdb::dump::dump;
use simurgh_storage::{Class, Context, Shards};
use std::collections::BTreeSet;
use std::ops::Range;
use std::time::Duration;

/// Replaces a timeout that is not positive.
const DEFAULT_TIMEOUT_MS: u64 = 1000;
const TWO_KEY_LISTS: CommandError =
    CommandError::Text("ERR When using MIGRATE KEYS option, the key argument must be set to the empty string");

#[derive(Default)]
struct MigrateOptions {
    copies: bool,
    replaces: bool,
    /// The positions of the arguments for AUTH.
    credentials: Range<usize>,
}

impl MigrateOptions {
    fn parse(args: &Args<'_>) -> Result<Self, CommandError> {
        let mut options = Self::default();
        for Range { start, end } in migrate_options(args) {
            if args.is(start, "COPY") {
                options.copies = true;
            } else if args.is(start, "REPLACE") {
                options.replaces = true;
            } else if (args.is(start, "AUTH") || args.is(start, "AUTH2")) && end <= args.len() {
                options.credentials = start + 1..end;
            } else if !args.is(start, "KEYS") {
                return Err(CommandError::Syntax);
            }
        }
        Ok(options)
    }
}

/// `MIGRATE host port key|"" database timeout [COPY] [REPLACE] [AUTH password | AUTH2 user password] [KEYS key ...]`.
pub fn migrate(client: &mut Client, args: &Args<'_>, shards: &mut dyn Shards) -> Result<(), CommandError> {
    let options = MigrateOptions::parse(args)?;
    let named = migrate_keys(args).map_err(|_| TWO_KEY_LISTS)?.map(|at| args.at(at));
    let mut migration = prepare(client, args, options.credentials)?;
    let keys: Vec<_> = as_command(client, shards, |cx| {
        // Repeating a large key must not multiply the memory.
        let mut seen = BTreeSet::new();
        named.filter(|key| seen.insert(*key) && encode_restore(cx, key, options.replaces, &mut migration)).collect()
    });
    if keys.is_empty() {
        client.reply.simple("NOKEY");
        return Ok(());
    }
    if client.session.promise().is_some_and(Promise::needs_members) {
        if !client.effects.is_in_transaction() {
            client.commit_so_far(shards);
        }
        let held = shards.held() - ShardSet::SCRIPT_LOCK;
        migration.quorum_position = held.iter().map(|index| shards.shard(index).log_position).max();
    }
    note_wait(shards.held());
    let (confirmed, result) = fiber::wait_for(migration.run(client.node.clone(), client.shared.clone()))
        .ok_or(CommandError::Text("ERR there is no memory to wait for the target"))?;
    if !options.copies && !confirmed.is_empty() {
        // A cache may have started meanwhile.
        client.notice_trackers();
        as_command(client, shards, |cx| delete(cx, confirmed.iter().map(|&at| keys[at])));
    }
    result.map_err(|error| CommandError::Owned(error.to_string()))?;
    client.reply.ok();
    Ok(())
}

/// A migration without keys.
fn prepare(client: &Client, args: &Args<'_>, credentials: Range<usize>) -> Result<Migration, CommandError> {
    let timeout_ms = parse_i64(args.at(4)).and(parse_i64(args.at(5))).ok_or(CommandError::NotAnInteger)?;
    let timeout_ms = if timeout_ms > 0 { timeout_ms.min(i32::MAX.into()) as u64 } else { DEFAULT_TIMEOUT_MS };
    // As in Redis, an invalid port is a failure to connect.
    let port = parse_i64(args.at(2)).and_then(|port| port.try_into().ok()).unwrap_or(0);
    let target = MigrationTarget {
        address: HostPort { host: String::from_utf8_lossy(args.at(1)).into_owned(), port },
        signs_in: !credentials.is_empty(),
        uses_tls: client.live().settings.on(ConfigKey::TlsCluster),
    };
    let mut greeting = Secret::default();
    if target.signs_in {
        let words: Vec<_> = [&b"AUTH"[..]].into_iter().chain(credentials.map(|at| args.at(at))).collect();
        greeting = Secret::command(&words);
    }
    greeting.append(&Secret::command(&[b"SELECT", args.at(4)]));
    let timeout = Duration::from_millis(timeout_ms);
    Ok(Migration { target, timeout, greeting, restores: Vec::new(), keys: 0, quorum_position: None })
}

/// Runs a step whose records belong together. The request itself is never recorded.
fn as_command<R>(client: &mut Client, shards: &mut dyn Shards, step: impl FnOnce(&mut Context<'_>) -> R) -> R {
    client.with_context(shards, None, |cx| {
        cx.effects.begin();
        cx.effects.suppress();
        let result = step(cx);
        cx.effects.finish(cx.database, None, std::iter::empty());
        result
    })
}

/// Returns whether the key exists.
fn encode_restore(cx: &mut Context<'_>, name: &[u8], replaces: bool, migration: &mut Migration) -> bool {
    let (key, now_ms, mut payload) = (cx.key(name), cx.now_ms, Vec::new());
    let Some(entry) = cx.read(&key) else { return false };
    dump(&mut payload, entry);
    let ttl_ms = entry.expires_at().map_or(0, |at| at.saturating_sub(now_ms).max(1)).to_string();
    let restore: &[u8] = if cx.layout.hasher.is_for_cluster() { b"RESTORE-ASKING" } else { b"RESTORE" };
    let words = [restore, name, ttl_ms.as_bytes(), &payload, b"REPLACE"];
    encode_command(&mut migration.restores, words.into_iter().take(4 + usize::from(replaces)));
    migration.keys += 1;
    true
}

fn delete<'a>(cx: &mut Context<'_>, names: impl Iterator<Item = &'a [u8]>) {
    let words: Vec<_> = [&b"DEL"[..]].into_iter().chain(names).collect();
    for name in &words[1..] {
        let key = cx.key(name);
        cx.remove(&key);
        cx.notify(Class::GENERIC, "del", &key);
    }
    cx.log_instead(&words);
}
