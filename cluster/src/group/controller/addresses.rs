//! What connections have shown: who answers at the addresses of `group-peers`, and this node's IP address.

use crate::group::names::NodeAddress;
use std::collections::BTreeMap;

/// Of two addresses of one run, one that has not answered for this much longer is taken for a stale name.
const STALE_MS: u64 = 5000;

#[derive(Debug, Clone, Copy)]
struct Answer {
    run: u64,
    at_ms: u64,
}

#[derive(Debug, Default)]
pub(super) struct Addresses {
    /// Who has last answered at each address of `group-peers`.
    listed: BTreeMap<NodeAddress, Answer>,
    /// This node's IP address on its first connection.
    local_host: Option<String>,
    /// The run that this process had while it loaded its data.
    first_run: Option<u64>,
}

impl Addresses {
    pub fn run_at(&self, address: &NodeAddress) -> Option<u64> {
        self.listed.get(address).map(|answer| answer.run)
    }

    fn answers_of(&self, run: u64) -> impl Iterator<Item = (&NodeAddress, u64)> {
        self.listed.iter().filter(move |(_, answer)| answer.run == run).map(|(address, answer)| (address, answer.at_ms))
    }

    pub fn listed_for(&self, run: u64) -> Option<&NodeAddress> {
        self.all_listed_for(run).next()
    }

    pub fn all_listed_for(&self, run: u64) -> impl Iterator<Item = &NodeAddress> {
        let newest_ms = self.answers_of(run).map(|(_, at_ms)| at_ms).max().unwrap_or(0);
        self.answers_of(run).filter(move |(_, at_ms)| at_ms + STALE_MS > newest_ms).map(|(address, _)| address)
    }

    /// The `peers` to dial, to learn who answers there. If two lead to one node, a name may still have the address that this node
    /// has inherited, so both are asked again.
    pub fn in_doubt<'a>(&self, peers: &'a [NodeAddress]) -> impl Iterator<Item = &'a NodeAddress> {
        let mut counts = BTreeMap::<u64, usize>::new();
        self.listed.values().for_each(|answer| *counts.entry(answer.run).or_default() += 1);
        peers.iter().filter(move |address| self.run_at(address).is_none_or(|run| counts[&run] > 1))
    }

    pub fn note_listed(&mut self, address: NodeAddress, run: u64, at_ms: u64) {
        if self.run_at(&address) != Some(run) {
            // The run's other addresses were not in doubt, so nobody has dialled them. Their silence counts from now.
            self.listed.values_mut().filter(|answer| answer.run == run).for_each(|answer| answer.at_ms = at_ms);
        }
        self.listed.insert(address, Answer { run, at_ms });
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
        self.listed.values_mut().filter(|answer| answer.run == old).for_each(|answer| answer.run = new);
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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_second_name_displaces_the_first_only_once_that_stays_silent() {
        let [own, stale] = ["own", "stale"].map(|host| NodeAddress { host: host.into(), port: 1, group_port: 2 });
        let mut addresses = Addresses::default();
        addresses.note_listed(own.clone(), 7, 0);
        addresses.note_listed(stale.clone(), 7, 60_000);
        assert_eq!(Vec::from_iter(addresses.all_listed_for(7)), [&own, &stale]);
        addresses.note_listed(stale.clone(), 7, 60_000 + STALE_MS);
        assert_eq!(Vec::from_iter(addresses.all_listed_for(7)), [&stale]);
    }
}
