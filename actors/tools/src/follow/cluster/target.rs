//! The target cluster: its slot map, whether it can take the source, and its import mode.

use super::super::comparison::Divergence;
use super::source::SourceCluster;
use crate::cluster::audit::shortage;
use crate::cluster::listing::{ListedNode, NodeListing};
use crate::indexes::Definitions;
use crate::remote::RemoteServer;
use crate::together::{all_of, together};
use anyhow::{Context as _, Result, ensure};
use simurgh_kernel::net::tls::TlsClient;
use simurgh_kernel::time;
use simurgh_protocol::HashSlot;
use std::cell::{Cell, RefCell};
use std::time::Duration;

/// How long a node without slots may take to tell its release.
const RELEASE_PATIENCE: Duration = Duration::from_secs(5);

pub struct TargetCluster {
    pub primaries: Vec<ListedNode>,
    /// Replicas, and primaries without slots.
    others: Vec<ListedNode>,
    /// The longest argument that all primaries take.
    pub argument_bytes_max: Cell<usize>,
    /// The search indexes that it has got from this tool.
    pub definitions: RefCell<Definitions>,
}

impl TargetCluster {
    pub async fn discover(seed: &mut RemoteServer) -> Result<Self> {
        let listing = NodeListing::read(seed).await?;
        let primaries = listing.primaries(&seed.url.address)?;
        let others = listing.0.into_iter().filter(|node| node.slots.is_empty()).collect();
        Ok(Self { primaries, others, argument_bytes_max: Cell::new(usize::MAX), definitions: RefCell::default() })
    }

    /// An index into the primaries.
    pub fn owner_of(&self, slot: HashSlot) -> usize {
        self.primaries.iter().position(|primary| primary.slots.contains(slot)).expect("each slot has an owner")
    }

    /// A connection to each primary.
    pub async fn connect(&self, tls: Option<&TlsClient>) -> Result<Vec<RemoteServer>> {
        together(self.primaries.iter().map(|primary| RemoteServer::connect(primary.url.clone(), tls))).await
    }

    /// The copy deletes keys at the target, so swapped arguments must not start one. Returns a warning for each primary that may lack
    /// room. The two servers need different amounts of memory, so that is only an estimate.
    pub async fn check(&self, source: &SourceCluster, tls: Option<&TlsClient>) -> Result<Vec<String>> {
        let is_same = self.primaries.iter().any(|primary| source.has_node(&primary.id));
        ensure!(!is_same, "the source and the target are the same cluster");
        let (mut highest, mut sources, mut warnings) = (0, Vec::new(), Vec::new());
        for mut primary in source.connect(tls).await? {
            let info = primary.info().await?;
            highest = highest.max(info.highest_database().unwrap_or(0));
            sources.push(info);
        }
        for (listed, mut primary) in self.primaries.iter().zip(self.connect(tls).await?) {
            self.check_primary(&mut primary, highest).await?;
            let target = primary.info().await?;
            let sizes = sources.iter().map(|source| source.bytes_in(&target, source.number("used_memory_dataset")));
            let share = sizes.fold(0, u64::saturating_add) / u64::from(HashSlot::COUNT) * listed.slots.len() as u64;
            warnings.extend(shortage(&listed.url.address.to_string(), &target, share).map(|it| it.text));
        }
        together(self.others.iter().map(|node| check_release_of(node, tls))).await?;
        Ok(warnings)
    }

    async fn check_primary(&self, primary: &mut RemoteServer, highest_database: usize) -> Result<()> {
        let (info, address) = (primary.info().await?, primary.url.address.clone());
        info.check_release()?;
        let mode = primary.setting("import-mode").await?;
        ensure!(
            mode.as_deref() != Some("yes"),
            "{address} is in import mode. If no other import runs, send it CONFIG SET import-mode no"
        );
        ensure!(info.is_empty(), "{address} holds data. The source comes first, then an empty target");
        ensure!(
            mode.is_some(),
            "{address} has no import-mode, or refuses CONFIG GET. The target must be a Simurgh cluster"
        );
        let count = primary.numeric_setting("cluster-databases").await?.unwrap_or(1);
        ensure!(
            highest_database < count,
            "the source has keys in database {highest_database}, and {address} has only {count}. Raise `cluster-databases`"
        );
        let bytes_max = primary.numeric_setting("proto-max-bulk-len").await?.unwrap_or(usize::MAX);
        self.argument_bytes_max.update(|others| others.min(bytes_max));
        Ok(())
    }

    /// Fails if a primary no longer has the slots that it had. After a failover, confirmed writes may be missing.
    pub async fn check_unchanged(&self, connections: &mut [RemoteServer]) -> Result<()> {
        for (known, server) in self.primaries.iter().zip(connections) {
            let is_same = |node: &ListedNode| {
                node.is_myself && node.id == known.id && node.slots == known.slots && node.open_slot.is_none()
            };
            let text = format!("the target has changed: {} was the primary of {}", known.url.address, known.slots);
            ensure!(NodeListing::read(server).await?.0.iter().any(is_same), Divergence(text));
        }
        Ok(())
    }

    /// Leaves expiry and eviction to the source, whose later commands may still need the key.
    ///
    /// A primary ends the mode by itself once the returned connection and those of all writers are closed. That cannot
    /// happen in a move that goes on, because the loss of a writer's connection ends the move.
    pub async fn begin_import(&self, tls: Option<&TlsClient>) -> Result<Vec<RemoteServer>> {
        let mut primaries = self.connect(tls).await?;
        for primary in &mut primaries {
            // The user may lack the right to this. Then only `end_import` ends the mode.
            primary.exchange(&["CLIENT", "CAPA", "TRANSIENT-IMPORT"]).await?;
            primary.ask(&["CONFIG", "SET", "import-mode", "yes"]).await?;
        }
        Ok(primaries)
    }

    /// Returns what is left for the operator to do.
    pub async fn end_import(&self, tls: Option<&TlsClient>) -> Vec<String> {
        let end = async |primary: &ListedNode| {
            let words = ["CONFIG", "SET", "import-mode", "no"];
            let result = async { RemoteServer::connect(primary.url.clone(), tls).await?.ask(&words).await }.await;
            let address = &primary.url.address;
            result.err().map(|error| format!("Send CONFIG SET import-mode no to {address} ({error:#})."))
        };
        all_of(self.primaries.iter().map(end)).await.into_iter().flatten().collect()
    }
}

/// A primary of the previous release may still have an older replica, which would run the copied writes by other rules.
/// A node that is down does not prevent a move.
async fn check_release_of(node: &ListedNode, tls: Option<&TlsClient>) -> Result<()> {
    let asked = async { RemoteServer::connect(node.url.clone(), tls).await?.info().await };
    let Ok(Ok(info)) = time::timeout(RELEASE_PATIENCE, asked).await else { return Ok(()) };
    info.check_release().with_context(|| format!("the target's node {} is too old", node.url.address))
}
