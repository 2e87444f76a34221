//! `simurgh restore --from BACKUP`: a backup, continued by the increments that its server has written and kept since.
//!
//! The backup's last increment is the front of one of the server's. That one takes its place, and all later ones follow. Each begins
//! with the checksum of all records before it, so the copy that is made from here refuses a gap or another history. Only the
//! gap that a former primary leaves is closed, by `splice`.
#![expect(clippy::disallowed_methods, reason = "a tool that reads and writes files, not a part of the node")]

use crate::folder::{
    AofFolder, DEFAULT_FOLDER, PIECE_BYTES, ScratchFolder, cannot, copy_growing, free_path, names_in, read_front,
};
use crate::permissions::PrivateFolder;
use crate::splice::{CopiedIncrement, Splices};
use anyhow::{Context as _, Result, bail, ensure};
use simurgh_storage::aof::manifest::{Manifest, ManifestFile};
use simurgh_storage::aof::seal::{self, Annotation, LINE_BYTES_MAX, Sealer};
use simurgh_storage::aof::until::{CutPointFinder, Until};
use simurgh_store::persistence::cut_note::CutNote;
use simurgh_store::persistence::kept;
use simurgh_store::persistence::offline::ENGINE_FOLDER;
use std::fs::{self, File};
use std::io::{self, Read};
use std::os::unix::fs::symlink;
use std::path::Path;

/// A temporary data folder, with links to the backup's files and copies of the server's.
pub struct ContinuedBackup {
    pub files: AofFolder,
    pub splices: Splices,
    _folder: ScratchFolder,
}

impl ContinuedBackup {
    /// Makes that folder beside `target`.
    pub fn gather(backup: &AofFolder, server: &AofFolder, target: &Path) -> Result<Self> {
        let folder = free_path(target, "temp");
        PrivateFolder::create(&folder)?;
        let files = AofFolder { path: folder.join(DEFAULT_FOLDER), prefix: server.prefix.clone() };
        let mut continued = Self { files, splices: Splices::default(), _folder: ScratchFolder(folder) };
        fs::create_dir(&continued.files.path)?;
        let mut manifest = backup.manifest()?;
        let last = manifest.increments().last().context("the backup has no increment")?.clone();
        let earlier = manifest.data_files().map(|file| file.name.as_str()).filter(|name| *name != last.name);
        for name in earlier.chain([ENGINE_FOLDER]) {
            symlink(backup.path.canonicalize()?.join(name), continued.files.path.join(name))?;
        }
        // It is read before any increment, because only one with a successor is complete.
        let current = server.manifest()?;
        let mut increments = vec![continued.fetch(server, &last, start_after_foreign_records)?];
        ensure!(
            increments[0].start == start_after_foreign_records(&backup.path.join(&last.name))?,
            "the backup is of another node, or of data that has been replaced since"
        );
        manifest.set_end(None);
        manifest.lineage = current.lineage;
        increments.extend(continued.fetch_later(server, &current, manifest.clone())?);
        let notes: Vec<_> = kept_names(server)?.iter().filter_map(|name| CutNote::from_name(name)).collect();
        if notes.iter().any(|note| note.end.sequence == last.sequence) {
            // A splice seals a file anew from its first byte, so another server's records would shift all positions.
            start_of(&increments[0].path)?;
        }
        continued.splices = Splices::make(&mut increments, &notes)?;
        for increment in &increments[1..] {
            manifest.push_increment(manifest.next_increment(&server.prefix, Some(increment.start.position())))?;
        }
        continued.files.install(&manifest)?;
        Ok(continued)
    }

    /// Copies the server's increments after those in `fetched`.
    fn fetch_later(
        &self,
        server: &AofFolder,
        current: &Manifest,
        mut fetched: Manifest,
    ) -> Result<Vec<CopiedIncrement>> {
        let mut increments = Vec::new();
        loop {
            let next = fetched.next_increment(&server.prefix, None);
            if current.increments().last().is_none_or(|newest| next.sequence > newest.sequence) {
                return Ok(increments);
            }
            increments.push(self.fetch(server, &next, start_of)?);
            fetched.push_increment(next)?;
        }
    }

    /// Copies one of the server's increments.
    fn fetch(
        &self,
        server: &AofFolder,
        increment: &ManifestFile,
        find_start: fn(&Path) -> Result<Sealer>,
    ) -> Result<CopiedIncrement> {
        let file = open_increment(server, increment)?;
        let copy = self.files.path.join(&increment.name);
        copy_growing(file, &copy).with_context(|| cannot("write", &copy))?;
        Ok(CopiedIncrement { sequence: increment.sequence, start: find_start(&copy)?, path: copy })
    }
}

/// Looks in the order in which a rewrite moves the file.
fn open_increment(server: &AofFolder, increment: &ManifestFile) -> Result<File> {
    let path = server.path.join(&increment.name);
    match File::open(&path) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => {}
        opened => return opened.with_context(|| cannot("read", &path)),
    }
    let names = kept_names(server)?;
    let name = names.iter().find(|name| kept::sequence_of(name) == Some(increment.sequence)).with_context(|| {
        format!("{} was not kept. Use a later backup; see repl-log-retention and repl-log-size", increment.name)
    })?;
    let path = server.path.join(kept::FOLDER).join(name);
    File::open(&path).with_context(|| cannot("read", &path))
}

fn kept_names(server: &AofFolder) -> Result<Vec<String>> {
    let folder = server.path.join(kept::FOLDER);
    if folder.exists() { names_in(&folder) } else { Ok(Vec::new()) }
}

fn start_of(path: &Path) -> Result<Sealer> {
    let front = read_front(path, LINE_BYTES_MAX as u64)?;
    let line = front.split_inclusive(|&byte| byte == b'\n').next().unwrap_or_default();
    let Annotation::Start(start) = seal::parse(line) else {
        bail!("{} is damaged, or another server has begun it", path.display())
    };
    Ok(start)
}

/// Where our part of an increment begins. After a move, that follows the other server's records. Its checksum was drawn at
/// random then, so it still identifies the log.
fn start_after_foreign_records(path: &Path) -> Result<Sealer> {
    let mut file = File::open(path).with_context(|| cannot("read", path))?;
    let mut finder = CutPointFinder::new(Until::Position(0), 0);
    let mut piece = vec![0; PIECE_BYTES];
    while finder.place().sealer.is_none() {
        let count = file.read(&mut piece).with_context(|| cannot("read", path))?;
        if count == 0 || finder.feed(&piece[..count]).is_err() {
            break;
        }
    }
    finder
        .place()
        .sealer
        .with_context(|| format!("{} is damaged, or only another server has written it", path.display()))
}
