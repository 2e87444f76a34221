//! The stored form, which is Redis 8.8's RDB type 28. Numbers are RDB lengths.
//!
//! ```text
//!  count, then 0, or 1 and the index before the cursor
//!  for each element: index, tag, value      0 a string    1 an integer, 8 bytes    2 a double, 8 bytes    3 a short string
//! ```

use crate::IndexRange;
use crate::array::{Array, INDEX_MAX};
use crate::element::Element;
use crate::slice::SparseLimits;
use crate::slot::SHORT_MAX;
use simurgh_extension::{Extension, ExtensionType, Frozen, LoadError, StoredForm, ValueInput, ValueOutput};
use simurgh_protocol::data_types;
use std::ops::ControlFlow;

/// The type of arrays.
pub static ARRAY: ExtensionType = ExtensionType {
    row: data_types::ARRAY,
    encoding: "sliced-array",
    form: StoredForm::Native { rdb_type: 28, rdb_version: 14, skip },
    load,
};

const STRING: u64 = 0;
const INTEGER: u64 = 1;
const FLOAT: u64 = 2;
const SHORT_STRING: u64 = 3;

/// The bytes that one step writes.
const STEP_BYTES: usize = 64 * 1024;
/// What an element counts towards a step, beside its string.
const ELEMENT_BYTES: usize = 16;

/// Reads the number of elements and the cursor.
fn read_header(input: &mut dyn ValueInput) -> Result<(u64, u64), LoadError> {
    let count = input.length()?;
    let cursor = match input.length()? {
        0 => 0,
        1 => input.length()?.checked_add(1).ok_or(LoadError::Invalid)?,
        _ => return Err(LoadError::Invalid),
    };
    Ok((count, cursor))
}

fn read_word(input: &mut dyn ValueInput) -> Result<[u8; 8], LoadError> {
    input.raw(8)?.try_into().map_err(|_| LoadError::Invalid)
}

fn skip(input: &mut dyn ValueInput) -> Result<(), LoadError> {
    let (count, _) = read_header(input)?;
    for _ in 0..count {
        input.length()?;
        match input.length()? {
            STRING | SHORT_STRING => input.skip_string()?,
            INTEGER | FLOAT => read_word(input).map(drop)?,
            _ => return Err(LoadError::Invalid),
        }
    }
    Ok(())
}

/// Allocates only for elements that it has read.
fn load(input: &mut dyn ValueInput, _version: u16) -> Result<Box<dyn Extension>, LoadError> {
    let (count, cursor) = read_header(input)?;
    if count == 0 {
        return Err(LoadError::Invalid);
    }
    let mut array = Array::default();
    array.cursor = cursor;
    for _ in 0..count {
        let index = input.length()?;
        if index > INDEX_MAX {
            return Err(LoadError::Invalid);
        }
        // A number goes through its text, because the input may hold one that does not fit into a slot.
        let mut set = |text: &[u8]| array.set(index, text, SparseLimits::DEFAULT);
        let is_new = match input.length()? {
            STRING | SHORT_STRING => set(&input.string()?),
            INTEGER => Element::Integer(i64::from_le_bytes(read_word(input)?)).with_text(set),
            FLOAT => Element::Float(u64::from_le_bytes(read_word(input)?)).with_text(set),
            _ => return Err(LoadError::Invalid),
        };
        if !is_new {
            return Err(LoadError::Invalid);
        }
    }
    Ok(Box::new(array))
}

/// An array that is being written.
pub(crate) struct FrozenArray {
    array: Array,
    has_header: bool,
    /// The elements below this index are written.
    next_index: u64,
    /// How much is written of the string at `next_index`, if it takes several steps.
    string_written: usize,
}

impl FrozenArray {
    pub fn new(array: Array) -> Self {
        Self { array, has_header: false, next_index: 0, string_written: 0 }
    }

    fn write_header(&self, out: &mut dyn ValueOutput) {
        out.length(self.array.count());
        out.length(u64::from(self.array.cursor > 0));
        if let Some(last_inserted) = self.array.cursor.checked_sub(1) {
            out.length(last_inserted);
        }
    }
}

impl Frozen for FrozenArray {
    fn write_some(&mut self, out: &mut dyn ValueOutput) -> bool {
        if !self.has_header {
            self.write_header(out);
            self.has_header = true;
        }
        let mut step_bytes = 0;
        self.array.visit(IndexRange::new(self.next_index, u64::MAX), |index, element| {
            let (written, is_whole) = write_element(index, element, self.string_written, out);
            self.string_written = if is_whole { 0 } else { self.string_written + written };
            self.next_index = index + u64::from(is_whole);
            step_bytes += ELEMENT_BYTES + written;
            if step_bytes < STEP_BYTES { ControlFlow::Continue(()) } else { ControlFlow::Break(()) }
        });
        self.next_index >= self.array.length()
    }
}

/// Writes an element, or a step's worth of a long string from byte `from` on. Returns the number of string bytes written, and
/// whether the element is complete.
fn write_element(index: u64, element: Element<'_>, from: usize, out: &mut dyn ValueOutput) -> (usize, bool) {
    if from == 0 {
        out.length(index);
    }
    let (tag, word) = match element {
        Element::Integer(integer) => (INTEGER, integer.to_le_bytes()),
        Element::Float(bits) => (FLOAT, bits.to_le_bytes()),
        Element::Text(text) if text.len() <= STEP_BYTES => {
            out.length(if text.len() <= SHORT_MAX { SHORT_STRING } else { STRING });
            out.string(text);
            return (text.len(), true);
        }
        Element::Text(text) => {
            if from == 0 {
                out.length(STRING);
                out.length(text.len() as u64);
            }
            let end = text.len().min(from + STEP_BYTES);
            out.raw(&text[from..end]);
            return (end - from, end == text.len());
        }
    };
    out.length(tag);
    out.raw(&word);
    (0, true)
}
