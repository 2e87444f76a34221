//! Moves the keys that lie outside their group's slots to the owners.
//!
//! No client can change such keys, so a snapshot has them as they are. They are deleted only once their owners have committed them.

use super::participants::{FoundNode, Participants};
use crate::cluster::audit::shortage;
use crate::cluster::chart::{Chart, ChartGroup};
use crate::cluster::figures::counted;
use crate::group::access::GroupAccess;
use crate::import::job::SendMode;
use crate::import::layout::TargetLayout;
use crate::import::payload::ValueCodec;
use crate::import::sender::KeySender;
use crate::import::tally::Tally;
use crate::remote::RemoteInfo;
use crate::snapshot_reader::SnapshotReader;
use crate::together::together;
use anyhow::{Result, bail, ensure};
use simurgh_kernel::time;
use simurgh_protocol::{HashSlot, SlotSet};
use simurgh_storage::rdb::read::RawItem;
use std::io::Write;

pub async fn move_all(access: &GroupAccess, participants: &Participants, out: &mut dyn Write) -> Result<()> {
    let agreed = async || -> Result<Participants> {
        let now = participants.take_again(access).await?;
        let index = now.newest().inventory.map_index;
        ensure!(now.nodes.iter().all(|node| node.inventory.map_index == index), "their maps differ");
        Ok(now)
    };
    let now = access.wait_for("the nodes have not agreed", agreed).await?;
    for holder in now.nodes.iter().filter(|node| node.inventory.takes_writes && node.inventory.stray_keys > 0) {
        let chart = Chart::fetch(&access.at(&holder.address)).await?;
        let existing = copy(access, holder, &chart).await?;
        ensure!(Chart::fetch(&access.at(&holder.address)).await? == chart, "the cluster has changed meanwhile");
        let mut server = access.connect(&holder.address).await?;
        for slot in holder.inventory.stray_slots.iter() {
            server.ask(&["CLUSTER", "FLUSHSLOT", &slot.to_string()]).await?;
        }
        let keys = counted(holder.inventory.stray_keys, "key");
        writeln!(out, "{} has passed {keys} on. The owners had {existing} of them already.", holder.address)?;
    }
    Ok(())
}

/// Returns how many of the keys their owners had already.
async fn copy(access: &GroupAccess, holder: &FoundNode, chart: &Chart) -> Result<u64> {
    let slots: &SlotSet = &holder.inventory.stray_slots;
    let mut source = access.connect(&holder.address).await?;
    let info = source.info().await?;
    let key_bytes = info.number("used_memory_dataset") / holder.inventory.keys.max(1);
    let owners = || chart.owners().filter(|group| !group.slots.intersection(slots).is_empty());
    let bytes_for = |group: &ChartGroup| {
        key_bytes * holder.inventory.stray_keys / slots.len() as u64 * group.slots.intersection(slots).len() as u64
    };
    let before = together(owners().map(|group| check_room(access, group, &info, bytes_for(group)))).await?;
    let name = format!("the snapshot of {}", holder.address);
    let codec = ValueCodec::new();
    let mut tally = Tally::default();
    let mut sender = KeySender::new(access, TargetLayout::of_chart(chart.clone()), SendMode::Keep, &mut tally);
    let mut send = async |item: RawItem<'_>| {
        match item {
            RawItem::Key(key) if slots.contains(HashSlot::of_key(&key.key)) => {
                if let Some(value) = codec.prepare(&key, false, time::wall_ms())? {
                    sender.add(&key, value).await?;
                }
            }
            RawItem::Missing { key, .. } => bail!("{name} has a key of the unknown type {}", key.type_name),
            RawItem::Key(_) | RawItem::Other(_) => {}
        }
        Ok(())
    };
    let mut reader = SnapshotReader::new(name.clone());
    source.fetch_snapshot(async |piece, is_last| reader.feed(piece, is_last, &mut send).await).await?;
    sender.finish().await?;
    // The originals are deleted next, so each owner must answer for its copies. Only a cache may have evicted some.
    for (group, before) in owners().zip(&before) {
        let now = group.primary.connect(access).await?.info().await?;
        ensure!(now.text("run_id") == before.text("run_id"), "{} has restarted meanwhile", group.primary.address);
        let evicted = now.growth_since(before, "evicted_keys");
        ensure!(
            evicted == 0 || before.text("maxmemory_policy").starts_with("allkeys"),
            "{} has evicted {} meanwhile, so {} keeps its keys. Raise that maxmemory",
            group.primary.address,
            counted(evicted, "key"),
            holder.address
        );
    }
    Ok(tally.existing)
}

/// Returns the primary's INFO.
async fn check_room(access: &GroupAccess, group: &ChartGroup, source: &RemoteInfo, bytes: u64) -> Result<RemoteInfo> {
    let info = group.primary.connect(access).await?.info().await?;
    let bytes = source.bytes_in(&info, bytes);
    if let Some(shortage) = shortage(&group.primary.address.to_string(), &info, bytes).filter(|it| !it.is_cache) {
        bail!("{}. Raise its maxmemory", shortage.text);
    }
    Ok(info)
}
