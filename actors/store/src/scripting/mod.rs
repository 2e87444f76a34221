//! The scripts that a node knows: cached texts, function libraries, long-running scripts, and the engines of each core.
//!
//! `execution/script` runs them for clients.

pub mod cache;
pub mod function_lookup;
pub mod functions;
pub mod intent;
pub mod plugins;
pub mod replay;
pub mod running;
pub mod shortcuts;
pub mod wide;

use crate::scripting::cache::Cache;
use crate::scripting::functions::NodeLibraries;
use crate::scripting::running::LongScripts;
use simurgh_kernel::lock::Lock;
use simurgh_kernel::rehearsal;
use simurgh_protocol::CommandError;
use simurgh_protocol::command::Command;
use simurgh_scripting::{LogLevel, LuaEngine, ScriptEngine};
use std::cell::RefCell;
use std::collections::BTreeSet;
use std::sync::atomic::Ordering::{Acquire, Relaxed};
use std::sync::atomic::{AtomicBool, AtomicU64};

/// A node's scripting state.
#[derive(Debug, Default)]
pub struct Scripting {
    /// Tells the engines of nodes apart that share a thread, as in the simulator.
    seed: u64,
    cache: Lock<Cache>,
    /// The script that runs.
    pub running: LongScripts,
    /// Scripts that take all shards.
    pub wide: wide::Wide,
    /// Memory of the engine that ran last, in bytes.
    pub(crate) engine_bytes: AtomicU64,
    /// The memory of the engines that run functions.
    pub function_engine_bytes: AtomicU64,
    /// DEBUG SET-DISABLE-DENY-SCRIPTS: scripts may call commands about clients and the server.
    pub looks_at_server: AtomicBool,
    libraries: Lock<NodeLibraries>,
    /// The version of the libraries' plug-ins, for requests to read without the lock.
    plugins_version: AtomicU64,
    next_library: AtomicU64,
    published: Published,
}

/// What each call reads of the cache and the libraries, without their locks and in a cache line that is rarely written.
#[derive(Debug, Default)]
#[repr(align(64))]
struct Published {
    cache_id: AtomicU64,
    flushes: AtomicU64,
    functions_id: AtomicU64,
    generation: AtomicU64,
}

/// Memory of scripts and functions in bytes, and how many functions there are.
#[derive(Clone, Copy, Debug)]
pub struct Figures {
    pub script_engine: u64,
    pub function_engine: u64,
    /// Texts of scripts.
    pub scripts: u64,
    /// Texts and names of libraries.
    pub libraries: u64,
    pub library_count: usize,
    pub function_count: usize,
}

impl Scripting {
    /// Takes the scripts and functions of a store that does not run.
    pub fn take_from(&self, other: &Self) {
        std::mem::swap(&mut *self.cache(), &mut *other.cache());
        std::mem::swap(&mut *self.libraries(), &mut *other.libraries());
        self.next_library.store(other.next_library.load(Relaxed), Relaxed);
    }

    /// Without scripts, for the node with this seed.
    pub fn new(seed: u64) -> Self {
        Self { seed, ..Self::default() }
    }

    /// The memory figures of scripts and functions.
    pub fn figures(&self) -> Figures {
        let libraries = self.libraries();
        // The size of Lua's heap depends on addresses, which differ between two runs of a simulated timeline.
        let heap_bytes = |bytes: &AtomicU64| if rehearsal::is_on() { 0 } else { bytes.load(Relaxed) };
        Figures {
            script_engine: heap_bytes(&self.engine_bytes),
            function_engine: heap_bytes(&self.function_engine_bytes),
            scripts: self.cache().bytes() as u64,
            libraries: libraries.memory() as u64,
            library_count: libraries.all().len(),
            function_count: libraries.function_count(),
        }
    }

    /// Whether DEBUG allows a script to call this otherwise forbidden command. Commands that change the connection
    /// (MULTI, SUBSCRIBE) or run scripts stay forbidden.
    #[cold]
    pub fn may_call(&self, command: Command) -> bool {
        const ALLOWED: [&str; 6] = ["acl", "client", "config", "debug", "latency", "role"];
        let container = command.spec().name.split('|').next().unwrap_or_default();
        self.looks_at_server.load(Relaxed) && ALLOWED.contains(&container)
    }
}

/// The engines of a core: scripts and functions do not share one, as in Redis.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Engines {
    Scripts,
    Functions,
    /// The commands of plug-ins, whose fuel is looked at more often than a script's watchdog.
    Plugins,
}

/// An engine, its node, and the version of the scripts or libraries that it holds.
struct Owned {
    /// Boxed, because every script moves it out of the idle list and back.
    engine: Box<LuaEngine>,
    which: Engines,
    seed: u64,
    /// The count of cache flushes for scripts, that of library removals for functions, or the version of the plug-ins.
    as_of: u64,
    /// The engine's memory when it was last published.
    published_bytes: u64,
}

thread_local! {
    /// This core's idle engines. There is one of each kind unless scripts have overlapped.
    static IDLE: RefCell<Vec<Owned>> = const { RefCell::new(Vec::new()) };
}

/// The most idle engines that a core keeps.
const IDLE_MAX: usize = 5;
/// Instructions of Lua between two looks at the fuel of a plug-in's command.
pub const PLUGIN_SLICE: u32 = 100;
/// An engine may keep one deleted library for this many live ones.
const LIBRARIES_PER_STALE: usize = 16;
/// An engine publishes its memory when that has changed by this many bytes.
const PUBLISHED_BYTES_STEP: u64 = 16 << 10;

impl Owned {
    /// Updates the figure of INFO. Every run changes the memory a little, and all cores write the same figure.
    fn publish_memory(&mut self, scripting: &Scripting) {
        let figure = match self.which {
            Engines::Scripts => &scripting.engine_bytes,
            Engines::Functions => &scripting.function_engine_bytes,
            Engines::Plugins => return,
        };
        let bytes = self.engine.memory() as u64;
        if bytes.abs_diff(self.published_bytes) >= PUBLISHED_BYTES_STEP {
            self.published_bytes = bytes;
            figure.store(bytes, Relaxed);
        }
    }

    /// Updates the engine, or returns false if it must be replaced. A script flush replaces the engine. Libraries are
    /// removed one by one, because the others may have state.
    fn catch_up(&mut self, scripting: &Scripting, which: Engines, as_of: u64) -> bool {
        if self.seed != scripting.seed {
            return false;
        }
        if self.as_of == as_of {
            return true;
        }
        match which {
            Engines::Scripts => false,
            Engines::Functions | Engines::Plugins => {
                // A sweep visits every library, so it waits for a share of them to be deleted. Ids are never reused, so a
                // deleted library cannot be called meanwhile.
                let live = scripting.libraries().all().len();
                let slack = live / LIBRARIES_PER_STALE;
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

/// An up-to-date engine of this core.
fn engine(scripting: &Scripting, which: Engines) -> Result<Owned, CommandError> {
    let as_of = match which {
        Engines::Scripts => scripting.published.flushes.load(Acquire),
        Engines::Functions => scripting.published.generation.load(Acquire),
        Engines::Plugins => scripting.plugins_version(),
    };
    let take = |idle: &mut Vec<Owned>| {
        let at = idle.iter().position(|owned| owned.which == which)?;
        Some(idle.swap_remove(at))
    };
    // Drop an outdated engine before creating its replacement.
    while let Some(mut owned) = IDLE.with_borrow_mut(take) {
        if owned.catch_up(scripting, which, as_of) {
            return Ok(owned);
        }
    }
    let engine = match which {
        Engines::Scripts => LuaEngine::new(),
        Engines::Functions | Engines::Plugins => LuaEngine::for_functions(),
    };
    let slice =
        if which == Engines::Plugins { Some(PLUGIN_SLICE) } else { rehearsal::is_on().then_some(rehearsal::SLICE) };
    let engine = match slice {
        Some(slice) => engine.and_then(|engine| engine.with_slice(slice)),
        None => engine,
    };
    let engine = engine.map_err(|why| CommandError::Owned(format!("ERR no script engine: {why}")))?;
    Ok(Owned { engine: Box::new(engine), which, seed: scripting.seed, as_of, published_bytes: 0 })
}

/// Runs with an engine of this core. A suspended script keeps its engine.
pub fn with_engine<R>(
    scripting: &Scripting,
    which: Engines,
    with: impl FnOnce(&mut LuaEngine) -> Result<R, CommandError>,
) -> Result<R, CommandError> {
    let mut owned = engine(scripting, which)?;
    let result = with(&mut owned.engine);
    owned.publish_memory(scripting);
    if owned.engine.is_spent() {
        tracing::warn!("function libraries keep too much memory between calls, so their Lua state is reset");
        return result;
    }
    IDLE.with_borrow_mut(|idle| {
        if idle.len() < IDLE_MAX {
            idle.push(owned);
        }
    });
    result
}

/// A line of `redis.log`.
pub fn write_script_log(level: simurgh_scripting::LogLevel, text: &[u8]) {
    let text = String::from_utf8_lossy(text);
    match level {
        LogLevel::Debug => tracing::debug!("{text}"),
        LogLevel::Verbose | LogLevel::Notice => tracing::info!("{text}"),
        LogLevel::Warning => tracing::warn!("{text}"),
    }
}
