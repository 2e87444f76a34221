//! Shortens the slice, the instructions between two calls of the hook, while a run may have long strings.
//!
//! One instruction can join or compare strings of any length, and the interpreter counts it as any other. No new string is longer than
//! the growth of the run, so the slice shrinks as that grows.
#![allow(unsafe_code)]

use super::super::EngineShared;
use mlua::ffi::{
    LUA_GCCOUNT, LUA_TSTRING, lua_State, lua_createtable, lua_gc, lua_gethook, lua_gethookcount, lua_gethookmask,
    lua_getmetatable, lua_gettop, lua_insert, lua_newuserdata, lua_objlen, lua_pushcclosure, lua_setfield, lua_sethook,
    lua_setmetatable, lua_settop, lua_touserdata, lua_type, lua_upvalueindex,
};
use mlua::{LightUserData, Lua};
use std::cell::Cell;
use std::ffi::c_int;
use std::rc::Rc;

/// A run may grow by so many KiB before a slice of any length shrinks.
const FREE_KIB: c_int = 40;
/// A slice is not shortened while its length times the run's growth in KiB is below this.
const INSTRUCTIONS_TIMES_GROWTH_MIN: c_int = 16_384;
/// A slice times the whole state's KiB stays below this, for the strings of earlier runs.
const INSTRUCTIONS_TIMES_SIZE_MAX: c_int = 200_000_000;
/// A slice keeps a hundredth of its length and four instructions, because the hook itself takes time.
const SHORTENING_MAX: c_int = 100;
const SLICE_MIN: c_int = 4;
/// A library function that takes so many steps may have made a long string.
pub(in super::super) const STEPS_OF_LONG_STRING: usize = 16 << 10;

/// The lengths of one state's slices.
pub(in super::super) struct Slices {
    /// The instructions between two looks at the watch.
    pub full: Cell<c_int>,
    /// Memory plays no part, so that two runs look at the watch at the same places.
    pub are_fixed: Cell<bool>,
    /// The instructions of the short slices since the last look.
    unreported: Cell<c_int>,
    /// The least size of the state during this run.
    least_kib: Cell<c_int>,
    /// The instructions of short slices since the last call of [`Slices::take_string_steps`].
    unweighed: Cell<u64>,
}

impl Slices {
    pub fn new(full: c_int) -> Self {
        Self {
            full: full.into(),
            are_fixed: false.into(),
            unreported: 0.into(),
            least_kib: c_int::MAX.into(),
            unweighed: 0.into(),
        }
    }

    pub fn begin_run(&self, used_bytes: usize) {
        self.unreported.set(0);
        self.unweighed.set(0);
        self.least_kib.set(c_int::try_from(used_bytes >> 10).unwrap_or(c_int::MAX));
    }

    fn shortest(&self) -> c_int {
        let full = self.full.get();
        if self.are_fixed.get() { full } else { (full / SHORTENING_MAX).max(SLICE_MIN).min(full) }
    }

    fn fitting(&self, size_kib: c_int) -> c_int {
        self.least_kib.set(self.least_kib.get().min(size_kib));
        let (full, growth_kib) = (self.full.get(), size_kib - self.least_kib.get());
        let by_growth = full.saturating_mul(FREE_KIB).max(INSTRUCTIONS_TIMES_GROWTH_MIN) / growth_kib.max(1);
        by_growth.min(INSTRUCTIONS_TIMES_SIZE_MAX / size_kib.max(1)).clamp(self.shortest(), full)
    }

    /// The hook is running. Sets the next slice, and returns whether the slices since the last look add up to a full one.
    pub fn end_one(&self, lua: &Lua) -> bool {
        // SAFETY: the hook's thread is alive, and none of these calls raises.
        let slice = unsafe {
            let thread = lua.exec_raw_lua(|raw| raw.state());
            let slice = lua_gethookcount(thread);
            set(thread, self.fitting(lua_gc(thread, LUA_GCCOUNT, 0)));
            slice
        };
        if slice < self.full.get() {
            self.unweighed.set(self.unweighed.get() + slice as u64);
        }
        let done = self.unreported.get() + slice;
        let is_full = done >= self.full.get();
        self.unreported.set(if is_full { done - self.full.get() } else { done });
        is_full
    }

    /// The hook is running. Estimates the latest work on long strings: for each instruction, a step for each KiB of the longest string
    /// that the running function has at hand.
    pub fn take_string_steps(&self, lua: &Lua) -> u64 {
        // SAFETY: in a hook, the stack has the registers of the running function. Looking at them raises nothing.
        let longest = unsafe {
            let thread = lua.exec_raw_lua(|raw| raw.state());
            let strings = (1..=lua_gettop(thread)).filter(|index| lua_type(thread, *index) == LUA_TSTRING);
            strings.map(|index| lua_objlen(thread, index)).max().unwrap_or(0)
        };
        self.unweighed.take().saturating_mul(longest as u64 >> 10)
    }

    /// Shortens a thread's slice if it is far too long. A new slice forgets the instructions of the old, so this is not done for less.
    ///
    /// # Safety
    /// The thread is alive.
    #[inline]
    pub(super) unsafe fn fit(&self, thread: *mut lua_State) {
        // SAFETY: none of these calls raises.
        unsafe {
            let size_kib = lua_gc(thread, LUA_GCCOUNT, 0);
            if size_kib.saturating_sub(self.least_kib.get()) > FREE_KIB {
                let slice = self.fitting(size_kib);
                if slice <= lua_gethookcount(thread) / 2 {
                    set(thread, slice);
                }
            }
        }
    }

    /// Has the hook called soon, because a function is about to return a long string.
    ///
    /// # Safety
    /// The thread is alive.
    pub(super) unsafe fn cut_short(&self, thread: *mut lua_State) {
        // SAFETY: by the contract.
        unsafe { set(thread, self.shortest()) }
    }

    /// The same for the thread that runs a function of `mlua`'s.
    pub fn cut_running_short(&self, lua: &Lua) {
        // SAFETY: that thread is alive.
        unsafe { self.cut_short(lua.exec_raw_lua(|raw| raw.state())) }
    }
}

/// Leaves an object for the collector to find, so that each of its cycles looks at the size. This must run on the state's main thread.
pub(in super::super) fn watch_size(lua: &Lua, shared: &Rc<EngineShared>) -> mlua::Result<()> {
    // SAFETY: `on_cycle` expects these upvalues. The main thread lives as long as any finalizer runs. The closure runs in a protected call,
    // with three values at most.
    unsafe {
        let main = LightUserData(lua.exec_raw_lua(|raw| raw.state()).cast());
        let address = LightUserData(Rc::as_ptr(shared).cast_mut().cast());
        lua.exec_raw((address, main, lua.create_any_userdata(shared.clone())?), |state| {
            lua_pushcclosure(state, on_cycle, 3);
            lua_createtable(state, 0, 1);
            lua_insert(state, -2);
            lua_setfield(state, -2, c"__gc".as_ptr());
            leave_object(state);
        })
    }
}

/// Makes an object with the metatable on top, and empties the stack. Raises.
unsafe fn leave_object(state: *mut lua_State) {
    // SAFETY: by the contract; one more place.
    unsafe {
        lua_newuserdata(state, 0);
        lua_insert(state, -2);
        lua_setmetatable(state, -2);
        lua_settop(state, 0);
    }
}

/// The finalizer of that object. Its upvalues are the engine's shared part, the main thread, and the owner of the first. Raises.
unsafe extern "C-unwind" fn on_cycle(state: *mut lua_State) -> c_int {
    // SAFETY: by the contract. The engine drops its state before its own hold of the shared part.
    unsafe {
        let shared = &*lua_touserdata(state, lua_upvalueindex(1)).cast::<EngineShared>();
        for thread in [state, lua_touserdata(state, lua_upvalueindex(2)).cast()] {
            shared.slices.fit(thread);
        }
        if lua_getmetatable(state, 1) != 0 {
            leave_object(state);
        }
        0
    }
}

/// Gives a thread this slice, unless it has it. Raises nothing.
///
/// # Safety
/// The thread is alive.
pub(super) unsafe fn set(thread: *mut lua_State, slice: c_int) {
    // SAFETY: the hook stays the same function.
    unsafe {
        if lua_gethookcount(thread) != slice {
            lua_sethook(thread, lua_gethook(thread), lua_gethookmask(thread), slice);
        }
    }
}
