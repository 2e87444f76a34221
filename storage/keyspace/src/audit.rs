//! The audit of a shard: its indexes and sums are compared with a recount of its entries.
//!
//! Every change keeps these figures up to date by small steps, so a forgotten step would otherwise show only much later.

use crate::database::Database;
use crate::entries::GROUP;
use crate::expiry_index::ExpiryItem;
use crate::key_sizes::{KeySizes, bin_of};
use crate::shard::Shard;
use simurgh_values::collection::Collection;
use simurgh_values::entry::StoredRef;
use simurgh_values::primitives::key_hash::{BucketKey, KeyHasher};
use simurgh_values::tables::slot_table::SlotTable;
use std::collections::BTreeSet;

/// Each use of a shard pays for this much of an audit. A unit is the time to check one entry.
const WORK_PER_USE: usize = 16;
/// Empty tables that are passed in one unit of work.
const TABLES_PER_UNIT: usize = 32;
/// A larger shard is audited only on request, because its clients would notice the pause.
const PACED_BYTES_MAX: usize = 1 << 20;

/// What is wrong with one key.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[expect(missing_docs, reason = "each variant is its text")]
pub enum KeyDamage {
    #[error("exists twice")]
    Repeated,
    #[error("is not where its hash leads")]
    Misplaced,
    #[error("is an empty collection")]
    Empty,
    #[error("has an expiry that the index lacks")]
    UnindexedExpiry,
    #[error("has an expiring field that the index lacks")]
    UnindexedFieldExpiry,
    #[error("has an item in an index of expiries that does not match it")]
    StaleExpiry,
    #[error("does not know which of its fields expires first")]
    WrongNextField,
    #[error("has other labels than the index says")]
    UnindexedLabels,
}

/// A figure that is kept up to date with each change.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Figure {
    /// The number of keys.
    Keys,
    /// The numbers of keys by groups of slots.
    KeysBySlot,
    /// The numbers of expiring keys by slots and their groups.
    ExpiringBySlot,
    /// The index of expiring keys.
    Expiries,
    /// The index of hashes with expiring fields.
    FieldExpiries,
    /// The index of streams with producers or released entries.
    NewestStreams,
    /// The index of the labels of time series.
    Labels,
    /// The bytes in use.
    Bytes,
    /// The histograms of value sizes.
    KeySizes,
    /// The bytes under the prefixes of users.
    PrefixBytes,
    /// The number of entries that a snapshot has yet to write.
    UnwrittenEntries,
    /// The list of databases that have keys.
    UsedDatabases,
}

/// A difference between a shard and its recount.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[expect(missing_docs, reason = "each variant is its text")]
pub enum AuditError {
    #[error("the key '{}' in database {database} {damage}", key.escape_ascii())]
    Key { database: usize, key: Vec<u8>, damage: KeyDamage },
    #[error("the figure {figure:?} of database {database} differs from a recount")]
    Database { database: usize, figure: Figure },
    #[error("the figure {0:?} over all databases differs from a recount")]
    Shard(Figure),
}

/// Which tables an audit looks at.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Coverage {
    All,
    /// Only groups of slots that are said to have keys. Empty tables with reserved buckets are missed, which fails the audit.
    Occupied,
}

impl Shard {
    /// Compares the shard with a recount of its entries. This takes time in proportion to its keys.
    ///
    /// # Errors
    /// The first difference.
    pub fn audit(&self) -> Result<(), AuditError> {
        self.audit_tables(Coverage::All).map(drop)
    }

    /// Audits a small shard once it was used often enough to pay for the last audit. Only debug builds notice uses.
    ///
    /// # Errors
    /// As [`Shard::audit`].
    pub fn audit_when_due(&mut self) -> Result<(), AuditError> {
        if !self.databases.take_was_opened() {
            return Ok(());
        }
        self.audit_debt = self.audit_debt.saturating_sub(WORK_PER_USE);
        if self.audit_debt == 0 && self.content_bytes() <= PACED_BYTES_MAX {
            self.audit_debt = self.audit_tables(Coverage::Occupied).or_else(|_| self.audit_tables(Coverage::All))?;
        }
        Ok(())
    }

    /// Returns the units of work that it took.
    fn audit_tables(&self, coverage: Coverage) -> Result<usize, AuditError> {
        let mut work = self.databases() / TABLES_PER_UNIT;
        for (number, database) in self.databases.opened() {
            let mut recount = Recount::new(number, database, &self.hasher);
            recount.walk(coverage)?;
            recount.expiries.sort_unstable();
            recount.compare()?;
            work += recount.work;
        }
        self.databases.wrong_figure().map_or(Ok(work), |figure| Err(AuditError::Shard(figure)))
    }
}

/// The figures of one database, as its entries give them.
struct Recount<'a> {
    number: usize,
    database: &'a Database,
    hasher: &'a KeyHasher,
    keys: usize,
    bytes: usize,
    unwritten: usize,
    sizes: KeySizes,
    expiries: Vec<ExpiryItem>,
    field_expiries: BTreeSet<(i64, u64)>,
    newest_streams: BTreeSet<(i64, u64)>,
    prefix_bytes: Vec<usize>,
    work: usize,
}

impl<'a> Recount<'a> {
    fn new(number: usize, database: &'a Database, hasher: &'a KeyHasher) -> Self {
        Self {
            number,
            database,
            hasher,
            keys: 0,
            bytes: 0,
            unwritten: 0,
            sizes: KeySizes::default(),
            expiries: Vec::new(),
            field_expiries: BTreeSet::new(),
            newest_streams: BTreeSet::new(),
            prefix_bytes: database.prefix_sizes.as_ref().map_or_else(Vec::new, |sizes| sizes.empty_recount()),
            work: WORK_PER_USE,
        }
    }

    fn require(&self, holds: bool, figure: Figure) -> Result<(), AuditError> {
        if holds { Ok(()) } else { Err(AuditError::Database { database: self.number, figure }) }
    }

    fn damaged(&self, entry: StoredRef<'_>, damage: KeyDamage) -> AuditError {
        AuditError::Key { database: self.number, key: entry.key().to_vec(), damage }
    }

    fn walk(&mut self, coverage: Coverage) -> Result<(), AuditError> {
        let database = self.database;
        for (group, &keys) in database.entries.groups.iter().enumerate() {
            let expiring = database.expiries.by_group.get(group).copied().unwrap_or(0);
            if coverage == Coverage::Occupied && keys == 0 && expiring == 0 {
                continue;
            }
            let keys_before = self.keys;
            let mut expiring_found = 0;
            for (slot, table) in database.entries.tables.range(group * GROUP..(group + 1) * GROUP) {
                let in_slot = if table.bucket_count() == 0 { 0 } else { self.count_table(slot, table)? };
                let kept = database.expiries.by_table.get(slot);
                self.require(kept.is_none_or(|kept| *kept as usize == in_slot), Figure::ExpiringBySlot)?;
                expiring_found += in_slot;
            }
            self.require(self.keys - keys_before == keys, Figure::KeysBySlot)?;
            self.require(expiring_found == expiring, Figure::ExpiringBySlot)?;
            self.work += GROUP / TABLES_PER_UNIT;
        }
        Ok(())
    }

    /// Returns the number of the table's keys that expire.
    fn count_table(&mut self, slot: usize, table: &SlotTable) -> Result<usize, AuditError> {
        let keys_before = self.keys;
        let mut expiring = 0;
        for entry in table.iter() {
            self.count_entry(slot, entry).map_err(|damage| self.damaged(entry, damage))?;
            expiring += usize::from(entry.expires_at().is_some());
        }
        self.bytes += table.bytes();
        self.require(self.keys - keys_before == table.len(), Figure::KeysBySlot)?;
        Ok(expiring)
    }

    fn count_entry(&mut self, slot: usize, entry: StoredRef<'_>) -> Result<(), KeyDamage> {
        let database = self.database;
        let name = entry.key();
        let key = self.hasher.key(&name);
        let found = database.get(&key).ok_or(KeyDamage::Misplaced)?;
        if !std::ptr::eq(found.key_area(), entry.key_area()) {
            return Err(KeyDamage::Repeated);
        }
        if let Some(at) = entry.expires_at() {
            if !database.expiries.index.contains(ExpiryItem::new(at, key.hash)) {
                return Err(KeyDamage::UnindexedExpiry);
            }
            self.expiries.push(ExpiryItem::new(at, key.hash));
        }
        let plain = entry.expand();
        if let Some(collection) = plain.view().collection() {
            self.count_collection(key.hash, &collection)?;
        }
        if !database.labels.has_indexed(plain.view()) {
            return Err(KeyDamage::UnindexedLabels);
        }
        if let Some(sizes) = &database.prefix_sizes {
            sizes.recount(slot, entry, &mut self.prefix_bytes);
        }
        self.keys += 1;
        self.bytes += entry.memory();
        self.unwritten += usize::from(entry.snapshot_mark() != database.snapshot.mark_for(&database.entries, key.hash));
        self.sizes.add(bin_of(plain.view().into()));
        self.work += 1;
        Ok(())
    }

    fn count_collection(&mut self, hash: u64, collection: &Collection) -> Result<(), KeyDamage> {
        if collection.is_void() {
            return Err(KeyDamage::Empty);
        }
        self.newest_streams.extend(collection.newest_stream_expiry().map(|at| (at, hash)));
        let Collection::Hash(fields) = collection else { return Ok(()) };
        let mut soonest: Option<i64> = None;
        match fields.pages().filter(|tree| !tree.is_whole()) {
            Some(tree) => soonest = tree.soonest(),
            None => fields.each_row(|row| soonest = soonest.into_iter().chain(row.expires_at).min()),
        }
        self.work += fields.len() / 4;
        if soonest != fields.next_field_expiry() {
            return Err(KeyDamage::WrongNextField);
        }
        if let Some(at) = soonest {
            if !self.database.inner_expiries.fields.contains(&(at, hash)) {
                return Err(KeyDamage::UnindexedFieldExpiry);
            }
            self.field_expiries.insert((at, hash));
        }
        Ok(())
    }

    /// Whether a key is in memory, or may be in the engine.
    fn may_exist(&self, key: &[u8]) -> bool {
        let key = self.hasher.key(key);
        self.database.get(&key).is_some() || self.database.cold.as_ref().is_some_and(|cold| !cold.is_known_absent(&key))
    }

    fn compare(&self) -> Result<(), AuditError> {
        let database = self.database;
        self.require(self.keys == database.entries.len, Figure::Keys)?;
        self.require(database.labels.is_sound(|key| self.may_exist(key)), Figure::Labels)?;
        self.require(self.bytes + database.labels.bytes() == database.bytes, Figure::Bytes)?;
        self.compare_expiries()?;
        self.compare_index(&database.inner_expiries.fields, &self.field_expiries, Figure::FieldExpiries)?;
        self.require(database.inner_expiries.newest_streams == self.newest_streams, Figure::NewestStreams)?;
        let mut sizes = KeySizes::default();
        database.sizes().add_to(&mut sizes);
        self.require(sizes == self.sizes, Figure::KeySizes)?;
        let prefixes = database.prefix_sizes.as_ref();
        self.require(prefixes.is_none_or(|sizes| sizes.equals(&self.prefix_bytes)), Figure::PrefixBytes)?;
        self.require(
            self.unwritten == database.snapshot.cut.as_ref().map_or(0, |cut| cut.left()),
            Figure::UnwrittenEntries,
        )
    }

    /// The walk has found every item of `recounted` in `kept`, so only further items can be wrong.
    fn compare_index(
        &self,
        kept: &BTreeSet<(i64, u64)>,
        recounted: &BTreeSet<(i64, u64)>,
        figure: Figure,
    ) -> Result<(), AuditError> {
        let Some((_, hash)) = kept.difference(recounted).next() else { return Ok(()) };
        Err(self.stale_item(BucketKey::of(*hash), figure))
    }

    fn compare_expiries(&self) -> Result<(), AuditError> {
        let kept = &self.database.expiries.index;
        let mut recounted = self.expiries.iter().copied();
        match kept.iter().find(|item| recounted.next() != Some(*item)) {
            Some(item) => Err(self.stale_item(item.bucket, Figure::Expiries)),
            None => self.require(kept.len() == self.expiries.len(), Figure::Expiries),
        }
    }

    /// The error for an item that no entry accounts for. It names the key if one lies there.
    fn stale_item(&self, bucket: BucketKey, figure: Figure) -> AuditError {
        let mut error = AuditError::Database { database: self.number, figure };
        self.database.for_each(|entry| {
            if BucketKey::of(self.hasher.key(&entry.key()).hash) == bucket {
                error = self.damaged(entry, KeyDamage::StaleExpiry);
            }
        });
        error
    }
}

#[cfg(test)]
mod tests;
