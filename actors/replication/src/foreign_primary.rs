//! A replica of Redis or Valkey is a move, so it stops where it would come to differ from its primary.
//!
//! The stream tells neither what kind of server the primary is, nor the defaults of its modules. A second connection asks, once
//! the answer matters.

use super::LinkError;
use super::history;
use super::outgoing::{PeerExchange, sign_in};
use crate::role::news::PrimaryNews;
use crate::role::state::{PrimaryFacts, RoleState};
use simurgh_cluster::replication::StreamCommands;
use simurgh_kernel::time;
use simurgh_kernel::time::seconds_since;
use simurgh_node::Node;
use simurgh_protocol::command::Categories;
use simurgh_protocol::config::HostPort;
use simurgh_protocol::resp::decode::Value;
use simurgh_storage::Author;
use simurgh_store::verdict::{Accepted, LossKind, ModuleSettings, Verdict};
use std::time::Duration;

const TIMEOUT: Duration = Duration::from_secs(5);
/// The least time between two full syncs for failed writes. An older replica may fail at the same command again and again.
const REPAIR_PAUSE_SECONDS: u64 = 600;
/// A user may lack the right to INFO, so a directive of ours tells the kind of server too.
const QUESTIONS: &[u8] = b"INFO server\r\nHELLO 2\r\nCONFIG GET ts-* bf-* cf-* skip-missing-types\r\n";

/// The primary of a link outside a group.
#[derive(Clone, Copy)]
pub(super) struct ForeignPrimary<'a> {
    pub node: &'a Node,
    pub epoch: u64,
}

impl ForeignPrimary<'_> {
    /// Fails if the primary has other values of the directives with this prefix.
    pub async fn judge_settings(self, prefix: &str) -> Result<(), LinkError> {
        let Some(theirs) = self.probe().await? else { return Ok(()) };
        let live = self.node.configuration().current();
        let mut verdict = Verdict::default();
        theirs.judge(&ModuleSettings::of(&live.settings), prefix, &mut verdict);
        theirs.judge_untold(&live.settings, prefix, &mut verdict);
        self.judge(&verdict)
    }

    fn judge(self, verdict: &Verdict) -> Result<(), LinkError> {
        verdict.check(Accepted::by(&self.node.configuration().current().settings))?;
        verdict.losses().iter().for_each(|loss| tracing::warn!("Accepted loss: {loss}"));
        Ok(())
    }

    /// Whose rules the JSON commands of its stream follow.
    pub async fn json_author(self) -> Result<Author, LinkError> {
        Ok(self.probe().await?.unwrap_or_default().json_author)
    }

    /// Fails if these writes, or earlier ones, have failed here. The link then stays down until that is accepted.
    pub async fn judge_writes(self, mut dropped: Verdict) -> Result<(), LinkError> {
        if let Some(facts) = self.facts() {
            dropped.merge(&facts.dropped);
        }
        self.tell(PrimaryNews::WritesDropped(Verdict::default()));
        let live = self.node.configuration().current();
        let Err(refusal) = dropped.check(Accepted::by(&live.settings)) else { return Ok(()) };
        // A writable replica is meant to differ.
        if !live.config.replication.is_read_only {
            return Ok(());
        }
        if self.is_ours() != Some(true) {
            self.tell(PrimaryNews::WritesDropped(dropped));
        }
        if self.is_ours().is_none() {
            // The refusal stands unless the answer says that the primary is ours.
            let _ = self.probe().await;
        }
        if self.is_ours() != Some(true) {
            return Err(refusal.into());
        }
        self.tell(PrimaryNews::RepairNeeded);
        Ok(())
    }

    /// Notes that a full sync is due, if writes have failed here before an upgrade or under another primary, and no loss is accepted.
    pub fn inherit_repair(self) {
        let live = self.node.configuration().current();
        let must_be_whole = live.config.replication.is_read_only && Accepted::by(&live.settings) == Accepted::Nothing;
        if must_be_whole && self.node.store().log().stream().dropped_writes > 0 {
            self.tell(PrimaryNews::RepairNeeded);
        }
    }

    /// Ends the link for a full sync, if one is due for a failed write and the last such sync is long enough ago.
    /// Otherwise returns whether such a sync is still to come.
    pub async fn repair_if_due(self) -> Result<bool, LinkError> {
        let store = self.node.store();
        let repair = self.facts().filter(|facts| facts.needs_repair).map(|facts| facts.repaired_ns);
        match repair {
            None => return Ok(false),
            Some(Some(at)) if seconds_since(at) < REPAIR_PAUSE_SECONDS => return Ok(true),
            Some(_) => {}
        }
        history::forget(store, self.epoch).await?;
        self.tell(PrimaryNews::RepairBegun);
        Err(LinkError::Refused("one of its commands has failed here, so a full sync follows".to_owned()))
    }

    /// RediSearch drops its indexes with the keys of any database, and this server only with those of database 0. Our log could not
    /// tell the two apart, so a full sync takes the place of such a batch.
    pub async fn check_flushes(self, commands: StreamCommands<'_>, categories: Categories) -> Result<(), LinkError> {
        if !categories.contains(Categories::KEYSPACE | Categories::DANGEROUS) {
            return Ok(());
        }
        let store = self.node.store();
        let mut is_indexed = store.log().head().database == 0;
        let flushes_another = commands.iter().any(|(args, _)| {
            is_indexed = if args.is(0, "SELECT") { args.get(1) == Some(b"0") } else { is_indexed };
            args.is(0, "FLUSHDB") && !is_indexed
        });
        let has_indexes = store.indexes().index_set().catalog.definitions().next().is_some();
        if !flushes_another
            || !(has_indexes || categories.contains(Categories::SEARCH))
            || self.probe().await?.is_none()
        {
            return Ok(());
        }
        history::forget(store, self.epoch).await?;
        Err(LinkError::Refused("FLUSHDB may have dropped its search indexes, so a full sync follows".to_owned()))
    }

    fn tell(self, news: PrimaryNews<'_>) {
        RoleState::of(self.node).hear_primary(self.epoch, news);
    }

    fn facts(self) -> Option<PrimaryFacts> {
        RoleState::of(self.node).primary()
    }

    fn is_ours(self) -> Option<bool> {
        self.facts()?.is_ours
    }

    /// `None` for a primary of ours, whose stream depends on no setting, and for one whose silence is accepted.
    async fn probe(self) -> Result<Option<ModuleSettings>, LinkError> {
        let address =
            self.node.store().replication().peers().upstream.as_ref().map(|upstream| upstream.address.clone());
        let Some(address) = address.filter(|_| self.is_ours() != Some(true)) else { return Ok(None) };
        let asked = time::timeout(TIMEOUT, Box::pin(self.ask(&address))).await.unwrap_or(Err(LinkError::Closed));
        asked.or_else(|error| {
            let mut verdict = Verdict::default();
            let loss = format!("the primary has not told its modules on a second connection ({error})");
            verdict.add(LossKind::Setting, &loss);
            self.judge(&verdict).map(|()| None)
        })
    }

    async fn ask(self, address: &HostPort) -> Result<Option<ModuleSettings>, LinkError> {
        let mut socket = sign_in(self.node, address).await?;
        let mut exchange = PeerExchange::new(&mut socket, QUESTIONS, TIMEOUT);
        let info = exchange.value().await?;
        let hello = exchange.value().await?;
        let config = exchange.value().await?;
        let is_ours = mentions(&info, "simurgh_version:") || mentions(&config, "skip-missing-types");
        if is_ours || matches!(info, Value::Bulk(_)) {
            self.tell(PrimaryNews::Identified(Some(is_ours)));
        }
        if !is_ours && !matches!(hello, Value::Array(_)) {
            return Err(LinkError::Refused("it refuses HELLO".to_owned()));
        }
        Ok((!is_ours).then(|| ModuleSettings::from_replies(&hello, &config)))
    }
}

fn mentions(reply: &Value, word: &str) -> bool {
    matches!(reply, Value::Bulk(text) if String::from_utf8_lossy(text).contains(word))
        || matches!(reply, Value::Array(items) if items.iter().any(|item| mentions(item, word)))
}
