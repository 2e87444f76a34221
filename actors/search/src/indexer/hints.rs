//! Saves the graphs of HNSW fields as hints, and gives them to indexes that are built anew.
//!
//! A hint belongs to no position of the log, and is checked against each vector. So it is never synced, and every failure is only a
//! warning. An index with a graph links nothing until [`adopt`] has let it.

use simurgh_kernel::disk::{Disk, LogFile, Sync};
use simurgh_kernel::{core, time};
use simurgh_protocol::knobs::Knob;
use simurgh_search::{HintSaver, Index};
use simurgh_store::configuration::Configuration;
use simurgh_store::control::shutdown::Shutdown;
use simurgh_store::indexes::{IndexSet, IndexState, IndexWait, IndexerMessage, Indexes, Member};
use simurgh_store::memory::gauge::Gauge;
use simurgh_store::persistence::Store;
use simurgh_store::persistence::engine::EngineFigures;
use std::io;
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;
use xxhash_rust::xxh3::xxh3_64;

const FOLDER: &str = "index-hints";
const ENDING: &str = ".hnsw";
/// Fewer vectors are linked within a second, so they need no hint.
const VECTORS_MIN: usize = 1000;
/// A graph is saved again once this small a part of it is new.
const UNSAVED_SHARE: usize = 16;
/// The work of one step in an index's own steps, and about how long that takes.
const STEP_WORK: usize = 16_000;
const STEP: Duration = Duration::from_micros(500);
/// The bytes that are read or written at once.
const PIECE_BYTES: usize = 256 << 10;
/// How often the graphs are looked at.
const TICK: Duration = Duration::from_secs(1);
/// After a save the task rests for so many times its length, and at least for [`REST_MIN`].
const REST_FACTOR: u32 = 20;
const REST_MIN: Duration = Duration::from_secs(10);
const REST_AFTER_FAILURE: Duration = Duration::from_secs(300);
/// A stop gives up its saves after this time.
const STOP_PATIENCE_NS: u64 = 1_000_000_000;

/// All that saving and adopting hints may touch. It reaches no key.
pub(super) struct HintFiles {
    disk: Arc<dyn Disk>,
    indexes: Arc<Indexes>,
    memory: Arc<Gauge>,
    configuration: Arc<Configuration>,
    shutdown: Arc<Shutdown>,
    /// `None` without a storage engine.
    engine: Option<Arc<EngineFigures>>,
}

impl HintFiles {
    pub fn of(store: &Store) -> Self {
        Self {
            disk: store.disk().clone(),
            indexes: store.indexes().clone(),
            memory: store.memory().clone(),
            configuration: store.configuration().clone(),
            shutdown: store.shutdown().clone(),
            engine: store.engine().map(|engine| engine.figures.clone()),
        }
    }
}

/// What the names of an index's files begin with.
fn prefix_of(member: &Member) -> String {
    format!("{:016x}-", xxh3_64(member.definition.name()))
}

fn path_of(member: &Member, field: &[u8]) -> String {
    format!("{FOLDER}/{}{:016x}{ENDING}", prefix_of(member), xxh3_64(field))
}

async fn file_names(disk: &dyn Disk) -> Vec<String> {
    let names = disk.list(FOLDER).await.unwrap_or_default();
    names.into_iter().filter(|name| name.ends_with(ENDING)).collect()
}

/// Gives a new index its hints, if it has any, and then lets it link the other vectors.
pub(super) async fn adopt(hints: Arc<HintFiles>, member: Member) {
    let (indexes, prefix) = (&hints.indexes, prefix_of(&member));
    let has_hints = file_names(hints.disk.as_ref()).await.iter().any(|name| name.starts_with(&prefix));
    if has_hints {
        member.life.walked().await;
    }
    indexes.backlog.wait(IndexWait::Ticket(indexes.last_ticket())).await;
    // After FT.ALTER an index still has its graphs.
    let savers = indexes
        .state_of(&member)
        .filter(|state| has_hints && state.awaits_hints)
        .map(|state| state.index.hint_savers());
    let fields: Vec<Vec<u8>> = savers.into_iter().flatten().map(|saver| saver.field().to_vec()).collect();
    for field in fields {
        let (name, path) = (member.definition.name().escape_ascii(), path_of(&member, &field));
        match adopt_field(&hints, &member, &field).await {
            Ok(vectors) => tracing::info!("{vectors} vectors of the index {name} have kept their links, from {path}"),
            Err(error) if error.kind() == io::ErrorKind::NotFound => {}
            Err(error) => {
                tracing::warn!("The index {name} links its vectors anew, and {path} is not used: {error}");
                // A small index saves no hint that would replace it.
                let _ = hints.disk.unlink(&path).await;
            }
        }
    }
    indexes.change_state(&member, &hints.memory, |state| state.awaits_hints = false);
    indexes.indexer.send_once(IndexerMessage::Apply);
}

/// Returns how many vectors have got their links. `NotFound` also stands for an index that has ended.
async fn adopt_field(hints: &HintFiles, member: &Member, field: &[u8]) -> io::Result<usize> {
    let index_bytes = change_index(hints, member, |index| index.bytes())?;
    let hint = read(hints.disk.as_ref(), &path_of(member, field), index_bytes).await?;
    let mut adoption =
        change_index(hints, member, |index| index.begin_adoption(field, hint))?.map_err(io::Error::other)?;
    let mut adopted = 0;
    loop {
        let step = |index: &mut Index| {
            let pending = index.pending_vectors();
            let has_more = index.adopt_some(&mut adoption, Knob::IndexStep.or(STEP_WORK));
            adopted += pending.saturating_sub(index.pending_vectors());
            has_more
        };
        if !change_index(hints, member, step)?.map_err(io::Error::other)? {
            return Ok(adopted);
        }
        core::rest_after(STEP).await;
        hints.indexes.give_way().await;
    }
}

fn change_index<R>(hints: &HintFiles, member: &Member, change: impl FnOnce(&mut Index) -> R) -> io::Result<R> {
    let changed = hints.indexes.change_state(member, &hints.memory, |state| change(&mut state.index));
    changed.ok_or_else(|| io::ErrorKind::NotFound.into())
}

/// A hint is smaller than the index that wrote it. One that dwarfs today's index is not worth its memory.
async fn read(disk: &dyn Disk, path: &str, index_bytes: usize) -> io::Result<Vec<u8>> {
    let length = usize::try_from(disk.length(path).await?).unwrap_or(usize::MAX);
    if length / 2 > index_bytes.max(PIECE_BYTES) {
        return Err(io::Error::other("it is far larger than the index"));
    }
    let mut hint = Vec::with_capacity(length);
    for offset in (0..length).step_by(PIECE_BYTES) {
        hint.extend(disk.read_range(path, offset as u64, PIECE_BYTES).await?);
        core::yield_now().await;
    }
    Ok(hint)
}

/// Sleeps while no index has a graph.
pub(super) async fn keep_saving(hints: Arc<HintFiles>) {
    let (mut tidied, mut due_ns) = (None::<Arc<IndexSet>>, 0);
    loop {
        let changed = hints.indexes.next_index_set_change();
        let index_set = hints.indexes.index_set();
        if tidied.replace(index_set.clone()).is_none_or(|earlier| !Arc::ptr_eq(&earlier, &index_set)) {
            discard_others(&hints, &index_set).await;
        }
        if index_set.with_graphs().next().is_none() {
            changed.await;
            continue;
        }
        if time::monotonic_ns() >= due_ns {
            let rest = save_all(&hints, Occasion::Routine).await;
            due_ns = time::monotonic_ns() + rest.as_nanos() as u64;
        }
        time::sleep(TICK).await;
    }
}

/// Deletes the hints of indexes that are gone, and what an interrupted save has left. A file that stays only takes space.
async fn discard_others(hints: &HintFiles, index_set: &IndexSet) {
    let prefixes: Vec<String> = index_set.with_graphs().map(prefix_of).collect();
    for name in file_names(hints.disk.as_ref()).await {
        if !prefixes.iter().any(|prefix| name.starts_with(prefix)) {
            let _ = hints.disk.unlink(&format!("{FOLDER}/{name}")).await;
        }
    }
}

/// Saves each graph that has changed, as far as that takes at most a second. The node has been asked to stop.
pub async fn save_hints_at_stop(store: &Store) {
    save_all(&HintFiles::of(store), Occasion::Stop { deadline_ns: time::monotonic_ns() + STOP_PATIENCE_NS }).await;
}

/// Why graphs are saved.
#[derive(Clone, Copy)]
enum Occasion {
    Routine,
    Stop { deadline_ns: u64 },
}

impl Occasion {
    fn wants(self, state: &IndexState) -> bool {
        let (vectors_min, documents) = (Knob::PendingVectors.or(VECTORS_MIN).max(1), state.index.len());
        // During a build, the last hint knows more than the index.
        let has_graph = state.is_built && !state.awaits_hints;
        match self {
            Self::Routine => has_graph && state.unsaved_vectors >= vectors_min.max(documents / UNSAVED_SHARE),
            Self::Stop { .. } => has_graph && state.unsaved_vectors > 0 && documents >= vectors_min,
        }
    }

    fn is_over(self, shutdown: &Shutdown) -> bool {
        match self {
            Self::Routine => shutdown.is_asked(),
            Self::Stop { deadline_ns } => time::monotonic_ns() > deadline_ns,
        }
    }

    /// A stop may begin while the last piece of a routine save is written.
    fn temporary_path(self) -> String {
        format!("{FOLDER}/temp-{}{ENDING}", if matches!(self, Self::Routine) { "routine" } else { "stop" })
    }
}

/// A hint names keys, so a server that keeps no data on its disk writes none.
fn keeps_files(hints: &HintFiles) -> bool {
    let live = hints.configuration.current();
    live.config.append_only || !live.config.save_points.is_empty() || hints.engine.is_some()
}

/// Returns how long to rest.
async fn save_all(hints: &HintFiles, occasion: Occasion) -> Duration {
    let (index_set, began_ns, mut rest) = (hints.indexes.index_set(), time::monotonic_ns(), Duration::ZERO);
    for member in index_set.with_graphs().filter(|_| keeps_files(hints) && !occasion.is_over(&hints.shutdown)) {
        let Some(state) = hints.indexes.state_of(member).filter(|state| occasion.wants(state)) else { continue };
        match save(hints, member, &state, occasion).await {
            Ok(()) => {
                rest = rest.max(REST_MIN).max(Duration::from_nanos(time::monotonic_ns() - began_ns) * REST_FACTOR)
            }
            Err(error) => {
                let _ = hints.disk.unlink(&occasion.temporary_path()).await;
                if error.kind() != io::ErrorKind::Interrupted {
                    let name = member.definition.name().escape_ascii();
                    tracing::warn!(
                        "The graph of the index {name} is not saved in {FOLDER}, so a start links it anew: {error}"
                    );
                    rest = rest.max(REST_AFTER_FAILURE);
                }
            }
        }
    }
    rest
}

async fn save(hints: &HintFiles, member: &Member, state: &IndexState, occasion: Occasion) -> io::Result<()> {
    check_room(hints, &state.index).await?;
    hints.disk.create_directory(FOLDER).await?;
    let temporary = occasion.temporary_path();
    for mut saver in state.index.hint_savers() {
        let is_over = || occasion.is_over(&hints.shutdown) || member.life.has_ended();
        write(&mut saver, hints.disk.create(&temporary).await?, is_over).await?;
        hints.disk.rename(&temporary, &path_of(member, saver.field())).await?;
    }
    hints.indexes.change_state(member, &hints.memory, |now| {
        now.unsaved_vectors -= state.unsaved_vectors.min(now.unsaved_vectors)
    });
    Ok(())
}

/// A hint must not take the room that the data needs.
async fn check_room(hints: &HintFiles, index: &Index) -> io::Result<()> {
    let reserve = hints.engine.as_ref().map_or(0, |figures| figures.reserve_bytes.load(Relaxed));
    match hints.disk.free_bytes("").await {
        Ok(free) if free.saturating_sub(reserve) / 2 < index.bytes() as u64 => {
            Err(io::Error::other("the disk is nearly full"))
        }
        Ok(_) | Err(_) => Ok(()),
    }
}

async fn write(saver: &mut HintSaver, mut file: LogFile, is_over: impl Fn() -> bool) -> io::Result<()> {
    let mut piece = Vec::new();
    while !is_over() {
        let has_more = saver.write_some(Knob::IndexStep.or(STEP_WORK), &mut piece);
        if !has_more || piece.len() >= PIECE_BYTES {
            let done = file.append(piece, Sync::No).await;
            done.result.map_err(io::Error::other)?;
            piece = done.buffer;
        }
        if !has_more {
            return Ok(());
        }
        core::rest_after(STEP).await;
    }
    Err(io::ErrorKind::Interrupted.into())
}
