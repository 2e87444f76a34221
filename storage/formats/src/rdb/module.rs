//! Module data in an RDB file. The module's name is packed into a number, and each item is tagged, so the data can be
//! skipped without the module.
//!
//! ```text
//! id                                  54 bits of name (nine letters of six bits each), 10 bits of version
//! (1|2 length) | (3 4 bytes) | (4 8 bytes) | (5 string)           pieces
//! 0                                   the end
//! ```

use super::skip::skip_string;
use super::value::extension::CursorInput;
use simurgh_extension::tag::{DOUBLE, END, FLOAT, SIGNED, STRING, UNSIGNED};
use simurgh_extension::{LoadError, ValueInput};
use simurgh_values::codec::cursor::{Cursor, RdbFault};
use simurgh_values::codec::length::read_length;
use simurgh_values::codec::string::STRING_BYTES_MAX;
use std::fmt;
use std::ops::RangeInclusive;

const LETTERS: &[u8; 64] = b"ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_";
const NAME_LETTERS: u32 = 9;
const VERSION_BITS: u32 = 10;

/// Which module's type, by the number that stands for it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ModuleType(pub u64);

impl ModuleType {
    /// The id of a name of nine letters and a version.
    pub fn new(name: &str, version: u16) -> Self {
        debug_assert_eq!(name.len(), NAME_LETTERS as usize);
        let index = |letter| LETTERS.iter().position(|known| *known == letter).expect("a letter of a type's name");
        let letters = name.bytes().fold(0, |id, letter| id << 6 | index(letter) as u64);
        Self(letters << VERSION_BITS | u64::from(version))
    }

    /// The version of the type's encoding.
    pub fn version(self) -> u16 {
        (self.0 % (1 << VERSION_BITS)) as u16
    }

    /// Whether it has this name and one of these versions.
    pub fn is_of(self, name: &str, versions: RangeInclusive<u16>) -> bool {
        versions.contains(&self.version()) && self.has_name_of(Self::new(name, 0))
    }

    /// Whether both differ in their versions at most.
    pub(crate) fn has_name_of(self, other: Self) -> bool {
        self.0 >> VERSION_BITS == other.0 >> VERSION_BITS
    }
}

impl fmt::Display for ModuleType {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for letter in (0..NAME_LETTERS).rev() {
            let index = (self.0 >> (VERSION_BITS + letter * 6)) & 63;
            write!(f, "{}", char::from(LETTERS[index as usize]))?;
        }
        Ok(())
    }
}

/// Skips the pieces of a value, and their end.
pub(super) fn skip_pieces(cursor: &mut Cursor<'_>, string_bytes_max: usize) -> Result<(), RdbFault> {
    while skip_piece(cursor, string_bytes_max)? != END {}
    Ok(())
}

/// Skips one piece, or the end. Returns its tag.
pub(super) fn skip_piece(cursor: &mut Cursor<'_>, string_bytes_max: usize) -> Result<u64, RdbFault> {
    let tag = read_length(cursor)?;
    match tag {
        END => {}
        SIGNED | UNSIGNED => _ = read_length(cursor)?,
        FLOAT => _ = cursor.take(4)?,
        DOUBLE => _ = cursor.take(8)?,
        STRING => skip_string(cursor, string_bytes_max)?,
        _ => return Err(RdbFault::Module),
    }
    Ok(tag)
}

/// What a module keeps beside the keys.
#[derive(Debug, Clone)]
pub struct ModuleData<'a> {
    /// Whose it is.
    pub module: ModuleType,
    /// Its pieces, with their end.
    pieces: &'a [u8],
}

impl ModuleData<'_> {
    /// Whether it has this name and one of these versions.
    pub fn is_of(&self, (name, versions): (&str, RangeInclusive<u16>)) -> bool {
        self.module.is_of(name, versions)
    }

    /// Whether it has no pieces, or only counts of zero. Many modules write that into every file.
    pub fn is_empty(&self) -> bool {
        self.pieces.as_chunks().0.iter().all(|piece| *piece == [UNSIGNED as u8, 0])
    }

    /// Gives the pieces to `read`. Returns `None` if that fails, or leaves some unread.
    pub fn read<T>(&self, read: impl FnOnce(&mut dyn ValueInput) -> Result<T, LoadError>) -> Option<T> {
        let mut cursor = Cursor::new(self.pieces);
        let result = CursorInput::run(&mut cursor, STRING_BYTES_MAX, read).ok()?;
        (read_length(&mut cursor) == Ok(END)).then_some(result)
    }
}

/// Finds the end of what a module keeps beside the keys.
pub(super) fn read_aux<'a>(cursor: &mut Cursor<'a>, string_bytes_max: usize) -> Result<ModuleData<'a>, RdbFault> {
    let module = ModuleType(read_length(cursor)?);
    // Whether it goes before or after the keys, as a piece of its own.
    if read_length(cursor)? != UNSIGNED {
        return Err(RdbFault::Module);
    }
    read_length(cursor)?;
    let mut start = cursor.clone();
    skip_pieces(cursor, string_bytes_max)?;
    Ok(ModuleData { module, pieces: start.take(cursor.consumed() - start.consumed())? })
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The head of a vector set in a file of Redis 8.10.2.
    const VECTOR_SET: &[u8] = b"\x81\xbd\xe7-\xa2\xbb\x1e\xb4\0";

    #[test]
    fn a_name_is_read_out_of_its_number() {
        let id = read_length(&mut Cursor::new(VECTOR_SET)).unwrap();
        assert_eq!(ModuleType(id).to_string(), "vectorset");
        assert_eq!(ModuleType::new("vectorset", 0), ModuleType(id));
        assert_eq!(ModuleType(0).to_string(), "AAAAAAAAA");
        assert_eq!(ModuleType(u64::MAX).to_string(), "_________");
    }

    #[test]
    fn data_is_skipped_to_its_end_and_not_beyond() {
        let pieces = b"\x01\x05\x02@\x64\x03abcd\x04abcdefgh\x05\x02hi\x00rest";
        let mut cursor = Cursor::new(pieces);
        skip_pieces(&mut cursor, STRING_BYTES_MAX).unwrap();
        assert_eq!(cursor.consumed(), pieces.len() - 4);
        for cut in 0..pieces.len() - 4 {
            assert_eq!(skip_pieces(&mut Cursor::new(&pieces[..cut]), STRING_BYTES_MAX), Err(RdbFault::Short));
        }
        assert_eq!(skip_pieces(&mut Cursor::new(b"\x06"), STRING_BYTES_MAX), Err(RdbFault::Module));
    }
}
