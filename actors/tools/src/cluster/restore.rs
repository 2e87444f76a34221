//! `simurgh cluster restore`: checks a backup and a cluster, and sends each key to the owner of its slot.

use super::audit::Audit;
use super::figures::{counted, ranges_text};
use super::manifest::BackupManifest;
use super::progress::Progress;
use super::receiver::{PAYLOAD_FRAME_BYTES, Receiver, check_request_size};
use super::snapshot_file::{BackupContents, BackupItem, read_part};
use super::survey::{Survey, SurveyedGroup};
use crate::group::access::GroupAccess;
use crate::indexes::{IndexPlan, check_right, counted_indexes, index_names};
use crate::together::together;
use anyhow::{Context as _, Result, anyhow, bail, ensure};
use simurgh_protocol::SlotSet;
use simurgh_protocol::resp::decode::Value;
use simurgh_storage::rdb::functions;
use std::collections::{BTreeMap, BTreeSet};
use std::io::Write;
use std::path::Path;

const KEYS_BETWEEN_BARS: u64 = 4096;
const PARTIAL_ADVICE: &str =
    "The cluster may hold a part of the backup. Send FLUSHALL to each primary before you try again";
const REFILL_ADVICE: &str = "The slots may hold a part of the backup. Run the command again for the rest";

/// What is restored.
pub enum Selection<'a> {
    /// Everything, into an empty cluster.
    All,
    /// These slots, into a cluster that may be in use.
    Slots(SlotSet),
    /// The same for the slots of this node's group.
    Group(&'a str),
}

impl Selection<'_> {
    fn is_refill(&self) -> bool {
        !matches!(self, Self::All)
    }

    /// The manifest with only the chosen slots.
    fn narrow(&self, mut manifest: BackupManifest, survey: &Survey) -> Result<BackupManifest> {
        let chosen = match self {
            Self::All => return Ok(manifest),
            Self::Slots(slots) => slots,
            Self::Group(name) => {
                let group = survey.groups.iter().find(|group| group.nodes.iter().any(|node| node.is_called(name)));
                &group.with_context(|| format!("no node is called {name}. See `simurgh cluster status`"))?.charted.slots
            }
        };
        let lacking = manifest.0.iter().fold(chosen.clone(), |rest, part| rest.without(&part.slots));
        ensure!(!chosen.is_empty(), "that group owns no slots");
        ensure!(lacking.is_empty(), "the backup lacks the slots {}", ranges_text(&lacking));
        manifest.0.iter_mut().for_each(|part| part.slots = part.slots.intersection(chosen));
        manifest.0.retain(|part| !part.slots.is_empty());
        Ok(manifest)
    }
}

pub async fn restore(
    access: &GroupAccess,
    folder: &Path,
    selection: Selection<'_>,
    out: &mut impl Write,
) -> Result<()> {
    let manifest = BackupManifest::read(folder)?;
    let manifest = selection.narrow(manifest, &Survey::take(access).await.context("nothing was restored")?)?;
    let is_refill = selection.is_refill();
    let (survey, mut receivers, contents) =
        prepare(access, folder, &manifest, is_refill, out).await.context("nothing was restored")?;
    let indexes = plan_indexes(&contents, is_refill, &mut receivers[0]).await.context("nothing was restored")?;
    let libraries = distinct_libraries(&contents.libraries, out)?;
    let mut loaded = libraries.len();
    let restored = async {
        // The values of a plug-in's types need their library.
        let conflicts = together(receivers.iter_mut().map(|receiver| load_libraries(receiver, &libraries))).await?;
        for conflict in conflicts.into_iter().flatten().collect::<BTreeSet<_>>() {
            writeln!(out, "warning: the library {conflict}")?;
            loaded = loaded.saturating_sub(1);
        }
        send_keys(folder, &manifest, contents.keys, &mut receivers, Progress::new(&mut *out)).await?;
        let lagging = together(receivers.iter_mut().map(|receiver| receiver.finish(access.timeout))).await?;
        for (receiver, _) in receivers.iter().zip(lagging).filter(|(_, is_lagging)| *is_lagging) {
            writeln!(out, "warning: a replica of {} does not have all keys yet.", receiver.group.primary.address)?;
        }
        create_indexes(&indexes, &mut receivers[0], out).await?;
        let after = Survey::take_when_settled(access).await?;
        Audit(&after).notes().iter().try_for_each(|note| writeln!(out, "note: {note}."))?;
        check_kept(&survey, &after, &receivers)
    };
    let advice = if is_refill { REFILL_ADVICE } else { PARTIAL_ADVICE };
    restored.await.map_err(|error| anyhow!("{error:#}. {advice}"))?;
    let existing: u64 = receivers.iter().filter_map(|receiver| receiver.existing).sum();
    if existing > 0 {
        writeln!(
            out,
            "The cluster had {} of the backup already, and has kept its own values.",
            counted(existing, "key")
        )?;
    }
    let owners = receivers.iter().filter(|receiver| !receiver.group.slots.is_empty()).count();
    let (keys, groups) = (counted(contents.keys - existing, "key"), counted(owners, "group"));
    let libraries = if loaded == 1 { "1 library".to_owned() } else { format!("{loaded} libraries") };
    let restored = match indexes.count {
        0 => format!("{keys} and {libraries}"),
        count => format!("{keys}, {libraries} and {}", counted_indexes(count)),
    };
    Ok(writeln!(out, "Restored {restored} into {groups}. Keys whose time has passed since the backup are gone.")?)
}

/// A cluster that is in use keeps its own indexes. In an empty one, those of the backup replace them.
async fn plan_indexes(contents: &BackupContents, is_refill: bool, any: &mut Receiver) -> Result<IndexPlan> {
    let (definitions, mut existing) = (contents.catalog.definitions(), BTreeSet::new());
    if !definitions.is_empty() {
        any.server.ask(&["SELECT", "0"]).await?;
        check_right(&mut any.server).await?;
        existing = index_names(&mut any.server).await?.context("the cluster refuses FT._LIST")?;
    }
    let mut plan =
        if is_refill { definitions.plan_beside_keys(&existing, false) } else { definitions.plan(&existing, true) };
    plan.notes.extend(contents.catalog.warnings.iter().map(|warning| format!("warning: {warning}.")));
    Ok(plan)
}

/// One primary defines indexes for the whole cluster. They follow the keys, so no query sees a part of the backup.
async fn create_indexes(plan: &IndexPlan, any: &mut Receiver, out: &mut impl Write) -> Result<()> {
    let mut notes = plan.notes.clone();
    if !plan.is_empty() {
        any.server.ask(&["SELECT", "0"]).await?;
        notes.extend(plan.send(&mut any.server).await?);
    }
    Ok(notes.iter().try_for_each(|note| writeln!(out, "{note}"))?)
}

/// Finds what would stop the restore halfway. Returns a receiver for each group that takes part.
async fn prepare(
    access: &GroupAccess,
    folder: &Path,
    manifest: &BackupManifest,
    is_refill: bool,
    out: &mut impl Write,
) -> Result<(Survey, Vec<Receiver>, BackupContents)> {
    check_target(&Survey::take(access).await?, manifest, is_refill)?;
    writeln!(out, "Checking {}.", counted(manifest.0.len(), "snapshot"))?;
    let mut contents = BackupContents::default();
    for part in &manifest.0 {
        contents.add(folder, part).await?;
    }
    // Reading may have taken long.
    let survey = Survey::take_when_settled(access).await?;
    check_target(&survey, manifest, is_refill)?;
    let slots = SlotSet::union_of(manifest.0.iter().map(|part| &part.slots));
    let groups =
        survey.groups.iter().filter(|group| !is_refill || !group.charted.slots.intersection(&slots).is_empty());
    let mut receivers = together(groups.map(|group| open(group, &contents, access))).await?;
    receivers.iter_mut().for_each(|receiver| receiver.existing = is_refill.then_some(0));
    Ok((survey, receivers, contents))
}

fn check_target(survey: &Survey, manifest: &BackupManifest, is_refill: bool) -> Result<()> {
    survey.check_at_rest()?;
    for part in &manifest.0 {
        let unowned = survey.chart.unowned().intersection(&part.slots);
        ensure!(unowned.is_empty(), "no group owns the slots {}. See CLUSTER ADDSLOTSRANGE", ranges_text(&unowned));
    }
    for group in survey.groups.iter().filter(|_| !is_refill) {
        let keys = group.serving_info()?.keys();
        ensure!(
            keys == 0,
            "the cluster must be empty, and {} has {}. See --slots and --group",
            group.name(),
            counted(keys, "key")
        );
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
    check_request_size(&mut server, contents.largest_value_bytes + PAYLOAD_FRAME_BYTES).await?;
    Ok(Receiver::new(server, group.charted.clone()))
}

/// One library for each name. Of those that differ between groups, the first is taken.
fn distinct_libraries<'a>(libraries: &'a [Vec<u8>], out: &mut impl Write) -> Result<Vec<&'a [u8]>> {
    let mut by_name = BTreeMap::new();
    for source in libraries {
        let name = name_of(source);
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

/// Returns the server's words for each library that is left out, because another has a function of the same name.
async fn load_libraries(receiver: &mut Receiver, libraries: &[&[u8]]) -> Result<Vec<String>> {
    // A group that is in use keeps its own versions.
    let policy: &[u8] = if receiver.existing.is_some() { b"APPEND" } else { b"REPLACE" };
    let mut conflicts = Vec::new();
    for library in libraries {
        let payload = functions::dump([*library].into_iter());
        if let Value::Error(text) = receiver.server.exchange(&[&b"FUNCTION"[..], b"RESTORE", &payload, policy]).await? {
            let address = &receiver.server.url.address;
            ensure!(text.ends_with(b"already exists"), "{address} refused a library: {}", text.escape_ascii());
            if receiver.existing.is_none() {
                conflicts.push(format!("{} is left out: {}", name_of(library).escape_ascii(), text.escape_ascii()));
            }
        }
    }
    Ok(conflicts)
}

fn name_of(library: &[u8]) -> &[u8] {
    let header = library.split(|&byte| byte == b'\n').next().unwrap_or_default();
    header.split(u8::is_ascii_whitespace).find_map(|word| word.strip_prefix(b"name=")).unwrap_or(header)
}

async fn send_keys(
    folder: &Path,
    manifest: &BackupManifest,
    total: u64,
    receivers: &mut [Receiver],
    mut progress: Progress<'_, impl Write>,
) -> Result<()> {
    let (owners, mut sent) = (Receiver::by_slot(receivers), 0_u64);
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
fn check_kept(before: &Survey, after: &Survey, receivers: &[Receiver]) -> Result<()> {
    let has_received = |group: &SurveyedGroup| receivers.iter().any(|receiver| receiver.group == group.charted);
    for group in before.owners().filter(|group| has_received(group)) {
        let (name, old) = (group.name(), group.serving_info()?);
        let now = after.groups.iter().find(|now| now.charted.primary.id == group.charted.primary.id);
        let new = now.with_context(|| format!("{name} is no longer a primary"))?.serving_info()?;
        ensure!(new.text("run_id") == old.text("run_id"), "{name} has restarted meanwhile");
    }
    match Audit(after).evictions_since(before).into_iter().find(|(group, _)| has_received(group)) {
        Some((group, keys)) => {
            bail!("{} has evicted {}, because its maxmemory is too small", group.name(), counted(keys, "key"))
        }
        None => Ok(()),
    }
}
