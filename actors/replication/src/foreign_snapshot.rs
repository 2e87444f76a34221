//! Refuses the full sync of Redis or Valkey if the data has something that the replica cannot read. It would drop its data in vain.
//!
//! The keyspace does not count its extensions' keys by type, so only a snapshot finds those, and its transfer ends before such a key.
//! The next attempts begin with a trial snapshot that is sent nowhere, so that the refusal reaches the replica.

use super::LinkError;
use super::foreign_replica::Support;
use super::needed_commands::{named, needed_for_type};
use super::replica_link::ReplicaLink;
use super::send_snapshot::{check_readable, may_cut};
use simurgh_kernel::sync::mpsc;
use simurgh_kernel::{core, time};
use simurgh_storage::snapshot::{RdbDialect, SnapshotPlan};
use simurgh_store::persistence::snapshotter::{SnapshotError, SnapshotTarget, SyncSnapshot, SyncTransfer};
use std::time::Duration;

/// A refused replica asks again at once. Its refusal waits so many times as long as the trial has taken.
const REST_FACTOR: u32 = 4;

impl ReplicaLink<'_> {
    /// Fails after it has told the replica why.
    pub(super) async fn refuse_if_unreadable(&mut self) -> Result<(), LinkError> {
        if !self.profile.is_foreign_server() {
            return Ok(());
        }
        match self.find_unreadable().await? {
            Some(why) => self.refuse(why).await,
            None => Ok(()),
        }
    }

    /// The same after the cut, for what has come while the replica waited.
    pub(super) async fn refuse_if_fatal(&mut self) -> Result<(), LinkError> {
        match self.find_fatal().await? {
            Some(why) => self.refuse(why).await,
            None => Ok(()),
        }
    }

    /// Redis exits on a snapshot with a library or a database that it cannot load.
    async fn find_fatal(&mut self) -> Result<Option<String>, LinkError> {
        if !self.profile.is_foreign_server() || self.profile.snapshot_only {
            return Ok(None);
        }
        if let Some(why) = self.explain_unloadable_library() {
            return Ok(Some(format!("{why}. Change or delete that library")));
        }
        let highest = self.node.store().shards().suspend().await.survey().highest_database.unwrap_or(0);
        let lack = self.explain_missing_database(highest as u64).await?;
        Ok(lack.map(|why| format!("{why}, which has keys. It needs the primary's setting `databases`")))
    }

    async fn find_unreadable(&mut self) -> Result<Option<String>, LinkError> {
        if self.lacks_plugins() {
            return Ok(Some(
                "a plug-in is loaded, which only Simurgh can read. Delete its keys and its library".into(),
            ));
        }
        if let Some(why) = self.find_fatal().await? {
            return Ok(Some(why));
        }
        let store = self.node.store();
        let survey = store.shards().suspend().await.survey();
        if let Some(key) = survey.newest_stream {
            if let Some(why) = self.explain_lack("xnack").await? {
                return Ok(Some(format!(
                    "the stream {key} has used XADD IDMP, XCFGSET or XNACK, and {why}. Use Redis 8.8 or later, or delete the stream"
                )));
            }
            self.profile.confirm_version_12();
        }
        let needs_version_12 = self.profile.may_read_version_12()
            && check_readable(&mut store.shards().suspend().await, self.profile.field_expiry()).is_err();
        if needs_version_12 && self.keep_alive(self.support_of(named("hpexpireat"))).await? == Support::Present {
            self.profile.confirm_version_12();
        }
        if self.profile.snapshot_only {
            return Ok(None);
        }
        if survey.may_have_extensions && self.needs_full_sync() { self.try_snapshot().await } else { Ok(None) }
    }

    async fn explain_lack(&mut self, name: &str) -> Result<Option<String>, LinkError> {
        let command = named(name);
        Ok(self.keep_alive(self.support_of(command)).await?.require(command).err())
    }

    /// Takes a snapshot up to its first key that the replica cannot read.
    async fn try_snapshot(&mut self) -> Result<Option<String>, LinkError> {
        let store = self.node.store();
        let (sender, mut pieces) = mpsc::channel(1);
        let snapshot = {
            let mut held = self.hold_when(may_cut).await?;
            let head = store.log().head();
            let target = SnapshotTarget::Links(vec![sender]);
            let transfer = SyncTransfer { slots: None, target, head, dialect: RdbDialect::Default };
            let (plan, ended) = store.begin_transfer(&mut held, transfer).ok_or(SnapshotError::Cancelled)?;
            SyncSnapshot::new(head, plan, ended)
        };
        let began_ns = time::monotonic_ns();
        let mut checked = 0;
        let why = loop {
            let has_news = async {
                while snapshot.plan.noted_type(checked).is_none() {
                    pieces.recv().await?;
                    core::yield_now().await;
                }
                Some(())
            };
            let has_ended = self.keep_alive(has_news).await?.is_none();
            if let Some(why) = self.find_missing_type(&snapshot.plan, &mut checked).await? {
                break why;
            }
            if has_ended {
                return Ok(None);
            }
        };
        drop((snapshot, pieces));
        self.keep_alive(time::sleep(Duration::from_nanos(time::monotonic_ns() - began_ns) * REST_FACTOR)).await?;
        Ok(Some(why))
    }

    /// Asks the replica for the types that a snapshot has met, apart from the first `checked`. Writes nothing to the link.
    pub(super) async fn find_missing_type(
        &mut self,
        plan: &SnapshotPlan,
        checked: &mut usize,
    ) -> Result<Option<String>, LinkError> {
        if !self.profile.is_foreign_server() || self.profile.snapshot_only {
            return Ok(None);
        }
        while let Some(noted) = plan.noted_type(*checked) {
            *checked += 1;
            let command = needed_for_type(noted.row);
            if let Err(why) = self.wait(self.support_of(command)).await?.require(command) {
                return Ok(Some(format!(
                    "the key '{}' has the type {}, and {why}. Use a replica that has this type, or delete such keys",
                    noted.key.escape_ascii(),
                    noted.row.name
                )));
            }
        }
        Ok(None)
    }
}
