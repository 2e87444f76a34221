//! The Lua engines of each core: made at their first use, kept between runs, and tidied by the timer.
//!
//! Libraries that keep state between calls have one engine for the whole node instead, which goes to the core that calls.

use crate::Scripting;
use simurgh_kernel::lock::Lock;
use simurgh_kernel::sim_hooks;
use simurgh_protocol::CommandError;
use simurgh_scripting::{LuaEngine, ScriptEngine};
use std::cell::RefCell;
use std::collections::BTreeSet;
use std::sync::Arc;
use std::sync::atomic::AtomicU64;
use std::sync::atomic::Ordering::{Acquire, Relaxed};

/// The engines of a core: scripts and functions do not share one, as in Redis.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Engines {
    Scripts,
    Functions,
    /// The functions of libraries that keep state. The caller must have the script lock, or all shards.
    SharedFunctions,
    /// The commands of plug-ins, whose fuel is looked at more often than a script's watchdog.
    Plugins,
}

/// An engine, its node, and the version of the scripts or libraries that it holds.
#[derive(Debug)]
struct Owned {
    /// Boxed, because every script moves it out of the idle list and back.
    engine: Box<LuaEngine>,
    which: Engines,
    seed: u64,
    /// The count of cache flushes for scripts, that of library removals for functions, or the version of the plug-ins.
    as_of: u64,
    /// The engine's memory when it was last published.
    published_bytes: u64,
    memory: Arc<EngineMemory>,
    /// Rounds of [`tidy_engines`] since its last run.
    idle_rounds: u32,
}

/// The node's engine for [`Engines::SharedFunctions`], between two calls.
#[derive(Debug, Default)]
pub(crate) struct SharedEngine(Lock<Option<Owned>>);

thread_local! {
    /// This core's idle engines. There is one of each kind unless scripts have overlapped.
    static IDLE: RefCell<Vec<Owned>> = const { RefCell::new(Vec::new()) };
}

/// The most idle engines that a core keeps.
const IDLE_MAX: usize = 5;
/// Instructions of Lua between two looks at the fuel of a plug-in's command.
pub const PLUGIN_SLICE: u32 = 100;
/// Until the next round of the timer, an engine may keep one deleted library for this many live ones.
const LIBRARIES_PER_STALE: usize = 16;
/// An engine publishes its memory when that has changed by this many bytes.
const PUBLISHED_BYTES_STEP: u64 = 16 << 10;

/// So much of each engine for functions neither evicts keys nor causes `OOM`. A machine with many cores would otherwise have little of a small cache left.
const FIXED_BYTES_MAX: u64 = 512 << 10;
/// An engine for scripts is dropped after so many rounds without a run. It keeps nothing that cannot be made again.
const IDLE_ROUNDS_MAX: u32 = 10;

/// The bytes of all engines of a node.
#[derive(Debug, Default)]
pub struct EngineMemory {
    pub(crate) of_scripts: AtomicU64,
    /// Of functions and of plug-ins.
    pub(crate) of_functions: AtomicU64,
    fixed: AtomicU64,
}

impl EngineMemory {
    /// The part that does not count against `maxmemory`.
    pub fn fixed_bytes(&self) -> usize {
        if sim_hooks::is_on() { 0 } else { self.fixed.load(Relaxed) as usize }
    }

    /// Whether any core has an engine.
    pub fn has_any(&self) -> bool {
        self.fixed.load(Relaxed) > 0
    }
}

impl Drop for Owned {
    fn drop(&mut self) {
        self.publish(0);
    }
}

impl Owned {
    /// Every run changes the memory a little, and all cores write the same figures.
    fn publish_memory(&mut self) {
        let bytes = self.engine.memory() as u64;
        if bytes.abs_diff(self.published_bytes) >= PUBLISHED_BYTES_STEP {
            self.publish(bytes);
        }
    }

    fn publish(&mut self, bytes: u64) {
        let (memory, before) = (&self.memory, std::mem::replace(&mut self.published_bytes, bytes));
        let figure = if self.which == Engines::Scripts { &memory.of_scripts } else { &memory.of_functions };
        // The additions wrap to subtract.
        figure.fetch_add(bytes.wrapping_sub(before), Relaxed);
        // What scripts leave is garbage, which evicting keys would not reduce.
        let fixed_max = if self.which == Engines::Scripts { u64::MAX } else { FIXED_BYTES_MAX };
        memory.fixed.fetch_add(bytes.min(fixed_max).wrapping_sub(before.min(fixed_max)), Relaxed);
    }

    /// A round of the timer. Returns false if the engine is to be dropped.
    fn rest(&mut self, scripting: &Scripting) -> bool {
        let before = self.as_of;
        self.idle_rounds = self.idle_rounds.saturating_add(1);
        let is_unused = self.which == Engines::Scripts && self.idle_rounds > IDLE_ROUNDS_MAX;
        if is_unused || !self.catch_up(scripting, version_of(scripting, self.which), usize::MAX) {
            return false;
        }
        // The first round may come right behind a run.
        if (self.idle_rounds == 2 && self.engine.has_grown()) || self.as_of != before {
            self.engine.collect();
            self.publish_memory();
        }
        true
    }

    /// Updates the engine, or returns false if it must be replaced. A script flush replaces the engine. Libraries are
    /// removed one by one, because the others may have state.
    fn catch_up(&mut self, scripting: &Scripting, as_of: u64, libraries_per_stale: usize) -> bool {
        if self.seed != scripting.seed {
            return false;
        }
        if self.as_of == as_of {
            return true;
        }
        match self.which {
            Engines::Scripts => false,
            Engines::Functions | Engines::SharedFunctions | Engines::Plugins => {
                // A sweep visits every library, so it waits for a share of them to be deleted. Ids are never reused, so a
                // deleted library cannot be called meanwhile.
                let live = scripting.libraries().all().len();
                let slack = live / libraries_per_stale;
                if as_of.abs_diff(self.as_of) <= slack as u64 && self.engine.library_count() <= live + slack {
                    return true;
                }
                let ids: BTreeSet<u64> = scripting.libraries().all().map(|library| library.id).collect();
                self.engine.keep_libraries(&ids);
                self.as_of = as_of;
                !ids.is_empty()
            }
        }
    }
}

fn version_of(scripting: &Scripting, which: Engines) -> u64 {
    match which {
        Engines::Scripts => scripting.published.flushes.load(Acquire),
        Engines::Functions | Engines::SharedFunctions => scripting.published.generation.load(Acquire),
        Engines::Plugins => scripting.plugins_version(),
    }
}

/// Lets this core's idle engines give back the memory of ended runs and deleted code. The timer calls it once a second on each core.
pub fn tidy_engines(scripting: &Scripting) {
    // Simulated cores share their thread-locals.
    sim_hooks::without_stops(|| {
        IDLE.with_borrow_mut(|idle| idle.retain_mut(|owned| owned.seed != scripting.seed || owned.rest(scripting)));
    });
    // The engine stays locked meanwhile. A call that found none would make another, without the state.
    if let Some(mut shared) = scripting.shared_engine.0.try_lock() {
        shared.take_if(|owned| !owned.rest(scripting));
    }
}

fn take_idle(scripting: &Scripting, which: Engines) -> Option<Owned> {
    if which == Engines::SharedFunctions {
        return scripting.shared_engine.0.lock().take();
    }
    IDLE.with_borrow_mut(|idle| {
        let at = idle.iter().position(|owned| owned.which == which)?;
        Some(idle.swap_remove(at))
    })
}

/// An up-to-date engine for this core.
fn engine(scripting: &Scripting, which: Engines) -> Result<Owned, CommandError> {
    let as_of = version_of(scripting, which);
    // Drop an outdated engine before creating its replacement.
    while let Some(mut owned) = take_idle(scripting, which) {
        if owned.catch_up(scripting, as_of, LIBRARIES_PER_STALE) {
            return Ok(owned);
        }
    }
    let engine = match which {
        Engines::Scripts => LuaEngine::new(),
        Engines::Functions | Engines::SharedFunctions | Engines::Plugins => LuaEngine::for_functions(),
    };
    let slice =
        if which == Engines::Plugins { Some(PLUGIN_SLICE) } else { sim_hooks::is_on().then_some(sim_hooks::SLICE) };
    let engine = match slice {
        Some(slice) => engine.and_then(|engine| engine.with_slice(slice)),
        None => engine,
    };
    let engine = engine.map_err(|why| CommandError::Owned(format!("ERR no script engine: {why}")))?;
    if sim_hooks::is_on() {
        engine.fix_slices();
    }
    let (engine, seed, memory) = (Box::new(engine), scripting.seed, scripting.engines.clone());
    Ok(Owned { engine, which, seed, as_of, published_bytes: 0, memory, idle_rounds: 0 })
}

/// Runs with an engine of this core. A suspended script keeps its engine.
pub fn with_engine<R>(
    scripting: &Scripting,
    which: Engines,
    with: impl FnOnce(&mut LuaEngine) -> Result<R, CommandError>,
) -> Result<R, CommandError> {
    let mut owned = engine(scripting, which)?;
    let result = with(&mut owned.engine);
    owned.publish_memory();
    owned.idle_rounds = 0;
    // Its state is the users' data, which only `maxmemory` limits.
    if which == Engines::SharedFunctions {
        *scripting.shared_engine.0.lock() = Some(owned);
        return result;
    }
    if owned.engine.is_spent() {
        tracing::warn!("plug-ins or libraries keep too much memory on this thread, so their Lua state is made anew");
        return result;
    }
    IDLE.with_borrow_mut(|idle| {
        if idle.len() < IDLE_MAX {
            idle.push(owned);
        }
    });
    result
}
