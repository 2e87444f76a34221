//! A rewrite for a disk that runs short. By growth alone, the log of a small data set would fill a small disk and stay there.

use super::{ActiveSnapshot, SnapshotJob, SnapshotMessage, Snapshots};
use crate::memory::gauge::Gauge;
use crate::persistence::{DataFolder, Store};
use crate::shard::{ShardMailbox, ShardMessage};
use simurgh_log::{AofStage, RoomAdvice, STEP_BYTES_MAX, STEP_BYTES_MIN};
use simurgh_storage::KeySizes;
use simurgh_storage::aof::manifest::temporary_name;
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;

/// Room for the manifest, the next increment and the ends of blocks.
const SLACK_BYTES: u64 = 32 << 10;
/// A rewrite for room follows growth by at least this share of the base, which bounds what rewrites add to the disk's work.
const GROWTH_SHARE_MIN: u64 = 4;
/// A disk with more free space than this gets no reserve.
const SMALL_DISK_BYTES: u64 = 256 << 20;
/// The writer makes the reserve between two groups, which wait for it.
const RESERVE_BYTES_MAX: u64 = 16 << 20;
/// A file has a member of a large set as text, and memory has a number or a UUID in binary.
const MEMBER_SURPLUS_BYTES: u64 = 20;
/// The room is measured again after this share of it has been written.
const STEPS: u64 = 16;

/// Measures the room for the log writer. Of the shards it asks only their size.
pub(crate) struct RoomMeter {
    folder: DataFolder,
    shards: Arc<ShardMailbox>,
    memory: Arc<Gauge>,
}

impl RoomMeter {
    pub fn of(store: &Store) -> Self {
        Self { folder: DataFolder::of(store), shards: store.shards.clone(), memory: store.memory.clone() }
    }

    /// What the log writer should do before it writes `group_bytes`. `None` if the room is not known, or does not matter.
    pub async fn advise(&self, group_bytes: u64) -> Option<RoomAdvice> {
        DiskRoom::measure(self, group_bytes).await.map(|room| room.advice())
    }

    /// The memory that the keys would take in their plain forms. A busy shard's figure may be old, so the last base stands in for it.
    fn data_bytes(&self) -> u64 {
        let shards = self.shards.layout().shards;
        let is_asked = |index: &usize| self.shards.try_ask(*index, &mut ShardMessage::PublishSize).is_some();
        let is_fresh = (0..shards).filter(is_asked).count() == shards;
        let mut sizes = KeySizes::default();
        for index in 0..shards {
            self.shards.try_ask(index, &mut ShardMessage::CountSizes(&mut sizes));
        }
        let stored_bytes = self.memory.shard_bytes() + self.shards.layout().library.figures().saved_bytes;
        let bytes = stored_bytes as u64 + sizes.members_of_large_sets() * MEMBER_SURPLUS_BYTES;
        if is_fresh { bytes } else { bytes.max(base_bytes(&self.folder)) }
    }
}

/// The append-only file and the free space beside it.
#[derive(Clone, Copy, Debug)]
struct DiskRoom {
    pub free_bytes: u64,
    /// The base, and the records since. Those include the queued ones.
    base_bytes: u64,
    grown_bytes: u64,
    /// The records that wait for the writer.
    queued_bytes: u64,
    /// What a rewrite would write. The file and the plain size of the data both exceed that, as a rule.
    needed_bytes: u64,
    /// What a running rewrite has written of that, or what a running save gives back by replacing the last snapshot.
    lent: Lent,
    /// What a running save has yet to take for good, because it replaces no snapshot.
    owed_bytes: u64,
    is_rewriting: bool,
}

/// Room that a running snapshot has taken. The snapshot grows or ends while the free space is read, so only bounds are known.
#[derive(Clone, Copy, Debug, Default)]
struct Lent {
    least_bytes: u64,
    most_bytes: u64,
}

impl Lent {
    async fn measure(folder: &DataFolder) -> Self {
        if let Some(rewrite) = running_rewrite(folder) {
            return Self::to_rewrite(folder, &rewrite);
        }
        let bytes = RunningSave::measure(folder).await.map_or(0, |save| save.last_bytes.min(save.written_bytes));
        Self { least_bytes: bytes, most_bytes: bytes }
    }

    fn to_rewrite(folder: &DataFolder, rewrite: &ActiveSnapshot) -> Self {
        // The job outlasts its temporary file, which is deleted after a failure and becomes the base otherwise.
        let has_former_increments = folder.files.aof_earlier_size.load(Relaxed) > base_bytes(folder);
        if !has_former_increments {
            return Self::default();
        }
        let least_bytes = if rewrite.plan.is_cancelled() { 0 } else { rewrite.length.written.load(Relaxed) };
        Self { least_bytes, most_bytes: rewrite.length.begun.load(Relaxed) }
    }

    /// The bounds for any moment between two measurements.
    fn until(self, later: Self) -> Self {
        Self { least_bytes: self.least_bytes.min(later.least_bytes), most_bytes: self.most_bytes.max(later.most_bytes) }
    }
}

/// The lengths of a running save's file, and of the snapshot that it replaces.
struct RunningSave {
    written_bytes: u64,
    last_bytes: u64,
}

impl RunningSave {
    async fn measure(folder: &DataFolder) -> Option<Self> {
        if !folder.snapshots.status().is_active(SnapshotJob::Save) {
            return None;
        }
        let name = folder.configuration.current().config.names.db_file_name.clone();
        let written_bytes = folder.disk.length(&temporary_name(&name)).await.unwrap_or(0);
        let last_bytes = folder.disk.length(&name).await.unwrap_or(0);
        Some(Self { written_bytes, last_bytes })
    }
}

impl DiskRoom {
    /// The writer has taken `group_bytes` from the queue, and the file lacks them. `None` if the disk cannot tell, or no rewrite may
    /// begin by itself.
    async fn measure(meter: &RoomMeter, group_bytes: u64) -> Option<Self> {
        let folder = &meter.folder;
        if folder.configuration.current().config.auto_rewrite_percentage == 0 {
            return None;
        }
        let lent_before = Lent::measure(folder).await;
        let free_bytes = folder.disk.free_bytes(&folder.location().folder).await.ok()?;
        let lent = lent_before.until(Lent::measure(folder).await);
        let is_rewriting = running_rewrite(folder).is_some();
        let base_bytes = base_bytes(folder);
        let queued_bytes = group_bytes + folder.log.stream().queued_bytes as u64;
        let may_rewrite = folder.log.status().stage == AofStage::On && !folder.log.status().may_be_cut;
        let grown_bytes = if may_rewrite { folder.files.bytes().saturating_sub(base_bytes) + queued_bytes } else { 0 };
        let needed_bytes = base_bytes + grown_bytes;
        let mut room =
            Self { free_bytes, base_bytes, grown_bytes, queued_bytes, needed_bytes, lent, owed_bytes: 0, is_rewriting };
        if room.is_short() || room.is_small() {
            room.needed_bytes = room.needed_bytes.min(meter.data_bytes());
            let first_save = RunningSave::measure(folder).await.filter(|save| save.last_bytes == 0);
            room.owed_bytes = first_save.map_or(0, |save| room.needed_bytes.saturating_sub(save.written_bytes));
        }
        Some(room)
    }

    /// What the log writer should do about it.
    pub fn advice(&self) -> RoomAdvice {
        RoomAdvice {
            free_bytes: self.free_bytes,
            step_bytes: self.step_bytes(),
            reserve_bytes: self.reserve_bytes(),
            is_small: self.is_small(),
            wants_rewrite: self.wants_rewrite(),
            is_tight: self.is_tight(),
            is_last_chance: self.is_last_chance(),
        }
    }

    /// Whether one group of records can be a large part of the free space.
    pub fn is_small(&self) -> bool {
        self.free_bytes < SMALL_DISK_BYTES
    }

    /// After so many more bytes the room is measured again.
    pub fn step_bytes(&self) -> u64 {
        (self.free_bytes / STEPS).clamp(STEP_BYTES_MIN, STEP_BYTES_MAX)
    }

    /// The room that a new base has at least: the free space, what that base has already taken, and what the save before it gives back.
    fn room_bytes(&self) -> u64 {
        self.free_bytes + self.lent.least_bytes
    }

    /// What remains of that room after a running save.
    fn lasting_bytes(&self) -> u64 {
        self.room_bytes().saturating_sub(self.owed_bytes)
    }

    /// A rewrite that may fit is worth trying, because further records would leave it less room.
    fn may_fit(&self) -> bool {
        self.free_bytes + self.lent.most_bytes > self.needed_bytes + SLACK_BYTES
    }

    fn is_short(&self) -> bool {
        self.lasting_bytes() < self.needed_bytes / 2 * 3 + self.grown_bytes + 2 * self.queued_bytes
    }

    /// Whether a rewrite would fit, would free room, and should not be put off.
    pub fn wants_rewrite(&self) -> bool {
        self.is_short() && self.may_fit() && self.grown_bytes >= SLACK_BYTES.max(self.base_bytes / GROWTH_SHARE_MIN)
    }

    /// The room to keep for a rewrite, which would free much more than it takes. 0 if there is no need, or no room.
    pub fn reserve_bytes(&self) -> u64 {
        let bytes = self.needed_bytes + 2 * SLACK_BYTES;
        let is_worth_it = self.is_small() && self.grown_bytes > 2 * bytes;
        // Half as much again lets the data grow before the reserve must.
        if is_worth_it && bytes <= RESERVE_BYTES_MAX && self.free_bytes > 4 * bytes { bytes / 2 * 3 } else { 0 }
    }

    /// Whether further records would soon take the room of that rewrite.
    pub fn is_tight(&self) -> bool {
        let margin_bytes =
            if self.is_rewriting { self.needed_bytes / 8 + 2 * SLACK_BYTES } else { self.grown_bytes / 2 };
        // As many records may be queued again before the next look.
        self.lasting_bytes() < self.needed_bytes + margin_bytes + 2 * self.queued_bytes
    }

    /// Whether the records until the next look would take the room of a rewrite that frees much. No later one would fit.
    pub fn is_last_chance(&self) -> bool {
        self.is_small()
            && self.wants_rewrite()
            && self.base_bytes + self.grown_bytes >= self.needed_bytes / 2 * 3
            && self.room_bytes() <= self.needed_bytes + SLACK_BYTES + self.queued_bytes + self.step_bytes()
    }
}

/// A checkpoint does not count: its base is only a marker.
fn running_rewrite(folder: &DataFolder) -> Option<Arc<ActiveSnapshot>> {
    folder.snapshots.status().running(SnapshotJob::Rewrite).filter(|rewrite| !rewrite.is_checkpoint).cloned()
}

/// The length of the base alone. `bytes_at_base` also has the records that came during its rewrite, or before the start.
fn base_bytes(folder: &DataFolder) -> u64 {
    let whole = folder.files.manifest().as_ref().and_then(|manifest| manifest.base()?.whole);
    whole.map_or_else(|| folder.files.bytes_at_base(), |whole| whole.bytes)
}

impl Snapshots {
    /// Lets a rewrite begin without waiting for the next tick.
    pub(crate) fn rewrite_soon(&self) {
        self.schedule(SnapshotJob::Rewrite);
        self.mailbox.send_once(SnapshotMessage::BeginDue);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn on_disk(disk_kib: u64, base_kib: u64, grown_kib: u64, needed_kib: u64) -> DiskRoom {
        DiskRoom {
            free_bytes: (disk_kib - base_kib - grown_kib) << 10,
            base_bytes: base_kib << 10,
            grown_bytes: grown_kib << 10,
            queued_bytes: 0,
            needed_bytes: needed_kib << 10,
            lent: Lent::default(),
            owed_bytes: 0,
            is_rewriting: false,
        }
    }

    fn lent(least_kib: u64, most_kib: u64) -> Lent {
        Lent { least_bytes: least_kib << 10, most_bytes: most_kib << 10 }
    }

    #[test]
    fn a_rewrite_is_wanted_before_writes_must_wait_for_it() {
        for (base, early, due, late) in [(200, 3000, 4000, 5500), (3000, 500, 1000, 1500)] {
            let state = |grown| on_disk(8000, base, grown, base);
            assert!(!state(early).wants_rewrite() && !state(early).is_tight());
            assert!(state(due).wants_rewrite() && !state(due).is_tight());
            assert!(state(late).wants_rewrite() && state(late).is_tight());
        }
    }

    #[test]
    fn a_running_rewrite_needs_room_only_for_the_rest_of_its_base() {
        let halfway = |grown| {
            let room = on_disk(64_000 - 12_000, 0, grown, 24_000);
            DiskRoom { lent: lent(12_000, 12_000), is_rewriting: true, ..room }
        };
        assert!(!halfway(34_000).is_tight());
        assert!(halfway(38_000).is_tight() && !halfway(38_000).is_last_chance());
    }

    #[test]
    fn a_rewrite_is_wanted_in_the_room_that_a_save_gives_back() {
        let beside_save = on_disk(4000, 2000, 1000, 2000);
        assert!(!beside_save.wants_rewrite());
        assert!(DiskRoom { lent: lent(2000, 2000), ..beside_save }.wants_rewrite());
    }

    #[test]
    fn the_last_chance_is_seen_while_a_snapshot_grows_or_ends() {
        let before_group = |free_kib: u64, lent| DiskRoom {
            free_bytes: free_kib << 10,
            queued_bytes: 800 << 10,
            lent,
            ..on_disk(8000, 2000, 2000, 2000)
        };
        assert!(before_group(1400, lent(0, 0).until(lent(0, 1000))).is_last_chance());
        assert!(before_group(2400, lent(2000, 2000).until(lent(0, 0))).is_last_chance());
    }

    #[test]
    fn a_first_save_counts_against_the_room_before_it_has_taken_it() {
        let beside_save = on_disk(8000, 2000, 1200, 2000);
        assert!(!beside_save.wants_rewrite());
        assert!(DiskRoom { owed_bytes: 2000 << 10, ..beside_save }.wants_rewrite());
    }

    #[test]
    fn queued_records_count_against_the_room() {
        let state = |queued: u64| DiskRoom { queued_bytes: queued << 10, ..on_disk(6000, 2000, 1000, 2000) };
        assert!(!state(0).is_tight());
        assert!(state(500).is_tight() && !state(500).is_last_chance());
        assert!(state(1000).is_last_chance());
    }

    #[test]
    fn data_that_would_not_fit_is_not_rewritten() {
        assert!(!on_disk(8000, 0, 5000, 5000).wants_rewrite());
    }
}
