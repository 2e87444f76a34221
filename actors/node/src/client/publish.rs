//! Copies a client's figures to the registry, where CLIENT LIST and INFO read them.

use crate::client::Client;
use crate::client::transaction::Transaction;
use simurgh_protocol::command::Origin;
use std::sync::atomic::Ordering::{self, Relaxed};

impl Client {
    /// Updates the client's shared state. Called after each batch, and before a command reads that state.
    #[inline(always)]
    pub fn publish(&self) {
        let shared = &self.shared;
        let relaxed = Ordering::Relaxed;
        shared.database.store(self.session.database as u32, relaxed);
        // A script outside EXEC shows as an empty transaction.
        let running = self.batch.exec_length.or((self.origin() == Origin::Script).then_some(0));
        let queued = running.or(self.session.transaction.as_ref().map(Transaction::len));
        shared.multi.store(queued.map_or(-1, |count| count as i64), relaxed);
        shared.multi_memory.store(self.session.transaction.as_ref().map_or(0, Transaction::memory) as u64, relaxed);
        shared.watch.store(self.session.watch.len() as u32, relaxed);
        shared.watched_memory.store(self.session.watch.memory() as u64, relaxed);
        self.publish_output();
    }

    /// Updates the shared figures of the input buffer.
    #[inline(always)]
    pub fn publish_input(&self) {
        let (shared, shown) = (&self.shared, self.incoming.shown_bytes());
        shared.query_buffer.store(shown as u64, Ordering::Relaxed);
        shared.query_buffer_free.store((self.incoming.memory() - shown) as u64, Ordering::Relaxed);
    }

    /// Updates the shared figures of the output buffer.
    pub fn publish_output(&self) {
        if self.output.is_lent {
            return;
        }
        let (shared, relaxed) = (&self.shared, Ordering::Relaxed);
        let output = self.output_waiting() as u64;
        shared.output.store(output, relaxed);
        shared.output_capacity.store(self.reply.capacity() as u64, relaxed);
        if output > shared.output_peak.load(relaxed) {
            shared.output_peak.store(output, relaxed);
        }
    }

    /// Adds the commands executed since the last time to the counters that others read.
    pub(crate) fn publish_commands(&mut self) {
        let commands = std::mem::take(&mut self.batch.commands);
        if commands > 0 {
            self.node.stats.total_commands_processed.add(commands);
            simurgh_kernel::core::note_work(commands);
            // Only this client writes the counter, so no atomic addition is needed.
            let shared = &self.shared.commands;
            shared.store(shared.load(Relaxed) + commands, Relaxed);
        }
    }
}
