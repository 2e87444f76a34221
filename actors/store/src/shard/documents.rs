//! The shards' part of search: copies of keys for builds and queries, and the deletion of an index's keys.

use super::cold::PlacesByShard;
use super::context::ShardContext;
use crate::indexes::Document;
use crate::indexes::is_whole;
use crate::indexes::keeper::{Kept, OldDocuments};
use crate::indexes::{Member, WantedFields, read_document};
use crate::memory::reaper::Reaper;
use simurgh_cluster::SlotSet;
use simurgh_protocol::knobs::Knob;
use simurgh_protocol::{HashSlot, sometimes};
use simurgh_search::{Content, Index, KeyKind};
use simurgh_storage::cold::{ListedKey, LoadError, Need, ScanPlace};
use simurgh_storage::feed::INDEXED_DATABASE;
use simurgh_storage::{Class, Database, Discarded, Effects, Key, Layout, Shard, Shards};
use std::sync::Arc;

/// The keys that one step looks at.
const STEP_KEYS: usize = 128;
/// A step copies documents of about this weight at most, as far as the last one lets it expect.
const STEP_BYTES: usize = 256 << 10;

/// A key that some index covers.
#[derive(Clone)]
pub struct CoveredKey {
    pub name: Box<[u8]>,
    kind: KeyKind,
}

fn covers(member: &Member, name: &[u8], kind: KeyKind) -> bool {
    member.definition.kind() == kind && member.definition.covers(name)
}

/// A walk over all keys for some indexes.
pub struct DocumentWalk {
    pub members: Arc<[Member]>,
    pub fields: WantedFields,
    pub place: ScanPlace,
    /// The highest log position of the shards so far. An index may lack a key because of a deletion up to there.
    pub position: u64,
    /// A step lists no further buckets once it has found so many keys.
    wanted_max: usize,
}

/// The keys of one step, and the place after them.
pub type ListedDocuments = (Vec<CoveredKey>, ScanPlace);

impl DocumentWalk {
    pub fn new(members: Arc<[Member]>) -> Self {
        let fields = WantedFields::of_indexes(members.iter().map(|member| &*member.definition));
        Self { members, fields, place: ScanPlace::default(), position: 0, wanted_max: 1 }
    }

    /// A step has copied so many keys, of this weight.
    pub fn note_copies(&mut self, count: usize, weight: usize) {
        if let Some(fitting) = (count * STEP_BYTES).checked_div(weight) {
            self.wanted_max = fitting.min(2 * self.wanted_max).clamp(1, STEP_KEYS);
        }
    }

    fn wanted(&self, listed: &ListedKey<'_>) -> Option<CoveredKey> {
        let kind = match listed.type_name {
            "hash" => KeyKind::Hash,
            "ReJSON-RL" => KeyKind::Json,
            _ => return None,
        };
        let is_wanted = self.members.iter().any(|member| covers(member, listed.key, kind));
        is_wanted.then(|| CoveredKey { name: listed.key.into(), kind })
    }

    /// The wanted keys among the next ones of `shard`, and the place behind them.
    pub fn list(&mut self, shard: &Shard) -> Result<ListedDocuments, LoadError> {
        let (database, limit) = (shard.database(INDEXED_DATABASE), Knob::DocumentBatch.or(STEP_KEYS));
        let (mut keys, mut place, mut seen, end) = (Vec::new(), self.place, 0, database.slots().end);
        while place.slot < end && seen < limit && keys.len() < self.wanted_max {
            place = database.scan_step(place, end - 1, limit, |listed| {
                seen += 1;
                keys.extend(self.wanted(&listed));
            })?;
        }
        self.position = self.position.max(shard.log_position);
        Ok((keys, place))
    }

    /// Takes out the indexes that do not cover `key`, as a walk that goes on from the same place.
    pub fn split_off(&mut self, key: &CoveredKey) -> Option<Self> {
        let (own, others): (Vec<_>, Vec<_>) =
            self.members.iter().cloned().partition(|member| covers(member, &key.name, key.kind));
        let (place, position) = (self.place, self.position);
        *self = Self { place, position, ..Self::new(own.into()) };
        (!others.is_empty()).then(|| Self { place, position, ..Self::new(others.into()) })
    }
}

/// Keys that are copied shard by shard.
pub struct DocumentRead<'a> {
    pub keys: &'a [Key<'a>],
    pub fields: &'a WantedFields,
    /// The keys that are not copied yet.
    pub places: PlacesByShard,
    /// Cold keys are left for a fetch. Otherwise the shard reads them itself.
    pub skips_cold_keys: bool,
    pub reader: DocumentReader<'a>,
    pub failure: Option<ReadFailure>,
}

/// Who gets the copies.
pub enum DocumentReader<'a> {
    /// The queue of these indexes, at once, so that a key's newest copy is applied last.
    Build {
        members: &'a Arc<[Member]>,
        weight: &'a mut usize,
        ticket: &'a mut u64,
    },
    Query(&'a mut HitCopies),
}

/// Why a key has no copy.
pub enum ReadFailure {
    /// The key at this place cannot be loaded.
    Unreadable(usize, LoadError),
    /// The query's index has ended.
    Outdated,
    /// The key has changed since the query's version, and no keeper has its old content.
    Changed,
}

fn is_in_memory(database: &Database, key: &Key<'_>) -> bool {
    !database.has_engine() || (database.is_resident(key, Need::Value) && database.get_plain(key).is_none_or(is_whole))
}

pub fn read_hit(shard: &mut Shard, key: &Key<'_>, fields: &WantedFields) -> Result<Option<Content>, LoadError> {
    Ok(read_document(shard.database_mut(INDEXED_DATABASE), key, fields)?.content)
}

impl DocumentRead<'_> {
    pub(super) fn step(&mut self, cx: &ShardContext, shard: &mut Shard) {
        let is_ready =
            |place: &usize| !self.skips_cold_keys || is_in_memory(shard.database(INDEXED_DATABASE), &self.keys[*place]);
        let (ready, cold): (Vec<_>, Vec<_>) = self.places.take(shard).into_iter().partition(is_ready);
        cold.into_iter().for_each(|place| self.places.add(shard.index(), place));
        if self.failure.is_none() && !ready.is_empty() {
            self.failure = self.copy(cx, shard, &ready).err();
        }
    }

    fn copy(&mut self, cx: &ShardContext, shard: &mut Shard, places: &[usize]) -> Result<(), ReadFailure> {
        match &mut self.reader {
            DocumentReader::Query(hits) => {
                places.iter().try_for_each(|&place| hits.add(shard, place, &self.keys[place], self.fields))
            }
            DocumentReader::Build { members, weight, ticket } => {
                let copy = |&place: &usize| {
                    read_document(shard.database_mut(INDEXED_DATABASE), &self.keys[place], self.fields)
                        .map_err(|error| ReadFailure::Unreadable(place, error))
                };
                let documents: Vec<_> = places.iter().map(copy).collect::<Result<_, _>>()?;
                **weight += documents.iter().map(Document::weight).sum::<usize>();
                **ticket = cx.indexes.add_walked(members, documents, shard);
                Ok(())
            }
        }
    }
}

/// The contents of a query's hits, as they were at its version.
pub struct HitCopies {
    pub member: Member,
    pub ticket: u64,
    pub keeper: Option<Arc<OldDocuments>>,
    /// One for each key.
    pub contents: Vec<Option<Content>>,
    /// How many of them are filled in.
    pub count: usize,
    pub bytes: usize,
}

impl HitCopies {
    /// No further key is copied beyond this size.
    pub const BYTES_MAX: usize = 1 << 20;

    fn add(
        &mut self,
        shard: &mut Shard,
        place: usize,
        key: &Key<'_>,
        fields: &WantedFields,
    ) -> Result<(), ReadFailure> {
        if self.bytes > Self::BYTES_MAX {
            return Ok(());
        }
        let feed = shard.feed().filter(|_| !self.member.life.has_ended()).ok_or(ReadFailure::Outdated)?;
        let may_have_changed = feed.may_have_changed(key.hash, self.ticket);
        let kept = may_have_changed.then(|| self.keeper.as_ref().map_or(Kept::Lost, |keeper| keeper.get(key.bytes)));
        self.contents[place] = match kept {
            None | Some(Kept::Unchanged) => {
                read_hit(shard, key, fields).map_err(|error| ReadFailure::Unreadable(place, error))?
            }
            Some(Kept::Old(content)) => {
                sometimes!(OldCopyUsed);
                Some(content)
            }
            Some(Kept::Lost) => return Err(ReadFailure::Changed),
        };
        self.count += 1;
        self.bytes += self.contents[place].as_ref().map_or(0, Content::bytes);
        Ok(())
    }
}

/// The keys of an index that is about to be dropped, by shard.
pub struct Doomed<'a>(Vec<Vec<&'a [u8]>>);

impl<'a> Doomed<'a> {
    /// With `slots`, only the keys in those.
    pub fn of(layout: &Layout, index: &'a Index, slots: Option<&SlotSet>) -> Self {
        let mut by_shard = vec![Vec::new(); layout.shards];
        for name in
            index.keys_after(None).filter(|name| slots.is_none_or(|slots| slots.contains(HashSlot::of_key(name))))
        {
            by_shard[layout.shard_of(&layout.hasher.key(name))].push(name);
        }
        Self(by_shard)
    }

    /// Deletes those of one shard.
    pub fn remove(
        &self,
        reaper: &Reaper,
        shard: &mut Shard,
        events: Class,
        effects: &mut Effects,
    ) -> Result<(), LoadError> {
        let mut discarded: Vec<Discarded> = Vec::new();
        let removed = shard.remove_documents(&self.0[shard.index()], events, effects, &mut discarded);
        reaper.discard(discarded);
        removed
    }
}

pub(super) fn remove(cx: &ShardContext, shards: &mut dyn Shards, doomed: &Doomed<'_>) -> Result<(), LoadError> {
    let live = cx.configuration.current();
    (0..cx.layout.shards).try_for_each(|index| {
        cx.change(&live, shards, index, |shard, effects| doomed.remove(&cx.reaper, shard, live.storage.events, effects))
    })
}
