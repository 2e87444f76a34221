//! Gives the target the file's search indexes. They follow the keys, so no query sees an index with a part of the file.

use super::checks::CheckedPrimary;
use super::layout::TargetLayout;
use super::link::{connect_durably, is_passing};
use crate::group::access::GroupAccess;
use crate::indexes::{Definitions, IndexPlan, IndexRefusal, check_right, index_names};
use anyhow::{Context as _, Result, anyhow};
use std::collections::BTreeSet;

const WAY_OUT: &str = "--skip-indexes leaves the indexes out";

/// Fails if a primary would take no definitions.
pub async fn plan(definitions: Definitions, replaces: bool, primaries: &mut [CheckedPrimary]) -> Result<IndexPlan> {
    let mut existing = BTreeSet::new();
    for CheckedPrimary { server, .. } in primaries.iter_mut().filter(|_| !definitions.is_empty()) {
        check_right(server).await.map_err(|error| anyhow!("{error:#}. {WAY_OUT}"))?;
        let names = index_names(server).await?;
        existing.extend(names.with_context(|| format!("{} refuses FT._LIST. {WAY_OUT}", server.url.address))?);
    }
    Ok(definitions.plan_beside_keys(&existing, replaces))
}

/// Begins again after a failover. Returns sentences about the aliases that the target has kept.
pub async fn create(plan: &IndexPlan, access: &GroupAccess, mut layout: TargetLayout) -> Result<Vec<String>> {
    if plan.is_empty() {
        return Ok(Vec::new());
    }
    let is_final =
        |error: &anyhow::Error| error.downcast_ref::<IndexRefusal>().is_some_and(|it| !is_passing(&it.reply));
    let attempt = async || match create_once(plan, access, &layout).await {
        Err(error) if !is_final(&error) => {
            let _ = layout.refresh(access).await;
            Err(error)
        }
        outcome => Ok(outcome),
    };
    access.wait_for("the search indexes were not created", attempt).await?
}

/// One primary defines indexes for a whole cluster.
async fn create_once(plan: &IndexPlan, access: &GroupAccess, layout: &TargetLayout) -> Result<Vec<String>> {
    let (address, _) = layout.chart.primaries().next().context("the target has no primary")?;
    plan.send(&mut connect_durably(access, address).await?.0).await
}
