//! `redis.call` and `redis.pcall`.

use super::super::EngineShared;
use super::super::number::push_argument;
use super::{end_run, function, push_error, push_field, read};
use crate::{CallError, Host};
use mlua::ffi::{
    LUA_TNUMBER, LUA_TSTRING, lua_State, lua_error, lua_gettop, lua_settop, lua_toboolean, lua_tolstring, lua_tonumber,
    lua_touserdata, lua_type, lua_upvalueindex,
};
use mlua::{Function, Lua};
use simurgh_protocol::knobs::Knob;
use simurgh_protocol::resp::Range;
use simurgh_protocol::shared_bytes::{RequestBuffer, SHARED_BYTES_MIN};
use simurgh_protocol::{Args, Reply};
use std::ffi::c_int;
use std::rc::Rc;
use std::slice;
use std::sync::Arc;

const INSIDE_ITSELF: &[u8] = b"ERR redis.call inside of itself";
/// The same long text may be an argument many times.
const TOO_LONG: &str = "ERR not enough memory";
const UNREADABLE: &[u8] = b"ERR the command's reply cannot be read";
pub(in super::super) const NO_ARGUMENT: &str = "ERR Please specify at least one argument for this redis lib call";
pub(in super::super) const NOT_WORDS: &str = "ERR Lua redis lib command arguments must be strings or integers";

/// Arguments and replies are mostly copied in one piece.
const COPIED_BYTES_PER_STEP: usize = 16;

/// Memory of a buffer that is kept for the next script.
const KEPT_MAX: usize = 64 << 10;

/// Room behind a string, so that options such as `EX 10` do not move a large value.
const OPTION_BYTES: usize = 64;

/// A request in the making; its memory is used again by the next.
#[derive(Default)]
pub(in super::super) struct Request {
    buffer: Vec<u8>,
    ranges: Vec<Range>,
    /// The length of the last reply.
    answered_bytes: usize,
}

impl Request {
    /// Takes the arguments of the running function.
    ///
    /// # Safety
    /// `state` runs a function. Nothing raises.
    unsafe fn fill(&mut self, state: *mut lua_State, bytes_max: usize) -> Result<(), &'static str> {
        self.buffer.clear();
        self.ranges.clear();
        // SAFETY: these only read the stack.
        let count = unsafe { lua_gettop(state) };
        if count == 0 {
            return Err(NO_ARGUMENT);
        }
        for index in 1..=count {
            let start = self.buffer.len();
            // SAFETY: the index is at most `count`, so it names an argument; looking at it does not raise.
            match unsafe { lua_type(state, index) } {
                LUA_TSTRING => {
                    let mut length = 0;
                    // SAFETY: a string is not converted, so nothing is allocated. It stays on the stack while its bytes
                    // are read.
                    let text =
                        unsafe { slice::from_raw_parts(lua_tolstring(state, index, &mut length).cast(), length) };
                    if self.buffer.len() + text.len() > bytes_max {
                        return Err(TOO_LONG);
                    }
                    self.buffer.reserve(text.len() + OPTION_BYTES);
                    self.buffer.extend_from_slice(text);
                }
                // SAFETY: the index is at most `count`, so it names an argument; looking at it does not raise.
                LUA_TNUMBER => push_argument(&mut self.buffer, unsafe { lua_tonumber(state, index) }),
                _ => return Err(NOT_WORDS),
            }
            let length = u32::try_from(self.buffer.len() - start);
            let (Ok(start), Ok(length)) = (u32::try_from(start), length) else { return Err(NOT_WORDS) };
            self.ranges.push(Range { start, length });
        }
        Ok(())
    }

    /// Runs the command. A large value that it stores keeps the buffer.
    fn send(&mut self, host: &mut dyn Host, answer: &mut Reply) -> Result<(), CallError> {
        if self.buffer.len() < Knob::SharedString.or(SHARED_BYTES_MIN) {
            return host.call(&Args::new(&self.buffer, &self.ranges), answer);
        }
        self.buffer.shrink_to_fit();
        let buffer = Arc::new(std::mem::take(&mut self.buffer));
        host.offer_buffer(RequestBuffer::of(&buffer));
        host.call(&Args::new(&buffer, &self.ranges), answer)
    }
}

/// Lets go of the memory that a long request or reply has taken.
pub(in super::super) fn tidy_up(shared: &EngineShared) {
    let mut request = shared.request.borrow_mut();
    request.answered_bytes = 0;
    if request.buffer.capacity() > KEPT_MAX || request.ranges.capacity() > KEPT_MAX {
        *request = Request::default();
    }
    let mut answer = shared.answer.borrow_mut();
    answer.truncate(0);
    if answer.capacity() > KEPT_MAX {
        *answer = Reply::default();
    }
}

/// The outcome of `redis.call`.
#[derive(Clone, Copy)]
#[repr(C)]
enum CallOutcome {
    /// The answer is a reply.
    Answered,
    /// The answer is the text of an error of the command.
    Refused,
    /// The answer is the text of an error in the call, which names no command.
    Misused,
    /// There is none: the engine is in the middle of a call.
    Inside,
    /// The script ends here.
    Ends,
}

/// `redis.call` and `redis.pcall`.
pub(in super::super) fn functions(lua: &Lua, shared: &Rc<EngineShared>) -> mlua::Result<(Function, Function)> {
    // SAFETY: `call` expects these upvalues, and checks the types of its arguments.
    unsafe { Ok((function(lua, shared, true, call)?, function(lua, shared, false, call)?)) }
}

/// Calls a command; the upvalues are a [`EngineShared`], and whether errors are raised. Raises.
unsafe extern "C-unwind" fn call(state: *mut lua_State) -> c_int {
    // SAFETY: `function` has made the first upvalue point to a `EngineShared` that the third keeps alive. The
    // answer changes only in `ask`, so it stands still while it is read. The rest is by the contract.
    unsafe {
        let shared = &*lua_touserdata(state, lua_upvalueindex(1)).cast::<EngineShared>();
        let raises = lua_toboolean(state, lua_upvalueindex(2)) != 0;
        let outcome = ask(state, shared);
        lua_settop(state, 0);
        let answer = &*shared.answer.as_ptr();
        let text = match outcome {
            CallOutcome::Answered => match read::read(state, answer, shared.protocol.get()) {
                read::ReplyRead::Value => {
                    shared.slices.fit(state);
                    return 1;
                }
                read::ReplyRead::Error(text) => text,
                read::ReplyRead::Nothing => UNREADABLE,
            },
            CallOutcome::Refused | CallOutcome::Misused => answer.bytes(),
            CallOutcome::Inside => INSIDE_ITSELF,
            CallOutcome::Ends => end_run(state),
        };
        match outcome {
            CallOutcome::Answered | CallOutcome::Refused => push_error(state, text),
            CallOutcome::Misused | CallOutcome::Inside | CallOutcome::Ends => push_field(state, b"err", text),
        }
        if raises { lua_error(state) } else { 1 }
    }
}

/// Sends the arguments to the server and keeps its answer. Does not raise, and a panic ends the process: it would not find its way
/// through the interpreter.
///
/// # Safety
/// `state` runs a function.
unsafe extern "C" fn ask(state: *mut lua_State, shared: &EngineShared) -> CallOutcome {
    let (Ok(mut request), Ok(mut answer)) = (shared.request.try_borrow_mut(), shared.answer.try_borrow_mut()) else {
        return CallOutcome::Inside;
    };
    answer.truncate(0);
    // SAFETY: `fill` needs a state that runs a function, which the caller passes.
    if let Err(text) = unsafe { request.fill(state, shared.output_max()) } {
        answer.buffer().extend_from_slice(text.as_bytes());
        return CallOutcome::Misused;
    }
    // The reply of the call before is paid for here too, so that a script never ends between a command and its reply.
    let copied_bytes = request.buffer.len() + request.answered_bytes;
    if shared.spend(copied_bytes / COPIED_BYTES_PER_STEP) {
        return CallOutcome::Ends;
    }
    answer.allow_attachments();
    answer.set_protocol(shared.protocol.get());
    let sent = shared.host.with(|host| request.send(host, &mut answer));
    request.answered_bytes = answer.size_from(0);
    match sent {
        Some(Ok(())) => CallOutcome::Answered,
        Some(Err(CallError::Refused(text))) => {
            answer.truncate(0);
            answer.buffer().extend_from_slice(text.as_bytes());
            CallOutcome::Refused
        }
        Some(Err(CallError::Ends)) => {
            shared.is_killed.set(true);
            CallOutcome::Ends
        }
        None => CallOutcome::Inside,
    }
}
