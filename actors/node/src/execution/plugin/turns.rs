//! Lets a plug-in's command in Lua share its core as a function does, once it has run for long.
//!
//! FUNCTION STATS then shows it, and FUNCTION KILL or a shutdown ends it until it has had an effect. A suspended command keeps its
//! Lua state, so the next one needs another, with its library loaded again. That is why ordinary commands take no turns.

use crate::client::Client;
use crate::execution::script::watchdog::ScriptWatchdog;
use simurgh_kernel::time;
use simurgh_protocol::ShardSet;
use simurgh_script_registry::running::FunctionCall;
use simurgh_scripting::Watchdog;
use std::cell::Cell;

/// The processor time before the first turn ends.
const FIRST_TURN_NS: u64 = 80_000_000;
/// So many commands of a core get that. The first turn of each further one is four times as long, which bounds the number of states.
const PROMPT_COMMANDS_MAX: u32 = 2;

thread_local! {
    static SUSPENDED: Cell<u32> = const { Cell::new(0) };
}

pub(super) struct PluginTurns {
    watchdog: ScriptWatchdog,
    name: &'static str,
    has_begun: Cell<bool>,
    /// The processor time that the core has spent on others meanwhile.
    others_ns: Cell<u64>,
}

impl PluginTurns {
    pub fn new(client: &mut Client, name: &'static str, held: ShardSet) -> Self {
        Self {
            watchdog: ScriptWatchdog::new(client, None, held),
            name,
            has_begun: Cell::new(false),
            others_ns: Cell::new(0),
        }
    }

    /// A clock of processor time that stands still while the command is suspended.
    pub fn cpu_ns(&self) -> u64 {
        time::thread_cpu_ns() - self.others_ns.get()
    }

    /// Whether a command that has had so much processor time must give the core to others.
    pub fn is_due(&self, spent_ns: u64) -> bool {
        let further = (SUSPENDED.get() + 1).saturating_sub(PROMPT_COMMANDS_MAX);
        self.has_begun.get() || spent_ns > FIRST_TURN_NS.saturating_mul(4_u64.saturating_pow(further))
    }

    /// Gives the core to others. Returns whether the command has been killed.
    pub fn take(&self) -> bool {
        self.watchdog.name_call(|| FunctionCall::new(self.name, &[self.name.as_bytes()]));
        let before_ns = time::thread_cpu_ns();
        self.has_begun.set(true);
        SUSPENDED.set(SUSPENDED.get() + 1);
        let is_killed = self.watchdog.is_killed();
        SUSPENDED.set(SUSPENDED.get() - 1);
        self.others_ns.set(self.others_ns.get() + (time::thread_cpu_ns() - before_ns));
        is_killed
    }

    /// The command is about to have an effect. Returns false if it must not, because it has been killed.
    #[must_use]
    pub fn note_effect(&self) -> bool {
        self.watchdog.note_write()
    }
}
