//! The migrations of a group, as CLUSTER GETSLOTMIGRATIONS lists them.

use super::replies::{number_of, parse_slots};
use crate::remote::{RemoteServer, text_of};
use crate::reply_fields::{field, items_of};
use anyhow::{Context as _, Result};
use simurgh_protocol::SlotSet;
use simurgh_protocol::resp::decode::Value;

#[derive(Debug, Clone)]
pub struct ListedMigration {
    pub name: String,
    /// Whether the group that was asked is the source.
    pub is_export: bool,
    pub slots: SlotSet,
    pub target_id: String,
    pub state: String,
    pub message: String,
    pub keys_total: u64,
    pub keys_sent: u64,
    pub bytes_sent: u64,
}

impl ListedMigration {
    /// The newest comes first.
    pub async fn all_of(server: &mut RemoteServer) -> Result<Vec<Self>> {
        let reply = server.ask(&["CLUSTER", "GETSLOTMIGRATIONS"]).await?;
        let all: Option<_> = items_of(&reply).iter().map(Self::parse).collect();
        all.with_context(|| format!("cannot read the reply of {} to CLUSTER GETSLOTMIGRATIONS", server.url.address))
    }

    fn parse(entry: &Value) -> Option<Self> {
        let (text, number) = (|name| text_of(field(entry, name)), |name| number_of(field(entry, name)).unwrap_or(0));
        Some(Self {
            name: text("name"),
            is_export: text("operation") == "EXPORT",
            slots: parse_slots(&text("slot_ranges"))?,
            target_id: text("target_node"),
            state: text("state"),
            message: text("message"),
            keys_total: number("keys_total"),
            keys_sent: number("keys_sent"),
            bytes_sent: number("bytes_sent"),
        })
    }

    pub fn has_succeeded(&self) -> bool {
        self.state == "success"
    }

    pub fn is_running(&self) -> bool {
        !matches!(self.state.as_str(), "success" | "failed" | "cancelled")
    }
}
