//! The command `simurgh upgrade`. It reads the binary once, and the server runs a sealed copy of exactly the verified bytes.
#![expect(clippy::disallowed_methods, reason = "a tool works on the real disk")]

use crate::argument_kinds::path;
use crate::meeting::{CONTACT_MIN, ToolSocket};
use anyhow::{Context as _, anyhow, bail, ensure};
use clap::ArgMatches;
use simurgh_kernel::channel::ProcessChannel;
use simurgh_kernel::{core, os, program};
use std::fs::{self, File};
use std::io::{Read, Write};
use std::os::fd::AsFd;
use std::path::{Path, PathBuf};
use std::time::Duration;

/// The version of the messages. It changes when an older server would misread them.
pub const PROTOCOL: &str = "1";
/// The socket on which the tool waits in the data folder until the server has connected.
pub const SOCKET_NAME: &str = "temp-upgrade.sock";

const FILE_BYTES_MAX: u64 = 2 << 30;

/// The arguments of the tool.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct UpgradeOrder {
    file: PathBuf,
    folder: PathBuf,
    sha256: Option<String>,
    signature: Option<PathBuf>,
    key: Option<PathBuf>,
    is_unverified: bool,
    probation: Duration,
    timeout: Duration,
}

impl UpgradeOrder {
    /// The order in the arguments of `upgrade`.
    pub fn from_matches(matches: &ArgMatches) -> Option<Self> {
        Some(Self {
            file: path(matches, "FILE")?,
            folder: path(matches, "dir")?,
            sha256: matches.get_one::<String>("sha256").map(|sum| sum.to_ascii_lowercase()),
            signature: path(matches, "signature"),
            key: path(matches, "key"),
            is_unverified: matches.get_flag("no-verify"),
            probation: *matches.get_one("probation")?,
            timeout: *matches.get_one("timeout")?,
        })
    }

    /// Returns whether the new binary serves.
    pub fn run(&self, out: &mut impl Write) -> anyhow::Result<bool> {
        os::require_linux("`simurgh upgrade`")
            .map_err(|error| anyhow!("{error}. Restart the server with the new binary"))?;
        let bytes = read(&self.file)?;
        let sum = self.verify(&bytes)?;
        let sealed = os::programs::seal(&bytes).context("cannot copy the binary into memory")?;
        writeln!(out, "{} has the SHA-256 sum {sum}", self.file.display())?;
        core::run(async {
            let mut server = self.meet_server().await?;
            let [probation, timeout] = [self.probation, self.timeout].map(|time| time.as_millis().to_string());
            // A server that refuses does not read the request, and its answer says why.
            let _ = server.send(&["upgrade", PROTOCOL, &sum, &probation, &timeout], Some(sealed.as_fd())).await;
            loop {
                let frame =
                    server.receive().await.context("the server has ended during the upgrade; its log has the cause")?;
                writeln!(out, "{}", frame.text(1).replace(char::is_control, " "))?;
                match &*frame.text(0) {
                    "upgraded" => return self.remind(Path::new(&*frame.text(2)), &bytes, out).map(|()| true),
                    "failed" => return Ok(false),
                    _ => {}
                }
            }
        })?
    }

    /// Returns the sum.
    fn verify(&self, bytes: &[u8]) -> anyhow::Result<String> {
        let is_verified = self.sha256.is_some() || self.key.is_some();
        ensure!(
            is_verified != self.is_unverified && self.signature.is_some() == self.key.is_some(),
            "choose how to verify the binary: --sha256, or --signature with --key, or else --no-verify"
        );
        let (sum, file) = (program::sha256_hex(bytes), self.file.display());
        if let Some(wanted) = &self.sha256 {
            ensure!(*wanted == sum, "{file} has the SHA-256 sum {sum}, not {wanted}. Fetch it again");
        }
        if let Some((signature, key)) = self.signature.as_ref().zip(self.key.as_ref()) {
            let is_signed = program::is_signed(bytes, &read(signature)?, &read(key)?)
                .with_context(|| format!("{} is not an Ed25519 public key in PEM format", key.display()))?;
            ensure!(
                is_signed,
                "{} is not a signature of {file} by {}. Fetch both again",
                signature.display(),
                key.display()
            );
        }
        Ok(sum)
    }

    async fn meet_server(&self) -> anyhow::Result<ProcessChannel> {
        let shown = self.folder.display();
        let socket = ToolSocket::bind(&self.folder, SOCKET_NAME, "upgrade").with_context(|| {
            format!("cannot create {shown}/{SOCKET_NAME}. Name the data folder with --dir, and run as the server's user or root")
        })?;
        if let Some((server, _greeting)) = socket.meet_server(self.timeout.max(CONTACT_MIN)).await? {
            return Ok(server);
        }
        bail!(
            "no server has answered in {shown}. Check that --dir names its data folder, that it has finished loading and any other \
             upgrade, and that it owns the folder or runs as this user. A version without `upgrade` needs a restart"
        )
    }

    fn remind(&self, installed: &Path, bytes: &[u8], out: &mut impl Write) -> anyhow::Result<()> {
        let has_length =
            fs::metadata(installed).is_ok_and(|found| found.is_file() && found.len() == bytes.len() as u64);
        if !has_length || read(installed).ok().as_deref() != Some(bytes) {
            writeln!(out, "The next start runs {installed:?}, which is another binary. Install {:?} there", self.file)?;
        }
        Ok(())
    }
}

fn read(path: &Path) -> anyhow::Result<Vec<u8>> {
    let mut bytes = Vec::new();
    let read = File::open(path).and_then(|file| file.take(FILE_BYTES_MAX).read_to_end(&mut bytes));
    let length = read.with_context(|| format!("cannot read {}", path.display()))?;
    ensure!((length as u64) < FILE_BYTES_MAX, "{} has 2 GiB or more; check its name", path.display());
    Ok(bytes)
}
