//! What connections have shown: who answers at the addresses of `group-peers`, and this node's IP address.

use crate::group::names::NodeAddress;
use std::collections::BTreeMap;

#[derive(Debug, Default)]
pub(super) struct Addresses {
    /// The run that answers at each address of `group-peers`.
    listed_runs: BTreeMap<NodeAddress, u64>,
    /// This node's IP address on its first connection.
    local_host: Option<String>,
    /// The run that this process had while it loaded its data.
    first_run: Option<u64>,
}

impl Addresses {
    pub fn run_at(&self, address: &NodeAddress) -> Option<u64> {
        self.listed_runs.get(address).copied()
    }

    pub fn listed_for(&self, run: u64) -> Option<&NodeAddress> {
        self.listed_runs.iter().find(|(_, listed)| **listed == run).map(|(address, _)| address)
    }

    pub fn note_listed(&mut self, address: NodeAddress, run: u64) {
        self.listed_runs.insert(address, run);
    }

    pub fn is_first_run(&self, run: u64) -> bool {
        self.first_run == Some(run)
    }

    pub fn rename_run(&mut self, old: u64, new: u64) {
        self.first_run = Some(old);
        self.replace_run(old, new);
    }

    /// A process has loaded its data, and goes on under another run.
    pub fn replace_run(&mut self, old: u64, new: u64) {
        self.listed_runs.values_mut().filter(|run| **run == old).for_each(|run| *run = new);
    }

    pub fn local_host(&self) -> Option<&String> {
        self.local_host.as_ref()
    }

    /// A host that is known already stays.
    pub fn offer_local_host(&mut self, host: String) {
        self.local_host.get_or_insert(host);
    }

    pub fn set_local_host(&mut self, host: String) {
        self.local_host = Some(host);
    }
}
