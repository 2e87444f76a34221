//! The command `simurgh upgrade`. It reads the binary once, and the server runs a sealed copy of exactly the verified bytes.

use crate::argument_kinds::{option, path, path_argument, path_option, required_path, seconds, switch, text};
use crate::folder::read_front;
use crate::meeting::{CONTACT_MIN, ToolSocket};
use anyhow::{Context as _, anyhow, bail, ensure};
use clap::{Arg, ArgMatches};
use simurgh_kernel::channel::ProcessChannel;
use simurgh_kernel::{core, os, program};
use std::fs;
use std::io::Write;
use std::os::fd::AsFd;
use std::path::Path;
use std::time::Duration;

/// The version of the messages. It changes when an older server would misread them.
pub const PROTOCOL: &str = "1";
/// The socket on which the tool waits in the data folder until the server has connected.
pub const SOCKET_NAME: &str = "temp-upgrade.sock";

const FILE_BYTES_MAX: u64 = 2 << 30;

pub fn arguments() -> Vec<Arg> {
    vec![
        path_argument("FILE", "The new binary"),
        path_option("dir", "FOLDER", "The server's data folder").default_value("."),
        option("sha256", "SUM", "Check the binary's sum"),
        path_option("signature", "FILE", "Check an Ed25519 signature of the binary"),
        path_option("key", "FILE", "The public key for that, in PEM format"),
        switch("no-verify", "Take the binary without either check"),
        option("probation", "SECONDS", "How long the old process stays ready to serve again")
            .value_parser(|text: &str| seconds(text, 0.0))
            .default_value("10"),
        option("timeout", "SECONDS", "How long the new process may be silent or unhealthy")
            .value_parser(|text: &str| seconds(text, 0.1))
            .default_value("5"),
    ]
}

/// Returns whether the new binary serves.
pub fn run(matches: &ArgMatches, out: &mut dyn Write) -> anyhow::Result<bool> {
    os::require_linux("`simurgh upgrade`")
        .map_err(|error| anyhow!("{error}. Restart the server with the new binary"))?;
    let file = required_path(matches, "FILE");
    let duration = |name| *matches.get_one::<Duration>(name).expect("it has a default");
    let bytes = read(&file)?;
    let sum = verify(matches, &file, &bytes)?;
    let sealed = os::programs::seal(&bytes).context("cannot copy the binary into memory")?;
    writeln!(out, "{} has the SHA-256 sum {sum}", file.display())?;
    core::run(async {
        let mut server = meet_server(&required_path(matches, "dir"), duration("timeout")).await?;
        let [probation, timeout] = ["probation", "timeout"].map(|name| duration(name).as_millis().to_string());
        // A server that refuses does not read the request, and its answer says why.
        let _ = server.send(&["upgrade", PROTOCOL, &sum, &probation, &timeout], Some(sealed.as_fd())).await;
        loop {
            let frame =
                server.receive().await.context("the server has ended during the upgrade; its log has the cause")?;
            writeln!(out, "{}", frame.text(1).replace(char::is_control, " "))?;
            match &*frame.text(0) {
                "upgraded" => return remind(&file, Path::new(&*frame.text(2)), &bytes, out).map(|()| true),
                "failed" => return Ok(false),
                _ => {}
            }
        }
    })?
}

/// Returns the sum.
fn verify(matches: &ArgMatches, file: &Path, bytes: &[u8]) -> anyhow::Result<String> {
    let sha256 = text(matches, "sha256").map(str::to_ascii_lowercase);
    let signature = path(matches, "signature");
    let key = path(matches, "key");
    let is_verified = sha256.is_some() || key.is_some();
    ensure!(
        is_verified != matches.get_flag("no-verify") && signature.is_some() == key.is_some(),
        "choose how to verify the binary: --sha256, or --signature with --key, or else --no-verify"
    );
    let sum = program::sha256_hex(bytes);
    let file = file.display();
    if let Some(wanted) = &sha256 {
        ensure!(*wanted == sum, "{file} has the SHA-256 sum {sum}, not {wanted}. Fetch it again");
    }
    if let Some((signature, key)) = signature.as_ref().zip(key.as_ref()) {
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

async fn meet_server(folder: &Path, timeout: Duration) -> anyhow::Result<ProcessChannel> {
    let shown = folder.display();
    let socket = ToolSocket::bind(folder, SOCKET_NAME, "upgrade").with_context(|| {
        format!(
            "cannot create {shown}/{SOCKET_NAME}. Name the data folder with --dir, and run as the server's user or root"
        )
    })?;
    if let Some((server, _greeting)) = socket.meet_server(timeout.max(CONTACT_MIN)).await? {
        return Ok(server);
    }
    bail!(
        "no server has answered in {shown}. Check that --dir names its data folder, that it has finished loading and any other \
             upgrade, and that it owns the folder or runs as this user. A version without `upgrade` needs a restart"
    )
}

fn remind(file: &Path, installed: &Path, bytes: &[u8], out: &mut dyn Write) -> anyhow::Result<()> {
    let has_length = fs::metadata(installed).is_ok_and(|found| found.is_file() && found.len() == bytes.len() as u64);
    if !has_length || read(installed).ok().as_deref() != Some(bytes) {
        writeln!(out, "The next start runs {installed:?}, which is another binary. Install {:?} there", file)?;
    }
    Ok(())
}

fn read(path: &Path) -> anyhow::Result<Vec<u8>> {
    let bytes = read_front(path, FILE_BYTES_MAX)?;
    ensure!((bytes.len() as u64) < FILE_BYTES_MAX, "{} has 2 GiB or more; check its name", path.display());
    Ok(bytes)
}
