//! A client's transaction: the commands queued since MULTI, and the keys that it watches.

use crate::client::Client;
use simurgh_protocol::command::{Command, CommandFlags};
use simurgh_protocol::knobs::Knob;
use simurgh_protocol::resp::Range;
use simurgh_protocol::secret::{reserve, wipe};
use simurgh_protocol::shared_bytes::{RequestBuffer, SHARED_BYTES_MIN};
use simurgh_protocol::{Args, ShardSet};
use simurgh_storage::{Shards, WatchFlag};
use simurgh_store::stats::redaction::takes_password;
use std::collections::BTreeSet;
use std::sync::Arc;

/// The commands queued since MULTI.
#[derive(Debug, Default)]
pub struct Transaction {
    buffer: Vec<u8>,
    ranges: Vec<Range>,
    commands: Vec<Queued>,
    /// The bytes of the read buffers that large commands have kept.
    kept_bytes: usize,
    shards: ShardSet,
    may_write: bool,
    writes: bool,
    pub is_aborted: bool,
    /// EXEC has already waited for a switchover.
    pub has_waited: bool,
    /// The database of the last queued SELECT.
    pub database: Option<usize>,
    needs_memory: bool,
    needs_fiber: bool,
    /// A queued command may hold a password.
    has_secret: bool,
}

impl Drop for Transaction {
    fn drop(&mut self) {
        if self.has_secret {
            wipe(&mut self.buffer);
        }
    }
}

#[derive(Debug)]
struct Queued {
    command: Command,
    /// The read buffer that a large argument fills. The words stay there, so that it can become the stored value.
    kept: Option<Arc<Vec<u8>>>,
    /// Where its words begin in the buffer. Its ranges count from here: a request fits 32 bits, a transaction need not.
    base: usize,
    first: usize,
    count: usize,
}

impl Transaction {
    /// Queues a command.
    pub fn push(
        &mut self,
        command: Command,
        args: &Args<'_>,
        request: &RequestBuffer,
        shards: ShardSet,
        may_write: bool,
    ) {
        if self.is_aborted {
            return;
        }
        let (base, first) = (self.buffer.len(), self.ranges.len());
        let kept = args
            .from(1)
            .filter(|word| word.len() >= Knob::SharedString.or(SHARED_BYTES_MIN))
            .find_map(|word| request.filled_by(word));
        // Ranges have 32 bits.
        let kept = kept.filter(|kept| u32::try_from(kept.len()).is_ok());
        self.has_secret |= takes_password(command);
        if self.has_secret && kept.is_none() {
            reserve(&mut self.buffer, args.from(0).map(<[u8]>::len).sum());
        }
        for word in args.from(0) {
            let start = if let Some(kept) = &kept {
                word.as_ptr().addr() - kept.as_ptr().addr()
            } else {
                self.buffer.extend_from_slice(word);
                self.buffer.len() - word.len() - base
            };
            self.ranges.push(Range { start: start as u32, length: word.len() as u32 });
        }
        self.kept_bytes += kept.as_ref().map_or(0, |kept| kept.capacity());
        self.commands.push(Queued { command, kept, base, first, count: args.len() });
        self.shards |= shards;
        self.may_write = may_write;
        self.needs_fiber |= command.may_suspend();
        self.needs_memory |= command.spec().flags.contains(CommandFlags::DENYOOM);
    }

    /// The queued commands with their arguments, in order.
    pub fn commands(&self) -> impl Iterator<Item = (Command, Args<'_>)> {
        self.commands.iter().map(|queued| (queued.command, self.args(queued)))
    }

    /// The read buffer that the command at `index` has kept.
    pub fn request_buffer(&self, index: usize) -> RequestBuffer {
        self.commands[index].kept.as_ref().map(RequestBuffer::of).unwrap_or_default()
    }

    fn args<'a>(&'a self, queued: &'a Queued) -> Args<'a> {
        let buffer = queued.kept.as_deref().map_or(&self.buffer[queued.base..], Vec::as_slice);
        Args::new(buffer, &self.ranges[queued.first..queued.first + queued.count])
    }

    /// A request was refused: EXEC will do nothing.
    pub fn abort(&mut self) {
        self.is_aborted = true;
    }

    /// Whether one of the queued commands may write.
    pub(crate) fn may_write(&self) -> bool {
        self.may_write
    }

    /// One of the queued commands is declared to write, so EXEC is refused while the disk fails.
    pub(crate) fn note_write(&mut self) {
        self.writes = true;
    }

    /// Whether such a command is queued. Unlike [`Transaction::may_write`], PUBLISH and scripts without flags do not count.
    pub(crate) fn writes(&self) -> bool {
        self.writes
    }

    /// Whether a queued command is a script or MIGRATE.
    pub(crate) fn needs_fiber(&self) -> bool {
        self.needs_fiber
    }

    /// How many commands are queued.
    #[must_use]
    #[expect(clippy::len_without_is_empty, reason = "callers need only the number")]
    pub fn len(&self) -> usize {
        self.commands.len()
    }

    /// Bytes of the queued requests.
    #[must_use]
    pub fn memory(&self) -> usize {
        let queued = self.commands.capacity() * size_of::<Queued>();
        self.buffer.capacity() + self.ranges.capacity() * size_of::<Range>() + queued + self.kept_bytes
    }

    /// Whether one of the queued commands may need more memory.
    #[must_use]
    pub fn needs_memory(&self) -> bool {
        self.needs_memory
    }

    /// Lets EXEC hold more shards than its commands name.
    pub(crate) fn widen(&mut self, more: ShardSet) {
        self.shards |= more;
    }

    /// The shards that the queued commands need.
    #[must_use]
    pub fn shards(&self) -> ShardSet {
        self.shards
    }
}

/// The keys that a client watches.
#[derive(Debug, Default)]
pub struct WatchedKeys {
    pub flag: WatchFlag,
    pub keys: BTreeSet<(usize, Vec<u8>)>,
    /// Bytes of the keys' names.
    pub names: usize,
    pub shards: ShardSet,
    /// When the first of these keys expires. An expired key that is only hidden, as during a pause, sets no flag.
    pub first_expiry_ms: Option<i64>,
}

/// The approximate overhead of a watched key, here and in its shard.
const WATCHED_BYTES: usize = 2 * size_of::<(usize, Vec<u8>)>();

impl WatchedKeys {
    /// How many keys are watched.
    #[must_use]
    pub fn len(&self) -> usize {
        self.keys.len()
    }

    /// Whether no key is watched.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.keys.is_empty()
    }

    /// The memory of the watches. Each name is stored here and in its shard.
    #[must_use]
    pub fn memory(&self) -> usize {
        self.keys.len() * WATCHED_BYTES + 2 * self.names
    }

    /// The shards of the watched keys.
    #[must_use]
    pub fn shards(&self) -> ShardSet {
        self.shards
    }

    /// Ends every watch.
    pub fn end(&mut self, client_layout: &simurgh_storage::Layout, shards: &mut dyn Shards) {
        let watch = std::mem::take(self);
        for (database, key) in &watch.keys {
            let index = client_layout.shard_of(&client_layout.hasher.key(key));
            shards.shard(index).unwatch(*database, key, &watch.flag);
        }
    }
}

/// Ends the client's watches; their shards are held.
pub fn end_watch(client: &mut Client, shards: &mut dyn Shards) {
    if !client.session.watch.is_empty() {
        let node = client.node.clone();
        client.session.watch.end(node.store.layout(), shards);
        client.shared.note_watched(None);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use simurgh_protocol::command::DataCommand;
    use simurgh_store::fixture::with_words;

    #[test]
    fn words_queued_beyond_4_gib_are_the_words_that_run() {
        // Zeroed pages that are never touched take no memory.
        let mut transaction = Transaction::default();
        transaction.buffer = vec![0; (1 << 32) + 100];
        transaction.buffer.truncate((1 << 32) - 4);
        for line in ["SET a 1", "SET b 2"] {
            with_words(line, |args| {
                transaction.push(Command::Data(DataCommand::Set), args, RequestBuffer::NONE, ShardSet::one(0), true)
            });
            let words: Vec<_> = transaction.args(transaction.commands.last().unwrap()).from(0).collect();
            assert_eq!(words.join(&b' '), line.as_bytes());
        }
    }
}
