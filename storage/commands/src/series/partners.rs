//! Lets a handler use the *partners* of a series: keys that a rule links with it, and that the command does not name.

use super::with_series;
use crate::family::Adapter;
use simurgh_keyspace::cold::Need;
use simurgh_keyspace::database::Database;
use simurgh_protocol::{CommandError, HashSlot, ShardSet};
use simurgh_series::{Defaults, Series, SeriesContext};
use simurgh_values::collection::CollectionKind;
use simurgh_values::primitives::key_hash::Key;

/// Only a caller that cannot get more shards passes this on.
const NOT_HELD: CommandError = CommandError::Text("ERR a time series is linked to a key that has not been declared");

/// Whether the key has a series that names others, or is cold.
#[must_use]
pub fn may_have_partners(database: &Database, key: &Key<'_>) -> bool {
    !database.is_resident(key, Need::Head)
        || database.get_plain(key).and_then(|entry| with_series(entry, Series::has_links)) == Some(true)
}

impl SeriesContext for Adapter<'_, '_> {
    fn defaults(&self) -> Defaults {
        self.cx.settings.series.clone()
    }

    fn reach(&mut self, partners: &[Box<[u8]>]) -> Result<(), CommandError> {
        let (keys, mut lacking) = (Vec::from_iter(partners.iter().map(|name| self.key(name))), ShardSet::EMPTY);
        keys.iter().for_each(|key| lacking.insert(self.cx.layout.shard_of(key)));
        if !self.cx.shards.held().covers(lacking) {
            self.cx.effects.lacking = Some(Box::new(lacking));
            return Err(NOT_HELD);
        }
        let dependent = self.first_key().filter(|_| !keys.is_empty());
        if let Some(own) = dependent {
            self.cx.database_of(&own).cold.iter_mut().for_each(|cold| cold.forgo_journal());
        }
        // A head brings a series without its pages, and leaves a large value of another type on the disk.
        keys.iter().try_for_each(|key| self.cx.load(key, Need::Head))
    }

    fn may_link(&self, one: &[u8], other: &[u8]) -> bool {
        !self.cx.layout.hasher.is_for_cluster() || HashSlot::of_key(one) == HashSlot::of_key(other)
    }

    fn peek_untyped(&mut self, key: &[u8], read: &mut dyn FnMut(&Series)) {
        self.cx.peek(&self.key(key)).and_then(|entry| with_series(entry, read));
    }

    fn exists(&mut self, key: &[u8]) -> bool {
        self.cx.touch(&self.key(key))
    }

    fn has_pages(&self) -> bool {
        self.cx.layout.tier.is_some()
    }

    fn load_pages(&mut self, key: &[u8], look: &dyn Fn(&Series)) -> Result<(), CommandError> {
        let (key, is_any_size) = (self.key(key), self.cx.takes_any_size());
        let database = self.cx.database_of(&key);
        database.page_in_place(&key);
        let loaded = database.load_pages(&key, is_any_size, &|value| Series::of(value).into_iter().for_each(look));
        loaded.map_err(|error| self.cx.fail_to_load(error))
    }

    fn relabeled(&mut self, key: &[u8]) {
        let key = self.key(key);
        self.cx.database_of(&key).relabel(&key);
    }
}
