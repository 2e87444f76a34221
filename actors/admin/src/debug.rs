//! The DEBUG subcommands that test suites use. A subcommand that cannot have its effect here is an error.

mod digest;
mod inspect;

use crate::options::switches;
use simurgh_kernel::time;
use simurgh_log::StreamEvent;
use simurgh_node::client::Client;
use simurgh_node::client::late_reply::LateReply;
use simurgh_node::client::wait::GivenUp;
use simurgh_protocol::command::replies::help as write_help;
use simurgh_protocol::config::memory_of;
use simurgh_protocol::number::{parse_f64, parse_i64};
use simurgh_protocol::resp::Protocol;
use simurgh_protocol::{Args, CommandError, Reply};
use simurgh_storage::Shards;
use simurgh_store::persistence::Reload;
use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;

const NOT_ALLOWED: CommandError = CommandError::Text(
    "ERR DEBUG command not allowed. If the enable-debug-command option is set to \"local\", you can run it from a local \
     connection, otherwise you need to set this option in the configuration file, and then restart the server.",
);

/// DEBUG subcommand \[argument ...\].
pub fn debug(client: &mut Client, args: &Args<'_>, shards: &mut dyn Shards) -> Result<(), CommandError> {
    let is_local = client.shared.address.remote.is_local();
    if !client.live().config.enable_debug_command.allows(is_local) {
        return Err(NOT_ALLOWED);
    }
    let name = args.at(1).to_ascii_uppercase();
    let replaces_data = name == b"RELOAD" && args.len() > 2 || name == b"POPULATE";
    if replaces_data && client.node.store().log().status().is_in_group {
        return Err(CommandError::Text("ERR this would change the data of one node behind the back of its group"));
    }
    match (name.as_slice(), args.len()) {
        (b"ERROR", 3) => Err(CommandError::Repeats(args.at(2).into())),
        (b"PROTOCOL", 3) => protocol(args.at(2), &mut client.reply),
        (b"OBJECT", 3) => inspect::object(client, args, shards),
        (b"HTSTATS-KEY", 3 | 4) => inspect::table_of_key(client, args, shards),
        (b"LISTPACK", 3) => inspect::listpack(client, args, shards),
        (b"HTSTATS", 3 | 4) => inspect::tables(client, args, shards),
        (b"DIGEST", 2 | 3) => digest::all(client, args, shards),
        (b"DIGEST-VALUE", 2..) => digest::values(client, args, shards),
        (b"LOADAOF", 2) => load_anew(client, Reload::Log),
        (b"RELOAD", 2..) => reload(client, args),
        (b"PANIC" | b"SEGFAULT" | b"ASSERT", 2) => simurgh_kernel::core::abort_node(),
        (b"PANIC-CONNECTION", 2) => {
            client.pending.wait_for(async { simurgh_kernel::core::panic_as_asked() });
            Ok(())
        }
        (b"DICT-RESIZING", 3) => Err(CommandError::Text("ERR tables are always resized")),
        (b"HELP", 2) => {
            write_help("DEBUG", HELP, &mut client.reply);
            Ok(())
        }
        _ => act(client, &name, args, shards),
    }
}

/// The subcommands that answer OK.
fn act(client: &mut Client, name: &[u8], args: &Args<'_>, shards: &mut dyn Shards) -> Result<(), CommandError> {
    let node = client.node.clone();
    match (name, args.len()) {
        (b"SLEEP", 3) => sleep(client, args.at(2))?,
        (b"LOG", 3) => tracing::warn!("DEBUG LOG: {}", String::from_utf8_lossy(args.at(2))),
        (b"POPULATE", 3..=5) => inspect::populate(client, args, shards)?,
        (b"AUDIT", 2) => audit(client, shards)?,
        (b"CHANGE-REPL-ID", 2) if node.store().log().status().is_in_group => {
            return Err(CommandError::Text("ERR the replication id of a group names its epoch, so it cannot change"));
        }
        (b"CHANGE-REPL-ID", 2) => node.store().log().tell_stream(StreamEvent::HistoryForgotten),
        (b"REPLICATE", 3..) => {
            let words: Vec<_> = args.from(2).collect();
            node.store().log().append_transient(Some(client.session.database), &words);
        }
        (b"STOP-SUPERVISOR", 2) => node.store().supervisor().stop(),
        (b"PANIC-TASK", 3) => panic_task(client, args.at(2))?,
        (b"SET-ACTIVE-EXPIRE", 3) => node.debug().expiry_paused.store(!flag(args.at(2)), Relaxed),
        (b"PAUSE-CRON", 3) => node.debug().cron_paused.store(flag(args.at(2)), Relaxed),
        (b"SET-DISABLE-DENY-SCRIPTS", 3) => node.scripting().looks_at_server.store(flag(args.at(2)), Relaxed),
        (b"SET-SKIP-CHECKSUM-VALIDATION", 3) => {
            node.configuration().debug(|debugged| debugged.any_sum = flag(args.at(2)));
            client.session.refresh();
        }
        (b"QUICKLIST-PACKED-THRESHOLD", 3) => {
            let bytes = memory_of(args.at(2)).filter(|bytes| *bytes < u64::from(u32::MAX));
            let bytes = bytes.ok_or(LIST_PLAIN_RANGE)?;
            node.configuration().debug(|debugged| debugged.list_plain = Some(bytes).filter(|bytes| *bytes > 0));
            client.session.refresh();
        }
        (b"REPLYBUFFER", 4) if args.is(2, "RESIZING") => {
            node.debug().keeps_reply_buffers.store(!flag(args.at(3)), Relaxed);
        }
        (b"REPLYBUFFER", 4) => {
            return Err(CommandError::Text("ERR reply buffers have no peak to be forgotten by a timer"));
        }
        (b"SLOTMIGRATION", 4) if args.is(2, "PREVENT-PAUSE") => {
            node.debug().holds_migrations.store(flag(args.at(3)), Relaxed);
        }
        _ => return Err(super::wrong_subcommand(args, "DEBUG")),
    }
    client.reply.ok();
    Ok(())
}

const LIST_PLAIN_RANGE: CommandError =
    CommandError::Text("ERR argument must be a memory value bigger than 1 and smaller than 4gb");

const HELP: &[&str] = &[
    "AUDIT",
    "    Compare the indexes and sums of the keyspace with a recount. Answer OK, or the first difference as an error.",
    "CHANGE-REPL-ID",
    "    Take a new replication id, so that the next sync is a full one.",
    "REPLICATE <command> [<argument> ...]",
    "    Send a command to the replicas without running it.",
    "DIGEST [<unix-time-milliseconds>]",
    "    Answer forty hexadecimal digits that depend on the content of all databases, without the keys and fields that",
    "    expire by the given time or by now.",
    "DIGEST-VALUE <key> [<key> ...]",
    "    Answer the same for the value of each key.",
    "ERROR <string>",
    "    Answer this text as an error.",
    "HTSTATS <dbid>",
    "    Describe the tables of a database.",
    "HTSTATS-KEY <key>",
    "    Describe the table of a key's value.",
    "LISTPACK <key>",
    "    Write the elements of a packed value to the server's log.",
    "LOADAOF",
    "    Flush the append-only file and reload the keys from it.",
    "LOG <message>",
    "    Write a message to the server's log.",
    "OBJECT <key>",
    "    Describe how the value of a key is stored.",
    "PANIC",
    "    Stop the process at once.",
    "PANIC-CONNECTION",
    "    Panic in this connection's task. Other clients are not affected.",
    "PANIC-TASK <name>",
    "    Panic in an actor or task that INFO actors lists. Its policy decides what follows.",
    "STOP-SUPERVISOR",
    "    End the supervisor of the background tasks, which must stop the server.",
    "PAUSE-CRON <0|1>",
    "    Pause or resume periodic work.",
    "POPULATE <count> [<prefix>] [<size>]",
    "    Make <count> keys named key:<number>, or <prefix>:<number>.",
    "PROTOCOL <type>",
    "    Answer a value of a type: string, integer, double, bignum, null, array, set, map, attrib, push, verbatim, true,",
    "    false.",
    "QUICKLIST-PACKED-THRESHOLD <size>",
    "    Set the size from which a list element gets its own node; 0 follows list-max-listpack-size.",
    "RELOAD [NOSAVE] [NOFLUSH] [MERGE]",
    "    Save a snapshot, forget the keys and functions and load them from it; or leave out the first, or the second, where",
    "    a duplicate is an error unless MERGE is given.",
    "REPLYBUFFER RESIZING <0|1>",
    "    Whether a client gives the buffer of its replies back when they have been sent.",
    "SET-ACTIVE-EXPIRE <0|1>",
    "    Whether keys expire without being asked for.",
    "SET-DISABLE-DENY-SCRIPTS <0|1>",
    "    Whether scripts may call ACL, CLIENT, CONFIG, DEBUG, LATENCY and ROLE.",
    "SET-SKIP-CHECKSUM-VALIDATION <0|1>",
    "    Whether RESTORE takes payloads whose sum is wrong.",
    "SLEEP <seconds>",
    "    Stop for so long, with all that others want. Decimals allowed.",
    "SLOTMIGRATION PREVENT-PAUSE <0|1>",
    "    Whether this node's migrations keep sending changes instead of handing their slots over.",
];

/// Parses like C's `atoi`: a word that is not a number is 0.
fn flag(word: &[u8]) -> bool {
    parse_i64(word).unwrap_or(0) != 0
}

/// Blocks this thread with all shards held. Other threads stall at their next request, like the whole server in Redis.
fn sleep(client: &mut Client, seconds: &[u8]) -> Result<(), CommandError> {
    let seconds = parse_f64(seconds).unwrap_or(0.0).max(0.0);
    let duration = Duration::try_from_secs_f64(seconds).map_err(|_| CommandError::NotAFloat)?;
    let until_ns = time::monotonic_ns().saturating_add(u64::try_from(duration.as_nanos()).unwrap_or(u64::MAX));
    client.node.debug().sleeps_until_ns.fetch_max(until_ns, Relaxed);
    if !time::stand_still(duration) {
        client.pending.wait_for(async move { time::sleep(duration).await });
    }
    Ok(())
}

/// Audits every shard and every index.
fn audit(client: &mut Client, shards: &mut dyn Shards) -> Result<(), CommandError> {
    for index in 0..client.node.store().layout().shards {
        if let Err(error) = shards.shard(index).audit() {
            let text = format!("ERR shard {index} fails its audit: {error}");
            return Err(CommandError::Repeats(text.as_bytes().into()));
        }
    }
    simurgh_queries::audit(client, shards)
}

/// Saves a snapshot and reloads the keys from it.
fn reload(client: &mut Client, args: &Args<'_>) -> Result<(), CommandError> {
    let [no_save, no_flush, merges] = switches(args, 2, ["NOSAVE", "NOFLUSH", "MERGE"])
        .ok_or(CommandError::Text("ERR DEBUG RELOAD only supports the MERGE, NOFLUSH and NOSAVE options."))?;
    load_anew(client, Reload::Snapshot { saves: !no_save, flushes: !no_flush, merges })
}

/// Asks the connection to reload the keyspace, because a handler cannot read files. With `appendonly no`, an earlier
/// rewrite may have left an append-only file with older data.
fn load_anew(client: &mut Client, source: Reload) -> Result<(), CommandError> {
    if client.session.transaction.is_some() || client.session.rules.is_nested {
        return Err(CommandError::Text("ERR DEBUG RELOAD is not allowed between MULTI and EXEC"));
    }
    let store = client.node.store().clone();
    LateReply::confirm(client, GivenUp::Never, async move {
        simurgh_store::persistence::reload::reload(&store, source).await.map_err(|error| {
            let what = if source == Reload::Log { "AOF files" } else { "RDB dump" };
            tracing::warn!(%error, "DEBUG: the {what} could not be loaded; the keys stay as they were");
            CommandError::Owned(format!("ERR Error trying to load the {what}: {error}"))
        })
    })
}

const TYPES: CommandError = CommandError::Text(
    "ERR Wrong protocol type name. Please use one of the following: \
     string|integer|double|bignum|null|array|set|map|attrib|push|verbatim|true|false",
);

/// DEBUG PROTOCOL: a value of each type of the protocol.
#[expect(clippy::approx_constant, reason = "the number is Redis's, not a circle's")]
fn protocol(kind: &[u8], reply: &mut Reply) -> Result<(), CommandError> {
    let is_resp3 = reply.protocol() == Protocol::Resp3;
    let number: &[u8] = b"1234567999999999999999999999999999999";
    match kind.to_ascii_lowercase().as_slice() {
        b"string" => reply.bulk(b"Hello World"),
        b"integer" => reply.integer(12345),
        b"double" => reply.double(3.141),
        b"null" => reply.null(),
        b"array" => {
            reply.array(3);
            (0..3).for_each(|item| reply.integer(item));
        }
        b"set" => {
            reply.set(3);
            (0..3).for_each(|item| reply.integer(item));
        }
        b"map" => {
            reply.map(3);
            for item in 0..3 {
                reply.integer(item);
                reply.boolean(item == 1);
            }
        }
        b"attrib" => {
            if is_resp3 {
                reply.buffer().extend_from_slice(b"|1\r\n");
                reply.bulk(b"key-popularity");
                reply.array(2);
                reply.bulk(b"key:123");
                reply.integer(90);
            }
            reply.bulk(b"Some real reply following the attribute");
        }
        b"push" if is_resp3 => {
            reply.bulk(b"Some real reply following the push reply");
            reply.push(2);
            reply.bulk(b"server-cpu-usage");
            reply.integer(42);
        }
        b"push" => return Err(CommandError::Text("ERR RESP2 is not supported by this command")),
        b"verbatim" => reply.verbatim("txt", b"This is a verbatim\nstring"),
        b"true" => reply.boolean(true),
        b"false" => reply.boolean(false),
        b"bignum" if is_resp3 => {
            reply.buffer().push(b'(');
            reply.buffer().extend_from_slice(number);
            reply.buffer().extend_from_slice(b"\r\n");
        }
        b"bignum" => reply.bulk(number),
        _ => return Err(TYPES),
    }
    Ok(())
}

fn panic_task(client: &Client, name: &[u8]) -> Result<(), CommandError> {
    let supervisor = client.node.store().supervisor();
    let found = supervisor.figures().find(|figures| figures.running > 0 && figures.service.name.as_bytes() == name);
    supervisor.ask_for_panic(found.ok_or(CommandError::Text("ERR no such task runs. See INFO actors"))?.service);
    Ok(())
}
