//! Describes a client as commands for an upgrade, and rebuilds it from them in the next process.

use crate::client::Client;
use crate::client::incoming::Incoming;
use crate::registry::detached::DetachedSession;
use crate::registry::subscriptions::SubscriptionKind;
use crate::registry::tracking_mode::TrackingFlags;
use simurgh_kernel::time;
use simurgh_protocol::command::{Command, Lookup};
use simurgh_protocol::resp::{Limits, encode_command};
use simurgh_protocol::{Args, Reply};
use simurgh_storage::Shards;
use simurgh_storage::blocking::Waiter;
use simurgh_store::shard::AllShards;
use simurgh_store::shard::hold::HeldShards;
use simurgh_store::stream::log::DurabilityLevel;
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

impl Client {
    /// A client that caches must be closed: the next process does not know its keys, and the close makes it drop them.
    pub fn can_detach(&self) -> bool {
        let caches = self.shared.tracking.get().has(TrackingFlags::ON)
            || self.shared.subscriptions.contains(SubscriptionKind::Channel, b"__redis__:invalidate");
        let is_closing = self.pending.close.is_some() || self.incoming.error.is_some();
        !(caches || is_closing || self.session.is_monitor || self.session.replica.is_some())
    }

    /// `waiter` is a blocking command that has to run again until `deadline_ns`.
    /// The replies may be sent once the append-only file is synced.
    pub fn detach(&mut self, waiter: Option<&Waiter>, deadline_ns: Option<u64>) -> DetachedSession {
        let mut input = Vec::new();
        if let Some(waiter) = waiter {
            let args = waiter.args();
            let (mut words, timeout): (Vec<_>, _) = (args.from(0).collect(), remaining_timeout(&args, deadline_ns));
            if let Some((index, text)) = &timeout {
                words[*index] = text.as_bytes();
            }
            self.encode_as_sent(words, &mut input);
        }
        for request in self.incoming.waiting() {
            if matches!(request.found, Lookup::UnknownCommand) {
                encode_command(&mut input, self.incoming.args(request).from(0));
            } else {
                self.encode_as_sent(self.incoming.args(request).from(0).collect(), &mut input);
            }
        }
        input.extend_from_slice(self.incoming.unparsed());
        DetachedSession {
            user: self.session.authenticated.then(|| self.user_name().to_vec()),
            setup: self.setup_commands(),
            is_transaction_aborted: self.session.transaction.as_ref().is_some_and(|transaction| transaction.is_aborted),
            input,
            output: self.take_output(),
        }
    }

    /// A parsed request has its command's original name, which `rename-command` may have replaced.
    fn encode_as_sent<'a>(&'a self, mut words: Vec<&'a [u8]>, out: &mut Vec<u8>) {
        let mut renames = self.node.configuration.renames.pairs();
        if let Some((_, name)) = renames.find(|(original, _)| original.as_bytes().eq_ignore_ascii_case(words[0])) {
            words[0] = name;
        }
        encode_command(out, words.into_iter());
    }

    fn take_output(&mut self) -> Vec<u8> {
        self.take_pushes();
        let mut output = Vec::with_capacity(self.output_waiting());
        while self.output.sent < self.reply.len() {
            let before = output.len();
            self.reply
                .slices(self.output.sent, self.reply.len())
                .iter()
                .for_each(|slice| output.extend_from_slice(slice));
            self.output.sent += self.reply.consume_slices(self.output.sent, output.len() - before);
        }
        output
    }

    fn setup_commands(&self) -> Vec<u8> {
        let (shared, session, texts, mut setup) = (&self.shared, &self.session, self.shared.texts(), Vec::new());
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
        session
            .durability
            .lasting
            .into_iter()
            .for_each(|mode| add(true, &[b"CLIENT", b"DURABILITY", mode.name().as_bytes()]));
        session
            .durability
            .next
            .into_iter()
            .for_each(|mode| add(true, &[b"CLIENT", b"DURABILITY", b"NEXT", mode.name().as_bytes()]));
        for (command, kind) in [
            ("SUBSCRIBE", SubscriptionKind::Channel),
            ("PSUBSCRIBE", SubscriptionKind::Pattern),
            ("SSUBSCRIBE", SubscriptionKind::ShardChannel),
        ] {
            shared.subscriptions.names(kind).iter().for_each(|name| add(true, &[command.as_bytes(), name]));
        }
        add(!session.watch.is_empty(), &[b"WATCH", WATCHED_KEY]);
        let mut later_mode = self.output.mode;
        later_mode.end(&mut Reply::default());
        add(
            self.output.mode.is_silent(),
            &[b"CLIENT", b"REPLY", if later_mode.is_silent() { b"OFF" } else { b"SKIP" }],
        );
        add(session.transaction.is_some(), &[b"MULTI"]);
        for (_, args) in session.transaction.iter().flat_map(|transaction| transaction.commands()) {
            encode_command(&mut setup, args.from(0));
        }
        setup
    }

    /// Brings a new client into the state of `session`, with all shards held. After `None` the connection must be closed.
    pub fn reattach(&mut self, session: DetachedSession, all: &mut AllShards<'_>) -> Option<()> {
        let shards = &mut HeldShards(all.for_requests(&self.node.locks));
        let restored = self.restore_session(session, shards);
        if restored.is_none() {
            self.session.watch.end(&self.node.store.layout, shards);
        }
        restored
    }

    fn restore_session(&mut self, session: DetachedSession, shards: &mut dyn Shards) -> Option<()> {
        self.resume_identity(session.user.as_deref())?;
        self.run_setup(session.setup, shards)?;
        self.output.mode.end(&mut self.reply);
        if let Some(transaction) = &mut self.session.transaction {
            transaction.is_aborted = session.is_transaction_aborted;
        }
        for index in self.session.watch.shards().iter() {
            shards.shard(index).key_changed(self.session.database, WATCHED_KEY);
        }
        *self.reply.buffer() = session.output;
        if !session.input.is_empty() {
            self.incoming.buffer = session.input;
        }
        self.publish();
        self.pending.wait.is_none().then_some(())
    }

    /// Restores a choice that its command would check against today's settings. Returns false for other commands.
    fn restore_choice(&mut self, command: Command, args: &Args<'_>) -> bool {
        match command.spec().name {
            "client|import-source" => self.shared.is_import_source.store(true, Relaxed),
            "client|durability" => {
                let mode =
                    DurabilityLevel::ALL.into_iter().find(|mode| mode.name().as_bytes() == args.at(args.len() - 1));
                let durability = &mut self.session.durability;
                *(if args.is(2, "NEXT") { &mut durability.next } else { &mut durability.lasting }) = mode;
            }
            _ => return false,
        }
        true
    }

    /// The commands were admitted when the client sent them, and EXEC admits the queued ones again.
    fn run_setup(&mut self, setup: Vec<u8>, shards: &mut dyn Shards) -> Option<()> {
        let mut incoming = Incoming::default();
        incoming.buffer = setup;
        while !incoming.buffer.is_empty() {
            incoming.parse(
                &self.node.store.layout,
                Limits { unauthenticated: false, bulk_max: simurgh_storage::LENGTH_MAX as i64 },
            );
            incoming.find_plugins(&self.node.scripting, &self.node.store.layout);
            incoming.peek()?;
            while let Some(request) = incoming.peek() {
                let Lookup::Found(command) = request.found else { return None };
                if self.session.transaction.is_some() {
                    self.queue(command, &incoming.args(request), &request.placement);
                } else if !self.restore_choice(command, &incoming.args(request)) {
                    (self.dispatch)(self, command, &incoming.args(request), shards).ok()?;
                }
                incoming.advance();
            }
            incoming.release();
        }
        Some(())
    }
}
