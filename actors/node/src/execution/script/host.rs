//! Runs a script's commands on its client and its held shards.
//!
//! Commands go through `Client::execute`, as in EXEC, but write to the engine's reply buffer.

use crate::client::Client;
use crate::client::state::ScriptRules;
use crate::execution::admit::Admission;
use crate::execution::admit::container::check_container;
use crate::execution::admit::permission::note_refusal;
use crate::execution::admit::scripts::ScriptSlots;
use crate::execution::script::watchdog::ScriptWatchdog;
use simurgh_kernel::time;
use simurgh_protocol::command::{Command, CommandFlags, CommandTraits, Lookup, Naming, check_arity, lookup, with_name};
use simurgh_protocol::knobs::Knob;
use simurgh_protocol::shared_bytes::RequestBuffer;
use simurgh_protocol::{Args, Reply, planted};
use simurgh_script_registry::write_script_log;
use simurgh_scripting::{CallError, Host, LogLevel, Watchdog};
use simurgh_storage::{Author, Shards};
use simurgh_store::shard::placement::place;
use std::borrow::Cow;
use std::rc::Rc;

const UNKNOWN: &str = "ERR Unknown Redis command called from script";
const WRONG_ARITY: &str = "ERR Wrong number of args calling Redis command from script";
const TOO_LONG: &str = "ERR the reply of a command that the script has called exceeds script-max-memory";
const KILLED: &str = "ERR Script killed by user with SCRIPT KILL...";

/// Commands that take about a slice.
const CALLS_PER_LOOK: u32 = 2000;
/// Fewer commands end a slice if they have taken this long.
const LOOK_NS_MAX: u64 = 5_000_000;

/// The server, as a script sees it.
pub(crate) struct ScriptHost<'a> {
    pub(super) client: &'a mut Client,
    pub(super) shards: &'a mut dyn Shards,
    pub(super) watcher: Rc<ScriptWatchdog>,
    slot: ScriptSlots,
    /// Commands since the watchdog was last checked.
    calls: u32,
    /// The cycle counter at that check.
    looked_ticks: u64,
    /// The script has had an effect that other clients can see.
    pub(super) has_acted: bool,
    /// The script lacks a shard, and ends in order to restart with all shards.
    pub(super) restarts: bool,
}

impl<'a> ScriptHost<'a> {
    /// For the script that `client` runs with these declared keys.
    pub fn new(
        client: &'a mut Client,
        shards: &'a mut dyn Shards,
        rules: ScriptRules,
        keys: &[&[u8]],
        watcher: Rc<ScriptWatchdog>,
    ) -> Self {
        (client.script.rules, client.script.has_written) = (rules, false);
        let slot = ScriptSlots::new(&client.session, rules, keys);
        if client.session.exec_length.is_none() {
            client.script.growth = Default::default();
        }
        let looked_ticks = client.batch.ticks;
        Self { client, shards, watcher, slot, calls: 0, looked_ticks, has_acted: false, restarts: false }
    }

    /// Finds a script's command. A refusal is counted.
    fn resolve(&self, args: &Args<'_>) -> Result<Command, CallError> {
        match lookup(args.at(0), args.get(1)) {
            Lookup::Found(command) => Ok(command),
            Lookup::MissingSubcommand(_) => Err(self.refuse(None, WRONG_ARITY.into())),
            Lookup::UnknownCommand | Lookup::UnknownSubcommand(_) => {
                let plugin = self.client.node.scripting.plugins().table.named(args.at(0));
                plugin.map(Command::Plugin).ok_or_else(|| self.refuse(None, UNKNOWN.into()))
            }
        }
    }

    /// Admits a script's command. A refusal is counted.
    fn admit(&mut self, command: Command, args: &Args<'_>) -> Result<(), CallError> {
        check_arity(command.spec(), args.len()).map_err(|_| self.refuse(Some(command), WRONG_ARITY.into()))?;
        let admitted = Admission::of(self.client).admit(command, args).and_then(|()| {
            check_container(self.client, command, self.shards)?;
            self.slot.check(&self.client.session, command, args)
        });
        match admitted {
            Ok(()) => Ok(()),
            Err(error) => {
                note_refusal(&self.client.session, Lookup::Found(command), args, &error);
                Err(self.refuse(Some(command), error.to_string().into()))
            }
        }
    }

    #[cold]
    fn refuse(&self, command: Option<Command>, text: Cow<'static, str>) -> CallError {
        if let Some(command) = command {
            self.client.node.stats.commands.rejected(command);
        }
        self.client.node.stats.count_error(format!("-{text}").as_bytes());
        CallError::Refused(text.into_owned())
    }

    #[cold]
    fn call_renamed(&mut self, args: &Args<'_>, reply: &mut Reply) -> Result<(), CallError> {
        let restored = match self.client.node.configuration.renames.naming(args.at(0)) {
            Naming::Unchanged => return self.call_original(args, reply),
            Naming::Removed => None,
            Naming::Renamed(original) => with_name(original, args, 0),
        };
        let (bytes, ranges) = restored.ok_or_else(|| self.refuse(None, UNKNOWN.into()))?;
        self.call_original(&Args::new(&bytes, &ranges), reply)
    }

    /// Runs a request whose name is spelled like another server's write, by this server's rules.
    #[cold]
    fn call_unmarked(&mut self, args: &Args<'_>, reply: &mut Reply) -> Result<(), CallError> {
        let name = String::from_utf8_lossy(args.at(0)).to_ascii_uppercase();
        let (bytes, ranges) = with_name(&name, args, 0).ok_or_else(|| self.refuse(None, UNKNOWN.into()))?;
        self.call_original(&Args::new(&bytes, &ranges), reply)
    }

    /// Runs a request that names its command as the command table does.
    fn call_original(&mut self, args: &Args<'_>, reply: &mut Reply) -> Result<(), CallError> {
        let command = self.resolve(args)?;
        if Author::marks(command, args) {
            return self.call_unmarked(args, reply);
        }
        self.admit(command, args)?;
        self.calls += 1;
        let is_late = time::ticks_to_ns(self.looked_ticks, self.client.batch.ticks) > LOOK_NS_MAX;
        if is_late || self.calls == Knob::ScriptCalls.or(CALLS_PER_LOOK) {
            self.calls = 0;
            if self.watcher.is_killed() {
                return Err(CallError::Ends);
            }
            self.looked_ticks = time::ticks();
        }
        planted!(EarlyRelease if self.has_acted, {
            let held = self.shards.held();
            // With this mistake, taking no shard releases all.
            self.shards.try_take(simurgh_protocol::ShardSet::EMPTY);
            self.watcher.take_turns();
            while !self.shards.try_take(held) {
                self.watcher.take_turns();
            }
        });
        let placement = place(command, args, self.client.node.store.layout());
        let lacking = placement.shards() - self.shards.held();
        if !lacking.is_empty() {
            self.reach(lacking)?;
        }
        if command.spec().flags.contains(CommandFlags::WRITE) && !self.watcher.note_write() {
            return Err(KILLED.into());
        }
        self.client.script.has_written |= command.spec().flags.contains(CommandFlags::WRITE);
        reply.give_up_at(self.memory_max());
        let large_replies = &self.client.node.store.memory().large_replies;
        reply.set_watch(self.client.script.call_watch.get_or_insert_with(|| large_replies.watch_for_calls()));
        loop {
            std::mem::swap(&mut *self.client.reply, reply);
            self.client.execute(command, args, None, placement.first_hash(), self.shards);
            std::mem::swap(&mut *self.client.reply, reply);
            let Some(partners) = self.client.effects.lacking.take() else { break };
            self.reach(*partners - self.shards.held())?;
        }
        self.has_acted |= command.has(CommandTraits::REPLICATED);
        if reply.is_stopped() { Err(self.refuse(None, TOO_LONG.into())) } else { Ok(()) }
    }
}

impl Host for ScriptHost<'_> {
    fn call(&mut self, args: &Args<'_>, reply: &mut Reply) -> Result<(), CallError> {
        if self.client.node.configuration.renames.is_empty() {
            self.call_original(args, reply)
        } else {
            self.call_renamed(args, reply)
        }
    }

    fn offer_buffer(&mut self, buffer: RequestBuffer) {
        self.client.effects.request = buffer;
    }

    fn memory_max(&self) -> usize {
        let live = self.client.live();
        let room =
            live.settings.container.map_or(usize::MAX, |container| self.client.node.store.memory().room_in(container));
        live.config.script_memory_max.min(room)
    }

    fn find_command(&self, name: &[u8], subcommand: Option<&[u8]>) -> Lookup {
        let node = &self.client.node;
        let found = match node.configuration.renames.naming(name) {
            Naming::Unchanged => lookup(name, subcommand),
            Naming::Removed => return Lookup::UnknownCommand,
            Naming::Renamed(original) => return lookup(original.as_bytes(), subcommand),
        };
        node.scripting.plugins().table.named(name).map_or(found, |plugin| Lookup::Found(Command::Plugin(plugin)))
    }

    fn is_permitted(&self, command: Command, args: &Args<'_>) -> bool {
        let request = self.client.session.acl_request(command, args);
        self.client.session.identity.user.as_ref().is_none_or(|user| user.check(&request).is_ok())
    }

    fn note_error(&mut self, line: &[u8], of_command: bool) {
        self.client.script.errors.note(&self.client.node.stats, line, of_command);
    }

    fn log(&mut self, level: LogLevel, text: &[u8]) {
        write_script_log(level, text);
    }
}
