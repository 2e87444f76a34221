//! What a node has, as CLUSTER INVENTORY tells it.

use super::replies::{number_of, parse_slots};
use crate::remote::{RemoteServer, text_of};
use crate::reply_fields::field;
use anyhow::{Context as _, Result};
use simurgh_protocol::SlotSet;
use simurgh_protocol::resp::decode::Value;

#[derive(Debug, Clone, Default)]
pub struct Inventory {
    pub name: String,
    /// As `group_state` in INFO.
    pub state: String,
    pub is_arbiter: bool,
    /// The ids in the last map that the node knows. They are empty if it knows none.
    pub cluster: String,
    pub group: String,
    pub map_index: u64,
    pub slots: SlotSet,
    pub bus_port: u64,
    /// It is its group's primary, and takes writes.
    pub takes_writes: bool,
    /// The epoch and the offset at which its data ends.
    pub data_end: (u64, u64),
    pub keys: u64,
    /// Keys in slots that its group neither owns nor moves.
    pub stray_keys: u64,
    pub stray_slots: SlotSet,
}

impl Inventory {
    pub async fn of(server: &mut RemoteServer) -> Result<Self> {
        let reply = server.ask(&["CLUSTER", "INVENTORY"]).await?;
        Self::parse(&reply)
            .with_context(|| format!("cannot read the reply of {} to CLUSTER INVENTORY", server.url.address))
    }

    /// `None` for an error, as for a user without the right to ask.
    pub fn parse(reply: &Value) -> Option<Self> {
        let (text, number) = (|name| text_of(field(reply, name)), |name| number_of(field(reply, name)));
        Some(Self {
            name: text("name"),
            state: text("state"),
            is_arbiter: text("role") == "arbiter",
            cluster: text("cluster"),
            group: text("group"),
            map_index: number("map_index")?,
            slots: parse_slots(&text("slots"))?,
            bus_port: number("bus_port")?,
            takes_writes: number("takes_writes")? == 1,
            data_end: (number("data_epoch")?, number("data_offset")?),
            keys: number("keys")?,
            stray_keys: number("stray_keys")?,
            stray_slots: parse_slots(&text("stray_slots"))?,
        })
    }

    pub fn hears_majority(&self) -> bool {
        matches!(self.state.as_str(), "ok" | "degraded" | "no-primary")
    }

    /// Whether its group serves, as far as this node knows.
    pub fn sees_primary(&self) -> bool {
        (self.takes_writes && self.state == "no-majority") || matches!(self.state.as_str(), "ok" | "degraded")
    }
}
