//! `string-compression`: strings that lie compressed in memory. Only memory has this form, so it may change with any version.
//!
//! ```text
//! [ codec u8 ][ length of the text u32 ][ output of the codec ]
//! ```

use simurgh_protocol::config::StringCodec;
use simurgh_protocol::knobs::Knob;
use std::cell::RefCell;
use zlib_rs::{Deflate, DeflateFlush, Inflate, InflateFlush, Status};

/// A shorter string cannot save what its own allocation costs.
const TEXT_BYTES_MIN: usize = 128;
/// Reading any part of a string decompresses all of it, while its shard is held.
const TEXT_BYTES_MAX: usize = 64 << 10;
/// A string stays plain unless it shrinks by an eighth, and by this much for the pointer to it.
const POINTER_BYTES: usize = 16;
const HEADER_BYTES: usize = 5;
/// The fastest level that builds its own Huffman codes. Without them, JSON hardly gets smaller than with LZ4.
const DEFLATE_LEVEL: i32 = 2;
const WINDOW_BITS: u8 = 15;
/// HyperLogLogs are changed in place by their readers too.
pub const HYPERLOGLOG_MAGIC: &[u8] = b"HYLL";

thread_local! {
    // Setting these up takes longer than a short string does. No state passes from one string to the next.
    static DEFLATE: RefCell<Deflate> = RefCell::new(Deflate::new(DEFLATE_LEVEL, false, WINDOW_BITS));
    static INFLATE: RefCell<Inflate> = RefCell::new(Inflate::new(false, WINDOW_BITS));
}

/// Returns `None` for a text that is better kept as it is.
pub(crate) fn compress(codec: StringCodec, text: &[u8]) -> Option<Box<[u8]>> {
    let is_forced = text.len() >= Knob::CompressedString.or(usize::MAX);
    let has_length = (text.len() >= TEXT_BYTES_MIN || is_forced) && text.len() <= TEXT_BYTES_MAX;
    if !has_length || text.starts_with(HYPERLOGLOG_MAGIC) {
        return None;
    }
    let mut bytes = vec![0; HEADER_BYTES + lz4_flex::block::get_maximum_output_size(text.len())];
    let (header, output) = bytes.split_at_mut(HEADER_BYTES);
    header[0] = codec as u8;
    header[1..].copy_from_slice(&(text.len() as u32).to_ne_bytes());
    let output_bytes = match codec {
        StringCodec::Lz4 => lz4_flex::block::compress_into(text, output).ok()?,
        StringCodec::Deflate => deflate(text, output)?,
    };
    let bytes = &bytes[..HEADER_BYTES + output_bytes];
    (is_forced || bytes.len() + POINTER_BYTES <= text.len() - text.len() / 8).then(|| bytes.into())
}

/// Returns the length of the output, if it fits.
fn deflate(text: &[u8], output: &mut [u8]) -> Option<usize> {
    DEFLATE.with_borrow_mut(|state| {
        state.reset();
        let status = state.compress(text, output, DeflateFlush::Finish);
        (status == Ok(Status::StreamEnd)).then(|| state.total_out() as usize)
    })
}

/// Returns the length of the text.
fn inflate(compressed: &[u8], text: &mut [u8]) -> Option<usize> {
    INFLATE.with_borrow_mut(|state| {
        state.reset(false);
        let status = state.decompress(compressed, text, InflateFlush::Finish);
        (status == Ok(Status::StreamEnd)).then(|| state.total_out() as usize)
    })
}

/// A compressed string.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct CompressedRef<'a>(pub(crate) &'a [u8]);

impl CompressedRef<'_> {
    /// The length of the text.
    #[must_use]
    pub fn text_length(self) -> usize {
        u32::from_ne_bytes(self.0[1..HEADER_BYTES].try_into().expect("a length has four bytes")) as usize
    }

    /// Decompresses the text.
    #[cold]
    #[must_use]
    pub fn text(self) -> Vec<u8> {
        // With room behind the text, the decoders stay in their fast loops up to its end.
        const SPARE_BYTES: usize = 272;
        let (compressed, mut text) = (&self.0[HEADER_BYTES..], vec![0; self.text_length() + SPARE_BYTES]);
        let length = if self.0[0] == StringCodec::Lz4 as u8 {
            lz4_flex::block::decompress_into(compressed, &mut text).ok()
        } else {
            inflate(compressed, &mut text)
        };
        assert_eq!(length, Some(self.text_length()), "a string decompresses to what was compressed");
        text.truncate(self.text_length());
        text
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    const CODECS: [StringCodec; 2] = [StringCodec::Lz4, StringCodec::Deflate];

    fn is_compressed(codec: StringCodec, text: &[u8]) -> bool {
        compress(codec, text).is_some()
    }

    #[test]
    fn short_strings_huge_ones_hyperloglogs_and_noise_stay_plain() {
        let noise: Vec<u8> =
            (0..512_u64).flat_map(|at| xxhash_rust::xxh3::xxh3_64(&at.to_le_bytes()).to_le_bytes()).collect();
        for codec in CODECS {
            let lengths = [TEXT_BYTES_MIN - 1, TEXT_BYTES_MIN, TEXT_BYTES_MAX, TEXT_BYTES_MAX + 1];
            assert_eq!(lengths.map(|length| is_compressed(codec, &vec![b'x'; length])), [false, true, true, false]);
            assert!(!is_compressed(codec, &[HYPERLOGLOG_MAGIC, &[0; 1000]].concat()));
            assert!(!is_compressed(codec, &noise));
        }
    }

    proptest! {
        #![proptest_config(ProptestConfig::with_cases(48))]
        #[test]
        fn a_text_comes_back_whole(pieces in prop::collection::vec((any::<Vec<u8>>(), 1..40_usize), 0..20)) {
            let mut text: Vec<u8> = pieces.iter().flat_map(|(piece, count)| piece.repeat(*count)).take(TEXT_BYTES_MAX / 2).collect();
            text.resize(TEXT_BYTES_MIN.max(text.len() * 2), 0);
            for codec in CODECS {
                let compressed = compress(codec, &text).expect("half of it is zeros");
                prop_assert_eq!(CompressedRef(&compressed).text_length(), text.len());
                prop_assert_eq!(&CompressedRef(&compressed).text(), &text);
            }
        }
    }
}
