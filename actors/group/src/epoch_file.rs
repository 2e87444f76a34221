//! `cluster/epochs`: where the epochs before the present one have ended. With it, a node that has restarted can serve a member that
//! stands in one of them.
//!
//! ```text
//! <checksum> <id of the present epoch> <earlier id>:<its end> ...
//! ```
//!
//! None of this ever changes, so the file is true for any log in that epoch. It is not synced: its loss costs a full sync.

use simurgh_cluster::group::EpochStart;
use simurgh_kernel::disk::Sync;
use simurgh_kernel::sync::Notify;
use simurgh_log::{Ancestry, AofStage, StreamEvent};
use simurgh_node::Node;
use simurgh_storage::rdb::crc64::crc64;
use std::sync::Arc;

const PATH: &str = "cluster/epochs";
const BYTES_MAX: usize = 4096;

fn checksum(text: &str) -> String {
    format!("{:016x}", crc64(0, text.as_bytes()))
}

/// Writes the file whenever the log has `entered` another epoch.
pub(super) async fn keep_writing((node, entered): (Arc<Node>, Arc<Notify>)) {
    loop {
        entered.notified().await;
        write(&node).await;
    }
}

/// Writes the file if the log has entered an epoch just before a stop. The log is closed, and the group's threads have ended.
pub async fn save_epochs(node: &Node) {
    let has_log = node.store().log().status().is_in_group && node.store().log().status().stage == AofStage::On;
    if has_log && read(node).await.is_none() {
        write(node).await;
    }
}

async fn write(node: &Node) {
    let id = node.store().log().head().lineage.id;
    let Some(start) = EpochStart::parse(id.as_str()) else { return };
    let text = format!("{id}{}", node.store().log().ancestry_of(&id).up_to(start.offset));
    if let Ok(mut file) = node.store().disk().create(PATH).await {
        let _ = file.append(format!("{} {text}", checksum(&text)).into_bytes(), Sync::No).await;
    }
}

/// Tells the stream about the epoch in which the loaded log ends.
pub(super) async fn recall(node: &Node) {
    let text = read(node).await.unwrap_or_default();
    node.store().log().tell_stream(StreamEvent::AncestryRecalled(Ancestry::parse(&text)));
}

/// What follows the id, if that is the log's.
async fn read(node: &Node) -> Option<String> {
    let bytes = node.store().disk().read_range(PATH, 0, BYTES_MAX).await.ok()?;
    let (_, text) = std::str::from_utf8(&bytes).ok()?.split_once(' ').filter(|(sum, text)| *sum == checksum(text))?;
    text.strip_prefix(node.store().log().head().lineage.id.as_str()).map(str::to_owned)
}
