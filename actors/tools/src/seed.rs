//! `simurgh seed BACKUP FOLDER`: puts a backup into a data folder that has never been used.
//!
//! It can run before every start of a server, as in an init container. The copy gets its name only when it is whole.
#![expect(clippy::disallowed_methods, reason = "a tool that reads and writes files, not a part of the node")]

use crate::convert::convert;
use crate::copy_log::copy_log;
use crate::folder::{DEFAULT_FOLDER, cannot, inner, names_in};
use anyhow::{Context as _, Result, ensure};
use clap::ArgMatches;
use simurgh_store::persistence::offline::OnDamage;
use std::ffi::OsString;
use std::fs::{self, File, TryLockError};
use std::io::{self, Write};
use std::path::{Path, PathBuf};

const UNFINISHED: &str = "temp-seed";

/// The arguments of the tool.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SeedOrder {
    backup: PathBuf,
    folder: PathBuf,
    /// The only node of a group that brings data.
    only_node: Option<String>,
}

impl SeedOrder {
    /// The order in the arguments of `seed`.
    pub fn from_matches(matches: &ArgMatches) -> Option<Self> {
        let path = |name| matches.get_one::<OsString>(name).map(PathBuf::from);
        Some(Self {
            backup: path("BACKUP")?,
            folder: path("FOLDER")?,
            only_node: matches.get_one("only-node").cloned(),
        })
    }

    /// Succeeds also if there is nothing to do.
    pub fn run(&self, out: &mut impl Write) -> Result<()> {
        if let Some(wanted) = &self.only_node {
            let own = std::env::var("SIMURGH_GROUP_NODE_NAME").context("--only-node needs SIMURGH_GROUP_NODE_NAME")?;
            if own != *wanted {
                return Ok(writeln!(out, "nothing is copied: only {wanted} starts from the backup")?);
            }
        }
        let folder = &self.folder;
        fs::create_dir_all(folder).with_context(|| cannot("create", folder))?;
        // A server takes the same lock.
        let held = File::open(folder).with_context(|| cannot("open", folder))?;
        ensure!(
            !matches!(held.try_lock(), Err(TryLockError::WouldBlock)),
            "a server is running on {}",
            folder.display()
        );
        // File systems put such entries on a new volume.
        let is_content = |name: &String| name != "lost+found" && !name.starts_with('.');
        if let Some(name) = names_in(folder)?.into_iter().find(is_content) {
            return Ok(writeln!(out, "nothing is copied: {} holds {name} already", folder.display())?);
        }
        let unfinished = folder.join(UNFINISHED);
        if unfinished.exists() {
            fs::remove_dir_all(&unfinished).with_context(|| cannot("remove", &unfinished))?;
        }
        self.copy_to(&unfinished)?;
        let installed = fs::rename(&unfinished, folder.join(DEFAULT_FOLDER)).and_then(|()| held.sync_all());
        installed.with_context(|| cannot("write", folder))?;
        Ok(writeln!(out, "{} now holds the data of {}", folder.display(), self.backup.display())?)
    }

    fn copy_to(&self, target: &Path) -> Result<()> {
        let is_good = if self.backup.is_file() {
            convert(&self.backup, target, false, OnDamage::Fail, &mut io::sink())?
        } else {
            copy_log(&inner(&self.backup), None, target, None, false, &mut io::sink())?
        };
        ensure!(is_good, "{} is damaged", self.backup.display());
        Ok(())
    }
}
