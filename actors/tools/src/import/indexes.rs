//! Gives the target the file's search indexes. They follow the keys, so no query sees an index with a part of the file.

use super::checks::CheckedPrimary;
use super::layout::TargetLayout;
use super::link::{connect_durably, is_passing};
use super::{ImportRules, Purpose};
use crate::cluster::chart::Chart;
use crate::group::access::GroupAccess;
use crate::indexes::{Definitions, IndexPlan, IndexRefusal, check_right, index_names};
use anyhow::{Context as _, Result, anyhow};
use simurgh_store::verdict::Verdict;
use std::collections::BTreeSet;

const WAY_OUT: &str = "`simurgh import --skip-indexes` leaves the indexes out";

/// Fails if a primary would take no definitions.
pub async fn plan(
    definitions: Definitions,
    rules: &ImportRules,
    primaries: &mut [CheckedPrimary],
    verdict: &mut Verdict,
) -> Result<IndexPlan> {
    let mut existing = BTreeSet::new();
    for CheckedPrimary { server, .. } in primaries.iter_mut().filter(|_| !definitions.is_empty()) {
        // A user who may not select is still in database 0.
        server.exchange(&["SELECT", "0"]).await?;
        check_right(server).await.map_err(|error| anyhow!("{error:#}. {WAY_OUT}"))?;
        let names = index_names(server).await?;
        existing.extend(names.with_context(|| format!("{} refuses FT._LIST. {WAY_OUT}", server.url.address))?);
    }
    Ok(match rules.purpose {
        Purpose::Restore => definitions.plan(&existing, true),
        Purpose::Import | Purpose::Refill(_) => definitions.plan_beside_keys(&existing, rules.replaces, verdict),
    })
}

/// Adds advice to an error of [`create`]. A later run cannot tell an incomplete index from one of the target's own, and keeps it.
pub fn name_incomplete(error: anyhow::Error, plan: &IndexPlan, rules: &ImportRules) -> anyhow::Error {
    if plan.stepwise.is_empty() || rules.replaces {
        return error;
    }
    anyhow!(
        "{error:#}. These indexes may lack fields or synonyms, and another run would keep them so: {}. First drop each by \
         FT.DROPINDEX NAME KEEPDOCS, which deletes no key",
        plan.stepwise.join(", ")
    )
}

/// Begins again after a failover. Returns sentences about the aliases that the target has kept.
pub async fn create(plan: &IndexPlan, access: &GroupAccess, mut layout: TargetLayout) -> Result<Vec<String>> {
    if plan.is_empty() {
        return Ok(Vec::new());
    }
    let attempt = async |chart: &Chart| {
        // One primary defines indexes for a whole cluster.
        let (address, _) = chart.primaries().next().context("the target has no primary")?;
        match plan.send(&mut connect_durably(access, address).await?.0).await {
            Err(error) if error.downcast_ref::<IndexRefusal>().is_none_or(|it| is_passing(&it.reply)) => Err(error),
            outcome => Ok(outcome),
        }
    };
    layout.repeat(access, "the search indexes were not created", attempt).await?
}
