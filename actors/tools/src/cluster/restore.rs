//! `simurgh cluster restore`: imports a backup into an empty cluster, or some of its slots into one that is in use.

use super::audit::Audit;
use super::figures::{counted, ranges_text};
use super::manifest::BackupManifest;
use super::progress::Progress;
use super::survey::Survey;
use crate::folder::shell_word;
use crate::group::access::GroupAccess;
use crate::import::source::Source;
use crate::import::tally::{Tally, brought};
use crate::import::{Import, ImportRules, Purpose};
use crate::user_file;
use anyhow::{Context as _, Result, anyhow, ensure};
use simurgh_protocol::SlotSet;
use simurgh_store::verdict::Accepted;
use std::io::Write;
use std::path::Path;

const REFUSED: &str = "nothing was restored";
const PARTIAL_ADVICE: &str =
    "The cluster may hold a part of the backup. Remove the cause, and run the command with --resume for the rest";
const REFILL_ADVICE: &str = "The slots may hold a part of the backup. Run the command again for the rest";

/// What is restored.
pub enum Selection<'a> {
    /// Everything, into an empty cluster.
    All,
    /// Everything, after a restore that failed. Nothing proves that clients have stayed away since, so this is a refill too.
    Rest,
    /// These slots, into a cluster that may be in use.
    Slots(SlotSet),
    /// The same for the slots of this node's group.
    Group(&'a str),
}

impl Selection<'_> {
    /// Leaves only the chosen slots in the manifest.
    fn narrow(&self, manifest: &mut BackupManifest, survey: &Survey) -> Result<Purpose> {
        let chosen = match self {
            Self::All => return Ok(Purpose::Restore),
            Self::Rest => &SlotSet::union_of(manifest.0.iter().map(|part| &part.slots)),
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
        Ok(Purpose::Refill(chosen.clone()))
    }
}

pub async fn restore(
    access: &GroupAccess,
    folder: &Path,
    selection: Selection<'_>,
    accepted: Accepted,
    skips_room_check: bool,
    out: &mut dyn Write,
) -> Result<()> {
    let mut manifest = BackupManifest::read(folder)?;
    let survey = Survey::take(access).await.context(REFUSED)?;
    let purpose = selection.narrow(&mut manifest, &survey)?;
    let is_whole = matches!(selection, Selection::All | Selection::Rest);
    let must_be_empty = matches!(selection, Selection::All);
    check_target(&survey, &manifest, must_be_empty).context(REFUSED)?;
    let groups = counted(survey.chart.owners().filter(|group| purpose.concerns(&group.slots)).count(), "group");

    let mut progress = Progress::new(out);
    progress.say(&format!("Checking {}.", counted(manifest.0.len(), "snapshot")));
    let source = Source::of_cluster(folder, &manifest).context(REFUSED)?;
    let import = Import { rules: &ImportRules::of_restore(purpose, accepted, skips_room_check), access, source };
    let plan = import.plan(&mut progress).await.context(REFUSED)?;
    // Reading may have taken long.
    let survey = Survey::take_when_settled(access).await.context(REFUSED)?;
    check_target(&survey, &manifest, must_be_empty).context(REFUSED)?;

    let mut tally = Tally::default();
    let advice = if is_whole { PARTIAL_ADVICE } else { REFILL_ADVICE };
    import.write(&plan, &mut tally, &mut progress).await.map_err(|error| anyhow!("{error:#}. {advice}"))?;
    plan.indexes.notes.iter().for_each(|note| progress.say(note));
    // The keys are in the cluster even if the node on the command line has failed meanwhile.
    if let Ok(after) = Survey::take(access).await {
        Audit(&after).notes().iter().for_each(|note| progress.say(&format!("note: {note}.")));
    }
    if tally.existing > 0 {
        let keys = counted(tally.existing, "key");
        let word = shell_word(&folder.to_string_lossy());
        ensure!(
            !must_be_empty,
            "a client has written {keys} of the backup meanwhile. To overwrite them: simurgh import {word} ADDRESS --replace"
        );
        progress.say(&format!("The cluster had {keys} of the backup already, and has kept its own values."));
    }
    let restored = brought(tally.imported, &plan);
    progress.say(&format!("Restored {restored} into {groups}. Keys whose time has passed since the backup are gone."));
    user_file::advice(folder).iter().filter(|_| is_whole).for_each(|advice| progress.say(advice));
    Ok(())
}

fn check_target(survey: &Survey, manifest: &BackupManifest, must_be_empty: bool) -> Result<()> {
    survey.check_at_rest()?;
    for part in &manifest.0 {
        let unowned = survey.chart.unowned().intersection(&part.slots);
        ensure!(unowned.is_empty(), "no group owns the slots {}. See CLUSTER ADDSLOTSRANGE", ranges_text(&unowned));
    }
    for group in survey.groups.iter().filter(|_| must_be_empty) {
        let keys = group.serving_info()?.keys();
        ensure!(
            keys == 0,
            "the cluster must be empty, and {} has {}. See --slots and --group, or --resume after a failure",
            group.name(),
            counted(keys, "key")
        );
    }
    Ok(())
}
