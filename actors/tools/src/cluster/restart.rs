//! `simurgh cluster restart`: restarts one group after the other, so that only one node is away at any time.

use super::figures::{counted, ranges_text};
use super::survey::Survey;
use crate::group::access::GroupAccess;
use crate::group::restart::RollingRestart;
use crate::group_view::GroupView;
use anyhow::{Context as _, Result, bail};
use std::io::Write;

pub async fn restart(access: &GroupAccess, command: Option<&str>, out: &mut dyn Write) -> Result<()> {
    let rolling = RollingRestart::new(access, command);
    let survey = Survey::take(access).await?;
    let views = check(&survey, &rolling).await.context("no node was restarted")?;
    let nodes = views.iter().map(|view| view.nodes.len()).sum();
    RollingRestart::warn(nodes, out)?;
    let total = survey.groups.len();
    for (done, group) in survey.groups.iter().enumerate() {
        let restarted = async {
            // Its primary may have changed since the survey.
            let view = access.view(&group.charted.primary.address).await?;
            writeln!(out, "Group {} of {total}, with {}.", done + 1, counted(view.nodes.len(), "node"))?;
            if !view.has_successor() && !group.charted.slots.is_empty() {
                let (name, slots) = (group.name(), ranges_text(&group.charted.slots));
                writeln!(out, "note: {name} has no replica, so its slots {slots} pause until it is back.")?;
            }
            rolling.restart_nodes(view, out).await?;
            access
                .wait_for("the cluster has not become whole", async || check_whole(&Survey::take(access).await?))
                .await
        };
        restarted.await.with_context(|| format!("{done} of {total} groups are done"))?;
    }
    Ok(writeln!(out, "Every node has restarted, and the cluster is whole.")?)
}

/// Finds what would stop the restart halfway. Returns the view of each group, which also lists its arbiters.
async fn check(survey: &Survey, rolling: &RollingRestart<'_>) -> Result<Vec<GroupView>> {
    check_whole(survey)?;
    survey.check_at_rest()?;
    let mut views = Vec::new();
    for group in &survey.groups {
        let view =
            GroupView::of(group.serving_info()?).with_context(|| format!("{} is not in a group", group.name()))?;
        rolling.check(&view).await?;
        views.push(view);
    }
    Ok(views)
}

fn check_whole(survey: &Survey) -> Result<()> {
    match survey.problems().first() {
        Some(problem) => bail!("{problem}. See `simurgh cluster status`"),
        None => Ok(()),
    }
}
