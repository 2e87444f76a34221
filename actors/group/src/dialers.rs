//! The actor's side of the bus: a queue of frames for each address that messages go to.

use super::host::GroupHost;
use bytes::Bytes;
use simurgh_cluster::group::{NODES_MAX, NodeAddress};
use simurgh_kernel::sync::mpsc;
use simurgh_kernel::time::monotonic_ms;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

/// Frames that wait for one peer. Later ones are dropped, as the network might do.
const QUEUED_FRAMES: usize = 128;
const DIALERS_MAX: usize = 2 * NODES_MAX;

pub(super) struct Dialers {
    host: Arc<dyn GroupHost>,
    /// A link ends when it has not been used for this long.
    patience: Duration,
    /// Each with the time of its last use.
    channels: BTreeMap<NodeAddress, (mpsc::Sender<Bytes>, i64)>,
}

impl Dialers {
    pub fn new(host: Arc<dyn GroupHost>, patience: Duration) -> Self {
        Self { host, patience, channels: BTreeMap::new() }
    }

    pub fn to(&mut self, address: NodeAddress) -> &mpsc::Sender<Bytes> {
        if self.channels.len() >= DIALERS_MAX && !self.channels.contains_key(&address) {
            let oldest = self.channels.iter().min_by_key(|(_, (_, used_ms))| *used_ms).map(|(old, _)| old.clone());
            self.channels.retain(|known, _| Some(known) != oldest.as_ref());
        }
        let (channel, used_ms) = self.channels.entry(address).or_insert_with_key(|address| {
            let (channel, frames) = mpsc::channel(QUEUED_FRAMES);
            self.host.clone().start_link(address.clone(), frames);
            (channel, 0)
        });
        *used_ms = monotonic_ms();
        channel
    }

    pub fn is_empty(&self) -> bool {
        self.channels.is_empty()
    }

    pub fn close_unused(&mut self) {
        let since_ms = monotonic_ms() - self.patience.as_millis() as i64;
        self.channels.retain(|_, (channel, used_ms)| *used_ms >= since_ms && !channel.is_closed());
    }
}
