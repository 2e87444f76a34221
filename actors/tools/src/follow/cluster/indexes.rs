//! Gives the target the source's search indexes. The links only note the definitions, because each shard sends the same ones.

use super::super::progress::await_builds;
use super::ClusterMove;
use crate::indexes::{Definitions, IndexRefusal, UnfinishedIndexes, index_names};
use crate::remote::RemoteServer;
use anyhow::{Context as _, Result};
use std::collections::BTreeSet;

/// When the definitions are copied.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Stage {
    /// No client uses the target yet, so a TEMPORARY index would end there, and delete its keys.
    Comparison,
    Switch,
}

impl ClusterMove<'_> {
    /// The indexes that wait for the switch.
    pub(super) fn temporary_indexes(&self) -> BTreeSet<Vec<u8>> {
        self.source.shards.iter().flat_map(|shard| shard.catalog.borrow().definitions().take_temporary()).collect()
    }

    /// Returns what stood in the way. Before a comparison it waits for the builds, so that a switch finds the indexes ready.
    pub(super) async fn copy_indexes(&self, targets: &mut [RemoteServer], stage: Stage) -> Result<Option<String>> {
        let mut wanted = Definitions::default();
        for shard in &self.source.shards {
            if let Err(name) = wanted.merge(shard.catalog.borrow().definitions()) {
                return Ok(Some(format!("The shards disagree on the search index or alias {}.", name.escape_ascii())));
            }
        }
        if stage == Stage::Comparison {
            wanted.take_temporary();
        }
        if wanted.is_empty() && self.target.definitions.borrow().is_empty() {
            return Ok(None);
        }
        if let Err(error) = self.define(wanted, &mut targets[0]).await {
            return error.downcast::<IndexRefusal>().map(|refusal| Some(format!("{refusal}.")));
        }
        for target in targets.iter_mut().filter(|_| stage == Stage::Comparison) {
            await_builds(target).await?;
        }
        Ok(None)
    }

    /// One primary defines indexes for the whole target.
    async fn define(&self, wanted: Definitions, target: &mut RemoteServer) -> Result<()> {
        target.ask(&["SELECT", "0"]).await?;
        let existing = index_names(target).await?.context("the target refuses FT._LIST")?;
        let plan = wanted.plan_since(&self.target.definitions.borrow(), &existing);
        // After a failure, the next plan creates the new and the changed indexes again.
        plan.send(target, &UnfinishedIndexes::default()).await?;
        self.target.definitions.replace(wanted);
        Ok(())
    }
}
