//! `simurgh check-engine FOLDER`: reads every key of a stopped server's storage engine, and names the damaged ones.

use crate::argument_kinds::required_path;
use crate::engines::opener;
use crate::folder::{AofFolder, cannot, shell_word};
use anyhow::{Context as _, Result};
use clap::ArgMatches;
use simurgh_kernel::core;
use simurgh_kernel::disk::PlainDisk;
use simurgh_store::persistence::offline::{Exported, OnDamage, export_engine};
use std::io::{self, Write};
use std::sync::Arc;

/// Returns whether all keys can be read.
pub fn run(matches: &ArgMatches, out: &mut dyn Write) -> Result<bool> {
    let path = &required_path(matches, "FOLDER");
    let folder = AofFolder::find(path)?;
    let kind = folder.engine(&folder.manifest()?)?;
    let kind = kind.with_context(|| format!("{} has no storage engine. Use `simurgh check-aof`", path.display()))?;
    let (disk, engine) = (Arc::new(PlainDisk::new(&folder.path)), (kind, opener(&folder.path)));
    let exported =
        core::run(export_engine(Default::default(), disk, &folder.prefix, engine, OnDamage::Skip, |_| Ok(())))?
            .with_context(|| cannot("read", &folder.path))?;
    let is_whole = tell_losses(&exported, out)? && !exported.lacks_labels;
    if exported.lacks_labels {
        writeln!(out, "damaged: the list of the labels of time series. Each series still has its own labels")?;
    }
    writeln!(out, "{} keys can be read. The engine is {}", exported.keys, if is_whole { "whole" } else { "damaged" })?;
    if !is_whole {
        let folder = shell_word(&path.to_string_lossy());
        writeln!(out, "To save the rest: simurgh convert --skip-damaged {folder} dump.rdb")?;
    }
    Ok(is_whole)
}

/// Writes a line for each damaged key and file. Returns whether there is none.
pub fn tell_losses(exported: &Exported, out: &mut dyn Write) -> io::Result<bool> {
    for file in &exported.repaired_files {
        writeln!(out, "repaired: the engine's file {file}, with no loss. Check the disk")?;
    }
    for file in &exported.damaged_files {
        writeln!(out, "damaged: a block of the engine's file {file}")?;
    }
    for loss in &exported.losses {
        writeln!(out, "damaged: \"{}\" in database {}: {}", loss.key.escape_ascii(), loss.database, loss.cause)?;
    }
    if exported.missing_keys > 0 {
        writeln!(out, "lost keys: {}. Those whose names are damaged are not listed", exported.missing_keys)?;
    }
    Ok(exported.losses.is_empty() && exported.missing_keys == 0 && exported.damaged_files.is_empty())
}
