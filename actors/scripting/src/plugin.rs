//! The server as a plug-in's command sees it, in either language.

use std::borrow::Cow;

/// The text of an error reply.
pub type PluginError = Cow<'static, str>;

/// The most bytes of a command's arguments, of its reply, and of its guest's memory.
pub const PLUGIN_BYTES_MAX: usize = 16 << 20;

/// The reply of a command that has used all its fuel.
pub const OUT_OF_FUEL: &str = "ERR the plug-in has used up its fuel (plugin-fuel)";

pub(crate) const BAD_TYPE_NAME: &str =
    "ERR a type's name must be 1 to 32 small letters, digits, - or _, and not that of a built-in type";

/// A key of the running command, and the type that its value must have.
#[derive(Clone, Copy, Debug)]
pub struct TypedKey<'a> {
    /// The key.
    pub key: &'a [u8],
    /// The name of a type that the plug-in has declared.
    pub type_name: &'a [u8],
}

/// What a plug-in's command gets besides a script's [`Host`](crate::Host).
///
/// A missing key is an empty value, and an empty value is no key. Changes show in the command's own reads at once, and in the keyspace
/// once the command has succeeded. Each function fails for a key of another type, or one that the command has not declared.
pub trait PluginHost {
    /// The Unix time in microseconds. It stands still during a command.
    fn now_us(&self) -> i64;

    /// How much work the command may do.
    fn fuel(&self) -> u64;

    /// The value's length in bytes.
    fn length(&mut self, key: TypedKey<'_>) -> Result<usize, PluginError>;

    /// Fills the front of `into` from `offset` on. Returns the number of bytes that were there.
    fn read(&mut self, key: TypedKey<'_>, offset: usize, into: &mut [u8]) -> Result<usize, PluginError>;

    /// Writes at `offset`. A shorter value grows with zeros.
    fn write(&mut self, key: TypedKey<'_>, offset: usize, bytes: &[u8]) -> Result<(), PluginError>;

    /// Cuts the value, or adds zeros.
    fn resize(&mut self, key: TypedKey<'_>, length: usize) -> Result<(), PluginError>;

    /// Sets the key's expiry in Unix milliseconds. 0 removes it.
    fn expire_at(&mut self, key: TypedKey<'_>, at_ms: i64) -> Result<(), PluginError>;
}
