//! The subcommands that work on data files or running servers: their arguments and dispatch.

pub mod folder;
mod follow;
mod moment;
mod rebuild_manifest;

use crate::check_aof::check_aof;
use crate::check_rdb::check_rdb;
use crate::convert::convert;
use crate::copy_log::copy_log;
use crate::upgrade::tool::UpgradeOrder;
use std::ffi::OsString;
use std::io::Write;
use std::os::unix::ffi::OsStringExt;
use std::path::PathBuf;

/// A tool with its arguments.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Tool {
    /// The state of a log, which is mended with `fix`.
    CheckAof {
        /// Cut a torn end off.
        fix: bool,
        /// The manifest, or a file of the log.
        file: PathBuf,
    },
    /// Checks and summarises an RDB file.
    CheckRdb {
        /// The file.
        file: PathBuf,
    },
    /// From an RDB file to a log, or back.
    Convert {
        /// The file, or the log's folder.
        source: PathBuf,
        /// The path to create.
        target: PathBuf,
        /// Make an RDB file that Redis 5 and 6 read.
        is_version_9: bool,
    },
    /// A sealed copy of a log, as it is or as it was.
    Copy {
        /// The log's folder.
        source: PathBuf,
        /// The folder that is to be made.
        target: PathBuf,
        /// The moment up to which it is to go, as it was typed.
        until: Option<String>,
    },
    /// Makes one running server the replica of another.
    Follow {
        /// The address of the server that has the data.
        source: String,
        /// The address of the empty server.
        target: String,
    },
    /// Replaces the binary of a running server.
    Upgrade(UpgradeOrder),
    /// A new manifest for the files in a folder.
    RebuildManifest {
        /// The folder.
        folder: PathBuf,
    },
}

impl Tool {
    /// How the tool of this name is called, if there is one.
    pub fn usage(name: &[u8]) -> Option<&'static str> {
        Some(match name {
            b"check-aof" => "check-aof [--fix] FILE",
            b"check-rdb" => "check-rdb FILE",
            b"convert" => "convert [--rdb-version 9] SOURCE TARGET",
            b"backup" => "backup FOLDER TARGET",
            b"restore" => "restore --to MOMENT FOLDER TARGET",
            b"follow" => "follow SOURCE TARGET",
            b"upgrade" => {
                "upgrade [--dir FOLDER] [--sha256 SUM] [--signature FILE] [--key FILE] [--no-verify] [--probation SECONDS] [--timeout SECONDS] FILE"
            }
            b"rebuild-manifest" => "rebuild-manifest FOLDER",
            _ => return None,
        })
    }

    /// Reads what follows the tool's name.
    pub fn parse(name: &[u8], words: &[Vec<u8>]) -> Option<Self> {
        if name == b"restore" {
            return Self::parse_restore(words);
        }
        if name == b"upgrade" {
            return UpgradeOrder::parse(words).map(Self::Upgrade);
        }
        let (flags, paths): (Vec<&Vec<u8>>, Vec<&Vec<u8>>) = words.iter().partition(|word| word.starts_with(b"-"));
        let flags: Vec<&[u8]> = flags.into_iter().map(Vec::as_slice).collect();
        let paths: Vec<PathBuf> = paths.into_iter().map(|word| path(word)).collect();
        Some(match (name, flags.as_slice(), paths.as_slice()) {
            (b"check-aof", [], [file]) => Self::CheckAof { fix: false, file: file.clone() },
            (b"check-aof", [b"--fix"], [file]) => Self::CheckAof { fix: true, file: file.clone() },
            (b"check-rdb", [], [file]) => Self::CheckRdb { file: file.clone() },
            (b"rebuild-manifest", [], [folder]) => Self::RebuildManifest { folder: folder.clone() },
            (b"convert", [] | [b"--rdb-version=9"], [source, target]) => {
                Self::Convert { source: source.clone(), target: target.clone(), is_version_9: !flags.is_empty() }
            }
            (b"convert", [b"--rdb-version"], [_, source, target]) if words[1] == b"9" => {
                Self::Convert { source: source.clone(), target: target.clone(), is_version_9: true }
            }
            (b"follow", [], [source, target]) => {
                Self::Follow { source: source.to_str()?.into(), target: target.to_str()?.into() }
            }
            (b"backup", [], [source, target]) => {
                Self::Copy { source: source.clone(), target: target.clone(), until: None }
            }
            _ => return None,
        })
    }

    /// `--to` stands before or after the folders, and its moment may be several words: a date without quotes.
    fn parse_restore(words: &[Vec<u8>]) -> Option<Self> {
        let (option, source, target) = match words {
            [option @ .., source, target] if words[0].starts_with(b"--to") => (option, source, target),
            [source, target, option @ ..] => (option, source, target),
            _ => return None,
        };
        let option = String::from_utf8(option.join(&b' ')).ok()?;
        let until = option.strip_prefix("--to")?.strip_prefix([' ', '='])?;
        Some(Self::Copy { source: path(source), target: path(target), until: Some(until.to_owned()) })
    }

    /// Runs the tool. Returns false if it found a problem.
    pub fn run(&self, out: &mut impl Write) -> anyhow::Result<bool> {
        match self {
            Self::CheckAof { fix, file } => check_aof(file, *fix, out),
            Self::CheckRdb { file } => check_rdb(file, out),
            Self::Convert { source, target, is_version_9 } => convert(source, target, *is_version_9, out),
            Self::Copy { source, target, until } => {
                let until = until.as_ref().map(|text| moment::parse(text, &jiff::ZonedDateTime::now())).transpose()?;
                copy_log(source, target, until, out)
            }
            Self::Follow { source, target } => follow::follow(source, target, out).map(|()| true),
            Self::Upgrade(order) => order.run(out),
            Self::RebuildManifest { folder } => rebuild_manifest::rebuild_manifest(folder, out),
        }
    }
}

fn path(word: &[u8]) -> PathBuf {
    OsString::from_vec(word.to_owned()).into()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn parsed(words: &[&str]) -> Option<Tool> {
        let words: Vec<Vec<u8>> = words.iter().map(|word| word.as_bytes().to_vec()).collect();
        Tool::parse(&words[0], &words[1..])
    }

    #[test]
    fn tools_take_what_they_need_and_nothing_else() {
        let copy = |until| Some(Tool::Copy { source: "a".into(), target: "b".into(), until });
        assert_eq!(parsed(&["backup", "a", "b"]), copy(None));
        assert_eq!(parsed(&["restore", "--to", "today", "9:30", "a", "b"]), copy(Some("today 9:30".into())));
        assert_eq!(parsed(&["restore", "a", "b", "--to=@77"]), copy(Some("@77".into())));
        assert_eq!(
            parsed(&["convert", "a", "b"]),
            Some(Tool::Convert { source: "a".into(), target: "b".into(), is_version_9: false })
        );
        assert_eq!(parsed(&["check-rdb", "a"]), Some(Tool::CheckRdb { file: "a".into() }));
        for words in [
            &["backup", "a"][..],
            &["restore", "a", "b"],
            &["restore", "--to", "a", "b"],
            &["convert", "a"],
            &["check-rdb", "--fix", "a"],
        ] {
            assert_eq!(parsed(words), None, "{words:?}");
        }
    }
}
