//! `simurgh convert [--rdb-version 9] SOURCE TARGET`: from an RDB file to the folder of an append-only file, or from such a folder to
//! an RDB file. With `--rdb-version 9`, from either to an RDB file for Redis 5 and 6.
//!
//! The first way is a checked copy with a manifest. The others load the data as the server would and write it out.
#![expect(clippy::disallowed_methods, reason = "a tool that reads and writes files, not a part of the node")]

use crate::argument_kinds::{option, path_argument, required_path, switch};
use crate::check_aof::{Condition, Repair, check_files};
use crate::check_engine::tell_losses;
use crate::engines::opener;
use crate::folder::{AofFolder, DEFAULT_PREFIX, PIECE_BYTES, cannot, name_of, parent_of, shell_word, write_durably};
use crate::import::source::is_single_log;
use crate::moving;
use crate::permissions::{PrivateFolder, file_mode_like, narrow_like};
use crate::usage::warn_if_outdated;
use anyhow::{Context as _, anyhow, bail, ensure};
use clap::{Arg, ArgMatches};
use simurgh_engines::EngineKind;
use simurgh_kernel::disk::PlainDisk;
use simurgh_kernel::{core, random, time};
use simurgh_protocol::config::ConfigValues;
use simurgh_protocol::resp::encode_command;
use simurgh_storage::Shard;
use simurgh_storage::aof::manifest::{BaseFormat, Manifest, ManifestFile};
use simurgh_storage::aof::seal::Sealer;
use simurgh_storage::rdb::value::{kind_of, version_of};
use simurgh_storage::rdb::write::{Access, RdbOrigin, RdbWriter};
use simurgh_store::persistence::offline::{
    OfflineData, OnDamage, RecoveryError, export_engine, load_log, load_snapshot,
};
use simurgh_store::verdict::{Accepted, ModuleSettings, Verdict};
use std::fs::File;
use std::io::{BufWriter, Write};
use std::os::unix::fs::OpenOptionsExt;
use std::path::Path;
use std::sync::Arc;

/// The Redis version written into converted files.
const ADVERTISED: &str = "8.2.3";

pub fn arguments() -> Vec<Arg> {
    vec![
        path_argument("SOURCE", "A snapshot, or the folder of an append-only file"),
        path_argument("TARGET", "The path to create"),
        option("rdb-version", "VERSION", "Write a snapshot that Redis 5 and 6 can load").value_parser(["9"]),
        switch("skip-damaged", "Leave out the damaged keys of a storage engine, and list them"),
        moving::loss_argument(),
        moving::config_argument(),
    ]
}

/// How the data is converted.
#[derive(Default)]
pub struct Conversion {
    pub is_version_9: bool,
    pub skips_damage: bool,
    pub accepted: Accepted,
    /// The defaults with which another server's commands are replayed.
    pub modules: ModuleSettings,
}

impl Conversion {
    fn judge(&self, verdict: &Verdict, warnings: &[String], out: &mut dyn Write) -> anyhow::Result<()> {
        moving::judge(verdict, self.accepted)?.iter().try_for_each(|line| writeln!(out, "{line}"))?;
        Ok(warnings.iter().try_for_each(|warning| writeln!(out, "warning: {warning}"))?)
    }
}

pub fn run(matches: &ArgMatches, out: &mut dyn Write) -> anyhow::Result<bool> {
    let conversion = Conversion {
        is_version_9: matches.contains_id("rdb-version"),
        skips_damage: matches.get_flag("skip-damaged"),
        accepted: moving::accepted(matches),
        modules: moving::source_settings(matches)?.unwrap_or_default(),
    };
    convert(&required_path(matches, "SOURCE"), &required_path(matches, "TARGET"), &conversion, out)?;
    Ok(true)
}

fn convert(source: &Path, target: &Path, conversion: &Conversion, out: &mut dyn Write) -> anyhow::Result<()> {
    let is_version_9 = conversion.is_version_9;
    let settings = moving::replay_settings(&conversion.modules)?;
    ensure!(!target.exists(), "{} is there already. Name a target that does not exist yet", target.display());
    let is_log = source.is_dir() || name_of(source).ends_with(".manifest");
    let has_engine = || AofFolder::find(source).and_then(|folder| folder.engine(&folder.manifest()?));
    ensure!(
        !conversion.skips_damage || (is_log && has_engine()?.is_some()),
        "--skip-damaged is for the folder of a storage engine. `simurgh check-aof --fix` mends an append-only file"
    );
    if !is_log && !is_version_9 {
        return convert_to_log(source, target, conversion, out)?.tell_how_to_start(out);
    }
    let mut original = source.to_owned();
    let loaded = if is_log {
        let folder = AofFolder::find(source)?;
        let manifest = folder.manifest()?;
        if let Some(engine) = folder.engine(&manifest)? {
            ensure!(
                !is_version_9,
                "first convert the storage engine's data without --rdb-version, and then that file with it"
            );
            return from_engine(&folder, engine, target, conversion, out);
        }
        warn_if_outdated(&folder, &manifest, out)?;
        original =
            manifest.data_files().last().map_or_else(|| folder.manifest_path(), |last| folder.path.join(&last.name));
        core::run(load_log(settings, Arc::new(PlainDisk::new(&folder.path)), ".", &manifest))?
    } else {
        load_file(source, settings)?
    };
    let held = loaded.with_context(|| cannot("load", source))?;
    conversion.judge(&held.verdict, &held.warnings, out)?;
    to_rdb(&held, target, file_mode_like(&original), is_version_9, out)
}

/// Loads a snapshot, or the single append-only file of an old server.
fn load_file(source: &Path, settings: ConfigValues) -> anyhow::Result<Result<OfflineData, RecoveryError>> {
    let disk = Arc::new(PlainDisk::new(parent_of(source)));
    if !is_single_log(source) {
        return Ok(core::run(load_snapshot(settings, disk, &name_of(source)))?);
    }
    ensure!(!name_of(source).ends_with(".incr.aof"), "{} is one part of a log. Name its folder", source.display());
    let mut manifest = Manifest::default();
    manifest.replace_base(ManifestFile::first_base(&name_of(source)), 0)?;
    Ok(core::run(load_log(settings, disk, ".", &manifest))?)
}

/// Makes a file the base of a new append-only file.
pub fn convert_to_log(
    source: &Path,
    target: &Path,
    conversion: &Conversion,
    out: &mut dyn Write,
) -> anyhow::Result<AofFolder> {
    match load_file(source, moving::replay_settings(&conversion.modules)?)? {
        Ok(held) => conversion.judge(&held.verdict, &held.warnings, out)?,
        Err(RecoveryError::Databases { databases, .. }) => {
            writeln!(out, "warning: it needs more than {databases} databases, so only its structure was checked")?;
        }
        Err(error) => bail!("{} is not a good RDB file: {error}", source.display()),
    }
    let mut manifest = Manifest::default();
    manifest.replace_base(manifest.next_base(DEFAULT_PREFIX, BaseFormat::Rdb), 0)?;
    manifest.push_increment(manifest.next_increment(DEFAULT_PREFIX, None))?;
    let private = PrivateFolder::create(target)?;
    let mut start = Vec::new();
    Sealer::new(0, random::entropy_u64()).write_start(&mut start);
    for file in manifest.data_files() {
        let path = target.join(&file.name);
        if Some(file) == manifest.base() {
            std::fs::copy(source, &path).with_context(|| cannot("write", &path))?;
            File::open(&path)?.sync_all()?;
        } else {
            write_durably(&path, &start)?;
            narrow_like(&path, source)?;
        }
    }
    let folder = AofFolder { path: target.to_owned(), prefix: DEFAULT_PREFIX.to_owned() };
    // A snapshot loads whatever bytes follow it; in a base they must be records.
    if check_files(&folder, &manifest, Repair::No, &mut std::io::sink())?.0 != Condition::Good {
        std::fs::remove_dir_all(target)?;
        bail!("{} has other bytes after its RDB part. Examine it with `simurgh check-aof`", source.display());
    }
    folder.install(&manifest)?;
    private.open_like(None)?;
    Ok(folder)
}

fn to_rdb(held: &OfflineData, target: &Path, mode: u32, is_version_9: bool, out: &mut dyn Write) -> anyhow::Result<()> {
    ensure!(
        !is_version_9 || held.libraries.is_empty(),
        "RDB version 9 cannot hold functions. Run FUNCTION FLUSH first"
    );
    create_rdb(target, mode, out, |file, _| {
        write_rdb(held, file, is_version_9).with_context(|| cannot("write", target))
    })
}

/// Writes the keys piece by piece, since they may not fit into memory.
fn from_engine(
    folder: &AofFolder,
    engine: EngineKind,
    target: &Path,
    conversion: &Conversion,
    out: &mut dyn Write,
) -> anyhow::Result<()> {
    let on_damage = if conversion.skips_damage { OnDamage::Skip } else { OnDamage::Fail };
    let settings = moving::replay_settings(&conversion.modules)?;
    create_rdb(target, file_mode_like(&folder.manifest_path()), out, |mut file, out| {
        let (disk, engine) = (Arc::new(PlainDisk::new(&folder.path)), (engine, opener(&folder.path)));
        let mut has_write_failed = false;
        let write = |piece: &[u8]| file.write_all(piece).inspect_err(|_| has_write_failed = true);
        let exported = core::run(export_engine(settings, disk, &folder.prefix, engine, on_damage, write))?
            .with_context(|| if has_write_failed { cannot("write", target) } else { cannot("load", &folder.path) })?;
        file.sync_all().with_context(|| cannot("write", target))?;
        conversion.judge(&exported.verdict, &exported.warnings, out)?;
        tell_losses(&exported, out)?;
        Ok(usize::try_from(exported.keys)?)
    })
}

/// `write` returns the number of keys. A file that it does not finish is deleted.
fn create_rdb(
    target: &Path,
    mode: u32,
    out: &mut dyn Write,
    write: impl FnOnce(File, &mut dyn Write) -> anyhow::Result<usize>,
) -> anyhow::Result<()> {
    let file = File::options()
        .write(true)
        .create_new(true)
        .mode(mode)
        .open(target)
        .with_context(|| cannot("create", target))?;
    let keys = write(file, out).inspect_err(|_| drop(std::fs::remove_file(target)))?;
    writeln!(out, "{keys} keys written to {}", target.display())?;
    let (dir, name) = (shell_word(&parent_of(target).to_string_lossy()), shell_word(&name_of(target)));
    Ok(writeln!(out, "To start a server on it: simurgh --dir {dir} --appendonly no --dbfilename {name}")?)
}

/// Writes all shards into a file; how many keys that was.
fn write_rdb(held: &OfflineData, file: File, is_version_9: bool) -> anyhow::Result<usize> {
    let shards = held.shards.as_slice();
    let mut version = simurgh_storage::rdb::VERSION_WRITTEN;
    let databases = shards.first().map_or(0, Shard::databases);
    for shard in shards {
        for database in 0..databases {
            shard
                .database(database)
                .for_each(|entry| version = version.max(version_of(kind_of(entry.expand().view()))));
        }
    }
    let origin = RdbOrigin {
        version: ADVERTISED,
        created_s: u64::try_from(time::wall_ms() / 1000).unwrap_or(0),
        used_memory_bytes: shards.iter().map(Shard::bytes).sum::<usize>() as u64,
        is_aof_base: false,
        replicated: None,
    };
    let mut file = BufWriter::with_capacity(PIECE_BYTES, file);
    let mut bytes = Vec::new();
    let mut writer = RdbWriter::begin_as(&mut bytes, &origin, if is_version_9 { 9 } else { version });
    let mut catalog = Vec::new();
    held.catalog.iter().for_each(|words| encode_command(&mut catalog, words.iter().map(Vec::as_slice)));
    writer.catalog(&mut bytes, &catalog);
    for source in &held.libraries {
        writer.library(&mut bytes, source);
    }
    let mut all = 0;
    for database in 0..databases {
        let keys: usize = shards.iter().map(|shard| shard.database(database).len()).sum();
        if keys == 0 {
            continue;
        }
        all += keys;
        let expires: usize = shards.iter().map(|shard| shard.database(database).expiring()).sum();
        writer.database(&mut bytes, u32::try_from(database)?, keys as u64, expires as u64);
        for shard in shards {
            let mut failed = Ok(());
            shard.database(database).for_each(|stored| {
                let plain = stored.expand();
                let entry = plain.view();
                if !is_version_9 {
                    writer.key(&mut bytes, entry, Access::Unknown);
                } else if !writer.key_of_version_9(&mut bytes, entry) {
                    let key = entry.key().escape_ascii();
                    failed = Err(anyhow!(
                        "RDB version 9 cannot hold '{key}'. Delete it if it is an array, run HPERSIST on its expiring fields, \
                         or claim the entries that XNACK released"
                    ));
                }
                if bytes.len() >= PIECE_BYTES && failed.is_ok() {
                    failed = file.write_all(&bytes).map_err(Into::into);
                    bytes.clear();
                }
            });
            failed?;
        }
    }
    writer.end(&mut bytes);
    file.write_all(&bytes)?;
    file.into_inner()?.sync_all()?;
    Ok(all)
}
