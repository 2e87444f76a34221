//! `simurgh check-aof [--fix] PATH`: whether a server would start on an append-only file, and how far each of its files is good.
//!
//! The structure is checked first, file by file. Then the server's own loader runs the commands.
#![expect(clippy::disallowed_methods, reason = "a tool that reads files, not a part of the node")]

use crate::check_rdb::tell_loaded;
use crate::tool::folder::{AofFolder, cannot, free_path, name_of, parent_of};
use anyhow::Context as _;
use simurgh_kernel::core;
use simurgh_kernel::disk::PlainDisk;
use simurgh_protocol::config::ConfigValues;
use simurgh_storage::aof::check::{AofCheck, AofReport, AofVerdict};
use simurgh_storage::aof::manifest::{FileKind, Manifest, ManifestFile};
use simurgh_storage::aof::replay::PrecedingFile;
use simurgh_system::offline::{check_folder, load_log};
use std::fs::File;
use std::io::{Read, Seek, SeekFrom, Write};
use std::path::Path;
use std::sync::Arc;

/// Bytes that are read at once.
const PIECE: usize = 1 << 20;

/// Reports on a folder, a manifest or one file; whether all is good, or has been made good.
pub fn check_aof(path: &Path, fix: bool, out: &mut impl Write) -> anyhow::Result<bool> {
    if !path.is_dir() && path.extension().is_none_or(|extension| extension != "manifest") {
        return check_one(path, fix, out);
    }
    let folder = AofFolder::find(path)?;
    let (mut manifest, shown) = (folder.manifest()?, folder.path.display().to_string());
    core::run(check_folder(&PlainDisk::new(&folder.path), &folder.prefix, &manifest, shown))??;
    let end = check_files(&folder, &manifest, fix, out)?;
    if let Some(end) = end.filter(|_| fix) {
        accept_end(&folder, &mut manifest, end, out)?;
    }
    let is_good = end.is_some() && loads(&folder.path, &manifest, out)?;
    writeln!(out, "--- {}: {}", path.display(), if is_good { "all good" } else { "NOT good" })?;
    Ok(is_good)
}

fn check_one(path: &Path, fix: bool, out: &mut impl Write) -> anyhow::Result<bool> {
    let (report, name) = (read(path, PrecedingFile::Unknown)?, name_of(path));
    writeln!(out, "{report}")?;
    let folders = AofFolder::all_in(parent_of(path)).unwrap_or_default();
    let mut manifests = folders.iter().filter_map(|folder| Some((folder, folder.manifest().ok()?)));
    let Some((folder, mut manifest)) = manifests.find(|(_, manifest)| manifest.names(&name)) else {
        let mut alone = Manifest::default();
        alone.replace_base(ManifestFile::first_base(&name), 0)?;
        return Ok(mend(path, &report, true, fix, out)? && (!path.is_file() || loads(parent_of(path), &alone, out)?));
    };
    let is_last = manifest.data_files().last().is_some_and(|last| last.name == name);
    let is_good = mend(path, &report, is_last, fix, out)?;
    if is_good && is_last && fix {
        accept_end(folder, &mut manifest, report.then, out)?;
    }
    writeln!(out, "this is one file of several; to check them together, name {}", folder.path.display())?;
    Ok(is_good)
}

/// Checks the structure of every file that counts. Returns where they end, if all are good.
pub fn check_files(
    folder: &AofFolder,
    manifest: &Manifest,
    fix: bool,
    out: &mut impl Write,
) -> anyhow::Result<Option<PrecedingFile>> {
    let (mut before, mut is_good) = (PrecedingFile::Unknown, true);
    for file in manifest.data_files() {
        let path = folder.path.join(&file.name);
        writeln!(out, "--- {}", file.name)?;
        let report = read(&path, before)?;
        writeln!(out, "{report}")?;
        if file.whole.is_some_and(|written| written != report.whole) {
            writeln!(
                out,
                "result: DAMAGED: its length or checksum differs from the manifest (simurgh-whole). Restore it from a backup"
            )?;
            is_good = false;
        } else {
            is_good &= mend(&path, &report, manifest.data_files().last() == Some(file), fix, out)?;
        }
        if file.kind == FileKind::Increment {
            before = report.then;
        }
    }
    Ok(is_good.then_some(before))
}

fn loads(folder: &Path, manifest: &Manifest, out: &mut impl Write) -> anyhow::Result<bool> {
    tell_loaded(core::run(load_log(ConfigValues::default(), Arc::new(PlainDisk::new(folder)), ".", manifest))?, out)
}

/// Lets a server start on files that end before the manifest's `endoffset`.
fn accept_end(
    folder: &AofFolder,
    manifest: &mut Manifest,
    end: PrecedingFile,
    out: &mut impl Write,
) -> anyhow::Result<()> {
    if manifest.missing_bytes(end.sealer().map(|sealer| sealer.position())).is_some() {
        manifest.set_end(None);
        folder.install(manifest)?;
        writeln!(out, "endoffset was removed from the manifest: a server now starts without the missing writes")?;
    }
    Ok(())
}

fn read(path: &Path, before: PrecedingFile) -> anyhow::Result<AofReport> {
    let mut file = File::open(path).with_context(|| cannot("read", path))?;
    let (mut check, mut piece) = (AofCheck::after(before), vec![0; PIECE]);
    loop {
        match file.read(&mut piece).with_context(|| cannot("read", path))? {
            0 => return Ok(check.finish()),
            count => check.feed(&piece[..count]),
        }
    }
}

/// Gives advice on a file, or cuts it; whether it is good then.
fn mend(path: &Path, report: &AofReport, is_last: bool, fix: bool, out: &mut impl Write) -> anyhow::Result<bool> {
    let Some(length) = report.cut_to() else { return Ok(report.verdict == AofVerdict::Sound) };
    if !is_last {
        writeln!(out, "this is not the last file, and the others build on all of it. Restore it from a backup")?;
    } else if fix {
        let kept = free_path(path, "cut");
        cut(path, length, &kept)
            .with_context(|| format!("cannot move the end of {} to {}", path.display(), kept.display()))?;
        writeln!(out, "cut to {length} bytes; the rest is kept in {}", kept.display())?;
    } else if matches!(report.verdict, AofVerdict::Torn(_)) {
        writeln!(
            out,
            "this looks like an unfinished write. A server cuts the file to {length} bytes by itself, unless \
             aof-load-truncated is no"
        )?;
    } else if length == 0 {
        writeln!(out, "it does not begin like an append-only file or an RDB file. Check that it is the right file")?;
    } else {
        writeln!(
            out,
            "cutting the file would drop every write after the damage. Restore it from a backup, or repair that byte"
        )?;
    }
    Ok(is_last && fix)
}

/// Moves the bytes from `length` on into the new file `kept`.
fn cut(path: &Path, length: u64, kept: &Path) -> std::io::Result<()> {
    let mut file = File::options().read(true).write(true).open(path)?;
    let mut rest = File::create_new(kept)?;
    rest.set_permissions(file.metadata()?.permissions())?;
    file.seek(SeekFrom::Start(length))?;
    std::io::copy(&mut file, &mut rest)?;
    rest.sync_all()?;
    file.set_len(length)?;
    file.sync_all()
}
