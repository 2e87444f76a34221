//! The server's end of a request for an upgrade. It arrives through a [socket in the data folder](simurgh_tools::meeting).

use super::{PROTOCOL, SOCKET_NAME};
use anyhow::{Context as _, ensure};
use simurgh_kernel::channel::ProcessChannel;
use simurgh_kernel::{program, time};
use simurgh_tools::meeting::next_tool;
use std::fs::File;
use std::path::Path;
use std::time::Duration;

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
        Self(next_tool(folder, SOCKET_NAME).await)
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
