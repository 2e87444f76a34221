//! Describes a client as commands for an upgrade, and rebuilds it from them in the next process.

use crate::client::Client;
use crate::client::incoming::Incoming;
use crate::client::reply_mode::ReplyMode;
use crate::client::session::Session;
use crate::node::Node;
use crate::registry::detached::DetachedSession;
use crate::registry::subscriptions::SubscriptionKind;
use crate::registry::tracking_mode::TrackingFlags;
use simurgh_kernel::time;
use simurgh_log::DurabilityChoice;
use simurgh_protocol::command::{Command, Lookup};
use simurgh_protocol::resp::{Limits, encode_command};
use simurgh_protocol::{Args, Reply};
use simurgh_storage::Shards;
use simurgh_storage::blocking::Waiter;
use simurgh_store::shard::AllShards;
use simurgh_store::shard::hold::HeldShards;
use std::sync::atomic::Ordering::Relaxed;

/// Stands for all watched keys and counts as changed, so EXEC fails and the client tries again.
const WATCHED_KEY: &[u8] = b"";

/// The index of a blocking command's timeout, and the time until `deadline_ns` in that argument's unit.
fn remaining_timeout(args: &Args<'_>, deadline_ns: Option<u64>) -> Option<(usize, String)> {
    // 0 would wait for ever.
    let ms = deadline_ns?.saturating_sub(time::monotonic_ns()).div_ceil(1_000_000).max(1);
    let seconds = format!("{}.{:03}", ms / 1000, ms % 1000);
    match args.at(0).to_ascii_lowercase().as_slice() {
        b"xread" | b"xreadgroup" => Some((block_option(args)? + 1, ms.to_string())),
        // Its last run has no BLOCK.
        b"ts.read" => args.is(args.len() - 3, "BLOCK").then(|| (args.len() - 2, ms.to_string())),
        b"blmpop" | b"bzmpop" => Some((1, seconds)),
        name if name.starts_with(b"blmove") => Some((5, seconds)),
        _ => Some((args.len() - 1, seconds)),
    }
}

/// The index of the last BLOCK among the options of a stream read. A group or consumer may have that name too.
fn block_option(args: &Args<'_>) -> Option<usize> {
    let (mut index, mut found) = (1, None);
    while index + 1 < args.len() && !args.is(index, "STREAMS") {
        found = args.is(index, "BLOCK").then_some(index).or(found);
        index += if args.is(index, "GROUP") { 3 } else { 1 };
    }
    found
}

/// A client that caches must be closed: the next process does not know its keys, and the close makes it drop them.
pub fn can_detach(client: &Client) -> bool {
    let caches = client.shared.tracking.get().has(TrackingFlags::ON)
        || client.shared.subscriptions.contains(SubscriptionKind::Channel, b"__redis__:invalidate");
    let is_closing = client.session.close.is_some() || client.incoming.error.is_some();
    !(caches || is_closing || client.session.is_monitor || client.session.replica.is_some())
}

/// `waiter` is a blocking command that has to run again until `deadline_ns`.
/// The replies may be sent once the append-only file is synced.
pub fn detach(client: &mut Client, waiter: Option<&Waiter>, deadline_ns: Option<u64>) -> DetachedSession {
    let mut input = Vec::new();
    if let Some(waiter) = waiter {
        let args = waiter.args();
        let (mut words, timeout): (Vec<_>, _) = (args.from(0).collect(), remaining_timeout(&args, deadline_ns));
        if let Some((index, text)) = &timeout {
            words[*index] = text.as_bytes();
        }
        encode_as_sent(&client.node, words, &mut input);
    }
    for request in client.incoming.waiting() {
        if matches!(request.found, Lookup::UnknownCommand) {
            encode_command(&mut input, client.incoming.args(request).from(0));
        } else {
            encode_as_sent(&client.node, client.incoming.args(request).from(0).collect(), &mut input);
        }
    }
    input.extend_from_slice(client.incoming.unparsed());
    client.take_pushes();
    DetachedSession {
        user: client.session.authenticated.then(|| client.session.user_name().to_vec()),
        setup: setup_commands(&client.session, client.reply.mode),
        is_transaction_aborted: client.session.transaction.as_ref().is_some_and(|transaction| transaction.is_aborted),
        input,
        output: client.reply.take_unsent(),
    }
}

/// A parsed request has its command's original name, which `rename-command` may have replaced.
fn encode_as_sent<'a>(node: &'a Node, mut words: Vec<&'a [u8]>, out: &mut Vec<u8>) {
    let mut renames = node.configuration.renames.pairs();
    if let Some((_, name)) = renames.find(|(original, _)| original.as_bytes().eq_ignore_ascii_case(words[0])) {
        words[0] = name;
    }
    encode_command(out, words.into_iter());
}

fn setup_commands(session: &Session, mode: ReplyMode) -> Vec<u8> {
    let shared = &session.shared;
    let texts = shared.texts();
    let mut setup = Vec::new();
    let mut add = |is_needed: bool, words: &[&[u8]]| {
        if is_needed {
            encode_command(&mut setup, words.iter().copied());
        }
    };
    add(shared.resp.load(Relaxed) == 3, &[b"HELLO", b"3"]);
    add(session.database != 0, &[b"SELECT", session.database.to_string().as_bytes()]);
    add(!texts.name.is_empty(), &[b"CLIENT", b"SETNAME", &texts.name]);
    add(!texts.lib_name.is_empty(), &[b"CLIENT", b"SETINFO", b"LIB-NAME", &texts.lib_name]);
    add(!texts.lib_ver.is_empty(), &[b"CLIENT", b"SETINFO", b"LIB-VER", &texts.lib_ver]);
    add(session.no_touch, &[b"CLIENT", b"NO-TOUCH", b"ON"]);
    add(shared.no_evict.load(Relaxed), &[b"CLIENT", b"NO-EVICT", b"ON"]);
    add(shared.may_redirect.load(Relaxed), &[b"CLIENT", b"CAPA", b"REDIRECT"]);
    add(shared.reads_on_replica(), &[b"READONLY"]);
    add(shared.is_import_source.load(Relaxed), &[b"CLIENT", b"IMPORT-SOURCE", b"ON"]);
    for word in session.durability.lasting.into_iter().flat_map(DurabilityChoice::words) {
        add(true, &[b"CLIENT", b"DURABILITY", word.as_bytes()]);
    }
    for word in session.durability.next.into_iter().flat_map(DurabilityChoice::words) {
        add(true, &[b"CLIENT", b"DURABILITY", b"NEXT", word.as_bytes()]);
    }
    for (command, kind) in [
        ("SUBSCRIBE", SubscriptionKind::Channel),
        ("PSUBSCRIBE", SubscriptionKind::Pattern),
        ("SSUBSCRIBE", SubscriptionKind::ShardChannel),
    ] {
        shared.subscriptions.names(kind).iter().for_each(|name| add(true, &[command.as_bytes(), name]));
    }
    add(!session.watch.is_empty(), &[b"WATCH", WATCHED_KEY]);
    let mut later_mode = mode;
    later_mode.end(&mut Reply::default());
    add(mode.is_silent(), &[b"CLIENT", b"REPLY", if later_mode.is_silent() { b"OFF" } else { b"SKIP" }]);
    add(session.transaction.is_some(), &[b"MULTI"]);
    for (_, args) in session.transaction.iter().flat_map(|transaction| transaction.commands()) {
        encode_command(&mut setup, args.from(0));
    }
    setup
}

/// Brings a new client into the state of `session`, with all shards held. After `None` the connection must be closed.
pub fn reattach(client: &mut Client, session: DetachedSession, all: &mut AllShards<'_>) -> Option<()> {
    let shards = &mut HeldShards(all.for_requests(&client.node.locks));
    let restored = restore_session(client, session, shards);
    if restored.is_none() {
        client.session.watch.end(client.node.store.layout(), shards);
    }
    restored
}

fn restore_session(client: &mut Client, session: DetachedSession, shards: &mut dyn Shards) -> Option<()> {
    client.session.resume_identity(session.user.as_deref())?;
    run_setup(client, session.setup, shards)?;
    client.reply.step_mode(ReplyMode::end);
    if let Some(transaction) = &mut client.session.transaction {
        transaction.is_aborted = session.is_transaction_aborted;
    }
    for index in client.session.watch.shards().iter() {
        shards.shard(index).key_changed(client.session.database, WATCHED_KEY);
    }
    *client.reply.buffer() = session.output;
    if !session.input.is_empty() {
        client.incoming.buffer = session.input;
    }
    client.publish();
    (!client.pending.has_wait()).then_some(())
}

/// Restores a choice that its command would check against today's settings. Returns false for other commands.
fn restore_choice(session: &mut Session, command: Command, args: &Args<'_>) -> bool {
    match command.spec().name {
        "client|import-source" => session.shared.is_import_source.store(true, Relaxed),
        "client|durability" => {
            let durability = &mut session.durability;
            let choice = if args.is(2, "NEXT") { &mut durability.next } else { &mut durability.lasting };
            *choice = DurabilityChoice::parse(args.from(args.len() - 1)).map(|part| part.after(*choice));
        }
        _ => return false,
    }
    true
}

/// The commands were admitted when the client sent them, and EXEC admits the queued ones again.
fn run_setup(client: &mut Client, setup: Vec<u8>, shards: &mut dyn Shards) -> Option<()> {
    let mut incoming = Incoming::default();
    incoming.buffer = setup;
    while !incoming.buffer.is_empty() {
        incoming.parse(
            client.node.store.layout(),
            Limits { unauthenticated: false, bulk_max: simurgh_storage::LENGTH_MAX as i64 },
        );
        incoming.find_plugins(&client.node.scripting, client.node.store.layout());
        incoming.peek()?;
        while let Some(request) = incoming.peek() {
            let command = request.found.command()?;
            if client.session.transaction.is_some() {
                client.queue(command, &incoming.args(request), &request.placement);
            } else if !restore_choice(&mut client.session, command, &incoming.args(request)) {
                (client.dispatch)(client, command, &incoming.args(request), shards).ok()?;
            }
            incoming.advance();
        }
        incoming.release();
    }
    Some(())
}
