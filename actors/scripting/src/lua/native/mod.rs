//! Calling a script, and its most frequent operations, through Lua's C API instead of `mlua`.
//!
//! Most scripts make one or two calls, and `mlua`'s overhead (a protected call, a closure, and a reference for each
//! value) costs several times as much as the calls. So a run is one protected call (`caller.rs`), which converts the
//! arguments, runs the script and writes the reply. `redis.call` (`call.rs`) reads its arguments directly from the
//! stack.
//!
//! # The contract of this directory
//!
//! A function of Lua's interface that allocates or calls may raise an error, which jumps over the frames between it and the nearest
//! protected call without dropping anything. So all that is marked *raises* here
//!
//! * is called in a protected call only: below `enter`, or as a function of the state;
//! * has nothing to drop where it calls into Lua: what owns memory lives in the engine or in frames below the protected call;
//! * borrows no cell there.
//!
//! A C function finds twenty free places on its stack, and must reserve any more. The contract is the safety rule of every `unsafe fn`
//! here: its caller keeps it, and leaves as many free places as the function's safety comment counts.
//!
//! `Frame`, `Builder`, `TableRef` and `ProtectedCall` exist only in a protected call, and keep the stack in order by themselves. Code
//! that uses them is safe. It must still own nothing across a method that raises, because that would be leaked.

pub(super) mod arity;
pub(super) mod builder;
pub(super) mod call;
mod caller;
pub(super) mod direct;
pub(super) mod frame;
pub(super) mod guard;
pub(super) mod metered;
mod protected;
mod read;
pub(super) mod slice;
mod sort;
pub(super) mod strings;
pub(super) mod values;
mod write;

pub(super) use caller::{CallTarget, NativeCaller};

#[cfg(test)]
mod tests;
