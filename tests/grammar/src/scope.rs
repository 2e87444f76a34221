//! The keys and expiries that the rules draw. The differential run has many keys that never expire while it runs. A
//! swarm has a few keys that expire within milliseconds.

use crate::CommandGenerator;
use crate::random::TestRandom;
use crate::vocabulary::{KEYS, MILLISECONDS_AT, SECONDS_AT, SPANS_OVER};

/// What a key of a swarm is meant to hold.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum KeyKind {
    String,
    Array,
    HyperLogLog,
    Hash,
    List,
    Set,
    SortedSet,
    Stream,
    VectorSet,
    Json,
    Series,
    Suggestions,
    Sketch(SketchKind),
}

/// The types of Redis's module `bf`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum SketchKind {
    Bloom,
    Cuckoo,
    CountMin,
    TopK,
    TDigest,
}

impl SketchKind {
    pub const ALL: [Self; 5] = [Self::Bloom, Self::Cuckoo, Self::CountMin, Self::TopK, Self::TDigest];
}

/// What all clients of a swarm share, and the circumstances of the request that is being made.
#[derive(Clone, Debug)]
pub(crate) struct SwarmScope {
    /// What every key begins with. A digit from 1 follows.
    pub prefix: String,
    pub keys: Vec<Vec<u8>>,
    /// The kind of each key.
    pub kinds: Vec<KeyKind>,
    /// One key in so many is drawn without regard to its kind.
    pub stray_one_in: u64,
    /// The longest of the short expiries.
    pub span_max_ms: u64,
    /// Whether XADD takes its ids from the server's clock.
    pub has_clock_ids: bool,
    /// The kind of key that the request is about.
    pub subject: KeyKind,
    pub now_ms: i64,
}

impl SwarmScope {
    /// A key of this kind, or now and then any key.
    fn key(&self, kind: KeyKind, random: &mut TestRandom) -> Vec<u8> {
        let of_kind = || self.keys.iter().zip(&self.kinds).filter(|(_, own)| **own == kind).map(|(key, _)| key);
        let count = of_kind().count() as u64;
        if count == 0 || random.one_in(self.stray_one_in) {
            return self.keys[random.below(self.keys.len() as u64) as usize].clone();
        }
        of_kind().nth(random.below(count) as usize).expect("below their count").clone()
    }

    /// Milliseconds from now: mostly few, sometimes none, sometimes more than a timeline lasts.
    pub fn span_ms(&self, random: &mut TestRandom) -> i64 {
        match random.below(24) {
            0 => -(random.below(2) as i64),
            1 => 1_000_000,
            _ => 1 + random.below(self.span_max_ms) as i64,
        }
    }

    /// An id that an entry of a young stream may have.
    pub fn stream_id(&self, random: &mut TestRandom) -> Vec<u8> {
        if self.has_clock_ids {
            return format!("{}-0", self.now_ms - random.below(10) as i64).into_bytes();
        }
        format!("5-{}", random.below(8)).into_bytes()
    }
}

impl CommandGenerator {
    /// Any key. In a swarm it is of the kind that the request is about.
    pub(crate) fn key(&mut self) -> Vec<u8> {
        match &self.swarm {
            Some(swarm) => swarm.key(swarm.subject, &mut self.random),
            None => self.from(KEYS),
        }
    }

    /// Mostly one of three keys of a data type's own, `prefix1` and so on; sometimes a key that may hold anything.
    pub(crate) fn key_of(&mut self, prefix: &str) -> Vec<u8> {
        if let Some(swarm) = &self.swarm {
            // Sorted sets are also combined with sets.
            let kind = if prefix == "set" { KeyKind::Set } else { swarm.subject };
            return swarm.key(kind, &mut self.random);
        }
        match self.random.below(8) {
            0 => self.key(),
            number => format!("{prefix}{}", number % 3 + 1).into_bytes(),
        }
    }

    /// One of the keys that a rule keeps for itself. A swarm has only shared keys.
    pub(crate) fn own_key(&mut self, names: &[&str]) -> Vec<u8> {
        match names {
            _ if self.swarm.is_some() => self.key(),
            [name] => name.as_bytes().to_vec(),
            _ => self.from(names),
        }
    }

    /// Seconds from now: over, or longer than any run; far from each other, so that GT and LT do not race the clock.
    pub(crate) fn span(&mut self) -> Vec<u8> {
        if self.swarm.is_some() {
            return self.from(&["1", "1", "1", "1", "1", "2", "0", "1000"]);
        }
        match self.random.below(8) {
            0 => self.integer_or_not(),
            1 | 2 => self.from(SPANS_OVER),
            _ => (100_000 + 100 * self.random.below(1_000_000)).to_string().into_bytes(),
        }
    }

    pub(crate) fn milliseconds_span(&mut self) -> Vec<u8> {
        if let Some(swarm) = &self.swarm {
            return swarm.span_ms(&mut self.random).to_string().into_bytes();
        }
        match self.random.below(8) {
            0 => self.integer_or_not_milliseconds(),
            1 | 2 => self.from(SPANS_OVER),
            _ => (100_000_000 + 100_000 * self.random.below(1_000_000)).to_string().into_bytes(),
        }
    }

    pub(crate) fn instant_in_seconds(&mut self) -> Vec<u8> {
        match &self.swarm {
            Some(swarm) => (swarm.now_ms / 1000 + i64::from(!self.random.one_in(8))).to_string().into_bytes(),
            None => self.from(SECONDS_AT),
        }
    }

    pub(crate) fn instant_in_milliseconds(&mut self) -> Vec<u8> {
        match &self.swarm {
            Some(swarm) => (swarm.now_ms + swarm.span_ms(&mut self.random)).to_string().into_bytes(),
            None => self.from(MILLISECONDS_AT),
        }
    }
}
