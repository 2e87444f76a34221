//! Bytes that are cheap to copy.

use std::borrow::Borrow;
use std::cmp::Ordering;
use std::fmt;
use std::ops::Deref;
use std::sync::Arc;

const INLINE_MAX: usize = 22;

/// The two counters before the contents of an `Arc`.
pub(super) const SHARED_HEADER: usize = 2 * size_of::<usize>();

/// Any bytes. Up to 22 need no allocation, and clones share longer ones.
#[derive(Clone)]
pub struct Text(Form);

#[derive(Clone)]
enum Form {
    /// The bytes behind `length` are zero.
    Inline {
        length: u8,
        bytes: [u8; INLINE_MAX],
    },
    Shared(Arc<[u8]>),
}

impl Text {
    /// The bytes that it holds outside itself.
    #[must_use]
    #[inline]
    pub fn heap_bytes(&self) -> usize {
        match &self.0 {
            Form::Inline { .. } => 0,
            Form::Shared(bytes) => SHARED_HEADER + bytes.len(),
        }
    }
}

impl From<&[u8]> for Text {
    #[inline]
    fn from(text: &[u8]) -> Self {
        if text.len() > INLINE_MAX {
            return Self(Form::Shared(text.into()));
        }
        let mut bytes = [0; INLINE_MAX];
        if text.len() <= size_of::<u64>() {
            // One store of a word can be read back at once. The single bytes of a short copy cannot.
            let word = text.iter().rev().fold(0, |word, byte| word << u8::BITS | u64::from(*byte));
            bytes[..size_of::<u64>()].copy_from_slice(&word.to_le_bytes());
        } else {
            bytes[..text.len()].copy_from_slice(text);
        }
        Self(Form::Inline { length: text.len() as u8, bytes })
    }
}

impl From<&str> for Text {
    fn from(text: &str) -> Self {
        text.as_bytes().into()
    }
}

impl From<Arc<[u8]>> for Text {
    fn from(text: Arc<[u8]>) -> Self {
        Self(Form::Shared(text))
    }
}

impl Deref for Text {
    type Target = [u8];

    #[inline]
    fn deref(&self) -> &[u8] {
        match &self.0 {
            Form::Inline { length, bytes } => &bytes[..usize::from(*length)],
            Form::Shared(bytes) => bytes,
        }
    }
}

impl Borrow<[u8]> for Text {
    fn borrow(&self) -> &[u8] {
        self
    }
}

impl PartialEq for Text {
    #[inline]
    fn eq(&self, other: &Self) -> bool {
        match (&self.0, &other.0) {
            // Whole arrays are compared without a call.
            (Form::Inline { length, bytes }, Form::Inline { length: other_length, bytes: others }) => {
                length == other_length && bytes == others
            }
            (Form::Inline { .. } | Form::Shared(_), _) => **self == **other,
        }
    }
}

impl Eq for Text {}

impl PartialOrd for Text {
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

impl Ord for Text {
    fn cmp(&self, other: &Self) -> Ordering {
        (**self).cmp(other)
    }
}

impl fmt::Debug for Text {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(out, "\"{}\"", self.escape_ascii())
    }
}
