//! The stored form, which is Redis's `ReJSON-RL` in version 3: one string with the compact text.

use crate::document::Json;
use crate::text::TextCursor;
use simurgh_extension::{
    Extension, ExtensionType, Frozen, LoadError, PieceReader, PieceWriter, StoredForm, ValueInput, ValueOutput,
};
use simurgh_protocol::data_types;

/// The type of JSON documents.
pub static JSON: ExtensionType =
    ExtensionType { row: data_types::JSON, encoding: "raw", form: StoredForm::module(3), load };

/// A text up to this length is written at once, and may be compressed. It is below the length of a piece, so the choice does not
/// depend on how the document is cut into parts, and equal documents have equal digests.
const WHOLE_TEXT_MAX: usize = 16 * 1024;

/// The parser bounds the depth, and allocates only for what it has read.
fn load(input: &mut dyn ValueInput, _version: u16) -> Result<Box<dyn Extension>, LoadError> {
    let document = Json::parse(&PieceReader(input).string()?).map_err(|_| LoadError::Invalid)?;
    Ok(Box::new(document))
}

/// A document that is being written. The length precedes the text, so a long text is made twice instead of being held.
pub(crate) struct FrozenJson {
    document: Json,
    cursor: TextCursor,
    pass: Pass,
}

enum Pass {
    /// With the length of the pieces so far.
    Measuring(usize),
    Writing,
}

impl FrozenJson {
    pub fn new(document: Json) -> Self {
        Self { document, cursor: TextCursor::default(), pass: Pass::Measuring(0) }
    }
}

impl Frozen for FrozenJson {
    fn write_some(&mut self, out: &mut dyn ValueOutput) -> bool {
        let (piece, is_last) = self.cursor.next_piece(self.document.root());
        let Pass::Measuring(length) = &mut self.pass else {
            out.raw(&piece);
            return is_last;
        };
        *length += piece.len();
        if is_last && *length <= WHOLE_TEXT_MAX {
            PieceWriter(out).string(&piece);
            return true;
        }
        if is_last {
            PieceWriter(out).begin_string(*length);
            self.pass = Pass::Writing;
        }
        false
    }
}
