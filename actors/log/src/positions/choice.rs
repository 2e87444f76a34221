//! What a client chooses with CLIENT DURABILITY.
//!
//! The choice about this node's file and that about the group are independent, so that asking for a sync never gives up a quorum.

use super::promise::FsyncMode;

/// Whether a client's replies wait for its group.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum GroupChoice {
    Quorum,
    /// The only choice that makes a reply less safe than the server's default.
    Async,
}

/// A part that is `None` follows the server.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct DurabilityChoice {
    pub file: Option<FsyncMode>,
    pub group: Option<GroupChoice>,
}

impl GroupChoice {
    fn name(self) -> &'static str {
        match self {
            Self::Quorum => "quorum",
            Self::Async => "async",
        }
    }
}

impl DurabilityChoice {
    /// The modes that a client may choose for the file, weakest first.
    pub const FILE_MODES: [FsyncMode; 4] = [FsyncMode::No, FsyncMode::EverySecond, FsyncMode::Write, FsyncMode::Always];

    /// The choice that `words` make. `None` if a word is unknown, or if two words concern the same part.
    pub fn parse<'a>(words: impl Iterator<Item = &'a [u8]>) -> Option<Self> {
        let mut choice = Self::default();
        for word in words {
            let is_named = |name: &str| word.eq_ignore_ascii_case(name.as_bytes());
            let is_repeated = if let Some(mode) = Self::FILE_MODES.into_iter().find(|mode| is_named(mode.name())) {
                choice.file.replace(mode).is_some()
            } else {
                let group = [GroupChoice::Quorum, GroupChoice::Async].into_iter().find(|it| is_named(it.name()))?;
                choice.group.replace(group).is_some()
            };
            if is_repeated {
                return None;
            }
        }
        Some(choice)
    }

    /// The words that [`DurabilityChoice::parse`] reads.
    pub fn words(self) -> impl Iterator<Item = &'static str> {
        self.file.map(FsyncMode::name).into_iter().chain(self.group.map(GroupChoice::name))
    }

    /// This choice, with the parts that it leaves open taken from an `earlier` one.
    #[must_use]
    pub fn after(self, earlier: Option<Self>) -> Self {
        let earlier = earlier.unwrap_or_default();
        Self { file: self.file.or(earlier.file), group: self.group.or(earlier.group) }
    }

    /// This choice for one write, beside the connection's `lasting` one. The stronger mode of the file applies.
    #[cold]
    #[must_use]
    pub fn beside(self, lasting: Option<Self>) -> Self {
        let lasting = lasting.unwrap_or_default();
        let file = Self::FILE_MODES.into_iter().rfind(|mode| [self.file, lasting.file].contains(&Some(*mode)));
        Self { file, group: self.group.or(lasting.group) }
    }

    /// What is left of this choice once a `later` one has replaced the parts that it names.
    #[must_use]
    pub fn without(self, later: Self) -> Option<Self> {
        let file = self.file.filter(|_| later.file.is_none());
        let group = self.group.filter(|_| later.group.is_none());
        Some(Self { file, group }).filter(|left| *left != Self::default())
    }
}
