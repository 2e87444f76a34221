//! One attempt of a query at one version of the node's indexes. It runs in the query's fiber, and holds shards only to copy hits.
//!
//! A hit's content must be the one that the version has indexed. The first attempt hopes that no hit changes meanwhile, which a
//! shard's stamps tell. If one does, the next attempt has a keeper, to which writers give the old contents.

use crate::access::Failure;
use crate::documents::read_keys;
use crate::quota::Quota;
use crate::slices::Pace;
use simurgh_kernel::time;
use simurgh_node::Node;
use simurgh_node::execution::eviction::make_room;
use simurgh_protocol::knobs::Knob;
use simurgh_protocol::{CommandError, sometimes};
use simurgh_search::{Activity, Budget, Hits, Part, Request, Scope, SearchError, Statistics};
use simurgh_storage::feed::Keeper;
use simurgh_storage::{Key, SLOTS};
use simurgh_store::indexes::keeper::OldDocuments;
use simurgh_store::indexes::{CURSORS_PER_INDEX, IndexState, Member, Version, VersionOffer, WantedFields};
use simurgh_store::persistence::Store;
use simurgh_store::shard::ShardMessage;
use simurgh_store::shard::documents::{DocumentReader, HitCopies, ReadFailure};
use std::sync::Arc;
use std::time::Duration;

/// One round copies at most so many hits, and about so many bytes.
pub(crate) const BATCH_KEYS: usize = 256;
pub(crate) const BATCH_BYTES: usize = HitCopies::BYTES_MAX;
/// A query ends after so many attempts. A keeper fails only for a cold key or a huge hash that keeps changing.
const ATTEMPTS_MAX: usize = 32;

/// FT.INFO waits until a build is so old. The figures of a small index are then whole from the start.
const YOUNG_BUILD: Duration = Duration::from_millis(100);
const NOT_BUILT: CommandError = CommandError::Text("LOADING The index is being built. FT.INFO shows how far it is");
const UNSTEADY: CommandError =
    CommandError::Text("TRYAGAIN The documents or the index kept changing while the query ran");

/// Why an attempt has no result.
pub(crate) enum Setback {
    /// A hit has changed, so the next attempt needs a keeper.
    Changed(Member),
    /// The index is not built yet.
    Unbuilt(Member),
    /// The same for FT.INFO, while the build is young.
    Young(Member),
    /// The index or the node's slots are others by now.
    Outdated,
    Failed(Failure),
}

impl<E: Into<Failure>> From<E> for Setback {
    fn from(error: E) -> Self {
        Self::Failed(error.into())
    }
}

pub(crate) fn timed_out() -> Failure {
    SearchError::Interrupted.into()
}

/// One index at an attempt's version.
pub(crate) struct Opened {
    pub member: Member,
    pub state: IndexState,
}

pub(crate) struct Attempt<'a> {
    pub node: &'a Arc<Node>,
    pub pace: &'a Pace,
    /// It is given up once the index is opened, so that it keeps no other index from changing in place.
    version: Option<Arc<Version>>,
    ticket: u64,
    pub position: u64,
    /// The time by which expiry is judged.
    pub now_ms: i64,
    keeper: Option<Arc<OldDocuments>>,
    /// The memory that it may take.
    pub bytes_max: usize,
}

/// Makes attempts until one ends the query. `stake` runs before each takes its version, and its result goes to `run`.
pub(crate) fn persevere<Stake, R>(
    node: &Arc<Node>,
    pace: &Pace,
    bytes_max: usize,
    stake: impl Fn() -> Stake,
    mut run: impl FnMut(&mut Attempt<'_>, Stake) -> Result<R, Setback>,
) -> (Result<R, Failure>, u64) {
    let (mut quota, mut keeps_for, mut position) = (Quota::new(bytes_max), None::<Member>, 0);
    for _ in 0..ATTEMPTS_MAX {
        sometimes!(QueryBeganAgain if keeps_for.is_some());
        let staked = stake();
        let keeper = keeps_for.clone().map(|member| Arc::new(OldDocuments::new(member, quota.bytes())));
        let Some(mut attempt) = Attempt::begin(node, pace, keeper, quota.bytes()) else {
            return (Err(timed_out()), position);
        };
        position = attempt.position;
        let outcome = run(&mut attempt, staked);
        drop(attempt);
        let needs_more = match outcome {
            Ok(result) => return (Ok(result), position),
            Err(Setback::Failed(Failure::OutOfMemory)) if quota.can_grow() => true,
            Err(Setback::Failed(failure)) => return (Err(failure), position),
            Err(Setback::Outdated) => false,
            // If there was a keeper, it may have been full.
            Err(Setback::Changed(member)) => keeps_for.replace(member).is_some() && quota.can_grow(),
            Err(Setback::Young(Member { life, .. })) => {
                let patience = YOUNG_BUILD.saturating_sub(life.age());
                if pace.wait(async move { time::timeout(patience, life.walked()).await }).is_none() {
                    return (Err(timed_out()), position);
                }
                false
            }
            Err(Setback::Unbuilt(member)) => {
                quota = Quota::new(bytes_max);
                let life = member.life.clone();
                if pace.wait(async move { life.walked().await }).is_none() {
                    return (Err(not_built(&member).into()), position);
                }
                false
            }
        };
        if needs_more {
            let Some(grown) = pace.wait(quota.grown(node.store().indexes().pool.clone())) else {
                return (Err(timed_out()), position);
            };
            quota = grown;
        }
    }
    (Err(UNSTEADY.into()), position)
}

fn not_built(member: &Member) -> CommandError {
    let stuck = |obstacle| CommandError::Owned(format!("LOADING The index cannot be built, because {obstacle}"));
    member.life.obstacle().as_ref().map_or(NOT_BUILT, stuck)
}

/// Takes a version with a keeper. The clock is read while nothing can change.
async fn keep_version(store: &Store, keeper: Arc<dyn Keeper>) -> (VersionOffer, i64) {
    let mut all = store.shards().suspend().await;
    let mut offer = None;
    all.send(ShardMessage::KeepVersion(&keeper, &mut offer));
    (offer.expect("the shards have answered"), time::wall_ms())
}

impl<'a> Attempt<'a> {
    /// Returns `None` if the query is over before the indexes have caught up.
    fn begin(node: &'a Arc<Node>, pace: &'a Pace, keeper: Option<Arc<OldDocuments>>, bytes_max: usize) -> Option<Self> {
        let (offer, now_ms) = match keeper.clone() {
            Some(keeper) => {
                let store = node.store().clone();
                pace.wait(async move { keep_version(&store, keeper).await })?
            }
            None => {
                let (indexes, now_ms) = (node.store().indexes(), time::wall_ms());
                (indexes.version(indexes.last_ticket(), node.store().memory()), now_ms)
            }
        };
        let version = match offer {
            VersionOffer::Now(version) => version,
            VersionOffer::Later(coming) => pace.wait(coming)?.ok()?,
        };
        let (ticket, position, now_ms) = (version.ticket, version.position, now_ms.max(version.at_ms));
        Some(Self { node, pace, version: Some(version), ticket, position, now_ms, keeper, bytes_max })
    }

    /// The version, until an index of it is opened.
    pub fn version(&self) -> &Version {
        self.version.as_ref().expect("an attempt reads the catalog first")
    }

    /// Runs `read` on the index that `request` names. The request was parsed with the version's catalog.
    pub fn with_index<R>(
        &mut self,
        request: &Request,
        read: impl FnOnce(&Self, &Opened) -> Result<R, Setback>,
    ) -> Result<R, Setback> {
        let opened = self.open(request.definition().expect("a request that reads an index names one").name());
        let answers = opened.state.answers(request) || request.is_info();
        if !answers {
            return Err(Setback::Unbuilt(opened.member));
        }
        if request.is_info() && !opened.state.is_built && opened.member.life.age() < YOUNG_BUILD {
            return Err(Setback::Young(opened.member));
        }
        let result = read(self, &opened);
        // If the index was dropped meanwhile, this may be its last copy, and freeing that takes long.
        if !self.pace.is_abandoned() && opened.member.life.has_ended() {
            self.node.store().reaper().free(opened);
        }
        result
    }

    fn open(&mut self, name: &[u8]) -> Opened {
        let version = self.version.take().expect("an attempt opens one index");
        let place = version.index_set.resolve(name).expect("an index set has each index of its catalog");
        let (member, state) = (version.index_set.members[place].clone(), &version.states[place]);
        // A keeper for an earlier life may cover other keys.
        self.keeper.take_if(|keeper| !keeper.is_for(&member));
        member.life.note_use();
        Opened { member, state: IndexState::clone(state) }
    }

    /// Searches the opened index, and loads the hits.
    pub fn part(
        &self,
        request: &Request,
        opened: &Opened,
        (scope, statistics): (&Scope<'_>, Option<&Statistics>),
        budget: &mut Budget<'_>,
    ) -> Result<Part, Setback> {
        let mut hits = request.find(&opened.state.index, scope, statistics, budget)?;
        self.load(&opened.member, &mut hits, request.allows_partial_answer(), budget)?;
        let mut part = hits.into_part(budget)?;
        if request.is_info() {
            opened.describe_activity(&mut part, self.node.store());
        }
        Ok(part)
    }

    /// Gives `hits` the contents that they want.
    fn load(&self, member: &Member, hits: &mut Hits, is_partial: bool, budget: &mut Budget<'_>) -> Result<(), Setback> {
        let mut count = BATCH_KEYS;
        while let Some((names, fields)) = next_batch(hits, count) {
            let (member, keeper) = (member.clone(), self.keeper.clone());
            let contents = vec![None; names.len()];
            let copies = HitCopies { member, ticket: self.ticket, keeper, contents, count: 0, bytes: 0 };
            let copying = copy_hits(self.node.clone(), names, fields, copies);
            let copied = if is_partial { self.pace.wait_late(copying) } else { self.pace.wait(copying) };
            let copies = copied.ok_or_else(timed_out)??;
            if copies.count == copies.contents.len() {
                hits.supply(&copies.contents, budget)?;
                count = if copies.bytes < BATCH_BYTES / 4 { (count * 2).min(BATCH_KEYS) } else { count };
            } else {
                // The keys that did fit were read in the order of their shards, so they are of no use.
                count = (copies.count / 2).max(1);
            }
            self.pace.give_way();
        }
        Ok(())
    }
}

/// The next keys that `hits` want, and their fields.
pub(crate) fn next_batch(hits: &Hits, count: usize) -> Option<(Vec<Box<[u8]>>, WantedFields)> {
    let names: Vec<Box<[u8]>> =
        hits.wanted(Knob::DocumentBatch.or(BATCH_KEYS).min(count)).into_iter().map(Box::from).collect();
    let named = |fields: Vec<Vec<u8>>| WantedFields::named(fields.iter().map(Vec::as_slice));
    (!names.is_empty()).then(|| (names, hits.wanted_fields().map_or(WantedFields::All, named)))
}

async fn copy_hits(
    node: Arc<Node>,
    names: Vec<Box<[u8]>>,
    fields: WantedFields,
    mut copies: HitCopies,
) -> Result<HitCopies, Setback> {
    let keys: Vec<Key<'_>> = names.iter().map(|name| node.store().layout().hasher.key(name)).collect();
    read_keys(node.store(), &keys, &fields, DocumentReader::Query(&mut copies)).await.map_err(
        |failure| match failure {
            ReadFailure::Unreadable(_, error) => error.into(),
            ReadFailure::Outdated => Setback::Outdated,
            ReadFailure::Changed => Setback::Changed(copies.member.clone()),
        },
    )?;
    if node.store().engine().is_some() {
        make_room(&node, &node.configuration().current());
    }
    Ok(copies)
}

impl Opened {
    /// Adds what only the server knows to a part of FT.INFO.
    pub fn describe_activity(&self, part: &mut Part, store: &Store) {
        let obstacle = self.member.life.obstacle();
        part.set_activity(self.activity(store), obstacle);
    }

    fn activity(&self, store: &Store) -> Activity {
        let (life, cursors) = (&self.member.life, store.indexes().cursors.lock());
        let walked = life.walked_slots().min(SLOTS - 1) as f64 / SLOTS as f64;
        Activity {
            is_indexing: !self.state.is_built,
            share_indexed: if self.state.is_built { 1.0 } else { walked },
            uses: life.uses(),
            cursors: cursors.count_of(self.member.definition.name()) as u64,
            all_cursors: cursors.count() as u64,
            cursors_max: CURSORS_PER_INDEX as u64,
        }
    }
}
