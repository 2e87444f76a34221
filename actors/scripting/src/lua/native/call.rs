//! `redis.call` and `redis.pcall`.

use super::super::EngineShared;
use super::super::number::push_argument;
use super::frame::{Ending, Frame, entry};
use super::read::{ReplyRead, push_error, push_field, read};
use super::values::ValueRef;
use crate::{CallError, Host};
use mlua::{Function, Lua};
use simurgh_protocol::knobs::Knob;
use simurgh_protocol::resp::Range;
use simurgh_protocol::shared_bytes::{RequestBuffer, SHARED_BYTES_MIN};
use simurgh_protocol::{Args, Reply};
use std::ffi::c_int;
use std::rc::Rc;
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
    /// Takes the arguments of the running function. Nothing raises.
    fn fill(&mut self, frame: &mut Frame<'_>, bytes_max: usize) -> Result<(), &'static str> {
        self.buffer.clear();
        self.ranges.clear();
        if frame.arguments() == 0 {
            return Err(NO_ARGUMENT);
        }
        for index in 1..=frame.arguments() {
            let start = self.buffer.len();
            match frame.value(index) {
                ValueRef::Text(text) if start + text.len() > bytes_max => return Err(TOO_LONG),
                ValueRef::Text(text) => {
                    self.buffer.reserve(text.len() + OPTION_BYTES);
                    self.buffer.extend_from_slice(text);
                }
                ValueRef::Number(number) => push_argument(&mut self.buffer, number),
                ValueRef::Nil | ValueRef::Null | ValueRef::Boolean(_) | ValueRef::Table(_) | ValueRef::Other(_) => {
                    return Err(NOT_WORDS);
                }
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
    let raising = entry!(|frame| call(frame, Ending::Error)).function(lua, shared, None, None)?;
    let returning = entry!(|frame| call(frame, Ending::Results)).function(lua, shared, None, None)?;
    Ok((raising, returning))
}

/// Calls a command. After an error, the function ends with `on_error`.
fn call(frame: &mut Frame<'_>, on_error: Ending) -> Ending {
    let shared = frame.shared();
    let outcome = ask(frame, shared);
    #[expect(unsafe_code, reason = "an error would jump over the guard of a borrow")]
    // SAFETY: the answer changes only in `ask`, so it stands still while it is read.
    let answer = unsafe { &*shared.answer.as_ptr() };
    let text = match outcome {
        CallOutcome::Answered => match read(&mut frame.results, answer, shared.protocol.get()) {
            ReplyRead::Value => {
                frame.fit_slice();
                return Ending::Results;
            }
            ReplyRead::Error(text) => text,
            ReplyRead::Nothing => UNREADABLE,
        },
        CallOutcome::Refused | CallOutcome::Misused => answer.bytes(),
        CallOutcome::Inside => INSIDE_ITSELF,
        CallOutcome::Ends => frame.call().end_run(),
    };
    frame.results.pop(c_int::MAX);
    match outcome {
        CallOutcome::Answered | CallOutcome::Refused => push_error(&mut frame.results, text),
        CallOutcome::Misused | CallOutcome::Inside | CallOutcome::Ends => push_field(&mut frame.results, b"err", text),
    }
    on_error
}

/// Sends the arguments to the server and keeps its answer. Does not raise, and a panic ends the process: it would not find its way
/// through the interpreter.
extern "C" fn ask(frame: &mut Frame<'_>, shared: &EngineShared) -> CallOutcome {
    let (Ok(mut request), Ok(mut answer)) = (shared.request.try_borrow_mut(), shared.answer.try_borrow_mut()) else {
        return CallOutcome::Inside;
    };
    answer.truncate(0);
    if let Err(text) = request.fill(frame, shared.output_max()) {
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
