//! The folder of an append-only file, found from whatever an operator names: the data folder, the folder itself, or its manifest.
#![expect(clippy::disallowed_methods, reason = "tools work on files, outside the node")]

use anyhow::{Context as _, bail};
use simurgh_engines::EngineKind;
use simurgh_storage::aof::manifest::{Manifest, manifest_name, temporary_name};
use simurgh_storage::cold::EngineMarker;
use simurgh_store::persistence::offline::RecoveryError;
use std::fs::File;
use std::io::{self, Read, Write};
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};

/// The default of `appenddirname`.
pub const DEFAULT_FOLDER: &str = "appendonlydir";
/// The default of `appendfilename`.
pub const DEFAULT_PREFIX: &str = "appendonly.aof";
/// The help of an argument that [`AofFolder::find`] reads.
pub const FOLDER_HELP: &str = "The data folder (dir), its appendonlydir, or the manifest in that";
/// Bytes that are read or written at once.
pub const PIECE_BYTES: usize = 1 << 20;

/// Where a manifest and its files lie.
pub struct AofFolder {
    pub path: PathBuf,
    /// `appendfilename`.
    pub prefix: String,
}

impl AofFolder {
    /// Finds the one manifest that `named` means.
    pub fn find(named: &Path) -> anyhow::Result<Self> {
        if named.is_file()
            && let Some(prefix) = name_of(named).strip_suffix(".manifest")
        {
            return Ok(Self { path: parent_of(named).to_owned(), prefix: prefix.to_owned() });
        }
        let mut found = Self::all_in(&inner(named))?;
        let shown = named.display();
        match found.len() {
            1 => Ok(found.remove(0)),
            0 => bail!(
                "{shown} holds no manifest of an append-only file. If appenddirname was changed, name that folder. If the \
                 manifest was lost, run `simurgh rebuild-manifest {shown}`. With appendonly no, the data is in dump.rdb"
            ),
            count => bail!("{shown} holds {count} manifests. Name the one to use"),
        }
    }

    /// One for each manifest in a folder.
    pub fn all_in(path: &Path) -> anyhow::Result<Vec<Self>> {
        let names = names_in(path)?;
        let prefixes = names.iter().filter_map(|name| name.strip_suffix(".manifest"));
        Ok(prefixes.map(|prefix| Self { path: path.to_owned(), prefix: prefix.to_owned() }).collect())
    }

    pub fn manifest_path(&self) -> PathBuf {
        self.path.join(manifest_name(&self.prefix))
    }

    pub fn manifest(&self) -> anyhow::Result<Manifest> {
        let path = self.manifest_path();
        let text = std::fs::read(&path).with_context(|| cannot("read", &path))?;
        Ok(Manifest::parse(&text)
            .map_err(|error| RecoveryError::Manifest { path: path.display().to_string(), error })?)
    }

    /// The storage engine that has the data, if the manifest's base stands for one.
    pub fn engine(&self, manifest: &Manifest) -> anyhow::Result<Option<EngineKind>> {
        let Some(base) = manifest.base().filter(|base| base.is_engine()) else { return Ok(None) };
        let path = self.path.join(&base.name);
        let bytes = std::fs::read(&path).with_context(|| cannot("read", &path))?;
        let marker = EngineMarker::parse(&bytes).with_context(|| format!("{} is damaged", path.display()))?;
        Ok(Some(marker.engine.parse()?))
    }

    /// Replaces the manifest in one step.
    pub fn install(&self, manifest: &Manifest) -> anyhow::Result<()> {
        let temporary = self.path.join(temporary_name(&manifest_name(&self.prefix)));
        replace_file(&self.manifest_path(), &temporary, &manifest.format())
    }

    /// The server's `dir`. If this folder is a link to another disk, that is where the link lies.
    pub fn data_folder(&self) -> PathBuf {
        let without_slash: PathBuf = self.path.components().collect();
        if without_slash.is_symlink() { parent_of(&without_slash).to_owned() } else { self.path.join("..") }
    }

    /// Keeps servers off the folder while a tool changes it, by the lock that a server takes on its data folder.
    pub fn lock(&self) -> anyhow::Result<Option<File>> {
        let Ok(held) = File::open(self.data_folder()) else { return Ok(None) };
        if let Err(std::fs::TryLockError::WouldBlock) = held.try_lock() {
            bail!("a server is running on the folder that holds {}. Stop it first", self.path.display());
        }
        Ok(Some(held))
    }

    /// Prints the command that starts a server on this folder.
    pub fn tell_how_to_start(&self, out: &mut dyn Write) -> anyhow::Result<()> {
        let path = self.path.canonicalize()?;
        let dir = shell_word(&parent_of(&path).to_string_lossy());
        write!(out, "To start a server on it: simurgh --dir {dir} --appendonly yes")?;
        if name_of(&path) != DEFAULT_FOLDER {
            write!(out, " --appenddirname {}", shell_word(&name_of(&path)))?;
        }
        self.tell_file_options(out)
    }

    /// Prints the commands that restore `backup`, which holds this folder. A server that starts on the backup itself would change it.
    pub fn tell_how_to_seed(&self, backup: &Path, out: &mut dyn Write) -> anyhow::Result<()> {
        let backup = shell_word(&backup.to_string_lossy());
        write!(out, "To restore it: simurgh seed {backup} DATA_FOLDER && simurgh --dir DATA_FOLDER --appendonly yes")?;
        self.tell_file_options(out)
    }

    /// Ends a server's command line with the options that these files need.
    fn tell_file_options(&self, out: &mut dyn Write) -> anyhow::Result<()> {
        if self.prefix != DEFAULT_PREFIX {
            write!(out, " --appendfilename {}", shell_word(&self.prefix))?;
        }
        if let Ok(Some(engine)) = self.manifest().and_then(|manifest| self.engine(&manifest)) {
            write!(out, " --storage-engine {engine}")?;
        }
        Ok(writeln!(out)?)
    }
}

/// A folder that is deleted with its contents when this is dropped.
pub struct ScratchFolder(pub PathBuf);

impl Drop for ScratchFolder {
    fn drop(&mut self) {
        let _ = std::fs::remove_dir_all(&self.0);
    }
}

/// Replaces a file in one step, by way of `temporary`.
pub fn replace_file(path: &Path, temporary: &Path, bytes: &[u8]) -> anyhow::Result<()> {
    write_durably(temporary, bytes)?;
    // Root may mend a service's folder, and the service must still read it. Nobody else can give a file away.
    if let Ok(old) = path.metadata() {
        let _ = std::os::unix::fs::chown(temporary, Some(old.uid()), Some(old.gid()));
        let _ = std::fs::set_permissions(temporary, old.permissions());
    }
    let installed = std::fs::rename(temporary, path).and_then(|()| File::open(parent_of(path))?.sync_all());
    installed.with_context(|| cannot("write", path))
}

/// The folder of the append-only file in a data folder; any other folder itself.
pub fn inner(named: &Path) -> PathBuf {
    Some(named.join(DEFAULT_FOLDER)).filter(|inner| inner.is_dir()).unwrap_or_else(|| named.to_owned())
}

/// The names in a folder, without temporary files.
pub fn names_in(folder: &Path) -> anyhow::Result<Vec<String>> {
    let mut names = Vec::new();
    for entry in std::fs::read_dir(folder).with_context(|| cannot("read the folder", folder))? {
        names.push(entry?.file_name().to_string_lossy().into_owned());
    }
    names.retain(|name| !name.starts_with("temp-"));
    Ok(names)
}

pub fn parent_of(path: &Path) -> &Path {
    path.parent().filter(|parent| !parent.as_os_str().is_empty()).unwrap_or(Path::new("."))
}

pub fn name_of(path: &Path) -> String {
    path.file_name().unwrap_or_default().to_string_lossy().into_owned()
}

/// The first of `PATH.LABEL-1`, `PATH.LABEL-2`, ... that does not exist.
pub fn free_path(path: &Path, label: &str) -> PathBuf {
    let mut numbered = (1..=u64::MAX).map(|number| path.with_added_extension(format!("{label}-{number}")));
    numbered.find(|path| !path.exists()).expect("a folder has fewer names than there are numbers")
}

/// The front of an error about a file.
pub fn cannot(verb: &str, path: &Path) -> String {
    format!("cannot {verb} {}", path.display())
}

/// The first bytes of a file, up to `bytes_max`.
pub fn read_front(path: &Path, bytes_max: u64) -> anyhow::Result<Vec<u8>> {
    let mut front = Vec::new();
    let read = File::open(path).and_then(|file| file.take(bytes_max).read_to_end(&mut front));
    read.map(|_| front).with_context(|| cannot("read", path))
}

/// Passes a whole file to `take`, piece by piece.
pub fn read_pieces(path: &Path, mut take: impl FnMut(&[u8])) -> anyhow::Result<()> {
    let mut file = File::open(path).with_context(|| cannot("read", path))?;
    let mut piece = vec![0; PIECE_BYTES];
    while let count @ 1.. = file.read(&mut piece).with_context(|| cannot("read", path))? {
        take(&piece[..count]);
    }
    Ok(())
}

/// Copies a file of a running server into a new one, as far as it reaches now.
/// A busy server may write faster than this reads.
pub fn copy_growing(file: File, copy: &Path) -> io::Result<()> {
    let length = file.metadata()?.len();
    io::copy(&mut file.take(length), &mut File::create_new(copy)?).map(drop)
}

/// Writes a file and syncs it.
pub fn write_durably(path: &Path, bytes: &[u8]) -> anyhow::Result<()> {
    let written = File::create(path).and_then(|mut file| file.write_all(bytes).and_then(|()| file.sync_all()));
    written.with_context(|| cannot("write", path))
}

/// A word as a shell takes it.
pub fn shell_word(word: &str) -> String {
    let is_plain = word.chars().all(|letter| letter.is_alphanumeric() || "/._-".contains(letter));
    if is_plain { word.to_owned() } else { format!("'{}'", word.replace('\'', r"'\''")) }
}
