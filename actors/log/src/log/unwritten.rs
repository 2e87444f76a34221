//! The keys of the records that the disk has refused, so that reads of other keys need not wait for those records.
//!
//! A read waits for the last change of its shard, which on a full disk may never be written. The keys are taken from the records only
//! once the log has failed, so a write pays nothing for them. Writes are refused from then on, which bounds the set.

use super::Log;
use super::changed_keys::{RecordReach, each_changed_key, each_hash};
use crate::positions::promise::Promise;
use simurgh_protocol::Args;
use simurgh_protocol::acl::AclRequest;
use simurgh_protocol::command::{Categories, Command, CommandTraits, DataCommand, ShardNeed};
use simurgh_storage::KeyHasher;
use std::collections::BTreeSet;

/// What a request can ask about the records that the disk has refused. The answer is always no while the log works.
pub enum UnwrittenQuestion<'a> {
    /// Is the promise kept for all changes so far of the keys that this command uses?
    SparesCommand(Command, Args<'a>),
    /// The same for any read of the key with this hash.
    SparesKey(u64),
    /// The same for all that is no key, such as the libraries of functions.
    SparesDefinitions,
    /// Does this read find keys by itself, while a change of some key is unwritten? It would then wait for as long as the
    /// disk refuses.
    BarsRead(Command, Args<'a>),
}

/// What the records between two positions change.
pub(super) struct UnwrittenKeys {
    hasher: KeyHasher,
    from: u64,
    up_to: u64,
    /// `None` if a record may change keys of any name.
    changes: Option<NamedChanges>,
}

#[derive(Default)]
struct NamedChanges {
    /// The hashes of the keys' names, in whatever database.
    hashes: BTreeSet<u64>,
    /// Any time series may have changed too, because a rule may link it with one of these keys.
    has_partners: bool,
}

/// Whether the reply of a read may depend on keys that it does not name.
fn reads_unnamed_keys(command: Command, args: &Args<'_>) -> bool {
    let spec = command.spec();
    if command.has(CommandTraits::FORMS_KEYS) {
        return AclRequest { command, args: *args, database: 0, databases: 1 }.sort_lookup().is_some();
    }
    let shows_partners =
        || command == Command::Data(DataCommand::TsInfo) || (2..args.len()).any(|at| args.is(at, "LATEST"));
    spec.shards == ShardNeed::All
        || (spec.shards == ShardNeed::Keys && !spec.has_keys())
        || command.has(CommandTraits::WALKS_KEYSPACE)
        || (command.has(CommandTraits::REACHES_PARTNERS) && shows_partners())
}

/// Whether a read can tell more about a time series than that it exists.
fn may_show_series(command: Command) -> bool {
    let spec = command.spec();
    spec.categories.contains(Categories::TIMESERIES) || ["dump", "memory|usage"].contains(&spec.name)
}

impl UnwrittenKeys {
    /// Adds whole records and annotations that end at the position `end`.
    fn add(&mut self, bytes: &[u8], end: u64) {
        self.up_to = end;
        if self.add_keys(bytes).is_none() {
            self.changes = None;
        }
    }

    fn add_keys(&mut self, bytes: &[u8]) -> Option<()> {
        let changes = self.changes.as_mut()?;
        let reach = each_changed_key(bytes, &self.hasher, &mut |hash| _ = changes.hashes.insert(hash));
        changes.has_partners |= reach == RecordReach::Partners;
        (reach != RecordReach::AnyKey).then_some(())
    }
}

impl Log {
    /// Notes the keys of a group that ends at `position` and is not safe. The groups must come in their order, without a gap.
    pub(crate) fn note_unwritten(&self, group: &[u8], position: u64, hasher: &KeyHasher) {
        let mut unwritten = self.unwritten.lock();
        let is_first = unwritten.is_none();
        let from = self.kept(Promise::InForce);
        let keys = unwritten.get_or_insert_with(|| UnwrittenKeys {
            hasher: hasher.clone(),
            from,
            up_to: from,
            changes: Some(NamedChanges::default()),
        });
        let is_new = position > keys.up_to;
        if is_new {
            keys.add(group, position);
        }
        drop(unwritten);
        if is_first || is_new {
            self.wake_all();
        }
    }

    pub(crate) fn forget_unwritten(&self) {
        *self.unwritten.lock() = None;
    }

    /// Answers a question for a reply that waits for `promise`.
    #[cold]
    pub fn ask_unwritten(&self, promise: Promise, question: UnwrittenQuestion<'_>) -> bool {
        match question {
            UnwrittenQuestion::SparesCommand(command, args) => self.spares_command(promise, command, &args),
            UnwrittenQuestion::SparesKey(hash) => {
                self.spares(promise, &|changes, _| !changes.has_partners && !changes.hashes.contains(&hash))
            }
            UnwrittenQuestion::SparesDefinitions => self.spares(promise, &|_, _| true),
            UnwrittenQuestion::BarsRead(command, args) => self.bars_read(promise, command, &args),
        }
    }

    fn spares_command(&self, promise: Promise, command: Command, args: &Args<'_>) -> bool {
        self.spares(promise, &|changes, hasher| {
            let mut is_changed = changes.has_partners && may_show_series(command);
            !reads_unnamed_keys(command, args)
                && each_hash(command, args, hasher, &mut |hash| is_changed |= changes.hashes.contains(&hash))
                && !is_changed
        })
    }

    fn bars_read(&self, promise: Promise, command: Command, args: &Args<'_>) -> bool {
        reads_unnamed_keys(command, args)
            && self.ask_keys(promise, &|keys| {
                let has_changes = keys.changes.as_ref().is_none_or(|changes| !changes.hashes.is_empty());
                has_changes && self.kept(promise) < keys.up_to
            })
    }

    fn spares(&self, promise: Promise, question: &dyn Fn(&NamedChanges, &KeyHasher) -> bool) -> bool {
        self.ask_keys(promise, &|keys| {
            self.kept(promise) >= keys.from
                && keys.changes.as_ref().is_some_and(|changes| question(changes, &keys.hasher))
        })
    }

    fn ask_keys(&self, promise: Promise, question: &dyn Fn(&UnwrittenKeys) -> bool) -> bool {
        // A reply that is spared gets no confirmation.
        if promise == Promise::Replicated && !self.holds_lease() && self.progress().led.is_some() {
            return false;
        }
        let mut unwritten = self.unwritten.lock();
        let Some(keys) = unwritten.as_mut().filter(|_| promise < Promise::Quorum) else { return false };
        // A write that was admitted before the failure may have been appended since.
        let stream = self.state();
        let buffer = &stream.file;
        let unnoted = usize::try_from(buffer.end.saturating_sub(keys.up_to)).unwrap_or(usize::MAX);
        let Some(start) = buffer.bytes.len().checked_sub(unnoted) else { return false };
        keys.add(&buffer.bytes[start..], buffer.end);
        drop(stream);
        question(keys)
    }
}
