//! Ends a plug-in's command in Lua that does too much work.
//!
//! Instructions cost fuel. All other work is bounded by processor time while the command can still be undone. Once it has had an effect,
//! only counted work ends it: its fuel, or the steps of its library functions. Steps are an estimate, so a command beyond them gets
//! some more processor time.

use super::turns::PluginTurns;
use simurgh_kernel::{sim_hooks, time};
use simurgh_script_registry::PLUGIN_SLICE;
use simurgh_scripting::Watchdog;
use std::cell::Cell;

/// An instruction of Lua takes about as long as this many of WebAssembly.
const FUEL_PER_INSTRUCTION: u64 = 4;
/// Library functions are cheap, so that the usual fuel lasts for a few megabytes.
const STEPS_PER_FUEL: u64 = 2;
/// The processor time for each unit of fuel, which is many times what counted work takes.
const NS_PER_FUEL: u64 = 20;
const CPU_NS_MIN: u64 = 80_000_000;
/// A command with an effect that has used up its steps may go on until it has had so many times that processor time.
const GRACE_FACTOR: u64 = 6;
/// A core loads a library at its first command. The library has loaded before, so only one that behaves differently each time gets here.
const LOAD_NS_MAX: u64 = 5_000_000_000;
/// Processor time takes a system call to read, so that happens at most once in this time. Once turns have begun, each reading ends one.
const READING_NS: u64 = 1_000_000;
/// In the simulator, a turn lasts for so much fuel.
const SIMULATED_TURN: u64 = 50_000;

pub(super) struct LuaFuel {
    left: Cell<u64>,
    steps_left: Cell<u64>,
    cpu_ns_max: u64,
    /// When processor time is read next. Set at the first look, which most commands never reach.
    read_at_ns: Cell<Option<u64>>,
    first_cpu_ns: Cell<Option<u64>>,
    is_loading: Cell<bool>,
    has_had_effect: Cell<bool>,
    is_spent: Cell<bool>,
    pub turns: PluginTurns,
}

impl LuaFuel {
    pub fn new(fuel: u64, turns: PluginTurns) -> Self {
        Self {
            left: Cell::new(fuel),
            steps_left: Cell::new(fuel.saturating_mul(STEPS_PER_FUEL)),
            cpu_ns_max: fuel.saturating_mul(NS_PER_FUEL).max(CPU_NS_MIN),
            read_at_ns: Cell::new(None),
            first_cpu_ns: Cell::new(None),
            is_loading: Cell::new(false),
            has_had_effect: Cell::new(false),
            is_spent: Cell::new(false),
            turns,
        }
    }

    pub fn is_spent(&self) -> bool {
        self.is_spent.get()
    }

    /// The command is about to write or publish. Returns false if it must not, because it has been killed.
    #[must_use]
    pub fn note_effect(&self) -> bool {
        self.has_had_effect.set(self.turns.note_effect());
        self.has_had_effect.get()
    }

    /// Returns whether the command must end.
    fn burn(&self, account: &Cell<u64>, amount: u64) -> bool {
        if !self.is_loading.get() {
            account.set(account.get().saturating_sub(amount));
        }
        // Simulated work takes no time.
        let (ends_turn, is_overdue) = if sim_hooks::is_on() {
            (account.get() % SIMULATED_TURN < amount, self.steps_left.get() == 0)
        } else {
            self.read_time().map_or((false, false), |spent_ns| (self.turns.is_due(spent_ns), self.is_overdue(spent_ns)))
        };
        self.is_spent.set(self.is_spent() || self.left.get() == 0 || is_overdue);
        self.is_spent() || (ends_turn && !self.is_loading.get() && self.take_turn())
    }

    fn take_turn(&self) -> bool {
        let is_killed = self.turns.take();
        self.read_at_ns.set(Some(time::monotonic_ns() + READING_NS));
        is_killed
    }

    /// The processor time of the command so far, if a reading is due.
    fn read_time(&self) -> Option<u64> {
        let now_ns = time::monotonic_ns();
        if self.read_at_ns.get().is_some_and(|at_ns| now_ns < at_ns) {
            return None;
        }
        self.read_at_ns.replace(Some(now_ns + READING_NS))?;
        let cpu_ns = self.turns.cpu_ns();
        let first_ns = self.first_cpu_ns.get().unwrap_or(cpu_ns);
        self.first_cpu_ns.set(Some(first_ns));
        Some(cpu_ns - first_ns)
    }

    fn is_overdue(&self, spent_ns: u64) -> bool {
        if self.is_loading.get() {
            spent_ns > LOAD_NS_MAX
        } else if self.has_had_effect.get() {
            self.steps_left.get() == 0 && spent_ns > self.cpu_ns_max.saturating_mul(GRACE_FACTOR)
        } else {
            spent_ns > self.cpu_ns_max
        }
    }
}

impl Watchdog for LuaFuel {
    fn is_killed(&self) -> bool {
        self.burn(&self.left, u64::from(PLUGIN_SLICE) * FUEL_PER_INSTRUCTION)
    }

    fn spend(&self, steps: u64) -> bool {
        self.burn(&self.steps_left, steps)
    }

    fn note_loading(&self, is_loading: bool) {
        self.is_loading.set(is_loading);
        self.first_cpu_ns.set(None);
    }

    fn clock_seconds(&self) -> f64 {
        time::monotonic_ns() as f64 / 1e9
    }
}
