//! Sizes and step lengths that the simulator draws small, so that a few short keys reach the code for large data.
//!
//! The code keeps its constant and asks `Knob::WalkStep.or(STEP_KEYS)`. Outside the simulator that is the constant
//! itself. The knobs live in this crate because the pure crates above it have such constants too.

/// Declares each knob with its comment and the range of its small values.
macro_rules! knobs {
    ($($(#[$comment:meta])* $name:ident = $small:expr,)*) => {
        /// A constant that affects speed and memory, but on which no promise depends.
        #[derive(Clone, Copy, Debug, PartialEq, Eq)]
        pub enum Knob {
            $($(#[$comment])* $name,)*
        }

        #[cfg(any(madsim, test))]
        const SMALL: &[(Knob, std::ops::RangeInclusive<u16>)] = &[$((Knob::$name, $small),)*];
    };
}

knobs! {
    /// Bytes of room for one read from a client.
    ReadRoom = 16..=1024,
    /// Requests of a client in one batch.
    Batch = 1..=8,
    /// Bytes of replies that are built before some are sent.
    OutputStep = 1..=512,
    /// Bytes of unsent replies at which a client's requests wait.
    OutputPause = 64..=16_384,
    /// Bytes from which a string is shared and not copied.
    SharedString = 16..=256,
    /// Bytes from which a stored string has an allocation of its own. It must exceed the longest `embstr`.
    SeparateString = 45..=64,
    /// Elements from which a command runs on a worker thread.
    LongCommand = 1..=16,
    /// Items in one chunk of the index of expiries.
    ExpiryChunk = 4..=8,
    /// The most requests of a batch that holds all its shards at once.
    WholeBatch = 1..=4,
    /// The most shards that a hold adds for later requests.
    HoldWidth = 1..=3,
    /// Shards from which a hold takes them as one set.
    WideHold = 2..=4,
    /// Keys in one step of SCAN.
    WalkStep = 1..=8,
    /// Commands of a script between two looks at the clock.
    ScriptCalls = 2..=32,
    /// Keys or fields that the timer expires in one hold.
    ExpiryStep = 1..=4,
    /// Keys that a writable replica checks for expiry in one step.
    LocalExpiryStep = 4..=8,
    /// Expired fields that one hash command removes.
    ExpiredFields = 1..=3,
    /// Keys that are evicted between two looks at the clock.
    EvictionStep = 1..=2,
    /// Keys that one hold counts for the memory limits of users.
    PrefixCountStep = 1..=16,
    /// Allocations up to which a removed collection is freed at once.
    FreedInPlace = 0..=4,
    /// Keys from which a sparse database gets a table for every slot.
    SparseKeys = 1..=8,
    /// Elements above which a table of a hash or set is split.
    DictTable = 8..=64,
    /// Members in one logged SREM or ZADD.
    LoggedMembers = 1..=3,
    /// Bytes in one step of a snapshot.
    SnapshotBytes = 64..=4096,
    /// Keys in one step of a snapshot.
    SnapshotEntries = 2..=16,
    /// Bytes that writers hand to a snapshot before it collects them.
    SnapshotHanded = 1..=1024,
    /// Bytes of a snapshot file between two syncs.
    SnapshotSync = 1024..=16_384,
    /// Pieces by which a snapshot may be ahead of a replica's socket.
    SnapshotQueue = 1..=2,
    /// Bytes in one read of a file that is loaded or sent.
    FilePiece = 256..=8192,
    /// Keys or records in one batch of a loader.
    LoadBatch = 1..=8,
    /// Records that a loader runs alone after one that needed several workers.
    LoadAlone = 1..=8,
    /// Bytes in one block of the backlog.
    BacklogBlock = 16..=1024,
    /// Blocks of the backlog in one read.
    BacklogRead = 1..=2,
    /// Bytes in one read of the append-only file for a replica. It must exceed the length of a seal.
    FileWindow = 256..=4096,
    /// Bytes between the indexed places of the append-only file.
    IndexSpacing = 64..=4096,
    /// Bytes of room for one read from a primary.
    PrimaryRead = 16..=1024,
    /// Commands of a primary in one batch.
    PrimaryBatch = 1..=4,
    /// Bytes up to which a member undoes its tail key by key.
    UndoBytes = 0..=2048,
    /// Keys from which the table of a slot is split.
    SlotKeys = 3..=12,
    /// Bytes from which a storage engine holds a value in parts, and in each of them. It must exceed the longest `embstr`.
    ValuePart = 48..=256,
    /// Bytes of a storage engine's index of expiries in one step.
    DueBytes = 1..=128,
    /// Changed keys from which a checkpoint is due.
    CheckpointKeys = 2..=64,
    /// Bytes that a checkpoint encodes in one hold, and that a load gathers for the engine.
    CheckpointBytes = 64..=4096,
    /// Milliseconds for which a flush puts off the next checkpoint.
    FlushGrace = 0..=500,
    /// The weight of the documents in one step of the indexer, and the work of one step of upkeep.
    IndexStep = 64..=1024,
    /// Bytes in the indexes' queue from which writers wait.
    IndexQueue = 256..=4096,
    /// Stamps by which a shard tells a query whether a key has changed.
    IndexStamps = 1..=16,
    /// Unlinked vectors from which writers wait.
    PendingVectors = 0..=4,
    /// Keys that a build or a query copies in one round.
    DocumentBatch = 1..=4,
    /// Rounds after which a migration raises its fence in any case.
    CatchUpRounds = 1..=2,
    /// Uses of shrunk keys of which one is drawn. A key that is drawn twice becomes plain.
    WarmingUses = 1..=4,
}

#[cfg(not(madsim))]
impl Knob {
    /// Returns `usual`. Only the simulator has other values.
    #[inline(always)]
    #[must_use]
    pub const fn or<T: Copy + From<u16>>(self, usual: T) -> T {
        usual
    }
}

#[cfg(madsim)]
impl Knob {
    /// The value that this timeline has drawn, or else `usual`.
    #[must_use]
    pub fn or<T: Copy + From<u16>>(self, usual: T) -> T {
        DRAWN.with_borrow(|drawn| drawn[self as usize]).map_or(usual, T::from)
    }
}

#[cfg(any(madsim, test))]
type KnobValues = [Option<u16>; SMALL.len()];

#[cfg(madsim)]
thread_local! {
    static DRAWN: std::cell::RefCell<KnobValues> = const { std::cell::RefCell::new([None; SMALL.len()]) };
}

/// Makes each knob small in about half of the seeds, for this thread. Returns the small ones, as in `Batch=2 WalkStep=1`.
///
/// Call it before a node starts, because data is laid out by some of the knobs.
#[cfg(madsim)]
pub fn draw(seed: u64) -> String {
    let values = values_of(seed);
    DRAWN.set(values);
    let small = SMALL.iter().zip(values).filter_map(|((knob, _), value)| Some(format!("{knob:?}={}", value?)));
    small.collect::<Vec<_>>().join(" ")
}

/// Each value depends on the seed and the knob's name alone, so a new knob does not change the others.
#[cfg(any(madsim, test))]
fn values_of(seed: u64) -> KnobValues {
    use sha2::{Digest, Sha256};

    std::array::from_fn(|index| {
        let (knob, range) = &SMALL[index];
        let bytes = Sha256::digest(format!("{seed} {knob:?}"));
        let width = range.end() - range.start() + 1;
        // The shift favours the low end of a wide range.
        let above = (u16::from_le_bytes([bytes[0], bytes[1]]) % width) >> (bytes[2] % 4).saturating_sub(1);
        (bytes[3] < 128).then_some(range.start() + above)
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_knob_is_small_in_about_half_of_the_seeds() {
        let seeds: Vec<KnobValues> = (0..200).map(values_of).collect();
        for (knob, range) in SMALL {
            let small: Vec<u16> = seeds.iter().filter_map(|values| values[*knob as usize]).collect();
            assert!((70..=130).contains(&small.len()), "{knob:?} is small in {} seeds", small.len());
            assert!(small.iter().all(|value| range.contains(value)), "{knob:?}");
            assert!(small.iter().any(|value| *value != small[0]), "{knob:?} has one value");
        }
    }
}
