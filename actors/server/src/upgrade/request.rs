//! How a request for an upgrade reaches the server.
//!
//! The server listens nowhere for it. The tool creates a socket in the data folder, and the server connects to that. So a request
//! needs the right to write there, and the kernel must name root or the server's own user as the socket's creator.

use super::{PROTOCOL, SOCKET_NAME};
use anyhow::{Context as _, ensure};
use simurgh_kernel::channel::ProcessChannel;
use simurgh_kernel::{program, time};
use std::fs::{self, File};
use std::os::fd::AsRawFd;
use std::os::unix::fs::FileTypeExt;
use std::path::Path;
use std::time::Duration;

/// How often the server looks for the socket.
const LOOK: Duration = Duration::from_millis(250);
const TOOL_TIMEOUT: Duration = Duration::from_secs(5);

/// What the tool asks for.
pub struct UpgradeRequest {
    pub program: File,
    pub sum: String,
    pub probation: Duration,
    pub timeout: Duration,
}

/// The connection to the tool. An upgrade goes on without it.
pub struct ToolLink(ProcessChannel);

impl ToolLink {
    /// Waits for a tool.
    pub async fn next(folder: &Path) -> Self {
        let path = folder.join(SOCKET_NAME);
        loop {
            time::sleep(LOOK).await;
            if fs::symlink_metadata(&path).is_ok_and(|found| found.file_type().is_socket())
                && let Ok(channel) = connect(folder).await
            {
                return Self(channel);
            }
        }
    }

    pub async fn request(&mut self) -> anyhow::Result<UpgradeRequest> {
        self.tell(&["server", PROTOCOL]).await;
        let user = self.0.peer_user()?;
        ensure!(
            program::is_trusted_user(user),
            "user {user} may not upgrade this server; run the tool as the server's user or root"
        );
        let frame = time::timeout(TOOL_TIMEOUT, self.0.receive())
            .await
            .ok()
            .and_then(Result::ok)
            .context("the tool sent no request")?;
        ensure!(
            frame.text(0) == "upgrade" && frame.text(1) == PROTOCOL,
            "the request is unknown; use the tool of the running version"
        );
        let duration = |index| frame.text(index).parse::<u32>().map(|ms| Duration::from_millis(ms.into()));
        Ok(UpgradeRequest {
            sum: frame.text(2).into(),
            probation: duration(3)?,
            timeout: duration(4)?,
            program: frame.descriptor.context("the tool sent no binary")?.into(),
        })
    }

    async fn tell(&self, words: &[&str]) {
        let _ = time::timeout(TOOL_TIMEOUT, self.0.send(words, None)).await;
    }

    pub async fn progress(&self, text: &str) {
        tracing::info!("upgrade: {text}");
        self.tell(&["progress", text]).await;
    }

    pub async fn failed(&self, text: &str) {
        tracing::warn!("upgrade: {text}");
        self.tell(&["failed", text]).await;
    }

    /// `installed` is the binary that the service was started from.
    pub async fn upgraded(&self, text: &str, installed: &str) {
        tracing::info!("upgrade: {text}");
        self.tell(&["upgraded", text, installed]).await;
    }
}

#[expect(clippy::disallowed_methods, reason = "the socket is not part of the simulated disk")]
async fn connect(folder: &Path) -> std::io::Result<ProcessChannel> {
    // The folder's own path may be too long for a socket.
    let folder = File::open(folder)?;
    ProcessChannel::connect(Path::new(&format!("/proc/self/fd/{}/{SOCKET_NAME}", folder.as_raw_fd()))).await
}
