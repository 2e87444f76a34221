//! Patterns for keys and channels, and the kinds of access that they grant.

use super::rule::{RuleFault, is_one_word};
use crate::command::KeyFlags;
use crate::glob::Glob;
use std::sync::Arc;

bitflags::bitflags! {
    /// What may be done with a key. STRLEN, for example, needs neither: any matching pattern allows it.
    #[derive(Clone, Copy, Debug, PartialEq, Eq)]
    pub(super) struct KeyRights: u8 {
        const READ = 1;
        const WRITE = 2;
    }
}

impl KeyRights {
    pub fn needed_for(flags: KeyFlags) -> Self {
        let mut needed = Self::empty();
        needed.set(Self::READ, flags.contains(KeyFlags::ACCESS));
        needed.set(Self::WRITE, flags.intersects(KeyFlags::INSERT | KeyFlags::UPDATE | KeyFlags::DELETE));
        needed
    }

    /// Reads the letters between `%` and `~`.
    pub fn parse(letters: &[u8]) -> Result<Self, RuleFault> {
        match letters.to_ascii_uppercase().as_slice() {
            b"R" => Ok(Self::READ),
            b"W" => Ok(Self::WRITE),
            b"RW" | b"WR" => Ok(Self::all()),
            _ => Err(RuleFault::Syntax),
        }
    }

    /// What stands before the pattern in a rule.
    pub fn sign(self) -> &'static [u8] {
        match self {
            Self::READ => b"%R~",
            Self::WRITE => b"%W~",
            _ => b"~",
        }
    }
}

/// A pattern with the text that it was made from.
#[derive(Clone, Debug)]
pub(super) struct NamePattern {
    pub text: Box<[u8]>,
    /// `None` for the usual form `prefix*`, which needs one comparison.
    glob: Option<Arc<Glob>>,
}

impl NamePattern {
    pub fn parse(text: &[u8]) -> Result<Self, RuleFault> {
        if !is_one_word(text) {
            return Err(RuleFault::Syntax);
        }
        let is_prefix = matches!(text, [prefix @ .., b'*'] if !prefix.iter().any(|byte| b"*?[\\".contains(byte)));
        Ok(Self { text: text.into(), glob: (!is_prefix).then(|| Arc::new(Glob::new(text))) })
    }

    #[inline]
    pub fn matches(&self, name: &[u8]) -> bool {
        match (&self.glob, &*self.text) {
            (Some(glob), _) => glob.matches(name),
            (None, [first, rest @ .., _]) => name.first() == Some(first) && name[1..].starts_with(rest),
            (None, _) => true,
        }
    }

    /// Whether every name that begins with `prefix` matches.
    pub fn covers(&self, prefix: &[u8]) -> bool {
        self.glob.as_ref().is_none_or(|glob| glob.ends_with_star()) && self.matches(prefix)
    }
}

impl PartialEq for NamePattern {
    fn eq(&self, other: &Self) -> bool {
        self.text == other.text
    }
}
