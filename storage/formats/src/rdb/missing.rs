//! Keys of types that this server does not have, as files and primaries bring them.

use super::module::ModuleType;
use super::value::{extension, kind};
use simurgh_protocol::Args;
use simurgh_values::codec::cursor::Cursor;
use simurgh_values::codec::length::read_length;
use std::fmt;

/// The longest part of a key that a message repeats.
const SHOWN_BYTES: usize = 128;

/// The names that people know the types of Redis's modules by.
const KNOWN_AS: [(&str, &str); 1] = [("TSDB-TYPE", "time series")];

/// A key whose type this server does not have.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct MissingKey {
    /// The key, escaped and shortened for a message.
    pub key: String,
    /// The type, such as `time series (TSDB-TYPE)`.
    pub type_name: String,
}

impl MissingKey {
    /// A key that holds a module's value.
    #[must_use]
    pub fn of_module(key: &[u8], module: ModuleType) -> Self {
        if extension::has_module_name(module) {
            return Self::new(key, format!("{module} in encoding version {}", module.version()));
        }
        Self::named(key, &module.to_string())
    }

    /// The key that a recorded command writes, if its type is missing here.
    #[must_use]
    pub fn of_command(args: &Args<'_>) -> Option<Self> {
        let begins_with =
            |prefix: &[u8]| args.at(0).get(..prefix.len()).is_some_and(|front| front.eq_ignore_ascii_case(prefix));
        let key = args.get(1)?;
        if begins_with(b"TS.") {
            Some(Self::named(key, "TSDB-TYPE"))
        } else if args.is(0, "RESTORE") || args.is(0, "RESTORE-ASKING") {
            missing_module(args.get(3)?).map(|module| Self::of_module(key, module))
        } else {
            None
        }
    }

    fn named(key: &[u8], module: &str) -> Self {
        match KNOWN_AS.iter().find(|(name, _)| *name == module) {
            Some((_, known_as)) => Self::new(key, format!("{known_as} ({module})")),
            None => Self::new(key, module.to_owned()),
        }
    }

    fn new(key: &[u8], type_name: String) -> Self {
        Self { key: key[..key.len().min(SHOWN_BYTES)].escape_ascii().to_string(), type_name }
    }
}

impl fmt::Display for MissingKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "the key '{}' has the type {}, which this server does not support", self.key, self.type_name)
    }
}

/// The module of a DUMP payload, if its value has one.
#[must_use]
pub fn module_of(payload: &[u8]) -> Option<ModuleType> {
    let id = payload.strip_prefix(&[kind::MODULE_2])?;
    read_length(&mut Cursor::new(id)).ok().map(ModuleType)
}

/// The module of a DUMP payload, if this server lacks it.
fn missing_module(payload: &[u8]) -> Option<ModuleType> {
    module_of(payload).filter(|module| extension::module_type(*module).is_none())
}
