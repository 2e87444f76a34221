//! The smallest extension: a list of numbers. Tests use it for what the keyspace gives every extension.

use simurgh_extension::{
    Extension, ExtensionType, Frozen, LoadError, PieceReader, PieceWriter, StoredForm, ValueInput, ValueOutput,
    size_class,
};
use simurgh_protocol::data_types::{self, DataType};

pub static TYPES: &[&ExtensionType] = &[&BLOB];

static BLOB: ExtensionType = ExtensionType {
    row: &DataType { name: "test-blob", ..*data_types::PLUGIN },
    encoding: "raw",
    form: StoredForm::module(3),
    load,
};

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Blob(pub Vec<u64>);

impl Extension for Blob {
    fn extension_type(&self) -> &'static ExtensionType {
        &BLOB
    }

    fn bytes(&self) -> usize {
        size_class(size_of::<Self>()) + size_class(self.0.len() * 8)
    }

    fn free_effort(&self) -> usize {
        1
    }

    fn is_void(&self) -> bool {
        self.0.is_empty()
    }

    fn duplicate(&self) -> Box<dyn Extension> {
        Box::new(self.clone())
    }

    fn freeze(&self) -> Box<dyn Frozen> {
        let mut numbers = vec![self.0.len() as u64];
        numbers.extend(&self.0);
        Box::new(FrozenBlob(numbers.into_iter()))
    }
}

/// Writes one number in each step.
struct FrozenBlob(std::vec::IntoIter<u64>);

impl Frozen for FrozenBlob {
    fn write_some(&mut self, out: &mut dyn ValueOutput) -> bool {
        if let Some(number) = self.0.next() {
            PieceWriter(out).unsigned(number);
        }
        self.0.len() == 0
    }
}

fn load(input: &mut dyn ValueInput, _version: u16) -> Result<Box<dyn Extension>, LoadError> {
    let mut pieces = PieceReader(input);
    let count = pieces.unsigned()?;
    let numbers = (0..count).map(|_| pieces.unsigned()).collect::<Result<_, _>>()?;
    Ok(Box::new(Blob(numbers)))
}
