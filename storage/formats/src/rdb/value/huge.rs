//! Builds a huge value from a buffer that it may use up, so that value and buffer together take little more than one of them.
//!
//! A string keeps the buffer. A sketch or an array is read from chunks, each of which is freed behind it. A huge collection needs
//! neither, because it comes in slices (`slice.rs`).

use super::{LoadOptions, LoadedValue, TYPE_STRING, ValueRefusal, extension, kind, read_value};
use simurgh_extension::{LoadError, ValueInput, split_up};
use simurgh_values::codec::cursor::{Cursor, RdbFault};
use simurgh_values::codec::length::{Length, read_length, read_length_or_encoding};
use simurgh_values::codec::string::{bounded, read_string};
use std::borrow::Cow;

/// From this size on, the server's allocator gives the end of a buffer back to the system as soon as that shrinks.
const CHUNK_BYTES: usize = 8 << 20;
/// The most bytes of a length.
const LENGTH_BYTES_MAX: usize = 9;

/// Reads the value behind the type byte `kind`, which is all of `bytes` from `start` on.
pub fn read_huge_value(
    kind: u8,
    mut bytes: Vec<u8>,
    start: usize,
    loading: &LoadOptions<'_>,
) -> Result<LoadedValue<'static>, ValueRefusal> {
    if kind == kind::MODULE_2 || extension::native_type(kind).is_some() {
        let (chunks, string_bytes_max) =
            (split_up(bytes, CHUNK_BYTES, <[u8]>::to_vec).into_iter(), loading.string_bytes_max);
        let mut input = ChunkInput { chunks, window: Vec::new(), at: 0, string_bytes_max };
        input.raw(start).map_err(|_| RdbFault::Inconsistent)?;
        let value = extension::read_all(kind, &mut input)?;
        return Ok(LoadedValue::Collection(loading.complete(value)));
    }
    let mut cursor = Cursor::new(&bytes[start..]);
    let (value, unread) = (read_value(kind, &mut cursor, loading)?, bytes.len() - start - cursor.consumed());
    match value {
        _ if unread > 0 => Err(RdbFault::Packed.into()),
        LoadedValue::Collection(collection) => Ok(LoadedValue::Collection(collection)),
        LoadedValue::String(Cow::Owned(unpacked)) => Ok(LoadedValue::String(Cow::Owned(unpacked))),
        LoadedValue::String(Cow::Borrowed(text)) => {
            debug_assert_eq!(kind, TYPE_STRING);
            let front = bytes.len() - text.len();
            bytes.drain(..front);
            Ok(LoadedValue::String(Cow::Owned(bytes)))
        }
    }
}

/// A value whose lengths the reader has checked already.
struct ChunkInput {
    chunks: std::vec::IntoIter<Vec<u8>>,
    /// The chunks that are being read, and how far.
    window: Vec<u8>,
    at: usize,
    string_bytes_max: usize,
}

impl ChunkInput {
    /// Brings `count` unread bytes into the window, or all that are left.
    fn fill(&mut self, count: usize) {
        while self.window.len() - self.at < count
            && let Some(mut chunk) = self.chunks.next()
        {
            self.window.drain(..std::mem::take(&mut self.at));
            self.window.extend_from_slice(&chunk);
            // A chunk that is only freed would stay resident for some seconds.
            chunk.truncate(1);
            chunk.shrink_to_fit();
        }
    }
}

impl ValueInput for ChunkInput {
    fn length(&mut self) -> Result<u64, LoadError> {
        self.fill(LENGTH_BYTES_MAX);
        let mut cursor = Cursor::new(&self.window[self.at..]);
        let length = read_length(&mut cursor).map_err(|_| LoadError::Invalid)?;
        self.at += cursor.consumed();
        Ok(length)
    }

    fn string(&mut self) -> Result<Cow<'_, [u8]>, LoadError> {
        let is_short = |input: &Self| {
            let skipped =
                crate::rdb::skip::skip_string(&mut Cursor::new(&input.window[input.at..]), input.string_bytes_max);
            skipped == Err(RdbFault::Short)
        };
        while self.chunks.len() > 0 && is_short(self) {
            self.fill(self.window.len() - self.at + 1);
        }
        let mut cursor = Cursor::new(&self.window[self.at..]);
        let string = read_string(&mut cursor, self.string_bytes_max).map_err(|_| LoadError::Invalid)?;
        self.at += cursor.consumed();
        Ok(string)
    }

    fn begin_plain_string(&mut self) -> Result<Option<usize>, LoadError> {
        self.fill(LENGTH_BYTES_MAX);
        let mut cursor = Cursor::new(&self.window[self.at..]);
        let Ok(Length::Plain(length)) = read_length_or_encoding(&mut cursor) else { return Ok(None) };
        self.at += cursor.consumed();
        bounded(length, self.string_bytes_max).map(Some).map_err(|_| LoadError::Invalid)
    }

    fn skip_string(&mut self) -> Result<(), LoadError> {
        self.string().map(drop)
    }

    fn raw(&mut self, count: usize) -> Result<&[u8], LoadError> {
        self.fill(count);
        let bytes = self.window[self.at..].get(..count).ok_or(LoadError::Invalid)?;
        self.at += count;
        Ok(bytes)
    }

    fn remaining(&self) -> usize {
        let later = self.chunks.as_slice();
        let later_bytes = later.last().map_or(0, |last| (later.len() - 1) * CHUNK_BYTES + last.len());
        self.window.len() - self.at + later_bytes
    }
}
