//! What the operator asks of the server.

use super::data;
use crate::options::DurabilityMode;
use crate::random::SeededRandom;
use crate::settings::{save_points, yes_or_no};

/// One command.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum OperatorStep {
    /// The write with this number.
    Write(usize),
    /// `CONFIG SET appendonly`.
    AppendOnly(bool),
    /// `CONFIG SET appendfsync`.
    AppendFsync(DurabilityMode),
    /// `CONFIG SET save`, with a save point or none.
    SavePoints(bool),
    /// `CONFIG SET aof-use-rdb-preamble`.
    Preamble(bool),
    /// `CONFIG SET aof-timestamp-enabled`.
    Timestamps(bool),
    /// `BGREWRITEAOF`.
    Rewrite,
    /// `SAVE`.
    Save,
    /// `BGSAVE`.
    BackgroundSave,
    /// `WAITAOF 1 0` with a timeout in milliseconds.
    WaitAof(u64),
    /// `INFO persistence`.
    Info,
}

impl OperatorStep {
    /// Draws one step, or a few that are risky together. `write` numbers a new write.
    pub fn draw(random: &mut SeededRandom, is_append_only: bool, mut write: impl FnMut() -> Self) -> Vec<Self> {
        let wait = Self::WaitAof(*random.pick(&[2, 500]));
        match random.below(24) {
            0..2 => vec![Self::AppendOnly(!is_append_only), write()],
            2 => vec![Self::AppendOnly(false), write(), Self::AppendOnly(true)],
            3 => vec![Self::AppendOnly(true), write(), wait],
            4 => vec![Self::AppendFsync(DurabilityMode::draw(random))],
            5 => vec![Self::SavePoints(random.chance(2))],
            6 => vec![Self::Preamble(random.chance(2))],
            7 => vec![Self::Timestamps(!random.chance(3))],
            8..11 => vec![Self::Rewrite],
            11 => vec![Self::Save],
            12 => vec![Self::BackgroundSave],
            13 => vec![wait],
            14..17 => vec![Self::Info],
            _ => vec![write()],
        }
    }

    /// Its requests, each as words. The last one's reply is the step's.
    pub fn requests(self) -> Vec<Vec<String>> {
        let words = |line: &str| line.split(' ').map(str::to_owned).collect();
        let set = |name: &str, value: &str| ["CONFIG", "SET", name, value].map(str::to_owned).to_vec();
        vec![match self {
            Self::Write(number) => return data::requests(number).iter().map(|line| words(line)).collect(),
            Self::AppendOnly(is_on) => set("appendonly", yes_or_no(is_on)),
            Self::AppendFsync(mode) => set("appendfsync", mode.word()),
            Self::SavePoints(is_on) => set("save", save_points(is_on)),
            Self::Preamble(is_on) => set("aof-use-rdb-preamble", yes_or_no(is_on)),
            Self::Timestamps(is_on) => set("aof-timestamp-enabled", yes_or_no(is_on)),
            Self::Rewrite => words("BGREWRITEAOF"),
            Self::Save => words("SAVE"),
            Self::BackgroundSave => words("BGSAVE"),
            Self::WaitAof(timeout_ms) => words(&format!("WAITAOF 1 0 {timeout_ms}")),
            Self::Info => words("INFO persistence"),
        }]
    }
}
