//! The memory limit of a run: [`crate::Host::memory_max`] beyond the state's size at the start of the run.
//!
//! Libraries and the garbage of earlier scripts do not count. Lua 5.1 does not collect when an allocation fails, so
//! collection is forced once a run has used half its limit. Each output built outside the state (JSON, a request, the
//! reply) has that limit too, and at most [`MEMORY_MAX`], because one small table can appear in it any number of times.

use super::{COLLECTOR_STEP, EngineShared};
use crate::MEMORY_MAX;
use mlua::Lua;
use mlua::state::{GcIncParams, GcMode};
use std::cell::Cell;
use std::ffi::c_int;

/// Between runs the state is collected when it has grown by so much, or to [`GARBAGE_FACTOR`] times its size. Lua's own collector keeps
/// the garbage of small runs below that.
const GARBAGE_MAX: usize = MEMORY_MAX / 4;
const GARBAGE_MIN: usize = 1 << 20;
const GARBAGE_FACTOR: usize = 4;
/// A cycle of the collector only halves the table of strings, the stack and the buffer for joined strings.
const CYCLES_MAX: usize = 16;
/// A state that keeps more than this is not used again.
const KEPT_MAX: usize = MEMORY_MAX;
/// Loads of scripts and libraries cause a collection once they have added this many bytes, and one part in [`LOADED_SHARE`] of the state.
const LOADED_MIN: usize = 512 << 10;
const LOADED_SHARE: usize = 12;
/// How long the collector waits in a run that has taken much: until memory has grown by a tenth.
const EAGER_PAUSE: c_int = 110;

/// How many values of Lua may be held outside of the state at once, on top of what the engine itself holds: `mlua` has 8000 places for
/// them, and panics when there is none.
pub(super) const REFERENCES_MAX: usize = 7500;
/// How many results a function can have: Lua's stack has room for 8000, and `mlua` wants some of it.
pub(super) const RESULTS_MAX: usize = 7990;

/// The first size of a buffer of `cjson` or `cmsgpack`. Small documents then need no reallocation.
pub(super) const CODEC_BUFFER_BYTES: usize = 512;

/// The text for a run that wants more.
pub(super) const NO_MEMORY: &str = "not enough memory";

/// The next cycle starts when memory has grown to `pause` percent. This also undoes a script's `setstepmul`.
pub(super) fn set_collector_pause(lua: &Lua, pause: c_int) {
    lua.gc_set_mode(GcMode::Incremental(GcIncParams::default().pause(pause).step_multiplier(COLLECTOR_STEP)));
}

/// A state's memory, now and between runs.
pub(super) struct Budget {
    /// The bytes that the run may add.
    pub run_max: Cell<usize>,
    /// The run is collected when the state has this many bytes.
    collect_at: Cell<usize>,
    /// Between runs the state is.
    settle_at: usize,
    /// The size of the state after its last collection between runs.
    kept: usize,
    /// The growth by loads of scripts and libraries since the last collection for them.
    loaded_bytes: usize,
    is_spent: bool,
}

impl Budget {
    pub fn new() -> Self {
        Self {
            run_max: Cell::new(MEMORY_MAX),
            kept: 0,
            loaded_bytes: 0,
            collect_at: Cell::new(usize::MAX),
            settle_at: GARBAGE_MIN,
            is_spent: false,
        }
    }

    /// A run begins.
    pub fn begin(&self, lua: &Lua, run_max: usize) {
        self.run_max.set(run_max);
        let used = lua.used_memory();
        // This fails only for a state with a foreign allocator.
        let _ = lua.set_memory_limit(used.saturating_add(run_max));
        self.collect_at.set(used.saturating_add(run_max / 2));
    }

    /// Removes the limit after a run, so that handling its result cannot fail for memory.
    pub fn lift(lua: &Lua) {
        let _ = lua.set_memory_limit(0);
    }

    /// In the middle of a run: collects what it no longer needs, if it has taken much.
    pub fn look(&self, lua: &Lua, shared: &EngineShared) {
        if lua.used_memory() < self.collect_at.get() {
            return;
        }
        shared.has_set_collector.set(true);
        set_collector_pause(lua, EAGER_PAUSE);
        let _ = lua.gc_collect();
        self.collect_at.set(lua.used_memory().saturating_add(self.run_max.get() / 8).max(self.collect_at.get()));
    }

    /// Between runs: collects if there is much to collect. `forget` lets go of what can be had again.
    pub fn settle(&mut self, lua: &Lua, forget: impl FnOnce()) {
        if lua.used_memory() <= self.settle_at {
            return;
        }
        self.collect(lua);
        if lua.used_memory() > GARBAGE_MAX {
            forget();
            self.collect(lua);
        }
    }

    /// Whether the state has grown by enough to be worth a collection, whose time follows its whole size.
    pub fn has_grown(&self, lua: &Lua) -> bool {
        lua.used_memory() > self.kept + self.kept / 2
    }

    /// Collects for as long as that frees a good share.
    pub fn collect(&mut self, lua: &Lua) {
        for _ in 0..CYCLES_MAX {
            let before = lua.used_memory();
            let _ = lua.gc_collect();
            if lua.used_memory() > before - before / 8 {
                break;
            }
        }
        let kept = lua.used_memory();
        self.kept = kept;
        self.settle_at = kept + (kept * (GARBAGE_FACTOR - 1)).clamp(GARBAGE_MIN, GARBAGE_MAX);
        self.is_spent = kept > KEPT_MAX;
    }

    /// Follows a load that began with `before` bytes. A load leaves more garbage than it keeps, and Lua's collector falls behind.
    pub fn note_load(&mut self, lua: &Lua, before: usize) {
        let used = lua.used_memory();
        self.loaded_bytes = (self.loaded_bytes + used).saturating_sub(before);
        if self.loaded_bytes > LOADED_MIN.max(used / LOADED_SHARE) {
            let _ = lua.gc_collect();
            self.loaded_bytes = 0;
        }
    }

    /// Whether the state retains more memory than its limit.
    pub fn is_spent(&self) -> bool {
        self.is_spent
    }
}
