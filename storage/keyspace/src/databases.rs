//! The numbered databases of one shard, at a cost that does not grow with their number.
//!
//! Only one database is *open* for changes at a time. The others are *parked*, so their memory is a running sum and their next
//! expiries are in an index. Both are updated when another database is opened; commands that stay in one database pay nothing.

use crate::audit::Figure;
use crate::cold::Tier;
use crate::database::Database;
use crate::part_figures::PartFigures;
use crate::prefix_sizes::PrefixSizes;
use crate::shrinking::{Library, Shrinker};
use simurgh_protocol::acl::PrefixCounters;
use std::borrow::Cow;
use std::collections::BTreeSet;
use std::ops::Range;
use std::sync::{Arc, OnceLock};

/// The databases from this number on begin sparse (`tables.rs`). Most users have only database 0, and where there are many, most are small.
pub const DENSE: usize = 1;

/// The databases.
#[derive(Debug)]
pub struct Databases {
    open: Box<Database>,
    open_number: usize,
    /// The open database's items in the indexes. They are stale, so searches skip them.
    open_indexed: Expiries,
    /// By number; `None` for the open database and for those that were never opened.
    parked: Vec<Option<Box<Database>>>,
    parked_bytes: usize,
    parked_content_bytes: usize,
    /// Made when INFO asks, and kept until another database is opened.
    parked_figures: OnceLock<Vec<PartFigures>>,
    /// Stands in for a database that was never opened.
    empty: Database,
    /// The parked databases that have keys or a part in a snapshot, and the open one if `is_open_listed`.
    used: BTreeSet<usize>,
    is_open_listed: bool,
    /// Each database's first expiry, with its number.
    key_expiries: BTreeSet<(i64, usize)>,
    field_expiries: BTreeSet<(i64, usize)>,
    /// The prefixes whose memory is counted.
    prefixes: PrefixCounters,
    /// The databases below this number have counted them.
    prefixes_counted: usize,
    /// In debug builds: a database may have changed since the audit last asked.
    was_opened: bool,
    tier: Option<Arc<Tier>>,
    library: Option<Arc<Library>>,
}

/// When the first key and the first hash field of a database expire.
#[derive(Clone, Copy, Debug, Default)]
pub struct Expiries {
    pub key: Option<i64>,
    pub field: Option<i64>,
}

impl Expiries {
    pub fn of(database: &Database) -> Self {
        let key = database.expiries.index.first().map(|item| item.at);
        Self { key, field: database.inner_expiries.fields.first().map(|(at, _)| *at) }
    }
}

impl Databases {
    /// `count` empty databases over these slots.
    pub fn new(count: usize, slots: Range<usize>, tier: Option<Arc<Tier>>, library: Option<Arc<Library>>) -> Self {
        let empty = || Database::new(slots.clone()).over(tier.as_ref());
        let mut open = Box::new(empty());
        open.shrinker = Shrinker::new(library.as_ref(), 0);
        Self {
            open,
            open_number: 0,
            open_indexed: Expiries::default(),
            parked: (0..count).map(|_| None).collect(),
            parked_bytes: 0,
            parked_content_bytes: 0,
            parked_figures: OnceLock::new(),
            empty: empty(),
            used: BTreeSet::new(),
            is_open_listed: false,
            key_expiries: BTreeSet::new(),
            field_expiries: BTreeSet::new(),
            prefixes: PrefixCounters::default(),
            prefixes_counted: 0,
            was_opened: false,
            tier,
            library,
        }
    }

    /// How many there are.
    pub fn count(&self) -> usize {
        self.parked.len()
    }

    /// The database with this number.
    #[inline]
    pub fn get(&self, number: usize) -> &Database {
        if number == self.open_number { &self.open } else { self.parked[number].as_deref().unwrap_or(&self.empty) }
    }

    /// The database with this number, to be changed.
    #[inline]
    pub fn get_mut(&mut self, number: usize) -> &mut Database {
        if number != self.open_number {
            self.switch_to(number);
        }
        self.open_mut()
    }

    /// The database that `get_mut` gave last, with its number.
    pub fn open(&self) -> (usize, &Database) {
        (self.open_number, &self.open)
    }

    /// That database, to be changed.
    #[inline]
    pub fn open_mut(&mut self) -> &mut Database {
        if cfg!(debug_assertions) {
            self.was_opened = true;
        }
        &mut self.open
    }

    /// Takes a database's content, leaving it empty.
    pub fn take(&mut self, number: usize) -> Database {
        // The caller may put content in its place that has not been counted.
        self.prefixes_counted = 0;
        let fresh = self.fresh(number);
        std::mem::replace(self.get_mut(number), fresh)
    }

    /// Exchanges the numbers of two different databases. The open one stays open, so that no sum changes.
    pub fn swap(&mut self, one: usize, other: usize) {
        let (from, to) = if other == self.open_number { (other, one) } else { (one, other) };
        self.get_mut(from);
        let stale = std::mem::take(&mut self.open_indexed);
        self.reindex(from, stale, Expiries::default());
        self.list_open(false);
        if let Some(moved) = self.parked[to].as_deref().filter(|parked| !is_unused(parked)).map(Expiries::of) {
            self.reindex(to, moved, Expiries::default());
            self.reindex(from, Expiries::default(), moved);
            self.used.remove(&to);
            self.used.insert(from);
        }
        self.parked.swap(from, to);
        self.parked_figures.take();
        (self.open_number, self.prefixes_counted) = (to, 0);
        self.open.shrinker.database = to;
        if let Some(moved) = &mut self.parked[from] {
            moved.shrinker.database = from;
        }
    }

    /// What was learned of the databases that `is_gone` must not serve their next keys.
    pub(crate) fn forget_kinds(&self, is_gone: impl Fn(usize) -> bool) {
        if let Some(library) = &self.library {
            library.forget(is_gone);
        }
    }

    fn list_open(&mut self, is_listed: bool) {
        match (std::mem::replace(&mut self.is_open_listed, is_listed), is_listed) {
            (false, true) => _ = self.used.insert(self.open_number),
            (true, false) => _ = self.used.remove(&self.open_number),
            (false, false) | (true, true) => {}
        }
    }

    fn reindex(&mut self, number: usize, before: Expiries, now: Expiries) {
        reindex(&mut self.key_expiries, number, before.key, now.key);
        reindex(&mut self.field_expiries, number, before.field, now.field);
    }

    fn fresh(&self, number: usize) -> Database {
        let new = if number < DENSE { Database::new } else { Database::sparse };
        let mut fresh = new(self.empty.slots()).over(self.tier.as_ref());
        fresh.shrinker = Shrinker::new(self.library.as_ref(), number);
        PrefixSizes::follow(&mut fresh.prefix_sizes, &fresh.entries, &self.prefixes);
        fresh
    }

    /// Counts about `budget` more keys by their prefixes, and returns whether all are counted.
    pub fn count_prefixes(&mut self, prefixes: &PrefixCounters, mut budget: usize) -> bool {
        if !Arc::ptr_eq(&self.prefixes, prefixes) {
            (self.prefixes, self.prefixes_counted) = (prefixes.clone(), 0);
        }
        while let Some(parked) = self.parked.get_mut(self.prefixes_counted) {
            let database =
                if self.prefixes_counted == self.open_number { Some(&mut self.open) } else { parked.as_mut() };
            if let Some(database) = database {
                PrefixSizes::follow(&mut database.prefix_sizes, &database.entries, prefixes);
                if let Some(sizes) = &mut database.prefix_sizes
                    && !sizes.count(&database.entries, &mut budget)
                {
                    return false;
                }
            }
            self.prefixes_counted += 1;
        }
        true
    }

    #[cold]
    fn switch_to(&mut self, number: usize) {
        let next = self.parked[number].take().unwrap_or_else(|| Box::new(self.fresh(number)));
        let (last, last_number) = (std::mem::replace(&mut self.open, next), self.open_number);
        self.reindex(last_number, self.open_indexed, Expiries::of(&last));
        self.list_open(!is_unused(&last));
        self.is_open_listed = !is_unused(&self.open);
        self.parked_bytes = self.parked_bytes + last.bytes() - self.open.bytes();
        self.parked_content_bytes = self.parked_content_bytes + last.content_bytes() - self.open.content_bytes();
        self.parked[last_number] = Some(last);
        self.parked_figures.take();
        (self.open_number, self.open_indexed) = (number, Expiries::of(&self.open));
    }

    /// Bytes of all of them.
    pub fn bytes(&self) -> usize {
        self.parked_bytes + self.open.bytes()
    }

    /// `Database::content_bytes` of all of them.
    pub fn content_bytes(&self) -> usize {
        self.parked_content_bytes + self.open.content_bytes()
    }

    /// Whether a database was opened for changes since the last call. Always false in a release build.
    pub fn take_was_opened(&mut self) -> bool {
        std::mem::take(&mut self.was_opened)
    }

    fn all_parked(&self) -> impl Iterator<Item = (usize, &Database)> {
        self.parked.iter().enumerate().filter_map(|(number, parked)| Some((number, parked.as_deref()?)))
    }

    /// Every database that was ever opened, with its number.
    pub fn opened(&self) -> impl Iterator<Item = (usize, &Database)> {
        self.all_parked().chain([(self.open_number, &*self.open)])
    }

    /// The first sum or index over the databases that differs from a recount.
    pub fn wrong_figure(&self) -> Option<Figure> {
        let parked: Vec<_> = self.all_parked().collect();
        let sum = |bytes: fn(&Database) -> usize| parked.iter().map(|(_, database)| bytes(database)).sum::<usize>();
        let index = |first: fn(Expiries) -> Option<i64>| -> BTreeSet<_> {
            let all = parked.iter().map(|(number, database)| (Expiries::of(database), *number));
            let all = all.chain([(self.open_indexed, self.open_number)]);
            all.filter_map(|(expiries, number)| Some((first(expiries)?, number))).collect()
        };
        let used = parked.iter().filter(|(_, database)| !is_unused(database)).map(|(number, _)| *number);
        let used: BTreeSet<_> = used.chain(self.is_open_listed.then_some(self.open_number)).collect();
        let checks = [
            (sum(Database::bytes) == self.parked_bytes, Figure::Bytes),
            (sum(Database::content_bytes) == self.parked_content_bytes, Figure::Bytes),
            (index(|first| first.key) == self.key_expiries, Figure::Expiries),
            (index(|first| first.field) == self.field_expiries, Figure::FieldExpiries),
            (used == self.used, Figure::UsedDatabases),
            (self.parked_figures.get().is_none_or(|kept| *kept == self.read_parked_figures()), Figure::UsedDatabases),
        ];
        checks.into_iter().find(|(holds, _)| !holds).map(|(_, figure)| figure)
    }

    /// The databases from `first` on, in order, leaving out most of those without keys or a part in a snapshot.
    pub fn used_from(&self, first: usize) -> impl Iterator<Item = (usize, &Database)> {
        let mut listed = self.used.range(first..).copied().peekable();
        let mut unlisted = Some(self.open_number).filter(|open| !self.is_open_listed && *open >= first);
        std::iter::from_fn(move || {
            let number = listed.next_if(|next| unlisted.is_none_or(|open| *next < open)).or_else(|| unlisted.take())?;
            Some((number, self.get(number)))
        })
    }

    /// Calls `with` for each database that has keys: the parked ones in order, then the open one.
    pub fn for_each_figures(&self, with: impl FnMut(&PartFigures)) {
        let parked = match self.tier {
            // Whether cold keys are left can turn out while their database is parked.
            Some(_) => Cow::Owned(self.read_parked_figures()),
            None => Cow::Borrowed(self.parked_figures.get_or_init(|| self.read_parked_figures())),
        };
        parked.iter().chain(&PartFigures::of(self.open_number, &self.open)).for_each(with);
    }

    fn read_parked_figures(&self) -> Vec<PartFigures> {
        let parked = self.used.iter().filter_map(|number| PartFigures::of(*number, self.parked[*number].as_deref()?));
        let mut figures = Vec::with_capacity(self.used.len() - usize::from(self.is_open_listed));
        figures.extend(parked);
        figures
    }

    /// Whether any key has an expiry.
    #[inline]
    pub fn has_expiring_keys(&self) -> bool {
        self.open.expiries.index.len() > 0 || self.key_expiries.len() > usize::from(self.open_indexed.key.is_some())
    }

    /// When the first key expires, and in which database.
    pub fn next_key_expiry(&self) -> Option<(i64, usize)> {
        self.first_of(&self.key_expiries, Expiries::of(&self.open).key)
    }

    /// When the first hash field expires, and in which database.
    pub fn next_field_expiry(&self) -> Option<(i64, usize)> {
        self.first_of(&self.field_expiries, Expiries::of(&self.open).field)
    }

    fn first_of(&self, index: &BTreeSet<(i64, usize)>, open: Option<i64>) -> Option<(i64, usize)> {
        let parked = index.iter().copied().find(|(_, number)| *number != self.open_number);
        parked.into_iter().chain(open.map(|at| (at, self.open_number))).min()
    }
}

fn is_unused(database: &Database) -> bool {
    database.is_empty() && database.snapshot.cut.is_none() && database.cold.as_ref().is_none_or(|cold| cold.is_unused())
}

fn reindex(index: &mut BTreeSet<(i64, usize)>, number: usize, before: Option<i64>, now: Option<i64>) {
    if before != now {
        if let Some(at) = before {
            index.remove(&(at, number));
        }
        index.extend(now.map(|at| (at, number)));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_wrong_sum_or_index_is_found() {
        let found = |damage: fn(&mut Databases)| {
            let mut databases = Databases::new(4, 0..16, None, None);
            damage(&mut databases);
            databases.wrong_figure()
        };
        assert_eq!(found(|_| ()), None);
        assert_eq!(found(|all| all.parked_bytes += 1), Some(Figure::Bytes));
        assert_eq!(found(|all| all.parked_content_bytes += 1), Some(Figure::Bytes));
        assert_eq!(found(|all| all.key_expiries.extend([(1, 2)])), Some(Figure::Expiries));
        assert_eq!(found(|all| all.field_expiries.extend([(1, 2)])), Some(Figure::FieldExpiries));
        assert_eq!(found(|all| all.used.extend([2])), Some(Figure::UsedDatabases));
    }
}
