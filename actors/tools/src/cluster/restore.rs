//! `simurgh cluster restore`: checks a backup and an empty cluster, and sends each key to the owner of its slot.

mod receiver;

use super::figures::{counted, ranges_text, size_text};
use super::manifest::BackupManifest;
use super::progress::Progress;
use super::snapshot_file::{BackupContents, BackupItem, read_part};
use super::survey::{Survey, SurveyedGroup};
use super::together::together;
use crate::group::access::GroupAccess;
use anyhow::{Context as _, Result, anyhow, ensure};
use receiver::{PAYLOAD_FRAME_BYTES, Receiver};
use simurgh_protocol::HashSlot;
use simurgh_protocol::resp::decode::Value;
use simurgh_storage::rdb::functions;
use std::collections::BTreeMap;
use std::io::Write;
use std::path::Path;

const KEYS_BETWEEN_BARS: u64 = 4096;
const PARTIAL_ADVICE: &str =
    "The cluster may hold a part of the backup. Send FLUSHALL to each primary before you try again";

pub async fn restore(access: &GroupAccess, folder: &Path, out: &mut impl Write) -> Result<()> {
    let manifest = BackupManifest::read(folder)?;
    let (survey, mut receivers, contents) =
        prepare(access, folder, &manifest, out).await.context("nothing was restored")?;
    let libraries = distinct_libraries(&contents.libraries, out)?;
    let restored = async {
        // The values of a plug-in's types need their library.
        together(receivers.iter_mut().map(|receiver| load_libraries(receiver, &libraries))).await?;
        send_keys(folder, &manifest, contents.keys, &mut receivers, Progress::new(&mut *out)).await?;
        let lagging = together(receivers.iter_mut().map(|receiver| receiver.finish(access.timeout))).await?;
        for (group, _) in survey.groups.iter().zip(lagging).filter(|(_, is_lagging)| *is_lagging) {
            writeln!(out, "warning: a replica of {} does not have all keys yet.", group.name())?;
        }
        check_kept(&survey, &Survey::take_when_settled(access).await?)
    };
    restored.await.map_err(|error| anyhow!("{error:#}. {PARTIAL_ADVICE}"))?;
    let (keys, groups) = (counted(contents.keys, "key"), counted(survey.owners().count(), "group"));
    let libraries =
        if libraries.len() == 1 { "1 library".to_owned() } else { format!("{} libraries", libraries.len()) };
    Ok(writeln!(
        out,
        "Restored {keys} and {libraries} into {groups}. Keys whose time has passed since the backup are gone."
    )?)
}

/// Finds what would stop the restore halfway. Returns a receiver for each group.
async fn prepare(
    access: &GroupAccess,
    folder: &Path,
    manifest: &BackupManifest,
    out: &mut impl Write,
) -> Result<(Survey, Vec<Receiver>, BackupContents)> {
    check_target(&Survey::take(access).await?, manifest)?;
    writeln!(out, "Checking {}.", counted(manifest.0.len(), "snapshot"))?;
    let mut contents = BackupContents::default();
    for part in &manifest.0 {
        contents.add(folder, part).await?;
    }
    // Reading may have taken long.
    let survey = Survey::take_when_settled(access).await?;
    check_target(&survey, manifest)?;
    let receivers = together(survey.groups.iter().map(|group| open(group, &contents, access))).await?;
    Ok((survey, receivers, contents))
}

fn check_target(survey: &Survey, manifest: &BackupManifest) -> Result<()> {
    survey.check_at_rest()?;
    for part in &manifest.0 {
        let unowned = survey.chart.unowned().intersection(&part.slots);
        ensure!(unowned.is_empty(), "no group owns the slots {}. See CLUSTER ADDSLOTSRANGE", ranges_text(&unowned));
    }
    for group in &survey.groups {
        let keys = group.serving_info()?.keys();
        ensure!(keys == 0, "the cluster must be empty, and {} has {}", group.name(), counted(keys, "key"));
    }
    Ok(())
}

async fn open(group: &SurveyedGroup, contents: &BackupContents, access: &GroupAccess) -> Result<Receiver> {
    let (mut server, name) = (group.charted.primary.connect(access).await?, group.name());
    let database = contents.highest_database;
    if database > 0 && matches!(server.exchange(&["SELECT", &database.to_string()]).await?, Value::Error(_)) {
        let needed = u64::from(database) + 1;
        return Err(anyhow!("{name} refuses database {database}. Start the nodes with cluster-databases {needed}"));
    }
    let bytes = contents.largest_value_bytes + PAYLOAD_FRAME_BYTES;
    for setting in ["proto-max-bulk-len", "client-query-buffer-limit"] {
        let limit = server.setting(setting).await?.and_then(|limit| limit.parse::<usize>().ok());
        let size = size_text(bytes as u64);
        ensure!(
            limit.is_none_or(|limit| bytes <= limit),
            "the backup has a value of {size}. Raise {setting} on {name}"
        );
    }
    Ok(Receiver::new(server, group.charted.clone()))
}

/// One library for each name. Of those that differ between groups, the first is taken.
fn distinct_libraries<'a>(libraries: &'a [Vec<u8>], out: &mut impl Write) -> Result<Vec<&'a [u8]>> {
    let mut by_name = BTreeMap::new();
    for source in libraries {
        let header = source.split(|&byte| byte == b'\n').next().unwrap_or_default();
        let name = header.split(u8::is_ascii_whitespace).find_map(|word| word.strip_prefix(b"name=")).unwrap_or(header);
        if *by_name.entry(name).or_insert(source) != source {
            let name = name.escape_ascii();
            writeln!(
                out,
                "warning: the groups had different versions of the library {name}. All get that of the first."
            )?;
        }
    }
    Ok(by_name.into_values().map(Vec::as_slice).collect())
}

async fn load_libraries(receiver: &mut Receiver, libraries: &[&[u8]]) -> Result<()> {
    if !libraries.is_empty() {
        let payload = functions::dump(libraries.iter().copied());
        receiver.server.ask(&[&b"FUNCTION"[..], b"RESTORE", &payload, b"REPLACE"]).await?;
    }
    Ok(())
}

async fn send_keys(
    folder: &Path,
    manifest: &BackupManifest,
    total: u64,
    receivers: &mut [Receiver],
    mut progress: Progress<'_, impl Write>,
) -> Result<()> {
    let owner = |slot| receivers.iter().position(|receiver| receiver.group.slots.contains(slot));
    let (owners, mut sent): (Vec<Option<usize>>, u64) = (HashSlot::all().map(owner).collect(), 0);
    for part in &manifest.0 {
        let send = async |item: BackupItem<'_>| {
            let BackupItem::Key(slot, key) = item else { return Ok(()) };
            if sent % KEYS_BETWEEN_BARS == 0 {
                progress.show(sent as f64 / total as f64, &format!("{sent} of {total} keys"));
            }
            sent += 1;
            receivers[owners[slot.index()].with_context(|| format!("no group owns slot {slot}"))?].add(&key).await
        };
        read_part(folder, part, send).await?;
        progress.log(&format!("{}: {sent} of {total} keys are sent.", part.file));
    }
    Ok(())
}

/// A failover or an eviction loses keys without an error reply.
fn check_kept(before: &Survey, after: &Survey) -> Result<()> {
    for group in before.owners() {
        let (name, old) = (group.name(), group.serving_info()?);
        let now = after.groups.iter().find(|now| now.charted.primary.id == group.charted.primary.id);
        let new = now.with_context(|| format!("{name} is no longer a primary"))?.serving_info()?;
        ensure!(new.text("run_id") == old.text("run_id"), "{name} has restarted meanwhile");
        let evicted = new.growth_since(old, "evicted_keys");
        ensure!(evicted == 0, "{name} has evicted {}, because its maxmemory is too small", counted(evicted, "key"));
    }
    Ok(())
}
