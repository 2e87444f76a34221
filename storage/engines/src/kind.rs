//! The names of the engines, as the configuration and a folder's marker spell them.

use std::fmt;
use std::str::FromStr;

/// An engine on disk. Every build knows all the names, so that it can say which feature is missing.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum EngineKind {
    /// fjall, a log-structured merge tree in Rust. It is in every build.
    Fjall,
    /// RocksDB, linked from an installed library.
    RocksDb,
    /// LMDB, a B-tree in a mapped file.
    Lmdb,
}

impl EngineKind {
    /// Every engine, whether or not it is in this build.
    pub const ALL: [Self; 3] = [Self::Fjall, Self::RocksDb, Self::Lmdb];

    /// The name in lower case. An optional engine's cargo feature has the same name.
    pub const fn name(self) -> &'static str {
        match self {
            Self::Fjall => "fjall",
            Self::RocksDb => "rocksdb",
            Self::Lmdb => "lmdb",
        }
    }

    /// Whether it gives space back to the file system. LMDB only uses the free pages of its file again.
    pub const fn can_shrink(self) -> bool {
        !matches!(self, Self::Lmdb)
    }
}

impl fmt::Display for EngineKind {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(self.name())
    }
}

/// A name that no engine has.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("'{0}' is not a storage engine; there are {names}", names = EngineKind::ALL.map(EngineKind::name).join(", "))]
pub struct UnknownEngine(pub String);

impl FromStr for EngineKind {
    type Err = UnknownEngine;

    fn from_str(name: &str) -> Result<Self, UnknownEngine> {
        let found = Self::ALL.into_iter().find(|kind| kind.name().eq_ignore_ascii_case(name));
        found.ok_or_else(|| UnknownEngine(name.to_owned()))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_parse_in_any_case() {
        for kind in EngineKind::ALL {
            assert_eq!(kind.to_string().to_uppercase().parse(), Ok(kind));
        }
        let error = "redb".parse::<EngineKind>().unwrap_err();
        assert_eq!(error.to_string(), "'redb' is not a storage engine; there are fjall, rocksdb, lmdb");
    }
}
