//! `simurgh rebuild-manifest FOLDER`: a manifest for the newest base in a folder and the increments that follow it.

use super::folder::{AofFolder, cannot, free_path, inner, names_in, read_front};
use crate::argument_kinds::required_path;
use crate::check_aof::{Condition, Repair, check_files};
use anyhow::{Context as _, bail, ensure};
use clap::ArgMatches;
use simurgh_engines::Options;
use simurgh_storage::aof::manifest::{FileKind, Manifest, ManifestFile};
use simurgh_storage::aof::seal::{self, Annotation};
use simurgh_storage::cold::{EngineMarker, Root};
use simurgh_storage::rdb::front::{FRONT_BYTES, RdbAuxFields};
use simurgh_store::persistence::offline::ENGINE_FOLDER;
use std::collections::BTreeSet;
use std::io::Write;
use std::path::Path;

/// Writes the manifest; an existing one is kept under another name. Returns whether the files are good.
pub fn run(matches: &ArgMatches, out: &mut dyn Write) -> anyhow::Result<bool> {
    let named = &required_path(matches, "FOLDER");
    let (folder, files) = files_in(&inner(named))?;
    let _lock = folder.lock()?;
    let has_engine = files.iter().any(ManifestFile::is_engine);
    let manifest = if has_engine { choose_by_engine(&folder, files)? } else { choose(&folder, files)? };
    let is_good = check_files(&folder, &manifest, Repair::No, out)?.0 == Condition::Good;
    let path = folder.manifest_path();
    if path.exists() {
        let kept = free_path(&path, "old");
        std::fs::copy(&path, &kept).with_context(|| cannot("write", &kept))?;
        writeln!(out, "the previous manifest is kept as {}", kept.display())?;
    }
    folder.install(&manifest)?;
    writeln!(out, "{} now names the files above", path.display())?;
    if is_good {
        folder.tell_how_to_start(out)?;
    } else {
        writeln!(out, "not all of them are good. Next, run `simurgh check-aof {}`", named.display())?;
    }
    Ok(is_good)
}

/// The bases and increments in a folder, by number.
fn files_in(path: &Path) -> anyhow::Result<(AofFolder, Vec<ManifestFile>)> {
    let names = names_in(path)?;
    let (prefixes, mut files): (BTreeSet<&str>, Vec<_>) =
        names.iter().filter_map(|name| ManifestFile::from_name(name)).unzip();
    let Some(&prefix) = prefixes.first() else {
        bail!("{} holds no files like appendonly.aof.1.incr.aof. Name the folder that does", path.display());
    };
    ensure!(prefixes.len() == 1, "{} holds files of {prefixes:?}. Move all but one set away", path.display());
    files.extend(names.iter().find(|name| *name == prefix).map(|name| ManifestFile::first_base(name)));
    files.sort_by_key(|file| file.sequence);
    Ok((AofFolder { path: path.to_owned(), prefix: prefix.to_owned() }, files))
}

/// The newest base with its increments. An increment that the base contains must stay out: its writes would count twice.
fn choose(folder: &AofFolder, files: Vec<ManifestFile>) -> anyhow::Result<Manifest> {
    let (mut bases, mut increments): (Vec<_>, Vec<_>) = files.into_iter().partition(|file| file.kind == FileKind::Base);
    let shown = folder.path.display();
    let base = bases.pop().with_context(|| format!("{shown} holds no base. Restore it from a backup"))?;
    let old = folder.manifest().unwrap_or_default();
    if let Some(first) = first_after(folder, &base, &increments)? {
        increments.drain(..first);
    } else if old.base().is_some_and(|old| old.name == base.name) {
        increments.retain(|file| old.history().iter().all(|history| history.name != file.name));
    } else {
        increments.retain(|file| !old.names(&file.name));
        // A manifest with several increments is from during a rewrite: its last may belong to either base.
        ensure!(
            old.increments().len() <= 1 && bases.iter().all(|other| old.names(&other.name)),
            "the files in {shown} do not show which increments follow {}. Move the manifest, the other bases and the \
             increments that were last changed before that base away, then run this again",
            base.name
        );
    }
    let mut manifest = Manifest::default();
    manifest.replace_base(base, 0)?;
    increments.into_iter().try_for_each(|file| manifest.push_increment(file))?;
    Ok(manifest)
}

/// The base and the increments that the engine's last checkpoint names, and all later increments. The newest base may belong to a
/// checkpoint that was never stored.
fn choose_by_engine(folder: &AofFolder, mut files: Vec<ManifestFile>) -> anyhow::Result<Manifest> {
    let path = folder.path.join(ENGINE_FOLDER);
    ensure!(path.is_dir(), "{} is missing. Restore the folder from a backup", path.display());
    let mut markers = Vec::new();
    for base in files.iter().filter(|file| file.is_engine()) {
        markers.extend(EngineMarker::parse(&front_of(folder, base)?).map(|marker| (base.name.clone(), marker)));
    }
    let lost = || format!("no base in {} names the engine's checkpoint. Restore a backup", folder.path.display());
    let kind = markers.last().with_context(lost)?.1.engine.parse()?;
    let engine = simurgh_engines::open(kind, &path, &Options::default()).with_context(|| cannot("open", &path))?;
    let Some(root) = Root::read(&*engine.view()?)? else {
        // The data was still moving into the engine.
        files.retain(|file| !file.is_engine());
        return choose(folder, files);
    };
    let is_marked =
        |base: &&ManifestFile| markers.iter().any(|(name, marker)| *name == base.name && marker.token == root.token);
    let mut manifest = Manifest::default();
    manifest.replace_base(root.manifest.base().filter(is_marked).with_context(lost)?.clone(), 0)?;
    // A checkpoint under `appendonly no` names no increment, but a later start may have begun one.
    let first_later = root.manifest.next_increment(&folder.prefix, None).sequence;
    files.retain(|file| file.kind == FileKind::Increment && file.sequence >= first_later);
    root.manifest.increments().iter().cloned().chain(files).try_for_each(|file| manifest.push_increment(file))?;
    Ok(manifest)
}

/// The increment that begins where the base was taken, if the files have positions.
fn first_after(folder: &AofFolder, base: &ManifestFile, increments: &[ManifestFile]) -> anyhow::Result<Option<usize>> {
    let Some(position) = RdbAuxFields::read(&front_of(folder, base)?).position else { return Ok(None) };
    for (index, file) in increments.iter().enumerate().rev() {
        let front = front_of(folder, file)?;
        let line = front.split_inclusive(|&byte| byte == b'\n').next().unwrap_or_default();
        if matches!(seal::parse(line), Annotation::Start(start) if start.position() == position) {
            return Ok(Some(index));
        }
    }
    Ok(None)
}

fn front_of(folder: &AofFolder, file: &ManifestFile) -> anyhow::Result<Vec<u8>> {
    read_front(&folder.path.join(&file.name), FRONT_BYTES as u64)
}
