//! The part of a snapshot that comes from the engine.
//!
//! At the cut, memory has the keys that have changed since the last checkpoint, and the engine's view has all others. The visit of
//! the tables writes only the former. This writes the latter afterwards, with no shard held, while checkpoints go on.

use super::outdated::{OUTDATED, outdated};
use super::paged_export::{PageReader, PagedExport};
use super::values::head_of_stub;
use super::{ChangedKeys, ScanPlace, Stub, Tier};
use crate::database::Database;
use crate::shard::{Layout, Shards};
use crate::snapshot::{SnapshotPiece, SnapshotPlan, covers, write_entry};
use simurgh_engines::{Error, KeyRange, View};
use simurgh_formats::engine::head::Head;
use simurgh_formats::engine::keys;
use simurgh_formats::rdb::paged::annex_of;
use simurgh_protocol::data_types::SERIES;
use simurgh_values::collection::Collection;
use simurgh_values::entry::{Entry, EntryRef};
use simurgh_values::paged::{ElementType, PageTree};
use simurgh_values::primitives::key_hash::Key;
use std::sync::Arc;

/// The cold keys of a snapshot that are not written yet.
pub struct ColdExport {
    tier: Arc<Tier>,
    view: Arc<dyn View>,
    parts: Vec<ExportPart>,
    /// The collection that is being written. A file has its elements in one piece.
    open: Option<PagedExport>,
    /// What damage has cost so far, if it is passed over.
    losses: Option<Vec<Loss>>,
}

/// A key that damage has cost, or some of its elements.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Loss {
    pub database: u32,
    pub key: Vec<u8>,
    pub cause: String,
}

/// A changed collection in pages, as it was at the cut.
struct FrozenKey {
    key: Vec<u8>,
    expires_at: Option<i64>,
    access: u32,
    of: ElementType,
    tree: PageTree,
    annex: Vec<u8>,
    is_outdated: bool,
}

impl FrozenKey {
    fn of(entry: EntryRef<'_>, is_outdated: bool) -> Option<Self> {
        let collection = entry.collection()?;
        let (tree, of) = (collection.pages()?.freeze(), ElementType::of_paged(collection.type_name())?);
        let (key, expires_at, access) = (entry.key().to_vec(), entry.expires_at(), entry.access());
        Some(Self { key, expires_at, access, of, tree, annex: annex_of(&collection), is_outdated })
    }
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
    paged: Vec<FrozenKey>,
}

impl ExportPart {
    fn begin(database: &mut Database, number: usize, plan: &SnapshotPlan) -> Option<Self> {
        let cold = database.cold.as_ref().filter(|cold| !cold.is_unused())?;
        // Before its first checkpoint a database has no records. That checkpoint may free its pages while the snapshot runs.
        let (has_records, space) = database.space().map_or((false, 0), |space| (true, space.id));
        let changed = Arc::new(cold.changed_keys());
        let candidates = changed.iter().filter(|key| cold.has_stubs && covers(plan, key.slot()));
        let stubs = candidates.filter_map(|key| {
            let entry = database.get_plain(&key)?;
            Some((key.bytes.to_vec(), head_of_stub(entry, &Stub::of(entry)?).encode()))
        });
        let paged = cold.paged.iter().map(|bytes| cold.tier.hasher.key(bytes));
        let paged = paged.filter(|key| changed.contains(key) && covers(plan, key.slot()));
        let paged =
            paged.filter_map(|key| FrozenKey::of(database.get_plain(&key)?, cold.is_outdated(key.bytes))).collect();
        let (stubs, slots) = (stubs.collect(), database.slots());
        let range = |first: usize, last: usize| keys::heads(space, &ScanPlace::of_slot(first).hashes_until(last));
        let ranges = if !has_records {
            Vec::new()
        } else if plan.slots.is_some() {
            let wanted = slots.filter(|slot| covers(plan, *slot) && database.len_of_slot(*slot) > 0);
            wanted.map(|slot| range(slot, slot)).collect()
        } else {
            vec![range(slots.start, slots.end - 1)]
        };
        database.snapshot.cut.iter_mut().for_each(|cut| cut.restrict_to(&changed));
        Some(Self { database: number as u32, space, ranges, changed, stubs, paged })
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
        Some(Self { view: tier.view(), tier, parts, open: None, losses: None })
    }

    /// From here on, damaged keys and pages are left out. Keys whose heads are lost cannot be named among the losses.
    pub fn skip_damage(&mut self) {
        self.losses = Some(Vec::new());
    }

    pub fn take_losses(&mut self) -> Vec<Loss> {
        self.losses.as_mut().map(std::mem::take).unwrap_or_default()
    }

    /// Writes keys of about `bytes_max`. Returns whether there are more. This may block.
    pub fn step(&mut self, plan: &SnapshotPlan, bytes_max: usize, piece: &mut SnapshotPiece) -> Result<bool, Error> {
        let reader = PageReader { tier: &self.tier, view: &*self.view, skips_damage: self.losses.is_some() };
        if let Some(open) = &mut self.open {
            if !open.step(&reader, plan, bytes_max, &mut piece.bytes)? {
                self.open = None;
                plan.count(1);
            }
            return Ok(true);
        }
        let Some(part) = self.parts.last_mut() else { return Ok(false) };
        let (database, space) = (part.database, part.space);
        let mut writer = KeyWriter { reader, plan, database, piece, open: &mut self.open, losses: &mut self.losses };
        let (tier, view) = (&self.tier, &*self.view);
        if let Some((key, head)) = part.stubs.pop() {
            writer.write(&key, tier.build_entry(view, space, &Head::decode(&key, &head)?))?;
        } else if let Some(FrozenKey { key, expires_at, access, of, tree, annex, is_outdated }) = part.paged.pop() {
            let collection: Collection =
                tier.collection_of(of, (tree, Vec::new()), &annex).expect("this process has written the annex");
            writer.write(&key, Ok(Entry::of_collection(&key, collection, expires_at, access)))?;
            if is_outdated {
                writer.write(&key, Err(outdated()))?;
            }
        } else if let Some(range) = part.ranges.pop() {
            // Heads that this step does not reach are read again, and most values lie apart from them.
            let heads_bytes = bytes_max / 8;
            let found = if writer.losses.is_some() {
                view.salvage(&range, heads_bytes)
            } else {
                view.scan(&range, heads_bytes)
            }?;
            let mut rest = found.rest;
            for (index, record) in found.records.iter().enumerate() {
                let (hash, head) = Head::of_record(record)?;
                if part.changed.contains(&Key { bytes: head.key, hash }) {
                    continue;
                }
                writer.write(head.key, tier.build_entry(view, space, &head))?;
                // A salvage keeps the sound elements of such a key, and names it. Any other snapshot fails.
                if head.rdb_type == OUTDATED && head.parts.is_none() {
                    writer.write(head.key, Err(outdated()))?;
                }
                if writer.open.is_some() || writer.piece.bytes.len() >= bytes_max {
                    let next =
                        found.records.get(index + 1).map(|next| KeyRange::new(next.key.clone(), range.end().clone()));
                    rest = next.or(rest);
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

/// Writes keys of one database.
struct KeyWriter<'a> {
    reader: PageReader<'a>,
    plan: &'a SnapshotPlan,
    database: u32,
    piece: &'a mut SnapshotPiece,
    open: &'a mut Option<PagedExport>,
    losses: &'a mut Option<Vec<Loss>>,
}

impl KeyWriter<'_> {
    fn write(&mut self, key: &[u8], built: Result<Entry, Error>) -> Result<(), Error> {
        let outcome = built.and_then(|entry| {
            let outcome = self.write_entry(entry.view());
            entry.free();
            outcome
        });
        match (outcome, self.losses.as_mut()) {
            (Err(Error::Damaged(cause)), Some(losses)) => {
                losses.push(Loss { database: self.database, key: key.to_vec(), cause })
            }
            (outcome, _) => outcome?,
        }
        Ok(())
    }

    /// Writes an entry, or begins to. If some of its pages are passed over, it does so and also fails.
    fn write_entry(&mut self, entry: EntryRef<'_>) -> Result<(), Error> {
        self.piece.choose(self.plan.format, self.database);
        let Some((size, elements)) = self.reader.measure(entry)? else {
            write_entry(&mut self.piece.bytes, self.plan, entry);
            self.plan.count(1);
            return Ok(());
        };
        // A series has its last chunk beside its pages.
        if size.elements > 0 || elements == 0 || entry.type_name() == SERIES.name {
            *self.open = PagedExport::begin(entry, size, self.plan, &mut self.piece.bytes);
        }
        match elements.saturating_sub(size.elements) {
            0 => Ok(()),
            lost => Err(Error::Damaged(format!("{lost} of its {elements} elements were in damaged pages"))),
        }
    }
}
