//! What a script or function may touch.
//!
//! | what | rule | checked by |
//! | --- | --- | --- |
//! | commands | All without the flag `noscript`. Each is admitted like a client's, so the user's permissions and limits apply | `check_script_call` |
//! | keys | Any key of any database, declared or not. `script/reach.rs` gets the shard of an undeclared key | no check |
//! | keys in a cluster | Those that this node serves, and of a moving slot only declared keys. A script with flags keeps to one slot, unless it has `allow-cross-slot-keys` | `ScriptSlots::check` |
//! | writes | None under EVAL_RO, FCALL_RO or `no-writes`. All changes together may have 512 MiB | `check_script_call` |
//! | writes on a replica, a failing disk or full memory | A script whose flags say that it writes is refused before it begins. Any other is refused its first write. Later writes pass, so that the script does not stop halfway. `allow-oom` lifts the rule about memory | `admit_script`, and `admit` by `WriteChecks::UntilFirstWrite` |
//! | a container's memory | A script that has filled it is refused further data | `container.rs` |
//! | a stale replica, a cluster | A stale replica runs only a script with `allow-stale`. A cluster runs none with `no-cluster` | `check_script_role` |
//! | its own memory | `script-max-memory` | its engine |
//! | files, sockets, the process | Nothing. It reaches the server only through `Host`, and cannot change its globals (`actors/scripting/src/lua/sandbox.lua`) | its engine |
//!
//! A plug-in's command follows the rules for commands and writes, and may use only its declared keys (`plugin/host.rs`).

use crate::client::session::Session;
use crate::client::state::{MemoryHeadroom, ScriptRules};
use crate::execution::admit::residence::Residence;
use crate::execution::admit::role_rules::{LINK_DOWN, check_role, has_role_rules, is_stale};
use crate::execution::admit::routing::{Router, add_keys, is_channel};
use crate::execution::admit::{Admission, OUT_OF_MEMORY, Verdict, refuse_if};
use simurgh_cluster::group::GroupId;
use simurgh_cluster::{HashSlot, RoutingError, SlotAccess};
use simurgh_protocol::command::{Command, CommandFlags, CommandTraits};
use simurgh_protocol::{Args, CommandError};
use simurgh_scripting::ScriptFlags;
use std::sync::atomic::Ordering::Relaxed;

/// A script's records join the stream together, so they stay in memory until the script ends.
const SCRIPT_CHANGES_MAX: usize = 512 << 20;

impl Admission<'_> {
    /// Whether a script with these flags may begin, and what its commands may do. `is_ro` is true for EVAL_RO and FCALL_RO.
    pub(crate) fn admit_script(&self, flags: ScriptFlags, is_ro: bool) -> Result<ScriptRules, CommandError> {
        if has_role_rules(self.session) {
            check_script_role(self.session, flags)?;
        }
        let is_full = self.room == MemoryHeadroom::None || Residence(self.session).is_full();
        let has_no_room = is_full && !(flags.are_given && flags.allow_oom);
        if flags.are_given && !flags.no_writes {
            refuse_if(is_ro, "ERR Can not execute a script with write flag using *_ro command.")?;
            self.check_disk()?;
            if !self.effects.is_halfway() {
                Residence(self.session).check_write(has_no_room)?;
            }
            refuse_if(has_no_room, OUT_OF_MEMORY)?;
        }
        let has_one_slot = flags.are_given && !flags.allow_cross_slot_keys;
        Ok(ScriptRules { reads_only: is_ro || (flags.are_given && flags.no_writes), has_no_room, has_one_slot })
    }

    /// The rules that a script's command must pass before those of any command.
    pub(super) fn check_script_call(&self, command: Command) -> Verdict {
        let flags = command.spec().flags;
        refuse_if(
            flags.contains(CommandFlags::NOSCRIPT) && !is_allowed_by_debug(self.session, command),
            "ERR This Redis command is not allowed from script",
        )?;
        refuse_if(
            self.script.rules.reads_only && command.has(CommandTraits::REPLICATED),
            "ERR Write commands are not allowed from read-only scripts.",
        )?;
        refuse_if(
            command.has(CommandTraits::REPLICATED) && self.effects.memory() > SCRIPT_CHANGES_MAX,
            "ERR the script has changed too much: its changes must fit into 512 MiB",
        )
    }
}

/// Whether DEBUG allows a script to call this otherwise forbidden command. Commands that change the connection
/// (MULTI, SUBSCRIBE) or run scripts stay forbidden.
#[cold]
fn is_allowed_by_debug(session: &Session, command: Command) -> bool {
    const ALLOWED: [&str; 6] = ["acl", "client", "config", "debug", "latency", "role"];
    let container = command.spec().name.split('|').next().unwrap_or_default();
    session.node.scripting.looks_at_server.load(Relaxed) && ALLOWED.contains(&container)
}

/// The rules of replication and of cluster mode for a script as a whole.
fn check_script_role(session: &Session, flags: ScriptFlags) -> Result<(), CommandError> {
    if flags.no_cluster && session.live.config.cluster.is_some() {
        return Err(CommandError::Text("ERR Can not run script on cluster, 'no-cluster' flag is set."));
    }
    if flags.are_given && !flags.no_writes {
        check_role(session)?;
    }
    if is_stale(session) && !(flags.are_given && flags.allow_stale) { Err(LINK_DOWN) } else { Ok(()) }
}

/// The slots that a running script may use.
#[derive(Clone, Debug, Default)]
pub(crate) struct ScriptSlots {
    /// It may use only one: that of its declared keys, or else of the first key that it uses.
    has_one: bool,
    first: Option<HashSlot>,
    /// Its declared keys in slots that may be moving.
    moving_keys: Vec<Vec<u8>>,
}

impl ScriptSlots {
    /// For a script with these rules and declared keys.
    #[inline]
    pub fn new(session: &Session, rules: ScriptRules, keys: &[&[u8]]) -> Self {
        let Some(router) = Router::of(session) else { return Self::default() };
        let moving_keys =
            if router.is_plainly_served(keys) { Vec::new() } else { keys.iter().map(|key| key.to_vec()).collect() };
        Self { has_one: rules.has_one_slot, first: keys.first().map(|key| HashSlot::of_key(key)), moving_keys }
    }

    /// Refuses a command that leaves the script's slots.
    #[inline]
    pub fn check(&mut self, session: &Session, command: Command, args: &Args<'_>) -> Verdict {
        Router::of(session).map_or(Ok(()), |router| self.check_in_cluster(&router, command, args))
    }

    #[inline(never)]
    fn check_in_cluster(&mut self, router: &Router<'_>, command: Command, args: &Args<'_>) -> Verdict {
        let mut keys = Vec::new();
        add_keys(command, args, &mut keys);
        let Some(slot) = keys.first().map(|key| HashSlot::of_key(key)) else { return Ok(()) };
        if !router.is_plainly_served(&keys) {
            let access = match command {
                _ if is_channel(command) => SlotAccess::Channel,
                _ if command.spec().flags.contains(CommandFlags::WRITE) => SlotAccess::Write,
                Command::Data(_) | Command::Connection(_) | Command::Server(_) | Command::Plugin(_) => SlotAccess::Read,
            };
            // The declared keys of a moving slot were found here when the script began.
            let is_declared = |key: &[u8]| self.moving_keys.iter().any(|declared| declared == key);
            let verdict = router.route(&keys, access, keys.iter().all(|key| is_declared(key)), is_declared);
            verdict.map_err(|error| script_error(command, error))?;
        }
        if self.has_one && !router.config.allows_cross_slot && *self.first.get_or_insert(slot) != slot {
            return Err(CommandError::Text("ERR Script attempted to access keys that do not hash to the same slot"));
        }
        Ok(())
    }
}

fn script_error(command: Command, error: Option<RoutingError<GroupId>>) -> CommandError {
    let name = command.spec().name;
    CommandError::Owned(match error.unwrap_or(RoutingError::Down) {
        RoutingError::CrossSlot => {
            format!("ERR Command '{name}' in script attempted to access keys that don't hash to the same slot")
        }
        RoutingError::TryAgain => {
            format!(
                "ERR Unable to execute multiple keys command '{name}' in script because undeclared keys were accessed during rehashing of the slot"
            )
        }
        RoutingError::Down => "ERR Script attempted to access a key while the cluster is down".to_owned(),
        RoutingError::DownForWrites => {
            "ERR Script attempted to execute a write command while the cluster is down and readonly".to_owned()
        }
        RoutingError::Unassigned => "ERR Script attempted to access a slot not served".to_owned(),
        RoutingError::Moved(..) | RoutingError::Ask(..) | RoutingError::InTransit => {
            "ERR Script attempted to access a non local key in a cluster node".to_owned()
        }
    })
}
