//! The scripts that a node knows: cached texts, function libraries, long-running scripts, and the engines of each core.
//!
//! This is the part of `actors/scripting` that needs the kernel's locks and clock. It knows no shard, store or client:
//! `actors/node/src/execution/script` runs scripts for clients.
#![forbid(unsafe_code)]
#![allow(missing_docs, reason = "items are public only for the layers above")]

pub mod cache;
pub mod engines;
pub mod function_lookup;
pub mod functions;
pub mod intent;
pub mod plugins;
pub mod replay;
pub mod running;
pub mod shortcuts;
pub mod wide;

pub use engines::{Engines, PLUGIN_SLICE, with_engine};

use crate::cache::Cache;
use crate::engines::{EngineMemory, SharedEngine};
use crate::functions::NodeLibraries;
use crate::running::LongScripts;
use simurgh_kernel::lock::Lock;
use simurgh_kernel::sim_hooks;
use simurgh_scripting::LogLevel;
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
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
    /// The memory of all cores' engines.
    pub engines: Arc<EngineMemory>,
    shared_engine: SharedEngine,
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
        let heap_bytes = |bytes: &AtomicU64| if sim_hooks::is_on() { 0 } else { bytes.load(Relaxed) };
        Figures {
            script_engine: heap_bytes(&self.engines.of_scripts),
            function_engine: heap_bytes(&self.engines.of_functions),
            scripts: self.cache().bytes() as u64,
            libraries: libraries.memory() as u64,
            library_count: libraries.all().len(),
            function_count: libraries.function_count(),
        }
    }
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
