//! Reads the files of certificates and keys. Only this file waits for the disk.
#![allow(clippy::disallowed_methods, reason = "this is the seam that the ban points to")]

use super::{IdentityFiles, TlsError, TlsSettings};
use pkcs8::der::zeroize::Zeroizing;
use ring::digest::{Context, SHA256};
use std::fmt::Display;
use std::fs;
use std::path::{Path, PathBuf};
use std::sync::mpsc;
use std::time::Duration;
use tokio::sync::{Semaphore, oneshot};

const FILE_BYTES_MAX: u64 = 16 << 20;

/// A thread that waits for a hanging file cannot be ended, so the number of such threads has a bound.
static READERS: Semaphore = Semaphore::const_new(8);

/// The bytes of a file.
pub(super) struct LoadedFile {
    pub path: PathBuf,
    pub bytes: Zeroizing<Vec<u8>>,
}

impl LoadedFile {
    fn read(path: &Path) -> Result<Self, TlsError> {
        let unreadable = |error| fault(path, format_args!("{error}; check the path and its permissions"));
        let metadata = fs::metadata(path).map_err(unreadable)?;
        if !metadata.is_file() || metadata.len() > FILE_BYTES_MAX {
            return Err(fault(path, "not a regular file of at most 16 MiB; name a PEM file"));
        }
        Ok(Self { path: path.to_owned(), bytes: Zeroizing::new(fs::read(path).map_err(unreadable)?) })
    }

    pub fn fault(&self, cause: impl Display) -> TlsError {
        fault(&self.path, cause)
    }
}

/// The contents of [`IdentityFiles`].
pub(super) struct LoadedIdentity {
    pub certificate: LoadedFile,
    pub key: LoadedFile,
    pub passphrase: Zeroizing<Vec<u8>>,
}

impl LoadedIdentity {
    pub fn read(files: &IdentityFiles) -> Result<Self, TlsError> {
        Ok(Self {
            certificate: LoadedFile::read(&files.certificate)?,
            key: LoadedFile::read(&files.key)?,
            passphrase: Zeroizing::new(files.passphrase.clone()),
        })
    }
}

/// The contents of all files of a context.
pub(super) struct TlsFiles {
    pub server: LoadedIdentity,
    pub client: Option<LoadedIdentity>,
    pub authorities: Vec<LoadedFile>,
}

impl TlsFiles {
    pub fn read(settings: &TlsSettings) -> Result<Self, TlsError> {
        Ok(Self {
            server: LoadedIdentity::read(&settings.server)?,
            client: settings.client.as_ref().map(LoadedIdentity::read).transpose()?,
            authorities: read_authorities(settings.authority_file.as_deref(), settings.authority_folder.as_deref())?,
        })
    }

    /// Reads on another thread, and blocks the caller for at most `patience`.
    pub fn read_within(settings: &TlsSettings, patience: Duration) -> Result<Self, TlsError> {
        let (settings, (answer, answered)) = (settings.clone(), mpsc::channel());
        start_reader(move || drop(answer.send(Self::read(&settings))))?;
        answered.recv_timeout(patience).map_err(|_| hanging())?
    }

    /// A digest that changes with the files. A key can only change together with its certificate.
    pub fn fingerprint(&self) -> Vec<u8> {
        let own = [&self.server].into_iter().chain(&self.client).map(|identity| &identity.certificate);
        let mut digest = Context::new(&SHA256);
        for file in own.chain(&self.authorities) {
            digest.update(&file.bytes.len().to_le_bytes());
            digest.update(&file.bytes);
        }
        digest.finish().as_ref().to_vec()
    }
}

/// Runs `work` on another thread, so that the caller's core goes on serving while a file hangs.
pub(super) async fn off_core<T: Send + 'static>(
    work: impl FnOnce() -> Result<T, TlsError> + Send + 'static,
) -> Result<T, TlsError> {
    let (answer, answered) = oneshot::channel();
    start_reader(move || drop(answer.send(work())))?;
    answered.await.map_err(|_| TlsError("the thread that reads the certificate files has failed".to_owned()))?
}

fn start_reader(work: impl FnOnce() + Send + 'static) -> Result<(), TlsError> {
    let place = READERS.try_acquire().map_err(|_| hanging())?;
    let started = std::thread::Builder::new().name("tls-files".to_owned()).spawn(move || {
        crate::os::affinity::unpin_thread();
        work();
        drop(place);
    });
    started.map(drop).map_err(|error| TlsError(format!("cannot start a thread to read the certificate files: {error}")))
}

fn hanging() -> TlsError {
    TlsError("reading the certificate files hangs; check the file system that holds them".to_owned())
}

fn fault(path: &Path, cause: impl Display) -> TlsError {
    TlsError(format!("{}: {cause}", path.display()))
}

pub(super) fn read_authorities(file: Option<&Path>, folder: Option<&Path>) -> Result<Vec<LoadedFile>, TlsError> {
    let in_folder = folder.map_or(Ok(Vec::new()), hashed_names)?;
    file.into_iter().chain(in_folder.iter().map(PathBuf::as_path)).map(LoadedFile::read).collect()
}

/// As in OpenSSL, only files named like `1a2b3c4d.0` count. Another certificate in the folder must not become an authority.
fn hashed_names(folder: &Path) -> Result<Vec<PathBuf>, TlsError> {
    let is_hashed = |name: &str| {
        let Some((hash, number)) = name.split_once('.') else { return false };
        hash.len() == 8 && u32::from_str_radix(hash, 16).is_ok() && number.parse::<u32>().is_ok()
    };
    let entries =
        fs::read_dir(folder).map_err(|error| fault(folder, format_args!("{error}; name a readable folder")))?;
    let hashed = entries.flatten().filter(|entry| entry.file_name().to_str().is_some_and(is_hashed));
    let mut paths: Vec<_> = hashed.map(|entry| entry.path()).filter(|path| path.exists()).collect();
    paths.sort();
    if paths.is_empty() {
        return Err(fault(folder, "no certificates under hashed names; run 'openssl rehash' on the folder"));
    }
    Ok(paths)
}
