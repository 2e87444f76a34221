//! The random writes of one writer, and the contents that its keys have after each.
//!
//! A writer owns its keys and uses one connection. So the keys must hold all acknowledged writes, plus a prefix of the
//! later ones.

use crate::random::TestRandom;
use crate::resp::{RespValue, write_request};
use std::collections::BTreeMap;

/// The counter that every writer counts up.
pub const SHARED_COUNTER: &str = "shared";

/// Keys of one writer.
const KEYS: u64 = 12;

/// The contents of a writer's keys: value, and the instant of expiry if there is one.
pub type Contents = BTreeMap<String, (String, Option<u64>)>;

/// One write, or several as one.
#[derive(Clone, Debug, PartialEq)]
pub enum GeneratedWrite {
    /// SET, with PXAT or without.
    Set(String, String, Option<u64>),
    /// APPEND.
    Append(String, String),
    /// INCR of one of its own counters.
    Count(String),
    /// DEL.
    Delete(String),
    /// MSET.
    SetAll(Vec<(String, String)>),
    /// INCR of [`SHARED_COUNTER`].
    CountShared,
    /// MULTI ... EXEC.
    Together(Vec<GeneratedWrite>),
}

impl GeneratedWrite {
    /// A random write to the keys of `writer`.
    pub fn random(random: &mut TestRandom, writer: usize) -> Self {
        if random.one_in(8) {
            return GeneratedWrite::Together(
                (0..=random.below(4)).map(|_| GeneratedWrite::single(random, writer)).collect(),
            );
        }
        GeneratedWrite::single(random, writer)
    }

    fn single(random: &mut TestRandom, writer: usize) -> Self {
        let key = format!("{writer}:{}", random.below(KEYS));
        let length = if random.one_in(20) { 5000 } else { random.below(60) };
        let value: String = format!("{:x}-", random.bits()) + &"v".repeat(length as usize);
        match random.below(9) {
            0..3 => GeneratedWrite::Set(key, value, None),
            3 => GeneratedWrite::Set(key, value, Some(99_999_999_999_000 + random.below(1000))),
            4 => GeneratedWrite::Append(key, value[..4].to_owned()),
            5 => GeneratedWrite::Count(format!("{writer}:n{}", random.below(3))),
            6 => GeneratedWrite::Delete(key),
            7 => GeneratedWrite::SetAll(
                (0..=random.below(5)).map(|n| (format!("{writer}:{n}"), value.clone())).collect(),
            ),
            _ => GeneratedWrite::CountShared,
        }
    }

    /// Writes the request, or the requests, and gives how many replies come.
    pub fn request(&self, out: &mut Vec<u8>) -> usize {
        match self {
            GeneratedWrite::Set(key, value, None) => write_request(out, &["SET", key, value]),
            GeneratedWrite::Set(key, value, Some(at)) => {
                write_request(out, &["SET", key, value, "PXAT", &at.to_string()])
            }
            GeneratedWrite::Append(key, value) => write_request(out, &["APPEND", key, value]),
            GeneratedWrite::Count(key) => write_request(out, &["INCR", key]),
            GeneratedWrite::Delete(key) => write_request(out, &["DEL", key]),
            GeneratedWrite::CountShared => write_request(out, &["INCR", SHARED_COUNTER]),
            GeneratedWrite::SetAll(pairs) => {
                let pairs = pairs.iter().flat_map(|(key, value)| [key.as_str(), value.as_str()]);
                write_request(out, &["MSET"].into_iter().chain(pairs).collect::<Vec<_>>());
            }
            GeneratedWrite::Together(writes) => {
                write_request(out, &["MULTI"]);
                let replies: usize = writes.iter().map(|write| write.request(out)).sum();
                write_request(out, &["EXEC"]);
                return replies + 2;
            }
        }
        1
    }

    /// Does to `contents` what the server does.
    pub fn apply(&self, contents: &mut Contents) {
        match self {
            GeneratedWrite::Set(key, value, at) => drop(contents.insert(key.clone(), (value.clone(), *at))),
            GeneratedWrite::Append(key, value) => contents.entry(key.clone()).or_default().0.push_str(value),
            GeneratedWrite::Delete(key) => drop(contents.remove(key)),
            GeneratedWrite::SetAll(pairs) => {
                contents.extend(pairs.iter().map(|(key, value)| (key.clone(), (value.clone(), None))));
            }
            GeneratedWrite::Count(key) => {
                let entry = contents.entry(key.clone()).or_insert_with(|| ("0".into(), None));
                entry.0 = (entry.0.parse::<u64>().unwrap_or(0) + 1).to_string();
            }
            GeneratedWrite::CountShared => {}
            GeneratedWrite::Together(writes) => writes.iter().for_each(|write| write.apply(contents)),
        }
    }

    /// How often it counts the shared counter up.
    pub fn shared_counts(&self) -> u64 {
        match self {
            GeneratedWrite::CountShared => 1,
            GeneratedWrite::Together(writes) => writes.iter().map(GeneratedWrite::shared_counts).sum(),
            GeneratedWrite::Set(..)
            | GeneratedWrite::Append(..)
            | GeneratedWrite::Count(_)
            | GeneratedWrite::Delete(_)
            | GeneratedWrite::SetAll(_) => 0,
        }
    }

    /// Whether `reply`, the last one of this write, says that it was done.
    pub fn is_done(&self, reply: &RespValue) -> bool {
        match self {
            GeneratedWrite::Together(writes) => {
                matches!(reply, RespValue::Array(replies) if replies.len() == writes.len())
            }
            GeneratedWrite::Set(..) | GeneratedWrite::SetAll(_) => {
                matches!(reply, RespValue::Simple(text) if text == b"OK")
            }
            GeneratedWrite::Append(..)
            | GeneratedWrite::Count(_)
            | GeneratedWrite::Delete(_)
            | GeneratedWrite::CountShared => {
                matches!(reply, RespValue::Integer(_))
            }
        }
    }
}
