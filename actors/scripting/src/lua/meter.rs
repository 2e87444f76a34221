//! Counts the work of library functions, which the interpreter's hook does not see. So a script can be killed in the middle of one, and
//! a plug-in pays fuel for it.
//!
//! Work is counted in *steps*. A step takes about as long as an instruction of Lua.

use super::EngineShared;
use super::native::slice::STEPS_OF_LONG_STRING;
use super::raise::{CodecError, RaisedError};
use crate::{MEMORY_MAX, Watchdog};
use mlua::{Error, Lua};
use std::rc::Rc;

/// Copying, converting or hashing so many bytes is a step.
pub(super) const BYTES_PER_STEP: usize = 4;
/// Writing one value of a document or a reply takes so many steps.
pub(super) const STEPS_PER_VALUE: usize = 16;
/// Steps between two looks at the watch, unless there are more instructions between those.
const STEPS_PER_LOOK_MIN: usize = 2000;
/// While slices are short, the watch is looked at this often.
const SECONDS_PER_LOOK: f64 = 0.001;

impl EngineShared {
    /// Counts work. Returns whether the run must end. This raises nothing, but may give the core to other clients.
    #[inline]
    pub(super) fn spend(&self, steps: usize) -> bool {
        let unpaid = self.unpaid_steps.get().saturating_add(steps);
        self.unpaid_steps.set(unpaid);
        unpaid >= STEPS_PER_LOOK_MIN.max(self.slices.full.get() as usize) && self.pay()
    }

    #[cold]
    fn pay(&self) -> bool {
        let steps = self.unpaid_steps.take() as u64;
        let is_killed = self.is_killed.get() || self.watch.borrow().as_ref().is_some_and(|watch| watch.spend(steps));
        self.is_killed.set(is_killed);
        is_killed
    }

    /// The hook has ended a slice. Returns whether the run must end.
    pub(super) fn end_slice(&self, lua: &Lua) -> bool {
        let is_full = self.slices.end_one(lua);
        let look = |watch: &Rc<dyn Watchdog>| if is_full { watch.is_killed() } else { self.look_if_due(&**watch, lua) };
        let is_killed = self.watch.borrow().as_ref().is_some_and(look);
        self.is_killed.set(self.is_killed.get() || is_killed);
        self.is_killed.get()
    }

    /// Pays for the work on long strings if a look at the watch is due. Returns whether the run must end.
    fn look_if_due(&self, watch: &dyn Watchdog, lua: &Lua) -> bool {
        if watch.clock_seconds() - self.looked_at_seconds.get() <= SECONDS_PER_LOOK {
            return false;
        }
        let is_killed = watch.spend(self.slices.take_string_steps(lua));
        self.looked_at_seconds.set(watch.clock_seconds());
        is_killed
    }

    /// The most bytes of each output that is built outside the state: a document, a request, the reply.
    pub(super) fn output_max(&self) -> usize {
        self.budget.try_borrow().map_or(MEMORY_MAX, |budget| budget.run_max.get().min(MEMORY_MAX))
    }
}

fn shared_of(lua: &Lua) -> Rc<EngineShared> {
    lua.app_data_ref::<Rc<EngineShared>>().expect("an engine gives its state this first").clone()
}

/// Counts the work of a function of `mlua`'s.
pub(super) fn spend(lua: &Lua, steps: usize) -> mlua::Result<()> {
    let shared = shared_of(lua);
    if steps >= STEPS_OF_LONG_STRING {
        shared.slices.cut_running_short(lua);
    }
    if shared.spend(steps) { Err(Error::external(RaisedError::Killed)) } else { Ok(()) }
}

/// Meters an encoder. One small table or long string can appear in a document any number of times.
pub(super) struct OutputMeter {
    shared: Rc<EngineShared>,
    bytes_max: usize,
    paid_bytes: usize,
}

impl OutputMeter {
    pub fn new(lua: &Lua) -> Self {
        let shared = shared_of(lua);
        Self { bytes_max: shared.output_max(), shared, paid_bytes: 0 }
    }

    /// Comes before each value, with the length of the output so far.
    #[inline]
    pub fn next_value(&mut self, bytes: usize) -> Result<(), CodecError> {
        let new_bytes = bytes - std::mem::replace(&mut self.paid_bytes, bytes);
        if bytes > self.bytes_max {
            Err(CodecError::NoMemory)
        } else if self.shared.spend(STEPS_PER_VALUE + new_bytes / BYTES_PER_STEP) {
            Err(CodecError::Killed)
        } else {
            Ok(())
        }
    }
}
