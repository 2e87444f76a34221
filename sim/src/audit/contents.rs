//! A node's data as the judges compare it. Unlike `DEBUG DIGEST` it covers keys that have expired but are not deleted
//! yet, the exact expiry times and consumer groups, and it can name the key that differs.

use std::collections::{BTreeMap, BTreeSet};

use simurgh_storage::values::stream::Producers;
use simurgh_storage::{Collection, EntryRef, Shard};
use simurgh_system::{Node, NodeStatus};

use super::Way;
use super::summary::Summary;
use crate::engine::disk::without_faults;
use crate::swarm::marks::MARKS;

/// A key, or a part of one that expires or changes by itself: a hash's field, a stream's group.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
struct Place {
    database: usize,
    key: Vec<u8>,
    part: Vec<u8>,
}

#[derive(Debug, Clone, PartialEq, Eq)]
struct Held {
    value: Summary,
    key_expires_ms: Option<i64>,
    field_expires_ms: Option<i64>,
}

impl Held {
    fn is_live(&self, now_ms: Option<i64>) -> bool {
        let expiries = self.key_expires_ms.into_iter().chain(self.field_expires_ms);
        now_ms.zip(expiries.min()).is_none_or(|(now_ms, expires_ms)| expires_ms > now_ms)
    }
}

/// All data of a node at one moment.
#[derive(Debug, Clone, Default)]
pub struct Contents {
    places: BTreeMap<Place, Held>,
    /// The records of streams' producers. Each node removes expired ones by itself, so they are compared only at a time.
    records: BTreeMap<Place, Held>,
    /// The definitions of indexes, as the commands that make them, and the libraries of functions.
    catalog: Vec<String>,
    /// The type, the form and the kind of expiry of each key.
    kinds: BTreeMap<Vec<u8>, (&'static str, &'static str, bool)>,
    /// The numbered writes that it holds.
    pub marks: BTreeSet<u64>,
    /// A numbered write that it holds twice. Each is sent only once.
    pub doubled_mark: Option<u64>,
}

impl Contents {
    /// Reads a node's status and data. None while one of its shards is held, or while it loads.
    pub fn read(node: &Node) -> Option<(NodeStatus, Self)> {
        let all = node.store().shards().all();
        let mut held = crate::busy::try_hold(node, all)?;
        let status = Some(node.status()).filter(|status| !status.is_loading)?;
        let definitions = node.store().indexes().index_set().catalog.commands();
        let catalog = definitions.iter().map(|words| words.join(&b' ').escape_ascii().to_string()).collect();
        let mut contents = Self { catalog, ..Self::default() };
        contents
            .catalog
            .extend(node.store().scripting().libraries().all().map(|it| it.source.escape_ascii().to_string()));
        all.iter().for_each(|shard| contents.add_shard(held.get(shard)));
        Some((status, contents))
    }

    /// Adds all keys of a shard.
    pub fn add_shard(&mut self, shard: &Shard) {
        for (number, database) in shard.used_databases() {
            if database.has_engine() {
                let walked = without_faults(|| database.for_each_value(|entry| self.add(number, entry)));
                walked.expect("a judge's read does not fail");
                continue;
            }
            // Only the occupied slots are visited, which is far quicker for a few keys.
            let mut slot = 0;
            while let Some(occupied) = database.next_occupied(slot) {
                database.entries_of_slot(occupied).for_each(|entry| self.add(number, entry.expand().view()));
                slot = occupied + 1;
            }
        }
    }

    /// Adds a key.
    pub fn add(&mut self, database: usize, entry: EntryRef<'_>) {
        self.kinds
            .insert(entry.key().to_vec(), (entry.type_name(), entry.encoding_name(), entry.expires_at().is_some()));
        let mut put = |part: &[u8], value, field_expires_ms| {
            let place = Place { database, key: entry.key().to_vec(), part: part.to_vec() };
            self.places.insert(place, Held { value, key_expires_ms: entry.expires_at(), field_expires_ms });
        };
        let mut value = Summary::of(&[entry.type_name().as_bytes()]);
        if let Ok(string) = entry.string() {
            string.with_text(|text| value.add(&[text]));
        }
        let Some(collection) = entry.collection().filter(|_| entry.string().is_err()) else {
            return put(b"", value, None);
        };
        match &*collection {
            Collection::Hash(hash) => {
                return hash.for_each(&mut |parts| {
                    put(parts[0], Summary::of(&[b"field", parts[1]]), parts.get(2).and_then(|time| number(time)));
                });
            }
            Collection::Set(set) => {
                let mut members = Vec::new();
                set.for_each(&mut |parts| members.push(parts[0].to_vec()));
                members.sort_unstable();
                members.iter().for_each(|member| value.add(&[member]));
            }
            // As in Redis, a score of -0 becomes 0 whenever its set is packed.
            Collection::SortedSet(set) => {
                set.for_each(&mut |parts| value.add(&[parts[0], if parts[1] == b"-0" { b"0" } else { parts[1] }]));
            }
            other => other.for_each(&mut |parts| value.add(parts)),
        }
        put(b"", value, None);
        if let Collection::Stream(stream) = &*collection {
            let counters =
                format!("{:?}", (stream.entries.last_id, stream.entries.max_deleted_id, stream.entries.added));
            put(b"counters", Summary::of(&[counters.as_bytes()]), None);
            for (name, group) in stream.groups.iter() {
                let pending = group
                    .pending()
                    .iter()
                    .map(|(id, pending)| (id, group.holder_name(&pending), pending.deliveries, pending.delivered_ms));
                let consumers: BTreeSet<_> = group.consumers().map(|consumer| &consumer.name).collect();
                let parts = [
                    ("last id", format!("{:?}", group.last_id)),
                    ("entries read", format!("{:?}", group.entries_read)),
                    ("consumers", format!("{consumers:?}")),
                    ("pending entries", format!("{:?}", pending.collect::<Vec<_>>())),
                    ("released entries", format!("{:?}", group.released().iter().collect::<Vec<_>>())),
                ];
                for (part, text) in parts {
                    put(&[name, b": ", part.as_bytes()].concat(), Summary::of(&[text.as_bytes()]), None);
                }
            }
            if let Some(producers) = stream.producers.as_ref().filter(|producers| !producers.is_unused()) {
                let counters = format!("{:?}", (producers.limits(), producers.added));
                put(b"producers", Summary::of(&[counters.as_bytes()]), None);
                self.add_records(database, entry, producers);
            }
        }
        if entry.key() == MARKS.as_bytes() {
            collection.for_each(&mut |parts| {
                let doubled = number(parts[0]).filter(|mark| !self.marks.insert(*mark));
                self.doubled_mark = self.doubled_mark.or(doubled);
            });
        }
    }

    fn add_records(&mut self, database: usize, entry: EntryRef<'_>, producers: &Producers) {
        for (name, producer) in producers.iter() {
            for (message, id) in producer.records() {
                let place = Place { database, key: entry.key().to_vec(), part: [name, b": ", message].concat() };
                let (value, field_expires_ms) = (Summary::of(&[&id.to_bytes()]), Some(producers.expiry_of(id)));
                self.records.insert(place, Held { value, key_expires_ms: entry.expires_at(), field_expires_ms });
            }
        }
    }

    /// The names of its keys, in any database.
    pub fn keys(&self) -> BTreeSet<Vec<u8>> {
        self.kinds.keys().cloned().collect()
    }

    /// Keeps only the keys for which `keeps` holds, and no definition.
    pub fn retain(&mut self, keeps: impl Fn(&[u8]) -> bool) {
        self.catalog.clear();
        self.kinds.retain(|key, _| keeps(key));
        self.places.retain(|place, _| keeps(&place.key));
        self.records.retain(|place, _| keeps(&place.key));
    }

    /// The keys that begin with `prefix`, without their kinds.
    pub fn of_prefix(&self, prefix: &[u8]) -> Self {
        let select = |all: &BTreeMap<Place, Held>| {
            let of_database = |database| {
                let later = all.range(Place { database, key: prefix.to_vec(), part: Vec::new() }..);
                later.take_while(move |(place, _)| place.database == database && place.key.starts_with(prefix))
            };
            let databases = all.last_key_value().map_or(0, |(place, _)| place.database + 1);
            (0..databases).flat_map(of_database).map(|(place, held)| (place.clone(), held.clone())).collect()
        };
        Self { places: select(&self.places), records: select(&self.records), ..Self::default() }
    }

    /// What a WATCH of all keys in `database` guards at `now_ms`. A stream's groups and the expiry of a field do not count.
    pub fn watched(&self, database: usize, now_ms: i64) -> Self {
        let is_guarded = |(place, held): &(&Place, &Held)| {
            let is_value = place.part.is_empty() || self.kinds.get(&place.key).is_some_and(|kind| kind.0 == "hash");
            place.database == database && is_value && held.field_expires_ms.is_none() && held.is_live(Some(now_ms))
        };
        let places = self.places.iter().filter(is_guarded).map(|(place, held)| (place.clone(), held.clone()));
        Self { places: places.collect(), ..Self::default() }
    }

    /// Whether any key or field has expired at this time.
    pub fn has_expired(&self, now_ms: i64) -> bool {
        self.places.values().any(|held| !held.is_live(Some(now_ms)))
    }

    /// Whether the definition of an index or a library has this text.
    pub fn defines(&self, text: &str) -> bool {
        self.catalog.iter().any(|definition| definition.contains(text))
    }

    /// Whether each key that `later` lacks had an expiry.
    pub fn loses_only_expiring_keys_to(&self, later: &Self) -> bool {
        self.places.iter().all(|(place, held)| held.key_expires_ms.is_some() || later.places.contains_key(place))
    }

    /// As [`Contents::difference`], and counts the kinds of value that have been copied in this way.
    pub fn difference_from_copy(&self, copy: &Self, way: Way, now_ms: Option<i64>) -> Option<String> {
        for (name, form, expires) in self.kinds.values().collect::<BTreeSet<_>>() {
            way.note(&format!("{name} as {form}{}", if *expires { ", expiring" } else { "" }));
        }
        self.difference(copy, now_ms)
    }

    /// Describes the first place where the two differ. With `now_ms`, what has expired by then counts as absent, and producers'
    /// records are compared too.
    pub fn difference(&self, other: &Self, now_ms: Option<i64>) -> Option<String> {
        if self.catalog != other.catalog {
            return Some(format!("the definitions are {:?} and {:?}", self.catalog, other.catalog));
        }
        first_difference(&self.places, &other.places, now_ms).or_else(|| self.record_difference(other, now_ms?))
    }

    /// Describes the first producer's record that differs and is live at `now_ms`.
    pub fn record_difference(&self, other: &Self, now_ms: i64) -> Option<String> {
        first_difference(&self.records, &other.records, Some(now_ms))
    }
}

fn first_difference(one: &BTreeMap<Place, Held>, other: &BTreeMap<Place, Held>, now_ms: Option<i64>) -> Option<String> {
    let is_live = |held: &&Held| held.is_live(now_ms);
    one.keys().chain(other.keys()).find_map(|place| {
        let (here, there) = (one.get(place).filter(is_live), other.get(place).filter(is_live));
        (here != there).then(|| describe(place, here, there))
    })
}

fn describe(place: &Place, one: Option<&Held>, other: Option<&Held>) -> String {
    let show = |held: Option<&Held>, rival: Option<&Held>| {
        let Some(held) = held else { return "absent".to_owned() };
        let end = |name, ms: Option<i64>| ms.map(|ms| format!(", whose {name} expires at {ms}")).unwrap_or_default();
        let value = held.value.beside(rival.map(|rival| &rival.value));
        format!("[{value}]{}{}", end("key", held.key_expires_ms), end("field", held.field_expires_ms))
    };
    let part = if place.part.is_empty() { String::new() } else { format!(" ({})", place.part.escape_ascii()) };
    let key = place.key.escape_ascii();
    format!("`{key}`{part} of database {} is {} and {}", place.database, show(one, other), show(other, one))
}

fn number<T: std::str::FromStr>(text: &[u8]) -> Option<T> {
    std::str::from_utf8(text).ok()?.parse().ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn with_key(key_expires_ms: Option<i64>) -> Contents {
        let place = Place { database: 0, key: b"k".to_vec(), part: Vec::new() };
        let held = Held { value: Summary::of(&[b"v"]), key_expires_ms, field_expires_ms: None };
        Contents { places: BTreeMap::from([(place, held)]), ..Contents::default() }
    }

    #[test]
    fn an_expired_key_counts_as_absent_only_when_a_time_is_given() {
        let (expiring, empty) = (with_key(Some(100)), Contents::default());
        assert_eq!(expiring.difference(&empty, Some(100)), None);
        assert!(empty.difference(&expiring, Some(99)).is_some_and(|text| text.starts_with("`k`")));
        assert!(expiring.difference(&empty, None).is_some());
        assert!(expiring.difference(&with_key(Some(101)), None).is_some());
    }
}
