//! The changes of a migration's slots since the cut of its snapshot.

use simurgh_cluster::SlotSet;
use simurgh_cluster::migration::SlotFilter;
use simurgh_log::{Sources, StreamReader, SubscriptionEnd};
use simurgh_node::Node;
use std::task::{Poll, Waker};

pub(super) struct SlotChanges<'a> {
    node: &'a Node,
    reader: StreamReader<'a>,
    /// How far the stream has been read.
    offset: u64,
    filter: SlotFilter,
    /// The commands that the target has not been sent.
    pub collected: Vec<u8>,
}

impl<'a> SlotChanges<'a> {
    /// All shards are held.
    pub fn begin(node: &'a Node, slots: SlotSet) -> Self {
        let reader = node.store().log().read_after_snapshot(true);
        let offset = reader.head.offset;
        Self { node, offset, reader, filter: SlotFilter::new(slots), collected: Vec::new() }
    }

    /// Reads the stream up to where it ends now.
    pub fn collect(&mut self) -> Result<(), String> {
        let log = self.node.store().log();
        let mut bytes = Vec::new();
        let end = log.head().offset;
        while self.offset < end {
            match self.reader.poll_read(Waker::noop(), &mut bytes) {
                Poll::Ready(Ok(_)) => {
                    self.offset += bytes.len() as u64;
                    self.filter.pass(&bytes, &mut self.collected)?;
                }
                // A change of members begins an epoch, and the stream goes on under another id.
                Poll::Ready(Err(SubscriptionEnd::NewHistory)) => {
                    let again = log.read_from(&self.reader.head.lineage.id, self.offset, true, Sources::Memory);
                    self.reader =
                        again.ok_or("the group has changed its members, and repl-backlog-size was too small")?;
                }
                Poll::Ready(Err(SubscriptionEnd::TooSlow)) => return Err(too_slow()),
                Poll::Pending => return Err("the change stream was replaced".to_owned()),
            }
        }
        let bytes_max = self.node.configuration().current().config.client_output_buffer_limits.replica.hard_bytes;
        if bytes_max > 0 && self.collected.len() as u64 > bytes_max { Err(too_slow()) } else { Ok(()) }
    }
}

fn too_slow() -> String {
    format!("the target cannot keep up with the changes: {}", SubscriptionEnd::TooSlow)
}
