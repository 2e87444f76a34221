//! The subcommands that work on data files or running servers: their arguments and dispatch.

use crate::argument_kinds::path;
use crate::check_aof::{Repair, check_aof};
use crate::check_engine::check_engine;
use crate::check_rdb::check_rdb;
use crate::cli::CliOrder;
use crate::cluster::ClusterOrder;
use crate::convert::convert;
use crate::copy_log::copy_log;
use crate::follow::FollowOrder;
use crate::group::GroupOrder;
use crate::import::ImportOrder;
use crate::local_cluster::LocalClusterOrder;
use crate::seed::SeedOrder;
use crate::upgrade_order::UpgradeOrder;
use crate::{moment, rebuild_manifest};
use clap::ArgMatches;
use simurgh_store::persistence::offline::OnDamage;
use std::io::Write;
use std::path::PathBuf;

/// A tool with its arguments.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Tool {
    /// Sends commands to a server.
    Cli(CliOrder),
    /// The state of a log, which may be mended.
    CheckAof {
        /// What may be cut off.
        repair: Repair,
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
        /// Whether damaged keys of a storage engine are left out.
        on_damage: OnDamage,
    },
    /// Reads all keys of a storage engine.
    CheckEngine {
        /// The log's folder.
        folder: PathBuf,
    },
    /// A sealed copy of a log, as it is or as it was.
    Copy {
        /// The log's folder.
        source: PathBuf,
        /// An earlier copy, from which to go on.
        backup: Option<PathBuf>,
        /// The folder that is to be made.
        target: PathBuf,
        /// The moment up to which it is to go, as it was typed.
        until: Option<String>,
        /// Copy the log even if it is no longer in use.
        allows_outdated: bool,
    },
    /// Puts a backup into an empty data folder.
    Seed(SeedOrder),
    /// Loads a snapshot or a backup into a running node, group or cluster.
    Import(ImportOrder),
    /// Makes one running server the replica of another.
    Follow(FollowOrder),
    /// Shows or changes a running group.
    Group(GroupOrder),
    /// Shows or changes a sharded cluster.
    Cluster(ClusterOrder),
    /// Runs a group or a cluster on this machine.
    LocalCluster(LocalClusterOrder),
    /// Replaces the binary of a running server.
    Upgrade(UpgradeOrder),
    /// A new manifest for the files in a folder.
    RebuildManifest {
        /// The folder.
        folder: PathBuf,
    },
}

impl Tool {
    /// The tool `name` with the arguments that `subcommands.rs` has accepted.
    pub fn from_matches(name: &str, matches: &ArgMatches) -> Option<Self> {
        let path = |name| path(matches, name);
        let copy = |until, backup| {
            let allows_outdated = matches.get_flag("allow-outdated");
            Some(Self::Copy { source: path("FOLDER")?, backup, target: path("TARGET")?, until, allows_outdated })
        };
        Some(match name {
            "cli" => Self::Cli(CliOrder::from_matches(matches)),
            "check-aof" => {
                let repair = match (matches.get_flag("fix"), matches.get_flag("discard-after-damage")) {
                    (false, _) => Repair::No,
                    (true, false) => Repair::AskAtDamage,
                    (true, true) => Repair::DiscardAfterDamage,
                };
                Self::CheckAof { repair, file: path("FILE")? }
            }
            "check-rdb" => Self::CheckRdb { file: path("FILE")? },
            "check-engine" => Self::CheckEngine { folder: path("FOLDER")? },
            "convert" => Self::Convert {
                source: path("SOURCE")?,
                target: path("TARGET")?,
                is_version_9: matches.contains_id("rdb-version"),
                on_damage: if matches.get_flag("skip-damaged") { OnDamage::Skip } else { OnDamage::Fail },
            },
            "backup" => copy(None, None)?,
            "restore" => copy(matches.get_one("to").cloned(), path("from"))?,
            "seed" => Self::Seed(SeedOrder::from_matches(matches)?),
            "import" => Self::Import(ImportOrder::from_matches(matches)?),
            "follow" => Self::Follow(FollowOrder::from_matches(matches)?),
            "group" => Self::Group(GroupOrder::from_matches(matches)?),
            "cluster" => Self::Cluster(ClusterOrder::from_matches(matches)?),
            "local-cluster" => Self::LocalCluster(LocalClusterOrder::from_matches(matches)?),
            "upgrade" => Self::Upgrade(UpgradeOrder::from_matches(matches)?),
            "rebuild-manifest" => Self::RebuildManifest { folder: path("FOLDER")? },
            _ => return None,
        })
    }

    /// Runs the tool. Returns false if it found a problem.
    ///
    /// With a generic `out`, all tools would be compiled as a part of the binary, at its level of optimisation.
    pub fn run(&self, mut out: &mut dyn Write) -> anyhow::Result<bool> {
        let out = &mut out;
        match self {
            Self::Cli(order) => Ok(order.run(out)),
            Self::CheckAof { repair, file } => check_aof(file, *repair, out),
            Self::CheckRdb { file } => check_rdb(file, out),
            Self::CheckEngine { folder } => check_engine(folder, out),
            Self::Convert { source, target, is_version_9, on_damage } => {
                convert(source, target, *is_version_9, *on_damage, out)
            }
            Self::Copy { source, backup, target, until, allows_outdated } => {
                let until = until.as_ref().map(|text| moment::parse(text, &jiff::ZonedDateTime::now())).transpose()?;
                copy_log(source, backup.as_deref(), target, until, *allows_outdated, out)
            }
            Self::Seed(order) => order.run(out).map(|()| true),
            Self::Import(order) => order.run(out).map(|()| true),
            Self::Follow(order) => order.run(out),
            Self::Group(order) => order.run(out),
            Self::Cluster(order) => order.run(out),
            Self::LocalCluster(order) => order.run(out),
            Self::Upgrade(order) => order.run(out),
            Self::RebuildManifest { folder } => rebuild_manifest::rebuild_manifest(folder, out),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn parsed(words: &[&str]) -> Option<Tool> {
        let words: Vec<Vec<u8>> = words.iter().map(|word| word.as_bytes().to_vec()).collect();
        let subcommand = crate::subcommands::Subcommand::named(&words[0])?;
        Tool::from_matches(subcommand.name, &subcommand.parse(&words[1..]).ok()?)
    }

    #[test]
    fn tools_take_what_they_need_and_nothing_else() {
        let copy = |until| {
            Some(Tool::Copy { source: "a".into(), backup: None, target: "b".into(), until, allows_outdated: false })
        };
        assert_eq!(parsed(&["backup", "a", "b"]), copy(None));
        assert_eq!(parsed(&["restore", "--to", "today", "9:30", "a", "b"]), copy(Some("today 9:30".into())));
        assert_eq!(parsed(&["restore", "a", "b", "--to=@77"]), copy(Some("@77".into())));
        assert_eq!(
            parsed(&["convert", "a", "b"]),
            Some(Tool::Convert {
                source: "a".into(),
                target: "b".into(),
                is_version_9: false,
                on_damage: OnDamage::Fail
            })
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
