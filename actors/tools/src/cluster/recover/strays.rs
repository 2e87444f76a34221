//! Moves the keys that lie outside their group's slots to the owners.
//!
//! No client can change such keys, so a snapshot has them as they are. They are deleted only once their owners have committed them.

use super::census::{Census, FoundNode};
use crate::cluster::audit::shortage;
use crate::cluster::chart::{Chart, ChartGroup};
use crate::cluster::figures::counted;
use crate::cluster::receiver::Receiver;
use crate::cluster::snapshot_file::{BackupItem, take_items};
use crate::group::access::GroupAccess;
use crate::remote::RemoteInfo;
use crate::together::together;
use anyhow::{Context as _, Result, bail, ensure};
use simurgh_protocol::SlotSet;
use simurgh_storage::rdb::read::RdbReader;
use std::io::Write;

pub async fn move_all(access: &GroupAccess, census: &Census, out: &mut impl Write) -> Result<()> {
    let agreed = async || -> Result<Census> {
        let now = census.take_again(access).await?;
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
    let key_bytes = source.info().await?.number("used_memory_dataset") / holder.inventory.keys.max(1);
    let owners = chart.owners().filter(|group| !group.slots.intersection(slots).is_empty());
    let bytes_for = |group: &ChartGroup| {
        key_bytes * holder.inventory.stray_keys / slots.len() as u64 * group.slots.intersection(slots).len() as u64
    };
    let opened = together(owners.map(|group| open(access, group, bytes_for(group)))).await?;
    let (mut receivers, before): (Vec<_>, Vec<_>) = opened.into_iter().unzip();
    let (owners, name) = (Receiver::by_slot(&receivers), format!("the snapshot of {}", holder.address));
    let mut send = async |item: BackupItem<'_>| {
        let BackupItem::Key(slot, key) = item else { return Ok(()) };
        receivers[owners[slot.index()].with_context(|| format!("no group owns slot {slot}"))?].add(&key).await
    };
    let mut reader = RdbReader::new();
    let read = async |piece: &[u8]| {
        reader.feed(piece);
        take_items(&mut reader, &name, slots, &mut send).await
    };
    source.fetch_snapshot(read).await?;
    reader.finish();
    take_items(&mut reader, &name, slots, &mut send).await?;
    ensure!(reader.is_ended(), "{name} ends early");
    together(receivers.iter_mut().map(|receiver| receiver.finish(access.timeout))).await?;
    for (receiver, before) in receivers.iter_mut().zip(&before) {
        let evicted = receiver.server.info().await?.growth_since(before, "evicted_keys");
        ensure!(
            evicted == 0 || before.text("maxmemory_policy").starts_with("allkeys"),
            "{} has evicted {} meanwhile, so {} keeps its keys. Raise that maxmemory",
            receiver.group.primary.address,
            counted(evicted, "key"),
            holder.address
        );
    }
    Ok(receivers.iter().filter_map(|receiver| receiver.existing).sum())
}

async fn open(access: &GroupAccess, group: &ChartGroup, bytes: u64) -> Result<(Receiver, RemoteInfo)> {
    let mut server = group.primary.connect(access).await?;
    let info = server.info().await?;
    if let Some(shortage) = shortage(&group.primary.address.to_string(), &info, bytes).filter(|it| !it.is_cache) {
        bail!("{}. Raise its maxmemory", shortage.text);
    }
    if info.number("aof_enabled") == 1 {
        server.ask(&["CLIENT", "DURABILITY", "quorum"]).await?;
    }
    let mut receiver = Receiver::new(server, group.clone());
    receiver.existing = Some(0);
    Ok((receiver, info))
}
