//! `simurgh backup` and `simurgh restore` for an append-only file whose base is a storage engine.
//!
//! A stopped server's engine is copied file by file. A running server sends the records of its last checkpoint. In both cases
//! the increments behind that checkpoint are then copied as without an engine.
#![expect(clippy::disallowed_methods, reason = "a tool that reads and writes files, not a part of the node")]

use crate::folder::{AofFolder, cannot, copy_growing};
use crate::meeting::{CONTACT_MIN, ToolSocket};
use anyhow::{Context as _, Result, bail, ensure};
use simurgh_engines::{BatchBuilder, Engine, EngineKind, KeyRange, Options};
use simurgh_kernel::channel::ProcessChannel;
use simurgh_kernel::disk::PlainDisk;
use simurgh_storage::aof::manifest::Manifest;
use simurgh_storage::aof::until::Until;
use simurgh_storage::cold::Root;
use simurgh_store::persistence::offline::{self, CopyError, ENGINE_FOLDER, FinishedCopy};
use std::fs::{self, File};
use std::io;
use std::path::Path;
use std::sync::Arc;

/// The socket on which the tool waits in the data folder.
pub const SOCKET_NAME: &str = "temp-backup.sock";
/// The version of the messages.
pub const PROTOCOL: &str = "1";

/// How often a copy is begun while checkpoints replace the files.
const TRIES: usize = 20;
/// The folder in the copy that holds the server's increments until they are checked.
const STAGE: &str = "temp-increments";
/// The engine's folder in the copy until it is whole. Under its real name, a server would start on a part of the keys.
const UNFINISHED: &str = "temp-engine";
const BATCH_BYTES: usize = 32 << 20;

/// Copies `from` into the empty folder `to`, up to a moment if one is given.
pub async fn copy_engine(from: &AofFolder, to: &AofFolder, until: Option<Until>) -> Result<FinishedCopy> {
    let copied = copy_unfinished(from, to, until).await?;
    let path = to.path.join(ENGINE_FOLDER);
    fs::rename(to.path.join(UNFINISHED), &path).with_context(|| cannot("create", &path))?;
    File::open(&to.path)?.sync_all()?;
    Ok(copied)
}

async fn copy_unfinished(from: &AofFolder, to: &AofFolder, until: Option<Until>) -> Result<FinishedCopy> {
    if let Ok(_lock) = from.lock() {
        return copy_stopped(from, to, until).await;
    }
    for _ in 0..TRIES {
        if let Some(copied) = copy_running(from, to, until).await? {
            return Ok(copied);
        }
        for entry in fs::read_dir(&to.path)? {
            let path = entry?.path();
            if path.is_dir() { fs::remove_dir_all(path) } else { fs::remove_file(path) }?;
        }
    }
    bail!("the files have changed during each of {TRIES} tries. Try again under less load, or copy a replica")
}

fn open_copy(kind: EngineKind, to: &AofFolder) -> Result<Arc<dyn Engine>> {
    let path = to.path.join(UNFINISHED);
    simurgh_engines::open(kind, &path, &Options::default()).with_context(|| cannot("open", &path))
}

/// The engine's root, if it is that of the manifest's checkpoint.
fn root_for(engine: &dyn Engine, manifest: &Manifest) -> Result<Option<Root>> {
    Ok(Root::read(&*engine.view()?)?.filter(|root| root.manifest.base() == manifest.base()))
}

async fn copy_increments(
    (source, to): (&Path, &AofFolder),
    (manifest, root): (&Manifest, &Root),
    until: Option<Until>,
) -> Result<FinishedCopy, CopyError> {
    let (source, target) = (PlainDisk::new(source), PlainDisk::new(&to.path));
    offline::copy_log((&source, "."), (&target, "."), (manifest, Some(root)), until).await
}

/// The original engine is not opened, because that would change its files.
async fn copy_stopped(from: &AofFolder, to: &AofFolder, until: Option<Until>) -> Result<FinishedCopy> {
    let (manifest, original) = (from.manifest()?, from.path.join(ENGINE_FOLDER));
    let kind = from.engine(&manifest)?.context("the manifest has changed; try again")?;
    copy_tree(&original, &to.path.join(UNFINISHED)).with_context(|| cannot("copy", &original))?;
    let engine = open_copy(kind, to)?;
    let root = root_for(&*engine, &manifest)?.context(
        "the storage engine does not hold the checkpoint that the manifest names. If the server has crashed, start it once, \
         which completes the checkpoint",
    )?;
    let copied = copy_increments((&from.path, to), (&manifest, &root), until).await?;
    // Reading a record checks its sum.
    let (view, mut rest) = (engine.view()?, Some(KeyRange::all()));
    while let Some(range) = rest {
        rest = view.scan(&range, BATCH_BYTES).with_context(|| cannot("read", &original))?.rest;
    }
    Ok(copied)
}

fn copy_tree(from: &Path, to: &Path) -> io::Result<()> {
    if from.is_dir() {
        fs::create_dir(to)?;
        for entry in fs::read_dir(from)? {
            let name = entry?.file_name();
            copy_tree(&from.join(&name), &to.join(&name))?;
        }
    } else {
        fs::copy(from, to)?;
    }
    File::open(to)?.sync_all()
}

/// Returns `None` if the server has replaced or filled a file at a bad moment.
async fn copy_running(from: &AofFolder, to: &AofFolder, until: Option<Until>) -> Result<Option<FinishedCopy>> {
    let (mut server, kind) = meet_server(&from.data_folder()).await?;
    let (manifest, stage) = (from.manifest()?, to.path.join(STAGE));
    match stage_files(from, &manifest, &stage) {
        Err(error) if error.kind() == io::ErrorKind::NotFound && from.manifest()?.base() != manifest.base() => {
            return Ok(None);
        }
        staged => staged.with_context(|| cannot("copy", &from.path))?,
    }
    let engine = open_copy(kind, to)?;
    // The root is the first record.
    let mut has_more = store_batch(&mut server, &*engine, 0).await?;
    let Some(root) = root_for(&*engine, &manifest)? else { return Ok(None) };
    let copied = match copy_increments((&stage, to), (&manifest, &root), until).await {
        // Room that the server fills while it is read looks damaged.
        Err(CopyError::Damaged { .. }) if is_sound_now(from, to).await => return Ok(None),
        copied => copied?,
    };
    fs::remove_dir_all(&stage)?;
    while has_more {
        has_more = store_batch(&mut server, &*engine, BATCH_BYTES).await?;
    }
    Ok(Some(copied))
}

/// Whether a second reading of the increments finds no damage, or finds them replaced.
async fn is_sound_now(from: &AofFolder, to: &AofFolder) -> bool {
    let Ok(manifest) = from.manifest() else { return false };
    let (source, target) = (PlainDisk::new(&from.path), PlainDisk::new(&to.path));
    let again = offline::copy_log((&source, "."), (&target, "."), (&manifest, None), None).await;
    !matches!(again, Err(CopyError::Damaged { .. }))
}

async fn meet_server(folder: &Path) -> Result<(ProcessChannel, EngineKind)> {
    let socket = ToolSocket::bind(folder, SOCKET_NAME, "backup").with_context(|| {
        let on_macos =
            if simurgh_kernel::os::IS_LINUX { "" } else { ", and inside the data folder if its path is long" };
        format!("{}. Run as the server's user or root{on_macos}", cannot("create", &folder.join(SOCKET_NAME)))
    })?;
    let (server, greeting) = socket.meet_server(CONTACT_MIN).await?.context(
        "the server has not answered. It must run on this machine, and have finished loading and any other backup",
    )?;
    ensure!(greeting.text(1) == PROTOCOL, "the server speaks another version; use the tool of the running version");
    Ok((server, greeting.text(2).parse()?))
}

/// All files are opened first, because the next checkpoint deletes them.
fn stage_files(from: &AofFolder, manifest: &Manifest, stage: &Path) -> io::Result<()> {
    let opened = manifest.data_files().map(|file| Ok((&file.name, File::open(from.path.join(&file.name))?)));
    let opened: Vec<_> = opened.collect::<io::Result<_>>()?;
    fs::create_dir(stage)?;
    opened.into_iter().try_for_each(|(name, file)| copy_growing(file, &stage.join(name)))
}

/// Stores the server's next records, until they exceed `bytes_min`. Returns whether more follow.
async fn store_batch(server: &mut ProcessChannel, engine: &dyn Engine, bytes_min: usize) -> Result<bool> {
    let (mut batch, mut bytes, mut has_more) = (BatchBuilder::default(), 0, true);
    while has_more && bytes <= bytes_min {
        let frame = server.receive().await.context("the server has stopped or was upgraded during the copy")?;
        ensure!(frame.text(0) != "failed", "the server says: {}", frame.text(1).replace(char::is_control, " "));
        has_more = frame.text(0) != "end";
        let mut words = frame.words.into_iter().skip(1);
        while let Some((key, value)) = words.next().zip(words.next()) {
            bytes += key.len() + value.len();
            batch.put(key, value);
        }
    }
    engine.apply(&batch.finish()?)?;
    Ok(has_more)
}
