//! Reads and writes the values of extensions, and lists their types.

use super::{ValueRefusal, kind};
use crate::rdb::module::ModuleType;
use crate::rdb::skip::skip_string;
use simurgh_extension::{ExtensionType, LoadError, StoredForm, ValueInput, tag};
use simurgh_values::codec::cursor::{Cursor, RdbFault};
use simurgh_values::codec::length::{read_length, write_length};
use simurgh_values::codec::string::{Sink, read_string};
use simurgh_values::extension::ExtensionValue;
use std::borrow::Cow;

/// The types of each family in `storage/types`, and that of plug-ins.
static FAMILIES: &[&[&ExtensionType]] = &[
    simurgh_arrays::TYPES,
    simurgh_json::TYPES,
    simurgh_series::TYPES,
    simurgh_sketches::TYPES,
    simurgh_suggestions::TYPES,
    simurgh_vectors::TYPES,
    simurgh_values::plugin::TYPES,
    // For unit tests. A cargo feature would keep `cargo test` from reusing the build of `cargo run`.
    #[cfg(debug_assertions)]
    simurgh_values::blob::TYPES,
];

fn types() -> impl Iterator<Item = &'static ExtensionType> {
    FAMILIES.iter().flat_map(|family| family.iter().copied())
}

/// The type that has this type byte to itself.
pub(crate) fn native_type(byte: u8) -> Option<&'static ExtensionType> {
    types().find(|found| matches!(found.form, StoredForm::Native { rdb_type, .. } if rdb_type == byte))
}

/// The type with this module's name, if it reads that version.
pub(crate) fn module_type(module: ModuleType) -> Option<&'static ExtensionType> {
    types().find(|found| match found.form {
        StoredForm::Module { oldest, newest, .. } => module.is_of(found.row.name, oldest..=newest),
        StoredForm::Native { .. } => false,
    })
}

/// Whether a type has this module's name, in any version.
pub(crate) fn has_module_name(module: ModuleType) -> bool {
    types().filter_map(id_of).any(|id| id.has_name_of(module))
}

fn id_of(extension: &ExtensionType) -> Option<ModuleType> {
    match extension.form {
        StoredForm::Module { written, .. } => Some(ModuleType::new(extension.row.name, written)),
        StoredForm::Native { .. } => None,
    }
}

pub(super) fn kind_of(value: &ExtensionValue) -> u8 {
    match value.extension_type().form {
        StoredForm::Module { .. } => kind::MODULE_2,
        StoredForm::Native { rdb_type, .. } => rdb_type,
    }
}

/// The type of a stored value, and the version of its encoding.
fn stored_type(byte: u8, module: Option<ModuleType>) -> Result<(&'static ExtensionType, u16), ValueRefusal> {
    match module {
        Some(module) => Ok((module_type(module).ok_or(ValueRefusal::Module(module))?, module.version())),
        None => Ok((native_type(byte).ok_or(ValueRefusal::Unknown(byte))?, 0)),
    }
}

/// Reads the value behind the type byte `byte`.
pub(super) fn read(byte: u8, cursor: &mut Cursor<'_>, string_bytes_max: usize) -> Result<ExtensionValue, ValueRefusal> {
    let module = if byte == kind::MODULE_2 { Some(ModuleType(read_length(cursor)?)) } else { None };
    let (extension, version) = stored_type(byte, module)?;
    let value = CursorInput::run(cursor, string_bytes_max, |input| (extension.load)(input, version))?;
    if byte == kind::MODULE_2 && read_length(cursor)? != tag::END {
        return Err(RdbFault::Module.into());
    }
    Ok(ExtensionValue::new(value))
}

/// The same from an input that has nothing but this value.
pub(super) fn read_all(byte: u8, input: &mut dyn ValueInput) -> Result<ExtensionValue, ValueRefusal> {
    let (is_module, malformed) = (byte == kind::MODULE_2, |_| RdbFault::Inconsistent);
    let module = if is_module { Some(ModuleType(input.length().map_err(malformed)?)) } else { None };
    let (extension, version) = stored_type(byte, module)?;
    let value = (extension.load)(input, version).map_err(malformed)?;
    if (is_module && input.length().map_err(malformed)? != tag::END) || input.remaining() > 0 {
        return Err(RdbFault::Module.into());
    }
    Ok(ExtensionValue::new(value))
}

/// Skips a value of a type that has its own type byte.
pub(crate) fn skip_native(
    extension: &ExtensionType,
    cursor: &mut Cursor<'_>,
    string_bytes_max: usize,
) -> Result<(), RdbFault> {
    match extension.form {
        StoredForm::Native { skip, .. } => CursorInput::run(cursor, string_bytes_max, skip),
        StoredForm::Module { .. } => Err(RdbFault::Module),
    }
}

pub(super) fn write(out: &mut Sink<'_>, value: &ExtensionValue) {
    write_front(out, value);
    let mut frozen = value.freeze();
    while !frozen.write_some(out) {}
    write_tail(out, value);
}

/// Writes what precedes the value's own bytes.
pub(super) fn write_front(out: &mut Vec<u8>, value: &ExtensionValue) {
    if let Some(module) = id_of(value.extension_type()) {
        write_length(out, module.0);
    }
}

/// Writes what follows the value's own bytes.
pub fn write_tail(out: &mut Vec<u8>, value: &ExtensionValue) {
    if kind_of(value) == kind::MODULE_2 {
        write_length(out, tag::END);
    }
}

/// A cursor as an extension reads it. It keeps the fault, because a file's reader must tell missing bytes from damage.
pub(crate) struct CursorInput<'c, 'a> {
    cursor: &'c mut Cursor<'a>,
    string_bytes_max: usize,
    fault: RdbFault,
}

impl<'c, 'a> CursorInput<'c, 'a> {
    pub fn run<T>(
        cursor: &'c mut Cursor<'a>,
        string_bytes_max: usize,
        read: impl FnOnce(&mut dyn ValueInput) -> Result<T, LoadError>,
    ) -> Result<T, RdbFault> {
        let mut input = Self { cursor, string_bytes_max, fault: RdbFault::Inconsistent };
        read(&mut input).map_err(|error| match error {
            LoadError::Input => input.fault,
            LoadError::Invalid => RdbFault::Inconsistent,
        })
    }

    fn note<T>(&mut self, result: Result<T, RdbFault>) -> Result<T, LoadError> {
        result.map_err(|fault| {
            self.fault = fault;
            LoadError::Input
        })
    }
}

impl ValueInput for CursorInput<'_, '_> {
    fn length(&mut self) -> Result<u64, LoadError> {
        let length = read_length(self.cursor);
        self.note(length)
    }

    fn string(&mut self) -> Result<Cow<'_, [u8]>, LoadError> {
        let string = read_string(self.cursor, self.string_bytes_max);
        self.note(string)
    }

    fn skip_string(&mut self) -> Result<(), LoadError> {
        let skipped = skip_string(self.cursor, self.string_bytes_max);
        self.note(skipped)
    }

    fn raw(&mut self, count: usize) -> Result<&[u8], LoadError> {
        let bytes = self.cursor.take(count);
        self.note(bytes)
    }

    fn remaining(&self) -> usize {
        self.cursor.remaining()
    }
}
