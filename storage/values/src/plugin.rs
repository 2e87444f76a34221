//! The value of a plug-in's type: bytes that the server owns, with the name of the type.

use simurgh_extension::{
    Extension, ExtensionType, Frozen, LoadError, PieceReader, PieceWriter, StoredForm, ValueInput, ValueOutput,
    size_class,
};
use simurgh_protocol::command::plugin_type_name;
use simurgh_protocol::data_types;
use std::sync::Arc;

/// A change during a snapshot copies the whole value, which this keeps to a few milliseconds.
pub const VALUE_BYTES_MAX: usize = 16 << 20;
const STEP_BYTES: usize = 64 << 10;

pub static TYPES: &[&ExtensionType] = &[&PLUGIN];

static PLUGIN: ExtensionType =
    ExtensionType { row: data_types::PLUGIN, encoding: "raw", form: StoredForm::module(0), load };

/// A plug-in's value.
#[derive(Clone, Debug)]
pub struct PluginValue {
    type_name: Box<str>,
    bytes: Arc<Vec<u8>>,
}

impl PluginValue {
    pub fn new(type_name: &str) -> Self {
        Self { type_name: type_name.into(), bytes: Arc::default() }
    }

    /// Whether it has the type of this name.
    #[must_use]
    pub fn has_type(&self, name: &[u8]) -> bool {
        self.type_name.as_bytes() == name
    }

    /// Its contents.
    #[must_use]
    pub fn as_bytes(&self) -> &[u8] {
        &self.bytes
    }

    /// Keeps the first `kept` bytes, and adds zeros up to `length`.
    pub fn reshape(&mut self, kept: usize, length: usize) -> &mut [u8] {
        let (kept, capacity) = (kept.min(length).min(self.bytes.len()), size_class(length));
        if Arc::get_mut(&mut self.bytes).is_none() {
            let mut copy = Vec::with_capacity(capacity);
            copy.extend_from_slice(&self.bytes[..kept]);
            self.bytes = Arc::new(copy);
        }
        let bytes = Arc::make_mut(&mut self.bytes);
        bytes.truncate(kept);
        bytes.shrink_to(capacity);
        bytes.reserve_exact(capacity - bytes.len());
        bytes.resize(length, 0);
        bytes
    }
}

impl Extension for PluginValue {
    fn extension_type(&self) -> &'static ExtensionType {
        &PLUGIN
    }

    fn declared_type(&self) -> Option<&str> {
        Some(&self.type_name)
    }

    fn bytes(&self) -> usize {
        let shared = size_of::<Vec<u8>>() + 2 * size_of::<usize>();
        [size_of::<Self>(), shared, self.type_name.len(), self.bytes.len()].into_iter().map(size_class).sum()
    }

    fn free_effort(&self) -> usize {
        1
    }

    fn is_void(&self) -> bool {
        self.bytes.is_empty()
    }

    fn duplicate(&self) -> Box<dyn Extension> {
        Box::new(self.clone())
    }

    fn freeze(&self) -> Box<dyn Frozen> {
        Box::new(FrozenPluginValue { value: self.clone(), written: 0 })
    }
}

struct FrozenPluginValue {
    value: PluginValue,
    written: usize,
}

impl Frozen for FrozenPluginValue {
    fn write_some(&mut self, out: &mut dyn ValueOutput) -> bool {
        let bytes = self.value.as_bytes();
        if self.written == 0 {
            let mut pieces = PieceWriter(out);
            pieces.string(self.value.type_name.as_bytes());
            pieces.begin_string(bytes.len());
        }
        let end = bytes.len().min(self.written + STEP_BYTES);
        out.raw(&bytes[self.written..end]);
        self.written = end;
        end == bytes.len()
    }
}

fn load(input: &mut dyn ValueInput, _version: u16) -> Result<Box<dyn Extension>, LoadError> {
    let mut pieces = PieceReader(input);
    let mut value = PluginValue::new(plugin_type_name(&pieces.string()?).ok_or(LoadError::Invalid)?);
    let bytes = pieces.string()?;
    if bytes.len() > VALUE_BYTES_MAX {
        return Err(LoadError::Invalid);
    }
    value.bytes = Arc::new(bytes.into_owned());
    Ok(Box::new(value))
}
