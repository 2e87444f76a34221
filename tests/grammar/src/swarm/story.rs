//! Requests for a story of the simulator: the swarm's commands, on one or two keys that nobody else uses.

use super::families::{FAMILIES, Family, Subject};
use super::{has_huge_offset, is_large, one_of};
use crate::random::TestRandom;
use crate::scope::{KeyKind, SwarmScope};
use crate::{CommandGenerator, Dialect, RequestWords, words};

/// More elements than a packed collection has by default.
const MANY: usize = 140;
/// The elements of a large value whose type takes one in a command.
const SEVERAL: usize = 12;

/// A family of commands, and the type of value that they meet.
#[derive(Clone, Copy, Debug)]
pub struct StorySubject {
    family: &'static Family,
    kind: KeyKind,
}

fn kinds() -> Vec<KeyKind> {
    let mut kinds = Vec::new();
    for family in FAMILIES {
        if let Subject::Kind(kind) = family.subject
            && !kinds.contains(&kind)
        {
            kinds.push(kind);
        }
    }
    kinds
}

impl StorySubject {
    /// One for each family.
    pub fn all() -> impl Iterator<Item = Self> {
        FAMILIES.iter().map(|family| Self { family, kind: KeyKind::String }.with_type(0))
    }

    /// How many types there are.
    pub fn types() -> usize {
        kinds().len()
    }

    /// The same with the type of this number, if the family works on any key. The numbers go round.
    #[must_use]
    pub fn with_type(self, number: usize) -> Self {
        let kind = match self.family.subject {
            Subject::Kind(kind) => kind,
            Subject::AnyKey => kinds()[number % Self::types()],
        };
        Self { kind, ..self }
    }

    /// Whether its values have fields that can expire.
    pub fn has_fields(self) -> bool {
        self.kind == KeyKind::Hash
    }
}

/// Makes the requests of one story. Most are well formed, but many change nothing.
#[derive(Clone, Debug)]
pub struct StoryGenerator {
    subject: StorySubject,
    rules: CommandGenerator,
}

impl StoryGenerator {
    /// Each key is `prefix` and a digit. Now and then the second has another type.
    pub fn new(seed: u64, subject: StorySubject, prefix: &str, key_count: usize) -> Self {
        let mut random = TestRandom::new(seed);
        let other = if random.one_in(8) { one_of(&kinds(), &mut random) } else { subject.kind };
        let scope = SwarmScope {
            prefix: prefix.to_owned(),
            keys: (1..=key_count).map(|number| format!("{prefix}{number}").into_bytes()).collect(),
            kinds: [subject.kind, other][..key_count].to_vec(),
            stray_one_in: if other == subject.kind { 1000 } else { 3 },
            // A key that ends soon takes the evidence with it.
            span_max_ms: one_of(&[10, 50, 500_000, 500_000], &mut random),
            has_clock_ids: random.one_in(3),
            subject: subject.kind,
            now_ms: 0,
        };
        Self { subject, rules: CommandGenerator::new(random, Dialect::Redis82, Some(scope)) }
    }

    /// Its keys.
    pub fn keys(&self) -> &[Vec<u8>] {
        &self.rules.scope().keys
    }

    /// Sets the server's Unix time at which the next requests will run.
    pub fn set_time(&mut self, now_ms: i64) {
        self.rules.scope_mut().now_ms = now_ms;
    }

    /// A request of the subject's family.
    pub fn of_family(&mut self) -> RequestWords {
        self.make(self.subject.family)
    }

    /// A request of any family that works on the subject's type.
    pub fn any(&mut self) -> RequestWords {
        let share = |family: &Family| match family.subject {
            Subject::Kind(kind) if kind != self.subject.kind => 0,
            _ => family.share as u64,
        };
        let mut lot = self.rules.random.below(FAMILIES.iter().map(share).sum());
        let family = FAMILIES.iter().find(|family| lot.checked_sub(share(family)).map(|rest| lot = rest).is_none());
        self.make(family.expect("the lot lies below the sum of all shares"))
    }

    /// A request that mostly adds to one of the keys.
    pub fn filling(&mut self) -> RequestWords {
        let key = self.rules.random.below(self.keys().len() as u64) as usize;
        self.rules.scope_mut().subject = self.rules.scope().kinds[key];
        self.rules.swarm_filling()
    }

    /// The requests that make the first key large, beside the elements that other requests name.
    pub fn padding(&mut self) -> Vec<RequestWords> {
        let key = self.keys()[0].clone();
        let many = |command: &[u8], element: fn(usize) -> String| {
            let elements = (0..MANY).map(element).collect::<Vec<_>>().join(" ");
            vec![[words(&[command, &key]), elements.split(' ').map(|word| word.as_bytes().to_vec()).collect()].concat()]
        };
        match self.subject.kind {
            KeyKind::String => vec![words(&[b"APPEND", &key, "some longer text, ".repeat(40).as_bytes()])],
            KeyKind::Hash => many(b"HSET", |number| format!("field-{number} value-{number}")),
            KeyKind::List => many(b"RPUSH", |number| format!("element-{number}")),
            KeyKind::Set => many(b"SADD", |number| format!("member-{number}")),
            KeyKind::SortedSet => many(b"ZADD", |number| format!("{number}.25 member-{number}")),
            KeyKind::HyperLogLog => many(b"PFADD", |number| format!("member-{number}")),
            KeyKind::Array => many(b"ARINSERT", |number| format!("element-{number}")),
            _ => (0..SEVERAL).map(|_| self.filling()).filter(|it| it[0] != b"DEL" && it[0] != b"UNLINK").collect(),
        }
    }

    /// The requests that give the first key the parts which its type has beside its elements.
    pub fn parts(&mut self) -> Vec<RequestWords> {
        let key = self.keys()[0].clone();
        if self.subject.kind != KeyKind::Stream {
            return Vec::new();
        }
        let count = self.rules.from(&["1", "2", "100", "100"]);
        vec![
            words(&[b"XGROUP", b"CREATE", &key, b"g", b"0", b"MKSTREAM"]),
            words(&[b"XREADGROUP", b"GROUP", b"g", b"c1", b"COUNT", &count, b"STREAMS", &key, b">"]),
        ]
    }

    /// A request that lets some fields of the first key expire at this time.
    pub fn field_expiry(&mut self, at_ms: i64) -> RequestWords {
        let (key, field) = (self.keys()[0].clone(), self.rules.field());
        words(&[b"HPEXPIREAT", &key, at_ms.to_string().as_bytes(), b"FIELDS", b"3", &field, b"f", b"g"])
    }

    /// Lets a blocking request wait for half a second.
    #[must_use]
    pub fn with_long_wait(mut request: RequestWords) -> RequestWords {
        if let Some(place) = request.iter().position(|word| word == b"BLOCK").filter(|at| at + 1 < request.len()) {
            request[place + 1] = b"500".to_vec();
        } else if let Some(seconds) = request.iter_mut().find(|word| word.starts_with(b"0.")) {
            *seconds = b"0.5".to_vec();
        }
        request
    }

    fn make(&mut self, family: &Family) -> RequestWords {
        loop {
            self.rules.scope_mut().subject = self.subject.kind;
            let mut request = (family.make)(&mut self.rules);
            // The reference knows a request by its words, and a node gives some names another case.
            request[0].make_ascii_uppercase();
            // The self-test of HyperLogLog takes as long as hundreds of stories.
            if !has_huge_offset(&request) && !is_large(&request) && request[0] != b"PFSELFTEST" {
                return request;
            }
        }
    }
}
