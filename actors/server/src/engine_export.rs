//! Sends the records of a running server's storage engine to `simurgh backup`, because only one process can open an engine.
//!
//! ```text
//! server PROTOCOL ENGINE      the greeting. The server has taken a view before it
//! records KEY VALUE ...       any number of times, in the order of the keys
//! end | failed TEXT
//! ```

use anyhow::{Context as _, ensure};
use simurgh_engines::{KeyRange, View};
use simurgh_kernel::channel::ProcessChannel;
use simurgh_kernel::{blocking, program, time};
use simurgh_system::Node;
use simurgh_tools::copy_engine::{PROTOCOL, SOCKET_NAME};
use simurgh_tools::meeting::next_tool;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

const FRAME_BYTES: usize = 1 << 20;
/// A tool that stands still would keep the view's files on the disk, and every later backup waiting.
const FRAME_TIME_MAX: Duration = Duration::from_secs(300);

/// Serves one tool after the other, and never returns. `engine` is the name of the node's engine, if it has one.
pub async fn serve_backups(folder: &Path, engine: Option<&str>, node: &Node) {
    let Some((engine, tier)) = engine.zip(node.store().tier()) else { return std::future::pending().await };
    loop {
        let tool = next_tool(folder, SOCKET_NAME).await;
        if let Err(error) = send_all(&tool, engine, tier.view()).await {
            tracing::info!("backup: not completed: {error:#}");
            let _ = time::timeout(Duration::from_secs(1), tool.send(&["failed", &format!("{error:#}")], None)).await;
        }
    }
}

async fn send_all(tool: &ProcessChannel, engine: &str, view: Arc<dyn View>) -> anyhow::Result<()> {
    tool.send(&["server", PROTOCOL, engine], None).await?;
    let user = tool.peer_user()?;
    ensure!(program::is_trusted_user(user), "user {user} may not copy the data; run as the server's user or root");
    let mut rest = Some(KeyRange::all());
    while let Some(range) = rest {
        let view = view.clone();
        let found = blocking::run(move || view.scan(&range, FRAME_BYTES)).await?;
        let mut words: Vec<&[u8]> = vec![b"records"];
        words.extend(found.records.iter().flat_map(|record| [&record.key[..], &record.value[..]]));
        send_in_time(tool, &words).await?;
        rest = found.rest;
    }
    tracing::info!("backup: all records of the storage engine are sent");
    send_in_time(tool, &[b"end"]).await
}

async fn send_in_time(tool: &ProcessChannel, words: &[&[u8]]) -> anyhow::Result<()> {
    let sent = time::timeout(FRAME_TIME_MAX, tool.send(words, None)).await.ok();
    Ok(sent.with_context(|| format!("the tool has taken nothing for {FRAME_TIME_MAX:?}"))??)
}
