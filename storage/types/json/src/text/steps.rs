//! The compact text of a large value, a piece at a time.

use super::write::{TextWriter, brackets};
use crate::value::{Container, Kind, Value};

/// A piece ends at the first chance after this length.
const PIECE_BYTES: usize = 32 * 1024;
/// A value of this weight is written at once.
const WHOLE_WEIGHT_MAX: usize = 4096;

/// Where the next piece begins. It borrows nothing, so it can be kept beside the value.
#[derive(Default)]
pub(crate) struct TextCursor {
    /// For each value that has begun and not ended, from the outside in: how many items or bytes of it are written.
    written: Vec<usize>,
}

impl TextCursor {
    /// Returns the next piece, and whether it is the last. After the last one, the text begins again.
    pub fn next_piece(&mut self, root: Value<'_>) -> (Vec<u8>, bool) {
        let mut writer = TextWriter::compact();
        let is_last = self.resume(&mut writer, root, 0);
        (writer.text, is_last)
    }

    /// Returns whether the value has ended.
    fn resume(&mut self, writer: &mut TextWriter<'_>, value: Value<'_>, depth: usize) -> bool {
        if value.weight() <= WHOLE_WEIGHT_MAX {
            writer.value(value);
            return true;
        }
        let kind = if value.object().is_some() { Kind::Object } else { Kind::Array };
        let [opening, closing] = if value.string().is_some() { *b"\"\"" } else { brackets(kind) };
        if self.written.len() == depth {
            writer.text.push(opening);
            self.written.push(0);
        }
        let has_ended = match value.container() {
            Some(container) => self.resume_items(writer, kind, container, depth),
            None => self.resume_string(writer, value.string().expect("other scalars are light"), depth),
        };
        if has_ended {
            writer.text.push(closing);
            self.written.pop();
        }
        has_ended
    }

    fn resume_items(
        &mut self,
        writer: &mut TextWriter<'_>,
        kind: Kind,
        container: Container<'_>,
        depth: usize,
    ) -> bool {
        for (name, value) in container.items_from(self.written[depth]) {
            let has_begun = self.written.len() > depth + 1;
            if !has_begun {
                if writer.text.len() >= PIECE_BYTES {
                    return false;
                }
                writer.begin_item(kind, name, self.written[depth] == 0);
            }
            if !self.resume(writer, value, depth + 1) {
                return false;
            }
            self.written[depth] += 1;
        }
        true
    }

    fn resume_string(&mut self, writer: &mut TextWriter<'_>, string: &[u8], depth: usize) -> bool {
        for chunk in string[self.written[depth]..].chunks(WHOLE_WEIGHT_MAX) {
            if writer.text.len() >= PIECE_BYTES {
                return false;
            }
            writer.escaped(chunk);
            self.written[depth] += chunk.len();
        }
        true
    }
}
