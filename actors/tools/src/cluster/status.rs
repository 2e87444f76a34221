//! `simurgh cluster status`: a verdict, a line for each node, the running migrations, the problems, and the
//! failures that the cluster would survive.

use super::audit::Audit;
use super::figures::{counted, ranges_text, size_text, write_table};
use super::migrations::ListedMigration;
use super::resilience::Layout;
use super::survey::{Survey, SurveyedGroup, SurveyedNode};
use crate::group::access::GroupAccess;
use anyhow::Result;
use simurgh_protocol::config::GroupDurability;
use std::io::Write;

const HEADINGS: [&str; 9] = ["NODE", "ADDRESS", "ROLE", "HEALTH", "KEYS", "MEMORY", "OPS/S", "SLOTS", "RANGES"];

/// Returns whether the cluster is whole.
pub async fn status(access: &GroupAccess, out: &mut dyn Write) -> Result<bool> {
    let survey = Survey::take(access).await?;
    // Any other problem is the cause of the refusals.
    let problems = Some(survey.problems()).filter(|problems| !problems.is_empty()).unwrap_or_else(|| survey.refusals());
    let verdict = if problems.is_empty() { "whole" } else { "not whole" };
    let keys: u64 = survey.groups.iter().filter_map(|group| Some(group.primary().answer().ok()?.info.keys())).sum();
    let (groups, nodes) = (counted(survey.groups.len(), "group"), counted(survey.nodes().count(), "node"));
    writeln!(out, "The cluster is {verdict}: {groups}, {nodes}, {}.\n", counted(keys, "key"))?;
    let mut rows = vec![HEADINGS.map(str::to_owned)];
    for group in &survey.groups {
        rows.extend(group.nodes.iter().map(|node| row(node, group)));
    }
    write_table(&rows, out)?;
    let moving = survey.running_migrations().map(|(source, migration)| describe(migration, source, &survey));
    let mut notes: Vec<String> = moving.chain(problems.iter().map(|problem| format!("problem: {problem}"))).collect();
    notes.extend(Audit(&survey).notes().iter().map(|note| format!("note: {note}")));
    notes.extend(mixed_durability(&survey));
    match Layout::fetch(access, &survey).await {
        Ok(layout) => notes.extend(layout.verdicts()),
        Err(error) => notes.push(format!("note: it is unknown which failures the cluster would survive: {error:#}")),
    }
    if !notes.is_empty() {
        writeln!(out, "\n{}", notes.join("\n"))?;
    }
    Ok(problems.is_empty())
}

/// The default differs between one group and several, so a cluster that has grown may have both.
fn mixed_durability(survey: &Survey) -> Option<String> {
    let with = |mode: &'static str| {
        survey
            .nodes()
            .filter(move |node| node.answer().is_ok_and(|report| report.info.text("group_durability") == mode))
    };
    let modes =
        [GroupDurability::Async, GroupDurability::Replicated, GroupDurability::Quorum].map(GroupDurability::name);
    let mut used: Vec<_> = modes.into_iter().filter(|mode| with(mode).next().is_some()).collect();
    let strongest = used.pop()?;
    let describe =
        |mode: &'static str| format!("{mode} on {}", with(mode).map(SurveyedNode::name).collect::<Vec<_>>().join(", "));
    let weaker: Vec<_> = used.into_iter().map(describe).collect();
    (!weaker.is_empty()).then(|| {
        format!(
            "note: group-durability is {}, and {strongest} on the other nodes. Set the same value on all",
            weaker.join(", ")
        )
    })
}

/// A replica stands indented below its primary.
fn row(surveyed: &SurveyedNode, group: &SurveyedGroup) -> [String; 9] {
    let (node, slots) = (&surveyed.node, &group.charted.slots);
    let (health, [keys, memory, load]) = match &surveyed.report {
        Ok(report) => {
            let (info, load) = (&report.info, report.info.number("instantaneous_ops_per_sec"));
            let mut memory = size_text(info.number("used_memory"));
            if info.number("maxmemory") > 0 {
                memory += &format!(" of {}", size_text(info.number("maxmemory")));
            }
            let health = if node.health == "online" { info.text("group_state") } else { &node.health };
            (health, [info.keys().to_string(), memory, load.to_string()])
        }
        Err(_) => ("unreachable", ["-", "-", "-"].map(str::to_owned)),
    };
    let (name, role, count, ranges) = if *node == group.charted.primary {
        (surveyed.name(), "primary", slots.len().to_string(), ranges_text(slots))
    } else {
        (format!("  {}", surveyed.name()), "replica", String::new(), String::new())
    };
    [name, node.address.to_string(), role.to_owned(), health.to_owned(), keys, memory, load, count, ranges]
}

fn describe(migration: &ListedMigration, source: &SurveyedGroup, survey: &Survey) -> String {
    let ListedMigration { state, keys_sent, keys_total, target_id, .. } = migration;
    let target =
        survey.nodes().find(|node| node.is_called(target_id)).map_or_else(|| target_id.clone(), SurveyedNode::name);
    let (slots, source, sent) = (ranges_text(&migration.slots), source.name(), size_text(migration.bytes_sent));
    format!("migration: {slots} from {source} to {target}, {state}, {keys_sent} of {keys_total} keys and {sent} sent")
}
