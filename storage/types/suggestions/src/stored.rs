//! The stored form, which is Redis's `trietype0` in version 1: the count, then each entry's text, score and payload.
//!
//! Both strings end in a zero byte, and a score is a double. Version 2 adds a number to each entry, which is 0 for a suggestion.

use crate::dictionary::Dictionary;
use crate::entry::Entry;
use simurgh_extension::{
    Extension, ExtensionType, Frozen, LoadError, PieceReader, PieceWriter, StoredForm, ValueInput, ValueOutput,
};
use simurgh_protocol::data_types;

/// The type of dictionaries of suggestions.
pub static SUGGESTIONS: ExtensionType = ExtensionType {
    row: data_types::SUGGESTIONS,
    encoding: "raw",
    form: StoredForm::Module { written: 1, oldest: 1, newest: 2 },
    load,
};

/// A step ends once it has written this much. A longer payload is written in parts of this size.
const STEP_BYTES: usize = 30 * 1024;
/// The most that tags, lengths and the score add to an entry.
const FRAME_BYTES: usize = 32;

/// Nothing is allocated for the count, so the input bounds the memory.
fn load(input: &mut dyn ValueInput, version: u16) -> Result<Box<dyn Extension>, LoadError> {
    let (mut input, mut dictionary) = (PieceReader(input), Dictionary::default());
    for _ in 0..input.unsigned()? {
        let text = input.string()?.strip_suffix(&[0]).ok_or(LoadError::Invalid)?.to_vec();
        let score = input.double()? as f32;
        let score = if score.is_nan() { f32::NEG_INFINITY } else { score };
        let payload = input.string()?;
        // Redis means to end a payload with a zero too, but writes whatever byte follows it in memory.
        let (_, payload) = payload.split_last().ok_or(LoadError::Invalid)?;
        dictionary.put(Entry::new(&text, score, payload).ok_or(LoadError::Invalid)?);
        if version >= 2 {
            input.unsigned()?;
        }
    }
    Ok(Box::new(dictionary))
}

/// A dictionary that is being written.
pub struct FrozenDictionary {
    dictionary: Dictionary,
    /// The entry to go on with, or `None` before the count.
    position: Option<usize>,
    /// How much of that entry's long payload is written.
    payload_written: usize,
}

impl FrozenDictionary {
    pub fn new(dictionary: Dictionary) -> Self {
        Self { dictionary, position: None, payload_written: 0 }
    }
}

impl Frozen for FrozenDictionary {
    fn write_some(&mut self, out: &mut dyn ValueOutput) -> bool {
        let position = self.position.get_or_insert_with(|| {
            PieceWriter(out).unsigned(self.dictionary.len() as u64);
            0
        });
        let mut written = 0;
        for entry in self.dictionary.entries_from(*position) {
            let end = write_part(entry, self.payload_written, out);
            written += FRAME_BYTES + entry.text().len() + end - self.payload_written;
            let is_whole = end == entry.payload().len();
            *position += usize::from(is_whole);
            self.payload_written = if is_whole { 0 } else { end };
            if written >= STEP_BYTES {
                break;
            }
        }
        *position == self.dictionary.len()
    }
}

/// Writes an entry, or the part of it that begins at `start` of its payload. Returns how much of the payload is then written.
fn write_part(entry: &Entry, start: usize, out: &mut dyn ValueOutput) -> usize {
    let payload = entry.payload();
    if start == 0 {
        PieceWriter(out).string(&[entry.text(), &[0]].concat());
        PieceWriter(out).double(entry.score.into());
        if payload.len() <= STEP_BYTES {
            PieceWriter(out).string(&[payload, &[0]].concat());
            return payload.len();
        }
        PieceWriter(out).begin_string(payload.len() + 1);
    }
    let end = payload.len().min(start + STEP_BYTES);
    out.raw(&payload[start..end]);
    if end == payload.len() {
        out.raw(&[0]);
    }
    end
}
