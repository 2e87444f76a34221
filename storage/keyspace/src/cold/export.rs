//! The part of a snapshot that comes from the engine.
//!
//! At the cut, memory has the keys that have changed since the last checkpoint, and the engine's view has all others. The visit of
//! the tables writes only the former. This writes the latter afterwards, with no shard held, while checkpoints go on.

use super::values::head_of_stub;
use super::{ChangedKeys, ScanPlace, Stub, Tier};
use crate::database::Database;
use crate::shard::{Layout, Shards};
use crate::snapshot::{SnapshotPiece, SnapshotPlan, covers, write_entry};
use simurgh_engines::{Error, KeyRange, View};
use simurgh_formats::engine::head::Head;
use simurgh_formats::engine::keys;
use simurgh_protocol::planted;
use simurgh_values::primitives::key_hash::Key;
use std::sync::Arc;

/// The cold keys of a snapshot that are not written yet.
pub struct ColdExport {
    tier: Arc<Tier>,
    view: Arc<dyn View>,
    parts: Vec<ExportPart>,
}

impl std::fmt::Debug for ColdExport {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        formatter.write_str("ColdExport")
    }
}

/// One shard's part of one database.
struct ExportPart {
    database: u32,
    space: u64,
    ranges: Vec<KeyRange>,
    changed: Arc<ChangedKeys>,
    /// The keys and heads of the stubs among the changed keys.
    stubs: Vec<(Vec<u8>, Vec<u8>)>,
}

impl ExportPart {
    fn begin(database: &mut Database, number: usize, plan: &SnapshotPlan) -> Option<Self> {
        let (cold, space) = (database.cold.as_ref()?, database.space()?.id);
        let changed = Arc::new(cold.changed_keys());
        planted!(SnapshotOfOldValue, let changed = Arc::new(ChangedKeys::default()));
        let candidates = changed.iter().filter(|key| cold.has_stubs && covers(plan, key.slot()));
        let stubs = candidates.filter_map(|key| {
            let entry = database.get(&key)?;
            Some((key.bytes.to_vec(), head_of_stub(entry, &Stub::of(entry)?).encode()))
        });
        let (stubs, slots) = (stubs.collect(), database.slots());
        let range = |first: usize, last: usize| keys::heads(space, &ScanPlace::of_slot(first).hashes_until(last));
        let ranges = if plan.slots.is_some() {
            let wanted = slots.filter(|slot| covers(plan, *slot) && database.len_of_slot(*slot) > 0);
            wanted.map(|slot| range(slot, slot)).collect()
        } else {
            vec![range(slots.start, slots.end - 1)]
        };
        database.cut.iter_mut().for_each(|cut| cut.restrict_to(&changed));
        Some(Self { database: number as u32, space, ranges, changed, stubs })
    }
}

impl ColdExport {
    /// Follows the cut of a snapshot, in the same hold of all shards. Returns `None` without an engine.
    pub fn begin(shards: &mut dyn Shards, layout: &Layout, plan: &SnapshotPlan) -> Option<Self> {
        let (tier, mut parts) = (layout.tier.clone()?, Vec::new());
        for index in 0..layout.shards {
            let shard = shards.shard(index);
            for number in shard.used_databases().map(|(number, _)| number).collect::<Vec<_>>() {
                parts.extend(ExportPart::begin(shard.database_mut(number), number, plan));
            }
        }
        Some(Self { view: tier.view(), tier, parts })
    }

    /// Writes keys of about `bytes_max`. Returns whether there are more. This may block.
    pub fn step(&mut self, plan: &SnapshotPlan, bytes_max: usize, piece: &mut SnapshotPiece) -> Result<bool, Error> {
        let Some(part) = self.parts.last_mut() else { return Ok(false) };
        let (database, space) = (part.database, part.space);
        let mut write = |head: &Head<'_>| {
            let entry = self.tier.build_entry(&*self.view, space, head)?;
            piece.choose(plan.format, database);
            write_entry(&mut piece.bytes, plan, entry.view());
            entry.free();
            plan.count(1);
            Ok::<(), Error>(())
        };
        if let Some((key, head)) = part.stubs.pop() {
            write(&Head::decode(&key, &head)?)?;
        } else if let Some(range) = part.ranges.pop() {
            let found = self.view.scan(&range, bytes_max)?;
            let mut rest = found.rest;
            for (index, record) in found.records.iter().enumerate() {
                let (hash, head) = Head::of_record(record)?;
                if part.changed.contains(&Key { bytes: head.key, hash }) {
                    continue;
                }
                write(&head)?;
                // One large value is enough for a step.
                if let Some(next) = found.records.get(index + 1).filter(|_| head.parts.is_some()) {
                    rest = Some(KeyRange::new(next.key.clone(), range.end().clone()));
                    break;
                }
            }
            part.ranges.extend(rest);
        } else {
            self.parts.pop();
        }
        Ok(true)
    }
}
