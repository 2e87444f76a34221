//! All that can happen to a shard beside requests, and the one handler of it.

use super::census::{Census, CensusDetail};
use super::cold::{self, ColdEviction, ColdFetch, WantedKey};
use super::contents::{self, Purge, Survey};
use super::context::ShardContext;
use super::defrag::Defragmentation;
use super::documents::{self, DocumentRead, DocumentWalk, Doomed, ListedDocuments};
use super::eviction::{self, EvictionPass};
use super::expiry;
use super::key_dump::KeyDump;
use super::pages::PageRound;
use super::prefixes::PrefixCount;
use super::shrinking::ShrinkWalk;
use super::snapshot::SnapshotCut;
use crate::indexes::VersionOffer;
use crate::shard::local_expiries::LocalKey;
use simurgh_cluster::SlotSet;
use simurgh_search::Catalog;
use simurgh_storage::cold::{EncodedChange, LeftoverSweep, LoadError, Space, UnreadKey, ValuePin};
use simurgh_storage::feed::Keeper;
use simurgh_storage::snapshot::{SnapshotCursor, SnapshotPiece, SnapshotPlan, StepBudget};
use simurgh_storage::{Discarded, KeySizes, Shard, Shards, Touched};
use std::collections::BTreeMap;
use std::sync::Arc;

/// A message to one shard, or to all shards at one moment. A `&mut` field takes the reply.
pub enum ShardMessage<'m, 'a> {
    /// Remove some keys and hash fields that are due.
    Expire,
    /// Remove some expired records of streams' producers.
    ExpireProducers,
    /// Remove all that is due, before its keys become cold again.
    ExpireFetched,
    /// On a replica: remove those of its clients' own keys that are due.
    ExpireLocal(Vec<LocalKey>),
    /// Take a step of this pass. Done means that the shard has no key for it.
    Evict(&'m mut EvictionPass<'a>),
    /// Evict keys or drop clean entries, if memory is still full.
    MakeRoom,
    /// Delete some keys of slots that have left the group.
    Purge(&'m mut Purge<'a>),
    /// Move some values out of sparsely used pages.
    Defragment(&'m mut Defragmentation),
    /// Shrink some keys that should not be plain.
    Shrink(&'m mut ShrinkWalk),
    /// Count some keys for the `maxmemory` of users.
    CountPrefixes(Arc<PrefixCount>),
    /// Tell the gauge the shard's size.
    PublishSize,
    /// Add the sizes of its values to a histogram.
    CountSizes(&'m mut KeySizes),
    /// Add the shard's figures to a census.
    Count(&'m mut Census, CensusDetail),
    /// Renew the figures that a census falls back on.
    RenewFigures,
    /// Encode some keys for the running snapshot.
    Visit(&'m mut SnapshotCursor, StepBudget, &'m mut SnapshotPiece),
    /// Give that snapshot the old values that writers have encoded.
    TakeHandedOver(&'m mut SnapshotPiece),

    // With a storage engine.
    /// Name the reads that these keys need.
    Fetch(&'m mut ColdFetch<'a>),
    /// Take what those reads have found.
    Install(&'m mut ColdFetch<'a>),
    /// Tell how many bytes the load of this key would take.
    Weigh(&'m WantedKey<'m>, &'m mut u64),
    /// Keep a large value in memory.
    Pin(&'m WantedKey<'m>, &'m mut Option<ValuePin>),
    /// Take the pages that have arrived for a request, and name the next ones.
    PlanPages(&'m mut PageRound<'a>),
    /// Name the sorted sets whose leftovers should be swept.
    ListLeftovers(&'m mut Vec<LeftoverSweep>),
    SweepLeftovers(&'m mut LeftoverSweep),
    /// Drop some clean entries. Done means that there were none.
    DropClean,
    DropAllClean,
    /// Rank a sample of keys for `engine-max-size`.
    RankCold(&'m mut ColdEviction<'a>),
    /// Evict the victims among them, which have been fetched.
    EvictCold(&'m mut ColdEviction<'a>),
    /// List the keys that were overwritten without a read.
    ListUnread(&'m mut Vec<(usize, Arc<UnreadKey>)>),
    /// Correct the counts for those that have been read since.
    SettleRead,
    /// Encode some changed keys for the running checkpoint.
    CollectChanges(&'m mut Vec<Vec<EncodedChange>>),
    /// Make those keys clean if the checkpoint is stored, or else list them as changed again.
    EndCheckpoint {
        is_stored: bool,
    },

    // For search.
    /// List the next keys that a build wants.
    ListDocuments(&'m mut DocumentWalk, &'m mut Result<ListedDocuments, LoadError>),
    /// Copy keys for a build or a query.
    ReadDocuments(&'m mut DocumentRead<'a>),

    // To all shards at one moment, by `AllShards::send`.
    /// Fix the present contents as those of a snapshot.
    Cut(&'m Arc<SnapshotPlan>, &'m mut SnapshotCut),
    /// The same for a checkpoint. It gives the space of each database.
    CutCheckpoint(&'m mut BTreeMap<usize, Arc<Space>>),
    /// Become these shards, at a start.
    Load(Vec<Shard>),
    /// Remove what has expired while the node was down, and count the keys.
    ExpireLoaded(&'m mut u64),
    /// Take the keys of these shards in place of the own ones. Watches and waits stay.
    Replace(Vec<Shard>),
    /// Add their keys. Unless it `replaces` keys, add none if one of them exists.
    Merge {
        loaded: Vec<Shard>,
        replaces: bool,
        is_merged: &'m mut bool,
    },
    /// Give all keys away, for an upgrade.
    Surrender(&'m mut [Shard]),
    Survey(&'m mut Survey),
    CountSlots(&'m SlotSet, &'m mut u64),
    /// Encode some keys for a member of the group.
    DumpKeys(&'m mut KeyDump<'a>),
    /// Keep the keys of these slots from clients, expiry and eviction.
    Hide(&'m Arc<SlotSet>),
    /// Commit a record that changes no key, such as FUNCTION LOAD.
    Record(&'m [&'m [u8]]),
    /// Tell client-side caches that all keys have changed.
    InvalidateCaches,
    /// Note from now on the changes of keys that the indexes cover.
    FeedIndexes,
    SetCatalog(&'m Catalog),
    /// Give a query's keeper each key before it changes.
    KeepVersion(&'m Arc<dyn Keeper>, &'m mut Option<VersionOffer>),
    /// Delete the keys of an index that ends.
    RemoveDocuments(&'m Doomed<'m>, &'m mut Result<(), LoadError>),
}

/// How far a message has come.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Progress {
    Done,
    /// The shard should get the message again.
    More,
}

impl ShardMessage<'_, '_> {
    /// Takes one step on shard `index`, which is among `shards`.
    pub(super) fn handle(&mut self, cx: &ShardContext, shards: &mut dyn Shards, index: usize) -> Progress {
        let shard = shards.shard(index);
        let mut has_more = false;
        match self {
            Self::Expire => has_more = expiry::is_allowed(cx) && expiry::remove_due(cx, shards, index),
            Self::ExpireProducers => has_more = !cx.pause.is_active() && expiry::remove_producers(cx, shard),
            Self::ExpireFetched => expiry::remove_all_due(cx, shards, index),
            Self::ExpireLocal(keys) => keys.iter().for_each(|key| expiry::remove_local(cx, shards, index, key)),
            Self::Evict(pass) => has_more = pass.step(shards, index),
            Self::MakeRoom => has_more = eviction::free_some(cx, shards, index),
            Self::Purge(purge) => has_more = purge.step(cx, shards, index),
            Self::Defragment(walk) => has_more = walk.step(cx, shard),
            Self::Shrink(walk) => has_more = walk.step(cx, shard),
            Self::CountPrefixes(count) => has_more = count.step(&cx.configuration.current(), shard),
            Self::PublishSize => cx.memory.publish(shard),
            Self::CountSizes(sizes) => {
                for (_, database) in shard.used_databases() {
                    database.sizes().add_to(sizes);
                }
            }
            Self::Count(census, detail) => census.count(shard, &cx.last_visits, *detail),
            Self::RenewFigures => cx.last_visits.renew(shard),
            Self::Visit(cursor, budget, piece) => {
                cx.reaper.discard(cursor.step(shard, *budget, piece).into_iter().map(Discarded::Database).collect());
            }
            Self::TakeHandedOver(piece) => shard.take_handed_over(piece),
            Self::Fetch(fetch) => fetch.begin(shard),
            Self::Install(fetch) => fetch.install(cx, shard),
            Self::Weigh(wanted, bytes) => **bytes = wanted.bytes_to_load(shard).unwrap_or(0),
            Self::Pin(wanted, pin) => **pin = wanted.pin(shard),
            Self::PlanPages(round) => round.plan_next(cx, shard),
            Self::ListLeftovers(sweeps) => shard.list_leftovers(index, sweeps),
            Self::SweepLeftovers(sweep) => {
                shard.sweep_leftovers(sweep);
                cx.memory.publish(shard);
            }
            Self::DropClean => has_more = eviction::drop_clean(cx, shard),
            Self::DropAllClean => {
                shard.drop_all(&mut Vec::new());
                cx.memory.publish(shard);
            }
            Self::RankCold(eviction) => eviction.rank(shard),
            Self::EvictCold(eviction) => eviction.evict(cx, shards, index),
            Self::ListUnread(keys) => keys.extend(shard.unread_keys().map(|key| (index, key))),
            // Failures are counted, and reported by the checkpoint.
            Self::SettleRead => _ = shard.settle_read_keys(),
            Self::CollectChanges(changes) => has_more = cold::collect_changes(shard, changes),
            Self::EndCheckpoint { is_stored } => cx.reaper.free(shard.end_checkpoint(*is_stored)),
            Self::ListDocuments(walk, listed) => **listed = walk.list(shard),
            Self::ReadDocuments(read) => read.step(cx, shard),
            Self::Cut(plan, cut) => **cut = SnapshotCut::make(&cx.layout, shards, plan),
            Self::CutCheckpoint(spaces) => **spaces = simurgh_storage::cold::cut(shards, &cx.layout),
            Self::Load(loaded) => contents::load(cx, shards, std::mem::take(loaded)),
            Self::ExpireLoaded(count) => **count = expiry::remove_loaded(cx, shards),
            Self::Replace(loaded) => contents::replace(cx, shards, loaded),
            Self::Merge { loaded, replaces, is_merged } => **is_merged = contents::merge(cx, shards, loaded, *replaces),
            Self::Surrender(heirs) => contents::surrender(shards, heirs),
            Self::Survey(survey) => (0..cx.layout.shards).for_each(|index| survey.add(shards.shard(index))),
            Self::CountSlots(slots, keys) => **keys = contents::keys_in(&cx.layout, shards, slots),
            Self::DumpKeys(dump) => dump.make(cx, shards),
            Self::Hide(slots) => (0..cx.layout.shards).for_each(|index| shards.shard(index).hidden.set(slots)),
            Self::Record(words) => cx.change(&cx.configuration.current(), shards, index, |_, effects| {
                effects.change();
                effects.record(0, words);
            }),
            Self::InvalidateCaches => cx.change(&cx.configuration.current(), shards, index, |_, effects| {
                effects.touched.extend(effects.watching.then_some(Touched::All));
            }),
            Self::FeedIndexes => cx.indexes.cover(shards),
            Self::SetCatalog(catalog) => cx.indexes.change_catalog(catalog.clone(), shards),
            Self::KeepVersion(keeper, offer) => **offer = Some(cx.indexes.keep_version(keeper, shards)),
            Self::RemoveDocuments(doomed, outcome) => **outcome = documents::remove(cx, shards, doomed),
        }
        if has_more { Progress::More } else { Progress::Done }
    }
}
