//! The server as a plug-in's command sees it: the values of its declared keys, and commands on those keys.

use super::fuel::LuaFuel;
use super::patch::{Patch, overlay};
use super::turns::PluginTurns;
use crate::client::Client;
use crate::execution::admit::Admission;
use crate::execution::admit::permission::note_refusal;
use crate::execution::handler::HandlerCall;
use simurgh_kernel::sim_hooks;
use simurgh_protocol::command::{
    Command, CommandFlags, CommandTraits, DataCommand, Lookup, Senders, check_arity, with_name,
};
use simurgh_protocol::resp::WordBuffer;
use simurgh_protocol::{Args, CommandError, Reply};
use simurgh_script_registry::write_script_log;
use simurgh_scripting::{CallError, Host, LogLevel, PLUGIN_BYTES_MAX, PluginError, PluginHost, TypedKey};
use simurgh_storage::values::plugin::{PluginValue, VALUE_BYTES_MAX};
use simurgh_storage::{Author, CollectionKind, Shards, effort};
use simurgh_store::shard::placement::place;
use std::rc::Rc;

/// A read looks at every earlier write, so their number is bounded.
const WRITES_MAX: usize = 1024;
/// Bounds the work that fuel does not see: a read goes through the earlier writes, and a key is compared with the keys before it.
const UNPAID_BYTES_MAX: usize = 128 << 20;
/// A change copies a value that a snapshot or COPY shares, so the values that a command changes are bounded together.
const CHANGED_BYTES_MAX: usize = 2 * VALUE_BYTES_MAX;
/// The work of a called command costs no fuel. Calls beyond this number are refused once the earlier ones have had `CALL_STEPS_MAX`,
/// and then `LATE_CPU_NS_MAX` of processor time. The steps alone are too strict, because they estimate the worst case.
const FREE_CALLS: u32 = 16;
/// About 30 ms, in the steps of `storage::effort`. Any call takes `CALL_STEPS` more than its estimate.
const CALL_STEPS_MAX: usize = 1 << 20;
const CALL_STEPS: usize = 16;
const LATE_CPU_NS_MAX: u64 = 25_000_000;

const UNDECLARED: &str = "ERR a plug-in's command may use only its declared keys";
const TOO_MUCH: &str =
    "ERR a plug-in's command may make 1024 writes, and write or add 16 MiB, to values of 16 MiB at most";

/// The host of one run.
pub(super) struct CommandHost<'a> {
    pub client: &'a mut Client,
    shards: &'a mut dyn Shards,
    keys: &'a [&'a [u8]],
    /// The changed values, by the first place of their key in `keys`.
    patches: Vec<(usize, Patch)>,
    /// One bit for each key whose use has been counted.
    looked_up: u32,
    writes: usize,
    written_bytes: usize,
    added_bytes: usize,
    changed_bytes: usize,
    unpaid_bytes: usize,
    calls: u32,
    call_steps: usize,
    /// The processor time at which the steps were used up.
    late_since_ns: Option<u64>,
    pub fuel: Rc<LuaFuel>,
}

impl<'a> CommandHost<'a> {
    pub fn new(client: &'a mut Client, shards: &'a mut dyn Shards, name: &'static str, keys: &'a [&'a [u8]]) -> Self {
        let turns = PluginTurns::new(client, name, shards.held());
        Self {
            fuel: Rc::new(LuaFuel::new(client.live().config.plugin_fuel, turns)),
            client,
            shards,
            keys,
            patches: Vec::new(),
            looked_up: 0,
            writes: 0,
            written_bytes: 0,
            added_bytes: 0,
            changed_bytes: 0,
            unpaid_bytes: 0,
            calls: 0,
            call_steps: 0,
            late_since_ns: None,
        }
    }

    /// Changes the values, and logs each change as PLUGIN.PATCH.
    pub fn apply_patches(self, record: &mut WordBuffer) {
        let mark = self.client.reply.len();
        for (index, patch) in &self.patches {
            patch.encode(self.keys[*index], record);
            let is_applied = HandlerCall::new(DataCommand::PluginPatch, &record.args()).run(self.client, self.shards);
            debug_assert!(is_applied, "a patch was checked while it was made");
            record.clear();
        }
        self.client.reply.truncate(mark);
    }

    fn index_of(&self, key: &[u8]) -> Option<usize> {
        self.keys.iter().position(|declared| *declared == key)
    }

    /// The first place of a key whose value is used.
    fn find(&mut self, key: &[u8]) -> Result<usize, PluginError> {
        let index = self.index_of(key).ok_or(UNDECLARED)?;
        self.count_unpaid(index * key.len())?;
        Ok(index)
    }

    fn count_unpaid(&mut self, bytes: usize) -> Result<(), PluginError> {
        self.unpaid_bytes += bytes;
        if self.unpaid_bytes > UNPAID_BYTES_MAX {
            return Err("ERR the plug-in's command has read its own changes or used long keys too often".into());
        }
        Ok(())
    }

    fn patch_of(&self, index: usize) -> Option<usize> {
        self.patches.iter().position(|(patched, _)| *patched == index)
    }

    /// Calls `with` for the stored bytes of a key and its patch. Only the first look counts as a use of the key.
    fn look<R>(&mut self, key: TypedKey<'_>, with: impl FnOnce(&[u8], Option<&Patch>) -> R) -> Result<R, PluginError> {
        let wrong_type = || CommandError::WrongType.to_string().into();
        let index = self.find(key.key)?;
        let patch = self.patch_of(index).map(|at| &self.patches[at].1);
        if patch.is_some_and(|patch| !patch.has_type(key.type_name)) {
            return Err(wrong_type());
        }
        let is_first = self.looked_up & 1 << index == 0;
        self.looked_up |= 1 << index;
        let is_read = self.client.script.rules.reads_only;
        self.client.with_context(self.shards, None, |cx| {
            let hashed = cx.key(key.key);
            let entry = match (is_first, is_read) {
                (true, true) => cx.read(&hashed),
                // A patch notes its own use, and a command that writes counts no hit or miss.
                _ => cx.peek(&hashed),
            };
            let Some(entry) = entry else { return Ok(with(&[], patch)) };
            let collection = entry.collection();
            let value = collection.as_deref().and_then(PluginValue::of).filter(|value| value.has_type(key.type_name));
            value.map(|value| with(value.as_bytes(), patch)).ok_or_else(wrong_type)
        })
    }

    /// The patch of a key, which begins here if there is none.
    fn patch(&mut self, key: TypedKey<'_>) -> Result<&mut Patch, PluginError> {
        if self.client.script.rules.reads_only {
            return Err("ERR a command with the flag no-writes cannot change a value".into());
        }
        let index = self.find(key.key)?;
        let at = match self.patch_of(index) {
            Some(at) if self.patches[at].1.has_type(key.type_name) => at,
            Some(_) | None => {
                let length = self.look(key, |stored, _| stored.len())?;
                self.changed_bytes += length;
                if self.changed_bytes > CHANGED_BYTES_MAX {
                    return Err("ERR the values that a plug-in's command changes may have 32 MiB together".into());
                }
                self.patches.push((index, Patch::new(key.type_name, length)));
                self.patches.len() - 1
            }
        };
        Ok(&mut self.patches[at].1)
    }

    /// Gives a value the length that `wanted` makes of its present one.
    fn set_length(
        &mut self,
        key: TypedKey<'_>,
        wanted: impl FnOnce(usize) -> usize,
    ) -> Result<&mut Patch, PluginError> {
        let before = self.patch(key)?.length();
        let length = wanted(before);
        let added_bytes = self.added_bytes.saturating_add(length.saturating_sub(before));
        if length.max(added_bytes) > VALUE_BYTES_MAX {
            return Err(TOO_MUCH.into());
        }
        self.added_bytes = added_bytes;
        let patch = self.patch(key)?;
        patch.resize(length);
        Ok(patch)
    }

    /// Refuses a command that could reach beyond the declared keys, or that would not see a patch.
    fn check_reach(&self, command: Command, args: &Args<'_>) -> Result<(), &'static str> {
        if !command.may_come_from(Senders::PLUGIN) {
            return Err(
                "ERR a plug-in's command may call only TIME, PUBLISH, SPUBLISH and commands on its keys, except SORT",
            );
        }
        if !command.spec().has_keys() {
            return Ok(());
        }
        let request = self.client.session.acl_request(command, args);
        let shards = place(command, args, self.client.node.store.layout()).shards();
        if request.find_key(|key| self.index_of(args.at(key.index)).is_none()).is_some()
            || !self.shards.held().covers(shards)
        {
            return Err(UNDECLARED);
        }
        match request.find_key(|key| self.index_of(args.at(key.index)).and_then(|index| self.patch_of(index)).is_some())
        {
            Some(_) => Err("ERR a plug-in's command cannot call a command on a key whose value it has changed"),
            None => Ok(()),
        }
    }

    /// Counts a call whose shards are held. No wall clock takes part, so a busy machine cannot end a command between two of its writes.
    fn count_call(&mut self, command: Command, args: &Args<'_>) -> Result<(), &'static str> {
        self.calls += 1;
        if self.calls > FREE_CALLS && self.call_steps > CALL_STEPS_MAX {
            let cpu_ns = self.fuel.turns.cpu_ns();
            if sim_hooks::is_on() || cpu_ns - *self.late_since_ns.get_or_insert(cpu_ns) > LATE_CPU_NS_MAX {
                return Err("ERR the plug-in's command has called other commands for too long");
            }
        }
        let steps = match command {
            Command::Data(command) => {
                self.client.with_context(self.shards, None, |cx| effort::steps(command, cx, args))
            }
            Command::Connection(_) | Command::Server(_) | Command::Plugin(_) => 0,
        };
        self.call_steps = self.call_steps.saturating_add(steps).saturating_add(CALL_STEPS);
        Ok(())
    }

    fn admit(&mut self, found: Lookup, args: &Args<'_>) -> Result<Command, CallError> {
        let Lookup::Found(command) = found else { return Err("ERR the plug-in has called an unknown command".into()) };
        check_arity(command.spec(), args.len()).map_err(|error| CallError::Refused(error.to_string()))?;
        self.check_reach(command, args)?;
        self.count_call(command, args)?;
        Admission::of(self.client).admit(command, args).map_err(|error| {
            note_refusal(&self.client.session, found, args, &error);
            self.client.node.stats.commands.rejected(command);
            CallError::Refused(error.to_string())
        })?;
        Ok(command)
    }

    /// Runs an admitted command with `reply` in the place of the client's replies.
    fn execute(&mut self, command: Command, args: &Args<'_>, reply: &mut Reply) {
        // A script around the plug-in has taken the replies already.
        let lent = (!self.client.reply.is_lent()).then(|| self.client.reply.lend());
        std::mem::swap(&mut *self.client.reply, reply);
        self.client.execute(command, args, None, None, self.shards);
        std::mem::swap(&mut *self.client.reply, reply);
        if let Some(lent) = lent {
            self.client.reply.take_back(lent);
        }
    }
}

impl Host for CommandHost<'_> {
    fn call(&mut self, args: &Args<'_>, reply: &mut Reply) -> Result<(), CallError> {
        let renames = &self.client.node.configuration.renames;
        let (found, has_renames) = (renames.lookup(args.at(0), args.get(1)), !renames.is_empty());
        let command = self.admit(found, args)?;
        let has_effect = command.spec().flags.contains(CommandFlags::WRITE) || command.has(CommandTraits::REPLICATED);
        if has_effect && !self.fuel.note_effect() {
            return Err(CallError::Ends);
        }
        // The log has the original names of commands, in a spelling that marks no other server's write.
        let original = command.spec().name.split('|').next().filter(|_| has_renames || Author::marks(command, args));
        reply.give_up_at(reply.len() + PLUGIN_BYTES_MAX);
        match original.and_then(|name| with_name(name, args, 0)) {
            Some((bytes, ranges)) => self.execute(command, &Args::new(&bytes, &ranges), reply),
            None => self.execute(command, args, reply),
        }
        reply.give_up_at(usize::MAX);
        if self.client.effects.lacking.take().is_some() {
            return Err(UNDECLARED.into());
        }
        if reply.is_stopped() {
            *reply = Reply::new(reply.protocol());
            return Err("ERR the reply of a command that the plug-in has called is too long".into());
        }
        Ok(())
    }

    fn memory_max(&self) -> usize {
        PLUGIN_BYTES_MAX
    }

    fn is_permitted(&self, command: Command, args: &Args<'_>) -> bool {
        let request = self.client.session.acl_request(command, args);
        self.client.session.identity.user.as_ref().is_none_or(|user| user.check(&request).is_ok())
    }

    fn log(&mut self, level: LogLevel, text: &[u8]) {
        write_script_log(level, text);
    }

    fn plugin(&mut self) -> Option<&mut dyn PluginHost> {
        Some(self)
    }
}

impl PluginHost for CommandHost<'_> {
    fn now_us(&self) -> i64 {
        self.client.batch.now_us
    }

    fn fuel(&self) -> u64 {
        self.client.live().config.plugin_fuel
    }

    fn length(&mut self, key: TypedKey<'_>) -> Result<usize, PluginError> {
        self.look(key, |stored, patch| patch.map_or(stored.len(), Patch::length))
    }

    fn read(&mut self, key: TypedKey<'_>, offset: usize, into: &mut [u8]) -> Result<usize, PluginError> {
        let (count, cost) = self.look(key, |stored, patch| match patch {
            Some(patch) => (patch.read(stored, offset, into), patch.read_cost(into.len())),
            None => (overlay(into, offset, stored, 0), 0),
        })?;
        self.count_unpaid(cost)?;
        Ok(count)
    }

    fn write(&mut self, key: TypedKey<'_>, offset: usize, bytes: &[u8]) -> Result<(), PluginError> {
        if self.writes == WRITES_MAX || self.written_bytes + bytes.len() > VALUE_BYTES_MAX {
            return Err(TOO_MUCH.into());
        }
        self.set_length(key, |length| length.max(offset.saturating_add(bytes.len())))?.write(offset, bytes);
        self.writes += 1;
        self.written_bytes += bytes.len();
        Ok(())
    }

    fn resize(&mut self, key: TypedKey<'_>, length: usize) -> Result<(), PluginError> {
        self.set_length(key, |_| length).map(drop)
    }

    fn expire_at(&mut self, key: TypedKey<'_>, at_ms: i64) -> Result<(), PluginError> {
        if at_ms < 0 {
            return Err("ERR invalid expire time".into());
        }
        self.patch(key)?.expiry = at_ms;
        Ok(())
    }
}
