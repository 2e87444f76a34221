//! Blocked commands: their requests, timeouts and states.
//!
//! A handler with nothing to return calls `Context::block`. Its caller then queues a [`Waiter`], which holds the
//! command, at each key (`wait_queues.rs`). A change of such a key is noted in `Effects::ready`, and the waiters run
//! again in order of arrival before the shards are released. So a waiter is served at the earliest possible point, and
//! other writes pay only one check.
//!
//! <https://redis.io/docs/latest/commands/blpop/>

use simurgh_protocol::ShardSet;
use simurgh_protocol::command::DataCommand;
use simurgh_protocol::long_double::LongDouble;
use simurgh_protocol::number::parse_i64;
use simurgh_protocol::resp::{Protocol, Range};
use simurgh_protocol::{Args, CommandError};
use std::sync::atomic::{AtomicBool, AtomicU8, AtomicU64, Ordering};

/// The kind of value that a blocked command needs.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Awaits {
    /// A list that is there.
    List,
    /// A sorted set that is there.
    SortedSet,
    /// A stream's new entry.
    Stream,
    /// A new entry for a consumer group. The group may also vanish, so any change of the key counts.
    Group,
    /// Enough samples of a time series. After its time, or once its key is removed, the command has a [last run](Waiter::set_last_run).
    Samples,
}

impl Awaits {
    /// The part of a key's queue that it waits in. All waits that a removal ends share one.
    pub(crate) fn lane(self) -> Self {
        if self == Self::Samples { Self::Group } else { self }
    }

    /// Whether a value of type `type_name` (none: the key is not there) is worth a look.
    #[must_use]
    pub fn may_be_served_by(self, type_name: Option<&str>) -> bool {
        match self {
            Self::List => type_name == Some("list"),
            Self::SortedSet => type_name == Some("zset"),
            Self::Stream => type_name == Some("stream"),
            Self::Group | Self::Samples => true,
        }
    }
}

/// The null with which a command answers where it cannot wait.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Null {
    /// Of a command whose answer is an array.
    Array,
    /// Of a command whose answer is a string.
    Bulk,
}

/// A command's request to block.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct BlockRequest {
    /// The keys that it waits for.
    pub keys: Vec<Box<[u8]>>,
    /// The kind of value needed.
    pub awaits: Awaits,
    /// When it gives up, in milliseconds of Unix time; never if there is none.
    pub deadline_ms: Option<i64>,
    /// After how many milliseconds it runs again even if no key has changed (`XREADGROUP CLAIM`).
    pub retry_in_ms: Option<i64>,
    /// The command to run again, where that is not the one that came (`$` of XREAD has become an id).
    pub words: Option<Vec<Box<[u8]>>>,
}

/// When a command that waits gives up, from a timeout in seconds (0: never).
pub fn deadline_of_seconds(text: &[u8], now_ms: i64) -> Result<Option<i64>, CommandError> {
    let seconds = LongDouble::parse(text).ok_or(CommandError::Text("ERR timeout is not a float or out of range"))?;
    let milliseconds = (seconds.to_f64().unwrap_or(f64::INFINITY) * 1000.0).ceil();
    if milliseconds < 0.0 {
        return Err(CommandError::Text("ERR timeout is negative"));
    }
    // The nearest double above the largest integer is out of range itself.
    if milliseconds >= i64::MAX as f64 {
        return Err(CommandError::Text("ERR timeout is out of range"));
    }
    deadline(milliseconds as i64, now_ms)
}

/// When a command that waits gives up, from a timeout in milliseconds (0: never).
pub fn deadline_of_milliseconds(text: &[u8], now_ms: i64) -> Result<Option<i64>, CommandError> {
    let milliseconds = parse_i64(text).ok_or(CommandError::Text("ERR timeout is not an integer or out of range"))?;
    if milliseconds < 0 {
        return Err(CommandError::Text("ERR timeout is negative"));
    }
    deadline(milliseconds, now_ms)
}

fn deadline(milliseconds: i64, now_ms: i64) -> Result<Option<i64>, CommandError> {
    if milliseconds == 0 {
        return Ok(None);
    }
    now_ms.checked_add(milliseconds).map(Some).ok_or(CommandError::Text("ERR timeout is out of range"))
}

/// Where a waiter is in its life.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[repr(u8)]
pub enum WaiterState {
    /// The command is queued.
    Waiting = 0,
    /// The command is running; it will then be answered or wait again.
    Served = 1,
    /// The command was answered, timed out or unblocked, or its client has gone.
    Ended = 2,
}

/// On whose behalf a command waits, and how it is run.
#[derive(Clone, Copy, Debug)]
pub struct WaiterSession {
    /// The client.
    pub client: u64,
    /// Its database.
    pub database: usize,
    /// The protocol of its replies.
    pub protocol: Protocol,
    /// CLIENT NO-TOUCH.
    pub no_touch: bool,
    /// The keys that its command reads are tracked for its cache.
    pub is_tracked: bool,
    /// The shards that its command needs.
    pub shards: ShardSet,
}

/// A command that waits, on behalf of a client.
#[derive(Debug)]
pub struct Waiter {
    /// On whose behalf, and how it is run.
    pub terms: WaiterSession,
    /// The command.
    pub command: DataCommand,
    bytes: Vec<u8>,
    ranges: Vec<Range>,
    /// The kind of value needed.
    pub awaits: Awaits,
    /// The keys that it waits for.
    pub keys: Vec<Box<[u8]>>,
    /// When it gives up.
    pub deadline_ms: Option<i64>,
    state: AtomicU8,
    is_asked_back: AtomicBool,
    has_seen_key: AtomicBool,
    is_last_run: AtomicBool,
    /// When its client runs it again, by the caller's monotonic clock; `u64::MAX` for never.
    retry_ns: AtomicU64,
}

impl Waiter {
    /// The command `args`, which wants to wait as `block` says.
    #[must_use]
    pub fn new(terms: WaiterSession, command: DataCommand, args: &Args<'_>, block: BlockRequest) -> Self {
        let mut waiter = Self {
            terms,
            command,
            bytes: Vec::new(),
            ranges: Vec::new(),
            awaits: block.awaits,
            keys: block.keys,
            deadline_ms: block.deadline_ms,
            state: AtomicU8::new(WaiterState::Waiting as u8),
            is_asked_back: AtomicBool::new(false),
            has_seen_key: AtomicBool::new(false),
            is_last_run: AtomicBool::new(false),
            retry_ns: AtomicU64::new(u64::MAX),
        };
        match block.words {
            Some(words) => words.iter().for_each(|word| waiter.push(word)),
            None => args.from(0).for_each(|word| waiter.push(word)),
        }
        waiter
    }

    /// When the command runs again without a change of its keys, in monotonic nanoseconds.
    #[must_use]
    pub fn retry_ns(&self) -> Option<u64> {
        Some(self.retry_ns.load(Ordering::Acquire)).filter(|at| *at != u64::MAX)
    }

    /// Sets that moment.
    pub fn set_retry_ns(&self, at: Option<u64>) {
        self.retry_ns.store(at.unwrap_or(u64::MAX), Ordering::Release);
    }

    fn push(&mut self, word: &[u8]) {
        self.ranges.push(Range { start: self.bytes.len() as u32, length: word.len() as u32 });
        self.bytes.extend_from_slice(word);
    }

    /// The words of its command.
    #[must_use]
    pub fn args(&self) -> Args<'_> {
        let dropped = if self.is_last_run.load(Ordering::Relaxed) { 3 } else { 0 };
        Args::new(&self.bytes, &self.ranges[..self.ranges.len() - dropped])
    }

    /// Lets a wait for [samples](Awaits::Samples) answer with what its next run finds, by dropping the closing `BLOCK time count`.
    pub fn set_last_run(&self) {
        self.is_last_run.store(self.awaits == Awaits::Samples, Ordering::Relaxed);
    }

    /// Notes whether its key exists now. A key that has never existed is still waited for.
    pub(crate) fn observe_key(&self, exists: bool) {
        if self.has_seen_key.swap(exists, Ordering::Relaxed) && !exists {
            self.set_last_run();
        }
    }

    /// Its client is asked to try again by itself, since a key has changed; others stay behind it until it has. Said with the key's
    /// shard held. Returns false if it has been asked already.
    pub fn ask_back(&self) -> bool {
        !self.is_asked_back.swap(true, Ordering::Relaxed)
    }

    #[must_use]
    pub fn is_asked_back(&self) -> bool {
        self.is_asked_back.load(Ordering::Relaxed)
    }

    /// Its keys, for serving the commands that have stayed behind it.
    pub fn ready_keys(&self) -> impl Iterator<Item = ReadyKey> {
        self.keys.iter().map(|key| ReadyKey { database: self.terms.database, key: key.clone() })
    }

    /// Whether its client was asked to try again and has not done so; from now on it counts as done.
    pub fn take_asked_back(&self) -> bool {
        self.is_asked_back.swap(false, Ordering::Relaxed)
    }

    /// Where it is in its life.
    #[must_use]
    pub fn state(&self) -> WaiterState {
        match self.state.load(Ordering::Acquire) {
            0 => WaiterState::Waiting,
            1 => WaiterState::Served,
            _ => WaiterState::Ended,
        }
    }

    /// Ends the wait and returns whether there was one. If the command is running on another thread, this spins until
    /// that run is over, and ends the wait unless the run answered it.
    pub fn end(&self) -> bool {
        loop {
            if self.turn(WaiterState::Waiting, WaiterState::Ended) {
                return true;
            }
            // A run that failed since the attempt above has left it waiting again.
            if self.state() == WaiterState::Ended {
                return false;
            }
            std::hint::spin_loop();
        }
    }

    /// Moves it on; whether it was in `from`.
    pub fn turn(&self, from: WaiterState, to: WaiterState) -> bool {
        self.state.compare_exchange(from as u8, to as u8, Ordering::AcqRel, Ordering::Acquire).is_ok()
    }
}

/// A key that has changed and that commands wait for.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct ReadyKey {
    /// Its database.
    pub database: usize,
    /// Its name.
    pub key: Box<[u8]>,
}

#[cfg(test)]
mod tests {
    use super::*;

    fn waiter() -> Waiter {
        let terms = WaiterSession {
            client: 1,
            database: 0,
            protocol: Protocol::Resp2,
            no_touch: false,
            is_tracked: false,
            shards: ShardSet::one(0),
        };
        let block =
            BlockRequest { keys: Vec::new(), awaits: Awaits::List, deadline_ms: None, retry_in_ms: None, words: None };
        Waiter::new(terms, DataCommand::Blpop, &Args::new(b"", &[]), block)
    }

    /// Its command runs elsewhere when CLIENT UNBLOCK comes.
    fn ended_while_served(outcome: WaiterState) -> bool {
        let waiter = waiter();
        assert!(waiter.turn(WaiterState::Waiting, WaiterState::Served));
        std::thread::scope(|scope| {
            let ends = scope.spawn(|| waiter.end());
            (0..10_000).for_each(|_| std::hint::spin_loop());
            assert!(!ends.is_finished(), "it is not known yet");
            assert!(waiter.turn(WaiterState::Served, outcome));
            ends.join().unwrap()
        })
    }

    #[test]
    fn an_unblock_during_a_failed_retry_ends_the_wait() {
        assert!(ended_while_served(WaiterState::Waiting));
        assert!(!ended_while_served(WaiterState::Ended));
    }

    /// Redis 8.2.3 answered so.
    #[test]
    fn timeouts() {
        let at = |text: &str| deadline_of_seconds(text.as_bytes(), 1000).map_err(|error| error.to_string());
        assert_eq!(at("0"), Ok(None));
        assert_eq!(at("0.0001"), Ok(Some(1001)));
        assert_eq!(at("1e-20"), Ok(Some(1001)));
        assert_eq!(at("0x1"), Ok(Some(2000)));
        for text in ["abc", "nan", " 1", ""] {
            assert_eq!(at(text), Err("ERR timeout is not a float or out of range".into()), "{text}");
        }
        assert_eq!(at("-1"), Err("ERR timeout is negative".into()));
        for text in ["inf", "1e300", "9223372036854775807", "9223372036854775"] {
            assert_eq!(at(text), Err("ERR timeout is out of range".into()), "{text}");
        }
        let at = |text: &str| deadline_of_milliseconds(text.as_bytes(), 1000).map_err(|error| error.to_string());
        assert_eq!((at("0"), at("5")), (Ok(None), Ok(Some(1005))));
        assert_eq!(at("1.5"), Err("ERR timeout is not an integer or out of range".into()));
        assert_eq!(at("-1"), Err("ERR timeout is negative".into()));
        assert_eq!(at("9223372036854775807"), Err("ERR timeout is out of range".into()));
    }
}
