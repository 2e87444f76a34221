//! Raising errors, and counting work, within a protected call.
#![allow(unsafe_code)]

use super::super::EngineShared;
use super::slice::STEPS_OF_LONG_STRING;
use mlua::ffi::{lua_State, lua_checkstack, lua_error, lua_pushlstring_, lua_settop, luaL_error};
use std::ffi::{CStr, c_int};
use std::marker::PhantomData;

/// The proof that a C function runs in a protected call.
#[derive(Clone, Copy)]
pub(super) struct ProtectedCall<'a> {
    state: *mut lua_State,
    call: PhantomData<&'a ()>,
}

impl ProtectedCall<'_> {
    /// # Safety
    /// A C function runs on this state, in a protected call, for as long as the result lives.
    #[inline]
    pub unsafe fn on(state: *mut lua_State) -> Self {
        Self { state, call: PhantomData }
    }

    /// Raises this text as it is.
    #[cold]
    pub fn raise(self, text: &'static str) -> ! {
        // SAFETY: emptying the frame makes room for the text, and nothing reads the frame after the error.
        unsafe {
            lua_settop(self.state, 0);
            push_bytes(self.state, text.as_bytes());
            lua_error(self.state)
        }
    }

    /// Raises the error of a run that is marked as killed. No `pcall` catches it.
    pub fn end_run(self) -> ! {
        self.raise("the script ends")
    }

    /// Counts work, and ends the run if it is killed or out of fuel. Raises.
    #[inline]
    pub fn spend(self, shared: &EngineShared, steps: usize) {
        if steps >= STEPS_OF_LONG_STRING {
            // SAFETY: the thread is running.
            unsafe { shared.slices.cut_short(self.state) };
        }
        if shared.spend(steps) {
            self.end_run();
        }
    }
}

/// Pushes a string. Raises.
#[inline]
pub(super) unsafe fn push_bytes(state: *mut lua_State, bytes: &[u8]) {
    // SAFETY: by the contract; one place. Lua copies the bytes.
    unsafe { lua_pushlstring_(state, bytes.as_ptr().cast(), bytes.len()) }
}

/// Makes room for `count` more values, or raises that there are too many of `what`.
#[inline]
pub(super) unsafe fn reserve(state: *mut lua_State, count: c_int, what: &'static CStr) {
    // SAFETY: by the contract. Emptying the frame makes room for the error, and the format takes one C string.
    unsafe {
        if lua_checkstack(state, count) == 0 {
            lua_settop(state, 0);
            luaL_error(state, c"stack overflow (%s)".as_ptr(), what.as_ptr());
        }
    }
}
