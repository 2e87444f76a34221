//! A member that is too long for a leaf, in an allocation of its own. Only this file knows how its text is stored.

use crate::relocation::Relocation;
use simurgh_extension::size_class;

/// The text of a long member.
#[derive(Clone, Debug)]
pub struct LongMember(Box<[u8]>);

impl LongMember {
    pub(super) fn new(text: &[u8]) -> Self {
        Self(text.into())
    }

    /// The text.
    #[must_use]
    #[inline]
    pub fn text(&self) -> &[u8] {
        &self.0
    }

    /// Calls `with` with the text.
    #[inline]
    pub fn with_text<R>(&self, with: impl FnOnce(&[u8]) -> R) -> R {
        with(&self.0)
    }

    /// Allocated bytes, the pointer not counted.
    pub(super) fn bytes(&self) -> usize {
        size_class(self.0.len())
    }

    pub(super) fn relocate(&mut self, relocation: &mut Relocation) {
        relocation.renew(self, |member| &member.0);
    }
}
