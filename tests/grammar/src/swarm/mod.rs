//! Requests for swarm testing (Groce and others 2012): each seed uses a subset of the commands on a few shared keys.
//!
//! Leaving commands out lets the rest reach states that the full mix would destroy. A run without DEL and FLUSHALL, for
//! example, has longer streams.

mod dump;
mod families;
mod rules;
mod scripts;
mod search;
mod story;

use crate::random::TestRandom;
use crate::scope::{KeyKind, SketchKind, SwarmScope};
use crate::{CommandGenerator, Dialect, RequestWords, words};
use families::{FAMILIES, Family, Subject};
pub use story::{StoryGenerator, StorySubject};

/// Commands that no seed leaves out of their family, because the others would find nothing to work on.
const ESSENTIAL: &[&str] = &[
    "SET",
    "ARINSERT",
    "PFADD",
    "HSET",
    "RPUSH",
    "SADD",
    "ZADD",
    "GEOADD",
    "XADD",
    "XGROUP",
    "VADD",
    "JSON.SET",
    "TS.ADD",
    "PEXPIRE",
    "FT.CREATE",
];

/// The same for the sketches that only one command creates.
const ESSENTIAL_TO_SKETCHES: &[&str] = &["CMS.INITBYDIM", "TOPK.RESERVE", "TDIGEST.CREATE"];

/// Offsets of the rules that only the default `proto-max-bulk-len` refuses.
const HUGE_OFFSETS: &[&str] = &["536870912", "536870913", "4294967296"];

/// The size from which a request is large: its bytes, and 8 for each word.
const LARGE_REQUEST: usize = 700;

/// Makes the data commands of one simulated client.
///
/// Every request gets exactly one reply, and none changes the connection's mode, database or user. Requests name only
/// the shared [keys](Self::keys), which also serve as channels. MOVE, COPY and SWAPDB use the databases 0 and 1. The
/// patterns of SORT may read further keys with the same prefix, which never exist.
#[derive(Clone, Debug)]
pub struct SwarmGenerator {
    seed: u64,
    rules: CommandGenerator,
    /// The families of this seed. Each is listed as often as it is to be drawn.
    families: Vec<&'static Family>,
    /// How many of eight command names this seed leaves out.
    omitted_eighths: u64,
    /// Whether requests may be large enough to change an encoding.
    has_large_requests: bool,
    /// LCS takes the product of two lengths, so it is left out where strings grow to kilobytes.
    has_lcs: bool,
    /// How many of a hundred requests run inside a script.
    script_percent: u64,
    /// How many of a hundred units are transactions.
    transaction_percent: u64,
    /// How many of a hundred requests follow a short expiry of their key.
    expiring_percent: u64,
}

impl SwarmGenerator {
    /// Draws a subset of the commands, and the keys, from `seed`.
    pub fn new(seed: u64) -> Self {
        let mut random = TestRandom::new(seed ^ u64::from_le_bytes(*b"swarming"));
        let kinds = draw_kinds(&mut random);
        let families = draw_families(&kinds, &mut random);
        let has_large_requests = random.one_in(4);
        Self {
            seed,
            families,
            omitted_eighths: one_of(&[0, 0, 2, 4], &mut random),
            has_large_requests,
            has_lcs: !has_large_requests && !kinds.contains(&KeyKind::HyperLogLog),
            script_percent: one_of(&[0, 0, 5, 15, 40], &mut random),
            transaction_percent: one_of(&[0, 0, 5, 15, 40], &mut random),
            expiring_percent: one_of(&[0, 10, 40], &mut random),
            rules: {
                let scope = draw_scope(kinds, &mut random);
                CommandGenerator::new(random, Dialect::Redis82, Some(scope))
            },
        }
    }

    /// The same commands and keys, with the random numbers of `client`.
    #[must_use]
    pub fn fork(&self, client: u64) -> Self {
        let mut forked = self.clone();
        forked.rules.random = TestRandom::new(forked.rules.random.bits() ^ TestRandom::new(client).bits());
        forked
    }

    /// The shared keys: from 3 to 8.
    pub fn keys(&self) -> &[Vec<u8>] {
        &self.rules.scope().keys
    }

    /// The next unit: a request with what prepares it, or a whole transaction. `now_ms` is the server's Unix time.
    pub fn requests(&mut self, now_ms: i64) -> Vec<Vec<Vec<u8>>> {
        self.rules.scope_mut().now_ms = now_ms;
        if self.rules.random.below(100) < self.transaction_percent {
            self.transaction()
        } else {
            self.prepared_request()
        }
    }

    /// A request, often behind one that lets its key expire soon. A consumer mostly creates its group first, as real ones do.
    fn prepared_request(&mut self) -> Vec<RequestWords> {
        let request = self.request();
        let mut unit = Vec::new();
        if let Some(key) = request.iter().find(|word| self.keys().contains(word)) {
            if request[0] == b"XREADGROUP" && request.len() > 2 && !self.rules.random.one_in(4) {
                unit.push(words(&[b"XGROUP", b"CREATE", key, &request[2], b"$", b"MKSTREAM"]));
            }
            if self.rules.random.below(100) < self.expiring_percent {
                let span_ms = 1 + self.rules.random.below(30);
                unit.push(words(&[b"PEXPIRE", key, span_ms.to_string().as_bytes()]));
            }
        }
        unit.push(request);
        unit
    }

    fn transaction(&mut self) -> Vec<RequestWords> {
        let mut unit = Vec::new();
        if self.rules.random.one_in(2) {
            self.rules.choose_subject(Subject::AnyKey);
            unit.push(self.rules.keys_after("WATCH"));
            if self.rules.random.one_in(3) {
                unit.push(self.request());
            }
            if self.rules.random.one_in(10) {
                unit.push(words(&[b"UNWATCH"]));
            }
        }
        unit.push(words(&[b"MULTI"]));
        for _ in 0..self.rules.random.below(6) {
            unit.push(self.request());
        }
        if self.rules.random.one_in(30) {
            // Too few arguments spoil the transaction.
            unit.push(words(&[b"GET"]));
        }
        unit.push(words(&[if self.rules.random.one_in(12) { b"DISCARD" } else { b"EXEC" }]));
        unit
    }

    fn request(&mut self) -> RequestWords {
        if self.rules.random.below(100) < self.script_percent { self.script() } else { self.data_command() }
    }

    fn data_command(&mut self) -> RequestWords {
        loop {
            let family = one_of(&self.families, &mut self.rules.random);
            self.rules.choose_subject(family.subject);
            let request = (family.make)(&mut self.rules);
            if self.takes(&request) {
                return request;
            }
        }
    }

    /// Whether a request that a rule made belongs to this seed's subset, and is cheap enough.
    fn takes(&mut self, request: &RequestWords) -> bool {
        let name = request[0].as_slice();
        let is_fit = name != b"CONFIG" && (name != b"LCS" || self.has_lcs) && !has_huge_offset(request);
        is_fit && !self.omits(name) && (!is_large(request) || self.has_large_requests && self.rules.random.one_in(3))
    }

    fn omits(&self, name: &[u8]) -> bool {
        let hash = name.iter().fold(self.seed, |hash, byte| TestRandom::new(hash ^ u64::from(*byte)).bits());
        hash % 8 < self.omitted_eighths && !is_among(name, ESSENTIAL) && !is_among(name, ESSENTIAL_TO_SKETCHES)
    }
}

fn has_huge_offset(request: &RequestWords) -> bool {
    is_among(&request[0], &["SETRANGE", "SETBIT", "BITFIELD"])
        && request.iter().any(|word| is_among(word, HUGE_OFFSETS))
}

fn is_large(request: &RequestWords) -> bool {
    request.iter().map(|word| word.len() + 8).sum::<usize>() >= LARGE_REQUEST
}

/// Writes to indexes, their documents and dictionaries of suggestions. Nothing of that expires.
pub fn search_history(seed: u64, length: usize) -> Vec<RequestWords> {
    let mut random = TestRandom::new(seed);
    let scope = draw_scope([KeyKind::Hash, KeyKind::Json, KeyKind::Suggestions].repeat(2), &mut random);
    let mut rules = CommandGenerator::new(random, Dialect::Redis82, Some(scope));
    let requests = std::iter::repeat_with(|| {
        rules.choose_subject(Subject::AnyKey);
        rules.search_write()
    });
    requests.filter(|request| !request.iter().any(|word| word == b"TEMPORARY")).take(length).collect()
}

/// The kind of each key: of few kinds in some seeds, and of all in others.
fn draw_kinds(random: &mut TestRandom) -> Vec<KeyKind> {
    use KeyKind::{Array, Hash, HyperLogLog, Json, List, Series, Set, SortedSet, Stream, String, VectorSet};
    let mut unused = vec![String, Array, HyperLogLog, Hash, List, Set, SortedSet, Stream, VectorSet, Json, Series];
    unused.extend(random.one_in(2).then_some(KeyKind::Suggestions));
    let distinct = one_of(&[1, 1, 2, 2, 3, 3, 4, 5, 7], random);
    // Two of the five, so that the sketches do not crowd out the other kinds.
    unused.extend([(); 2].map(|()| KeyKind::Sketch(one_of(&SketchKind::ALL, random))));
    let mut kinds: Vec<_> = (0..distinct).map(|_| unused.remove(random.below(unused.len() as u64) as usize)).collect();
    let count = (2 * distinct + random.below(2) as usize).clamp(3, 8);
    for at in distinct..count {
        kinds.push(kinds[at - distinct]);
    }
    kinds
}

fn draw_families(kinds: &[KeyKind], random: &mut TestRandom) -> Vec<&'static Family> {
    let mut drawn = Vec::new();
    for family in FAMILIES {
        // A family for all keys grows with their number, so that it keeps its part beside the families of each kind.
        let keys = match family.subject {
            Subject::Kind(kind) => kinds.iter().filter(|own| **own == kind).count(),
            Subject::AnyKey => kinds.len(),
        };
        if random.below(100) < family.percent_of_seeds {
            drawn.extend(std::iter::repeat_n(family, keys * family.share * one_of(&[1, 1, 2], random)));
        }
    }
    drawn
}

fn draw_scope(kinds: Vec<KeyKind>, random: &mut TestRandom) -> SwarmScope {
    // With a hash tag all keys lie in one shard.
    let prefix = if random.one_in(4) { "{swarm}:" } else { "swarm:" };
    SwarmScope {
        prefix: prefix.to_owned(),
        keys: (1..=kinds.len()).map(|number| format!("{prefix}{number}").into_bytes()).collect(),
        subject: kinds[0],
        kinds,
        stray_one_in: one_of(&[25, 100, 1000], random),
        span_max_ms: one_of(&[5, 20, 50, 200], random),
        has_clock_ids: random.one_in(3),
        now_ms: 0,
    }
}

fn one_of<T: Copy>(choices: &[T], random: &mut TestRandom) -> T {
    choices[random.below(choices.len() as u64) as usize]
}

fn is_among(word: &[u8], names: &[&str]) -> bool {
    names.iter().any(|name| word == name.as_bytes())
}

impl CommandGenerator {
    fn scope(&self) -> &SwarmScope {
        self.swarm.as_ref().expect("only a swarm uses these rules")
    }

    fn scope_mut(&mut self) -> &mut SwarmScope {
        self.swarm.as_mut().expect("only a swarm uses these rules")
    }

    /// Sets the kind of key that the next request is about.
    fn choose_subject(&mut self, subject: Subject) {
        let any = self.random.below(self.scope().kinds.len() as u64) as usize;
        self.scope_mut().subject = match subject {
            Subject::Kind(kind) => kind,
            Subject::AnyKey => self.scope().kinds[any],
        };
    }
}
