//! The context of a family's handlers: all that they may do to the keyspace, without depending on its crates.
//!
//! ```
//! # use simurgh_extension::{Extension, FamilyContext};
//! # use simurgh_protocol::{Args, CommandError};
//! /// Answers the bytes of a value of type `T`, or 0 without one.
//! fn bytes<T: Extension>(cx: &mut dyn FamilyContext, args: &Args<'_>) -> Result<(), CommandError> {
//!     cx.look(args.at(1), |value: Option<&T>, reply| {
//!         reply.count(value.map_or(0, T::bytes));
//!         Ok(())
//!     })
//! }
//! ```

use crate::{Author, Extension};
use simurgh_protocol::{CommandError, Reply};
use std::any::Any;

/// Reads a value, which is `None` if the key does not exist.
pub type Reader<'a> = &'a mut dyn FnMut(Option<&dyn Extension>, &mut Reply) -> Result<(), CommandError>;

/// Changes a value, which is `None` if the key does not exist.
pub type Editor<'a> = &'a mut dyn FnMut(Option<&mut dyn Extension>, &mut Reply) -> Result<(), CommandError>;

/// The settings by which a handler bounds what a client may ask for.
#[derive(Clone, Copy, Debug)]
pub struct ClientLimits {
    /// `proto-max-bulk-len`, in bytes.
    pub bulk_max: u64,
    /// `maxmemory` in bytes, or 0.
    pub memory_max: u64,
}

/// What a handler in a family's crate works with. It may name only the keys that its row declares.
///
/// The context expires keys, records accesses and counts memory. If a handler fails, its error replaces what it has replied, but
/// its changes stay: check everything first.
pub trait FamilyContext {
    /// Where the reply goes.
    fn reply(&mut self) -> &mut Reply;

    /// The untyped form of `look`. It fails with WRONGTYPE if the key holds no extension.
    fn look_untyped(&mut self, key: &[u8], read: Reader<'_>) -> Result<(), CommandError>;

    /// The untyped form of `edit`. It fails with WRONGTYPE if the key holds no extension.
    fn edit_untyped(&mut self, key: &[u8], change: Editor<'_>) -> Result<(), CommandError>;

    /// Stores a value in place of whatever the key holds, without an expiry, and notes the change.
    fn store(&mut self, key: &[u8], value: Box<dyn Extension>);

    /// Removes a key of any type, and notes the change. Returns whether it existed.
    fn remove(&mut self, key: &[u8]) -> bool;

    /// Frees a value that an edit has replaced, a large one in the background.
    fn discard(&mut self, value: Box<dyn Extension>);

    /// Notes that an edit has changed the key: the request is recorded, and watchers and caches are told.
    fn changed(&mut self, key: &[u8]);

    /// Records `words` in place of the request. Several calls record several commands.
    fn log_instead(&mut self, words: &[&[u8]]);

    /// Sends a keyspace event of the modules' class, `d`.
    fn notify(&mut self, event: &'static str, key: &[u8]);

    /// Sends the generic event `del` if the key no longer exists.
    fn notify_if_gone(&mut self, key: &[u8]);

    /// A seed for random choices. A replay draws another, so a write must record what it has chosen.
    fn random_seed(&mut self) -> u64;

    /// The time of the request, in milliseconds of Unix time.
    fn now_ms(&self) -> i64;

    /// The server that has first run the command, and by whose rules it must run here.
    fn author(&self) -> Author;

    /// `None` if the command has run before, here or on another node. It must then have the same result whatever the limits are.
    fn client_limits(&self) -> Option<ClientLimits>;
}

impl dyn FamilyContext + '_ {
    /// Looks a value up to answer a read, and counts the hit or miss. A value of another type than `T` is WRONGTYPE.
    pub fn look<T: Extension, R>(
        &mut self,
        key: &[u8],
        read: impl FnOnce(Option<&T>, &mut Reply) -> Result<R, CommandError>,
    ) -> Result<R, CommandError> {
        let (mut read, mut result) = (Some(read), None);
        self.look_untyped(key, &mut |value, reply| {
            let typed = value.map(|value| (value as &dyn Any).downcast_ref().ok_or(CommandError::WrongType));
            result = Some(read.take().expect("a context calls once")(typed.transpose()?, reply)?);
            Ok(())
        })?;
        Ok(result.expect("a context calls or fails"))
    }

    /// Looks a value up to change it. A value of another type than `T` is WRONGTYPE, and one that is left
    /// [void](Extension::is_void) loses its key. Call [`FamilyContext::changed`] after a change.
    pub fn edit<T: Extension, R>(
        &mut self,
        key: &[u8],
        change: impl FnOnce(Option<&mut T>, &mut Reply) -> Result<R, CommandError>,
    ) -> Result<R, CommandError> {
        let (mut change, mut result) = (Some(change), None);
        self.edit_untyped(key, &mut |value, reply| {
            let typed = value.map(|value| (value as &mut dyn Any).downcast_mut().ok_or(CommandError::WrongType));
            result = Some(change.take().expect("a context calls once")(typed.transpose()?, reply)?);
            Ok(())
        })?;
        Ok(result.expect("a context calls or fails"))
    }
}
