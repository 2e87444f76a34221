//! Generates requests from a seed: [`stream`] for the differential run, and [`SwarmGenerator`] and [`StoryGenerator`] for the simulator.
//!
//! A few keys make commands interact, and boundary numbers and hostile text provoke errors. A reply that depends on
//! time needs a [`Compare`] rule. Times lie far in the past or the future, so that no key expires while a stream runs.
//! Strings stay short enough for LCS, which takes the product of two lengths in memory.
//!
//! To add a group of commands: a file beside `commands.rs` with a function that makes one of them, and its line in
//! `GROUPS` and in `swarm/families.rs`. Take keys and expiries from `scope.rs`, because the two entries differ in them.
#![forbid(unsafe_code)]
#![allow(clippy::wildcard_enum_match_arm, reason = "most rules hold for every dialect but one")]

mod array;
mod bitmap;
mod blocking;
mod commands;
mod damage;
mod geo;
mod hash;
mod hyperloglog;
mod introspection;
mod json;
mod list;
mod listening;
pub mod random;
mod scope;
mod script;
mod series;
mod set;
mod sketches;
mod sorted_set;
mod stream;
mod stream_88;
mod swarm;
mod untidy;
mod valkey;
mod vectors;
mod vocabulary;

pub use sketches::ITEMS as SKETCH_ITEMS;
pub use swarm::{StoryGenerator, StorySubject, SwarmGenerator, search_history};

use crate::damage::is_delicate;
use crate::random::TestRandom;
use crate::scope::SwarmScope;
use crate::vocabulary::{FLOATS, INTEGERS, NOT_FLOATS, NOT_INTEGERS, PATTERNS};

/// How many clients a stream has.
pub const CLIENTS: usize = 3;

/// One thing to do on both servers.
#[derive(Clone, Debug, PartialEq)]
pub enum GeneratedOperation {
    /// A command of one client.
    Command {
        /// Which client.
        client: usize,
        /// The command and its arguments.
        arguments: Vec<Vec<u8>>,
        /// How its two replies are compared.
        compare: Compare,
    },
    /// A whole iteration with SCAN, compared as sets of keys.
    ScanAll {
        /// Which client.
        client: usize,
        /// What follows the cursor.
        options: Vec<Vec<u8>>,
    },
    /// DUMP on both, and RESTORE of the other's payload on each.
    Exchange {
        /// Which client.
        client: usize,
        /// Whose value.
        key: Vec<u8>,
    },
    /// Clients of their own wait, one after the other; another acts; those that wait still are unblocked.
    Wake {
        /// Which client would have acted.
        client: usize,
        /// What waits, each for a client of its own.
        waiting: Vec<RequestWords>,
        /// What one more client does.
        actions: Vec<RequestWords>,
    },
    /// A client of its own asks to be told; another acts; all that the first is sent is compared.
    Listen {
        /// Which client would have acted.
        client: usize,
        /// What the first asks.
        listener: Vec<RequestWords>,
        /// What another does.
        actions: Vec<RequestWords>,
    },
}

/// A command and its arguments.
pub type RequestWords = Vec<Vec<u8>>;

/// How two replies are compared.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Compare {
    /// To the byte.
    Bytes,
    /// As sets of members.
    AnyOrder,
    /// Both a value of the same kind, or the same bytes.
    Presence,
    /// Integers of seconds that the clock moves.
    Seconds,
    /// Integers of milliseconds that the clock moves.
    Milliseconds,
    /// To the byte, but for the moments and idle times of streams, their groups and their consumers.
    Moments,
}

/// Which commands a stream is made of.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Dialect {
    /// What Redis 8.2 has.
    Redis82,
    /// The same for Redis 8.8, with the requests that it has mended since.
    Redis82On88,
    /// Mostly what Redis 8.8 adds.
    Redis88,
    /// Mostly what Redis 8.10 adds.
    Redis810,
    /// Mostly what Valkey 9.1 adds.
    Valkey91,
    /// Mostly the sketches of RedisBloom 2.8.
    RedisBloom,
    /// Mostly what the other modules of Redis add.
    RedisStack,
    /// One index of RediSearch 2.10, and untidy documents.
    RedisSearch,
}

impl GeneratedOperation {
    /// Which client acts.
    pub fn client(&self) -> usize {
        match self {
            GeneratedOperation::Command { client, .. }
            | GeneratedOperation::ScanAll { client, .. }
            | GeneratedOperation::Exchange { client, .. }
            | GeneratedOperation::Wake { client, .. }
            | GeneratedOperation::Listen { client, .. } => *client,
        }
    }
}

/// A stream of about `length` operations that `seed` fixes.
pub fn stream(seed: u64, length: usize, dialect: Dialect) -> Vec<GeneratedOperation> {
    if dialect == Dialect::RedisSearch {
        let command = |arguments| GeneratedOperation::Command { client: 0, arguments, compare: Compare::Bytes };
        return untidy::requests(TestRandom::new(seed), length).into_iter().map(command).collect();
    }
    let mut grammar = CommandGenerator::new(TestRandom::new(seed), dialect, None);
    (0..length).map(|_| grammar.operation()).collect()
}

#[derive(Clone, Debug)]
struct CommandGenerator {
    random: TestRandom,
    dialect: Dialect,
    client: usize,
    /// Which clients are between MULTI and EXEC, where replies are not compared one by one.
    queueing: [bool; CLIENTS],
    /// What the same client does next.
    next: Option<RequestWords>,
    /// The keys and the time of a swarm. The differential run has none.
    swarm: Option<SwarmScope>,
}

/// Makes a random command of a group, well formed or nearly so.
type Make = fn(&mut CommandGenerator) -> (RequestWords, Compare);

/// The groups that both Redis 8.2 and Valkey 9.1 have: how often each is chosen beside the others, and what makes its commands.
const GROUPS: &[(u64, Make)] = &[
    (110, CommandGenerator::string),
    (34, CommandGenerator::generic),
    (26, CommandGenerator::expiry),
    (20, CommandGenerator::transaction),
    (10, CommandGenerator::server),
    (40, CommandGenerator::bitmap),
    (60, CommandGenerator::hash),
    (30, CommandGenerator::hyperloglog),
    (60, CommandGenerator::set_group),
    (80, CommandGenerator::list),
    (70, CommandGenerator::stream),
    (80, CommandGenerator::sorted_set),
    (40, CommandGenerator::geo),
    (50, CommandGenerator::script),
    (12, CommandGenerator::published),
    (16, CommandGenerator::introspection),
    (6, CommandGenerator::waiting_briefly),
];

/// The same for the dialect of Redis 8.8.
const GROUPS_88: &[(u64, Make)] = &[
    // Strings, expiry and deletion, which meet the keys of every other group.
    (10, |rules| (rules.basic(), Compare::Bytes)),
    (30, CommandGenerator::stream_88),
    (60, CommandGenerator::array),
    (30, CommandGenerator::vector_set),
];

/// The same for the dialect of Redis with its other modules.
const GROUPS_STACK: &[(u64, Make)] =
    &[(5, |rules| (rules.basic(), Compare::Bytes)), (60, CommandGenerator::json), (40, CommandGenerator::series)];

impl CommandGenerator {
    fn new(random: TestRandom, dialect: Dialect, swarm: Option<SwarmScope>) -> Self {
        Self { random, dialect, client: 0, queueing: [false; CLIENTS], next: None, swarm }
    }

    fn operation(&mut self) -> GeneratedOperation {
        if let Some(arguments) = self.next.take() {
            return self.finish(self.client, arguments, Compare::Bytes);
        }
        if self.random.one_in(6) {
            self.client = self.random.below(CLIENTS as u64) as usize;
        }
        let client = self.client;
        if !self.queueing[client] && self.random.one_in(60) {
            return match self.dialect {
                Dialect::Redis82 if self.random.one_in(2) => GeneratedOperation::Exchange { client, key: self.key() },
                _ => GeneratedOperation::ScanAll { client, options: self.scan_options() },
            };
        }
        if matches!(self.dialect, Dialect::Redis82 | Dialect::Redis82On88 | Dialect::Valkey91) && self.random.one_in(80)
        {
            return if self.random.one_in(2) { self.woken() } else { self.listened_to() };
        }
        let (mut arguments, mut compare) = self.command();
        if self.queueing[client] && compare != Compare::Bytes {
            (arguments, _) = (vec![b"GET".to_vec(), self.key()], ());
            return self.finish(client, arguments, Compare::Bytes);
        }
        if self.random.one_in(40) && !is_transaction(&arguments[0]) && !is_delicate(&arguments) {
            let whole = arguments.clone();
            self.damage(&mut arguments);
            if self.dialect == Dialect::Valkey91 && !valkey::agrees(&arguments, self.queueing[client]) {
                arguments = whole;
            }
            if compare == Compare::AnyOrder && arguments[0].ends_with(b"RANDFIELD") {
                // Perhaps not all fields now, but some picked at random.
                compare = Compare::Presence;
            }
        }
        self.finish(client, arguments, compare)
    }

    fn finish(&mut self, client: usize, mut arguments: RequestWords, compare: Compare) -> GeneratedOperation {
        match arguments[0].to_ascii_uppercase().as_slice() {
            b"MULTI" => self.queueing[client] = true,
            b"EXEC" | b"DISCARD" | b"RESET" => self.queueing[client] = false,
            _ => {}
        }
        if is_set_at(&arguments) {
            // An expired key is counted until it is accessed, so read it, or DBSIZE would race.
            self.next = Some(words(&[b"GET", &arguments[1]]));
        }
        self.mix_case(&mut arguments[0]);
        GeneratedOperation::Command { client, arguments, compare }
    }

    fn command(&mut self) -> (RequestWords, Compare) {
        match self.dialect {
            Dialect::Redis82 | Dialect::Redis82On88 => {}
            Dialect::Redis88 => return self.of_a_group(GROUPS_88),
            Dialect::Redis810 if self.random.one_in(6) => return (self.set_810(), Compare::Bytes),
            Dialect::Redis810 if self.random.one_in(6) => return (self.sorted_set_810(), Compare::Bytes),
            Dialect::Redis810 if !self.random.one_in(4) => return (self.redis_810(), Compare::Bytes),
            Dialect::Redis810 => return (self.basic(), Compare::Bytes),
            Dialect::Valkey91 if self.random.one_in(20) => {
                return (words(&[b"DELIFEQ", &self.key(), &self.value()]), Compare::Bytes);
            }
            Dialect::Valkey91 => {}
            Dialect::RedisBloom if self.random.one_in(30) => return (self.basic(), Compare::Bytes),
            Dialect::RedisBloom => return self.any_sketch(),
            Dialect::RedisStack | Dialect::RedisSearch => return self.of_a_group(GROUPS_STACK),
        }
        self.shared()
    }

    /// Whether the oracle has the bugs of Redis 8.2 that Redis 8.8 and Simurgh do not have.
    fn has_old_bugs(&self) -> bool {
        matches!(self.dialect, Dialect::Redis82 | Dialect::Valkey91 | Dialect::RedisBloom) && self.swarm.is_none()
    }

    /// A command that the oracle knows as Redis 8.2 does.
    fn shared(&mut self) -> (RequestWords, Compare) {
        loop {
            let (words, compare) = self.of_a_group(GROUPS);
            if self.dialect != Dialect::Valkey91 || valkey::agrees(&words, self.queueing[self.client]) {
                return (words, compare);
            }
        }
    }

    fn of_a_group(&mut self, groups: &[(u64, Make)]) -> (RequestWords, Compare) {
        let mut share = self.random.below(groups.iter().map(|(share, _)| share).sum());
        for (width, make) in groups {
            if share < *width {
                return make(self);
            }
            share -= width;
        }
        unreachable!("the share lies below the sum of all")
    }

    fn scan_options(&mut self) -> RequestWords {
        let mut all = Vec::new();
        if self.random.one_in(2) {
            all.extend(words(&[b"COUNT", &self.from(&["1", "2", "10", "1000"])]));
        }
        if self.random.one_in(3) {
            all.extend(words(&[b"MATCH", &self.from(PATTERNS)]));
        }
        if self.random.one_in(4) {
            all.extend(words(&[b"TYPE", &self.from(&["string", "list", "STRING"])]));
        }
        all
    }

    fn keys_after(&mut self, name: &str) -> RequestWords {
        let mut all = words(&[name.as_bytes()]);
        for _ in 0..=self.random.below(4) {
            all.push(self.key());
        }
        all
    }

    fn pairs_after(&mut self, name: &str) -> RequestWords {
        let mut all = words(&[name.as_bytes()]);
        for _ in 0..=self.random.below(4) {
            all.push(self.key());
            all.push(self.value());
        }
        all
    }

    fn value(&mut self) -> Vec<u8> {
        match self.random.below(12) {
            0..4 => self.from(INTEGERS),
            4 => self.from(NOT_INTEGERS),
            5 | 6 => self.from(FLOATS),
            7 => self.from(NOT_FLOATS),
            8 => self.random_bytes(60),
            9 if self.random.one_in(10) => self.random_bytes(3000),
            _ => self.from(&["hello", "world", "ohmytext", "mynewtext", "a", "The quick brown fox", "1"]),
        }
    }

    fn random_bytes(&mut self, length_max: u64) -> Vec<u8> {
        let alphabet: &[u8] = if self.random.one_in(2) { b"ab" } else { b"abcdefgh\r\n\0\xff*$" };
        let length = self.random.below(length_max);
        (0..length).map(|_| alphabet[self.random.below(alphabet.len() as u64) as usize]).collect()
    }

    fn integer(&mut self) -> Vec<u8> {
        if self.random.one_in(10) { self.from(NOT_INTEGERS) } else { self.from(INTEGERS) }
    }

    fn integer_or_not(&mut self) -> Vec<u8> {
        if self.random.one_in(2) {
            self.from(NOT_INTEGERS)
        } else {
            self.from(&["9223372036854775807", "-9223372036854775808", "9223372036854775808", "9223372036854776"])
        }
    }

    fn float(&mut self) -> Vec<u8> {
        if self.random.one_in(6) { self.from(NOT_FLOATS) } else { self.from(FLOATS) }
    }

    fn offset(&mut self) -> Vec<u8> {
        match self.random.below(6) {
            0 => self.integer_or_not(),
            1 => self.from(&["536870912", "536870913", "-1", "4294967296"]),
            _ => self.from(&["0", "1", "2", "5", "10", "50", "1000"]),
        }
    }

    /// `9223372036854776` overflows as seconds, but as milliseconds it is a time like another.
    fn integer_or_not_milliseconds(&mut self) -> Vec<u8> {
        if self.random.one_in(2) {
            self.from(NOT_INTEGERS)
        } else {
            self.from(&["9223372036854775807", "-9223372036854775808"])
        }
    }

    fn database(&mut self) -> Vec<u8> {
        self.from(&["0", "0", "1", "1", "2", "15", "16", "-1", "abc", "9223372036854775808"])
    }

    fn from(&mut self, choices: &[&str]) -> Vec<u8> {
        value_of(self.random.pick(choices))
    }

    fn mix_options(&mut self, all: &mut RequestWords) {
        for word in all.iter_mut().skip(3) {
            self.mix_case(word);
        }
    }

    fn mix_case(&mut self, word: &mut [u8]) {
        match self.random.below(4) {
            0 => word.make_ascii_lowercase(),
            1 if word.len() > 1 => word[0].make_ascii_lowercase(),
            _ => {}
        }
    }
}

/// Whether a command begins or ends a queue. Those are never damaged: the grammar has to know which clients queue.
fn is_transaction(name: &[u8]) -> bool {
    [&b"MULTI"[..], b"EXEC", b"DISCARD", b"RESET"].contains(&name)
}

fn is_set_at(arguments: &RequestWords) -> bool {
    let is_at = |word: &Vec<u8>| word.eq_ignore_ascii_case(b"EXAT") || word.eq_ignore_ascii_case(b"PXAT");
    arguments[0] == b"SET" && arguments.len() > 2 && arguments.iter().any(is_at)
}

/// A text as bytes: `\u{ff}` stands for the byte 255.
fn value_of(text: &str) -> Vec<u8> {
    text.chars().map(|c| u8::try_from(u32::from(c)).unwrap_or(b'?')).collect()
}

fn words(all: &[&[u8]]) -> RequestWords {
    all.iter().map(|word| word.to_vec()).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_seed_fixes_the_stream_and_another_changes_it() {
        assert_eq!(stream(7, 200, Dialect::Redis82), stream(7, 200, Dialect::Redis82));
        assert_ne!(stream(7, 200, Dialect::Redis82), stream(8, 200, Dialect::Redis82));
    }

    #[test]
    fn no_stream_makes_a_large_string() {
        for operation in stream(1, 20_000, Dialect::Redis82) {
            let GeneratedOperation::Command { arguments, .. } = operation else { continue };
            let limits = match arguments[0].to_ascii_uppercase().as_slice() {
                b"SETRANGE" if arguments.len() == 4 => (1000, 536_870_912),
                b"SETBIT" if arguments.len() == 4 => (10_000, 4_294_967_296),
                _ => continue,
            };
            let offset = String::from_utf8_lossy(&arguments[2]).parse::<i64>().unwrap_or(0);
            assert!(offset <= limits.0 || offset >= limits.1, "{offset}");
        }
    }
}
