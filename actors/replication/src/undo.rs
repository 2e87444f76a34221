//! A member undoes a short tail by fetching the keys that it has touched, so that the cost does not grow with the other data.
//! `simurgh_cluster::replication::UndoPlan` chooses the keys. If there is an obstacle, `rewind` loads all files again instead.
//!
//! ```text
//! REPLCONF simurgh-keys BYTES key NAME key NAME ...
//! $LENGTH, then the line "OFFSET MILLISECONDS", then commands that create these keys as they are at that offset
//! PSYNC from the fork, up to that offset
//! ```
//!
//! The stream may show that more keys are needed. The member then connects again, and asks for those too.

use super::LinkError;
use super::apply::StreamApplier;
use super::history::check_epoch;
use super::parse_ahead::BatchLookups;
use super::primary_link::{PrimaryLink, TICK};
use crate::role::change::{close_clients, retry_waits};
use crate::role::handles::RoleHandles;
use simurgh_cluster::group::{EpochStart, LinkReader};
use simurgh_cluster::replication::{
    CommandSplitter, KeyNames, MemberClaim, PeerError, UndoObstacle, UndoPlan, take_line,
};
use simurgh_kernel::{sim_hooks, time};
use simurgh_log::{Fork, LogEvent, Promise, Rewind, Sources, StreamEvent};
use simurgh_node::Node;
use simurgh_protocol::knobs::Knob;
use simurgh_protocol::resp::encode_command;
use simurgh_protocol::sometimes;
use simurgh_storage::cold::Need;
use simurgh_storage::lineage::ReplicationId;
use simurgh_store::facts::GroupFact;
use simurgh_store::persistence::Store;
use simurgh_store::persistence::engine::fetch_small;
use simurgh_store::shard::ShardMessage;
use simurgh_store::shard::cold::{KeyHome, WantedKey};
use simurgh_store::shard::key_dump::KeyDump;
use std::sync::Arc;

/// The most bytes of the tail, of the fetched values, and of the stream since the fork. All shards are held for that much work.
const BYTES_MAX: usize = 64 << 20;
/// The primary goes on writing, so each attempt may find further keys. Its limits for clients may also end each link.
const ATTEMPTS_MAX: usize = 4;
/// Room for the line before the commands, and for the words around the last value.
const MARGIN_BYTES: usize = 4096;

/// Nothing leaves memory during a transaction, so a node with a storage engine takes a share of its `maxmemory` at most.
fn bytes_max(node: &Node) -> usize {
    let memory = node.configuration().current().config.max_memory_bytes as usize;
    let share = if node.store().engine().is_some() && memory > 0 { memory / 8 } else { usize::MAX };
    Knob::UndoBytes.or(BYTES_MAX).min(share)
}

/// On the primary: the reply to the member of this `claim`.
pub async fn dump_for_undo(
    node: Arc<Node>,
    claim: MemberClaim,
    names: KeyNames,
    wanted_bytes: usize,
) -> Result<Vec<u8>, &'static str> {
    let store = node.store();
    if let Some(engine) = store.engine() {
        let highest_database = store.shards().suspend().await.survey().highest_database;
        for home in (0..=highest_database.unwrap_or(0)).map(KeyHome::Number) {
            let keys =
                names.iter().map(|name| WantedKey { home, key: store.layout().hasher.key(name), need: Need::Value });
            // This only shortens the hold. What is still cold then is read with the shards held.
            let _ = fetch_small(store, engine, &Vec::from_iter(keys), None).await;
        }
    }
    let mut held = store.shards().suspend().await;
    if !store.log().progress().leads(claim) {
        return Err("it is no longer the primary");
    }
    let mut dump = KeyDump::new(&names, wanted_bytes.min(bytes_max(&node)));
    held.send(ShardMessage::DumpKeys(&mut dump));
    let line = format!("{} {}\r\n", store.log().head().offset, time::wall_ms());
    drop(held);
    Ok([line.as_bytes(), &dump.commands?].concat())
}

/// What the earlier links to the same primary have shown.
#[derive(Default)]
pub(super) struct UndoAttempts {
    count: usize,
    names: KeyNames,
}

impl UndoAttempts {
    fn given_up(why: impl std::fmt::Display) -> Self {
        tracing::info!("This node cannot undo the end of its log key by key, because {why}");
        Self { count: ATTEMPTS_MAX, names: KeyNames::new() }
    }
}

/// An undo that has its values, and still needs the stream from the fork up to them.
pub(super) struct TailUndo {
    fork: Fork,
    plan: UndoPlan,
    fetched: KeyNames,
    /// The primary's offset and clock when it read the keys.
    offset: u64,
    now_ms: i64,
    restores: Vec<u8>,
}

async fn read_tail(store: &Store, fork: Fork, bytes_max: usize) -> Result<Vec<u8>, UndoObstacle> {
    let end = store.log().head().offset;
    if end - fork.offset > bytes_max as u64 {
        return Err(UndoObstacle::TooLarge);
    }
    // With renamed commands, the stream's names are not those of the table.
    if store.is_unloaded() || store.log().stream().verbatim_from.is_none() {
        return Err(UndoObstacle::Incomplete);
    }
    if let Some(tail) = store.log().tail_after(fork) {
        return Ok(tail);
    }
    let reader = store.log().read_from(&fork.shared_id, fork.offset, true, Sources::Files(store.log_files()));
    let mut reader = reader.ok_or(UndoObstacle::Incomplete)?;
    let mut tail = Vec::new();
    while reader.offset().is_ok_and(|offset| offset < end) {
        tail.extend(reader.read_files().await.map_err(|_| UndoObstacle::Incomplete)?);
    }
    Ok(tail)
}

/// Reads the rest of a bulk string whose first line was `line`.
async fn read_bulk(link: &mut PrimaryLink<'_>, line: &[u8], bytes_max: usize) -> Result<Vec<u8>, LinkError> {
    let length = str::from_utf8(line).ok().and_then(|line| line.strip_prefix('$')?.parse::<usize>().ok());
    let length = length.filter(|length| *length <= bytes_max).ok_or_else(|| PeerError::refused("REPLCONF", line))?;
    while link.input.len() < length + 2 {
        link.receive(TICK).await?;
    }
    let rest = link.input.split_off(length + 2);
    let mut bulk = std::mem::replace(&mut link.input, rest);
    bulk.truncate(length);
    Ok(bulk)
}

impl TailUndo {
    /// Asks the primary for the keys of the tail. Returns `None` if the member must drop its tail in another way.
    pub async fn fetch(link: &mut PrimaryLink<'_>, fork: Fork) -> Result<Option<Self>, LinkError> {
        if link.undo_attempts.count >= ATTEMPTS_MAX {
            return Ok(None);
        }
        let store = link.node.store();
        let bytes_max = bytes_max(link.node);
        let highest_database = store.shards().suspend().await.survey().highest_database.unwrap_or(0);
        let tail = read_tail(store, fork, bytes_max).await;
        let plan = match tail.and_then(|tail| UndoPlan::of_tail(&tail, highest_database)) {
            Ok(plan) => plan,
            Err(obstacle) => return Ok(give_up(link, obstacle)),
        };
        let fetched: KeyNames = plan.tainted().union(&link.undo_attempts.names).cloned().collect();
        let limit = bytes_max.to_string();
        let mut words = vec![&b"REPLCONF"[..], b"simurgh-keys", limit.as_bytes()];
        words.extend(fetched.iter().flat_map(|name| [&b"key"[..], name]));
        let mut request = Vec::new();
        encode_command(&mut request, words.into_iter());
        link.undo_attempts.count += 1;
        link.send(&request).await?;
        let line = link.read_line().await?;
        // The values may be too large for the primary to send.
        if line.starts_with(b"-ERR") {
            return Ok(give_up(link, PeerError::refused("REPLCONF", &line)));
        }
        let mut restores = read_bulk(link, &line, bytes_max + request.len() + MARGIN_BYTES).await?;
        let moment = take_line(&mut restores)?.and_then(|line| {
            let (offset, now_ms) = str::from_utf8(&line).ok()?.split_once(' ')?;
            offset.parse().ok().filter(|offset| *offset > fork.offset).zip(now_ms.parse().ok())
        });
        let (offset, now_ms): (u64, _) = moment.ok_or(PeerError::Malformed("keys without their offset"))?;
        if offset - fork.offset > bytes_max as u64 {
            return Ok(give_up(link, UndoObstacle::TooLarge));
        }
        // Readers of the files would take the tail for the stream that ends at the same offset.
        if offset == store.log().head().offset {
            return Ok(give_up(link, "both logs end at the same offset"));
        }
        Ok(Some(Self { fork, plan, fetched, offset, now_ms, restores }))
    }

    /// Reads the stream of the primary `id`, which continues from the fork, and applies the undo if it has all keys.
    pub async fn perform(
        mut self,
        link: &mut PrimaryLink<'_>,
        id: ReplicationId,
        mut applier: StreamApplier,
    ) -> Result<UndoAttempts, LinkError> {
        let gap = self.read_gap(link).await?;
        if let Err(obstacle) = self.plan.pass(&gap) {
            return Ok(UndoAttempts::given_up(obstacle));
        }
        if !self.plan.tainted().is_subset(&self.fetched) {
            sometimes!(UndoRepeated);
            let count = link.undo_attempts.count;
            if count == ATTEMPTS_MAX {
                return Ok(UndoAttempts::given_up("the primary's writes spread to ever more keys"));
            }
            self.fetched.extend(self.plan.tainted().iter().cloned());
            return Ok(UndoAttempts { count, names: self.fetched });
        }
        let (node, keys) = (link.node, self.plan.tainted().len());
        if self.plan.has_renamed() {
            // Renaming a series changes its partners, and the primary may no longer have that series.
            let mut own = KeyDump::new(self.plan.tainted(), bytes_max(node));
            node.store().shards().suspend().await.send(ShardMessage::DumpKeys(&mut own));
            if let Err(why) = own.commands {
                return Ok(UndoAttempts::given_up(why));
            }
        }
        let transaction = match self.plan.finish(&self.restores, bytes_max(node)) {
            Ok(transaction) => transaction,
            Err(obstacle) => return Ok(UndoAttempts::given_up(obstacle)),
        };
        let mut splitter = CommandSplitter::default();
        let commands = splitter.split(&transaction)?.filter(|commands| commands.bytes.len() == transaction.len());
        let commands = commands.ok_or(PeerError::Malformed("keys that are not whole commands"))?;
        let rewind = Rewind { fork: self.fork, id, ancestry: link.ancestry.clone(), now_ms: self.now_ms };
        let undoing = Undoing { rewind, gap: &gap };
        let lookups = BatchLookups::of(node, commands);
        let before = node.store().log().head();
        while applier.apply_or_undo(commands, &lookups, Some(&undoing)).await? == 0 {
            let _ = time::timeout(TICK, node.store().until_ready_for_changes()).await;
            check_epoch(node.store(), link.epoch)?;
        }
        tracing::warn!(
            "The group has not kept the last {} bytes of this node's log. It has undone them. Keys fetched: {keys}",
            before.offset - self.fork.offset
        );
        retry_waits(node.clients());
        sometimes!(TailUndone);
        node.store().stats().group_log_cuts.add(1);
        sim_hooks::report_fact(|| GroupFact::Rewound {
            from: before.place(),
            fork: self.fork.offset,
            to: EpochStart::parse(self.fork.next_id.as_str()).map(|start| start.at(self.offset)),
        });
        Ok(UndoAttempts::default())
    }

    async fn read_gap(&self, link: &mut PrimaryLink<'_>) -> Result<Vec<u8>, LinkError> {
        let length = (self.offset - self.fork.offset) as usize;
        let mut reader = LinkReader::default();
        reader.strip(&mut link.input, 0);
        while link.input.len() < length {
            let stripped = link.input.len();
            link.receive(TICK).await?;
            reader.strip(&mut link.input, stripped);
        }
        link.input.truncate(length);
        Ok(std::mem::take(&mut link.input))
    }
}

fn give_up(link: &mut PrimaryLink<'_>, why: impl std::fmt::Display) -> Option<TailUndo> {
    *link.undo_attempts = UndoAttempts::given_up(why);
    None
}

/// What the stream gets in place of the transaction that undoes its tail.
pub(super) struct Undoing<'a> {
    rewind: Rewind,
    gap: &'a [u8],
}

impl Undoing<'_> {
    /// The transaction has run, and all shards are still held. Returns the bytes to commit.
    pub fn conclude(&self, node: &Node) -> &[u8] {
        let store = node.store();
        // Replies that wait have seen writes that the group has not kept.
        let has_open_writes = store.log().head().file_position > store.log().kept(Promise::Quorum);
        if has_open_writes {
            close_clients(&RoleHandles::of(node));
        }
        store.log().tell(LogEvent::CopyReplaced);
        store.log().tell_stream(StreamEvent::RewindPlanned(Box::new(self.rewind.clone())));
        self.gap
    }
}
