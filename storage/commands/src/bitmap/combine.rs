//! BITOP: strings combined bit by bit.
//!
//! Keys may be in different shards, so they are folded one at a time into one or two buffers. The loops are written so
//! that the compiler vectorises them.

use crate::context::Context;
use simurgh_keyspace::notify::Class;
use simurgh_protocol::{Args, CommandError};

#[derive(Clone, Copy, PartialEq, Eq)]
enum BitOperation {
    And,
    Or,
    Xor,
    Not,
    /// In the first key and in no other.
    Diff,
    /// In some other key and not in the first.
    Diff1,
    /// In the first key and in some other.
    AndOr,
    /// In exactly one key.
    One,
}

impl BitOperation {
    const ALL: [(&'static str, Self); 8] = [
        ("AND", Self::And),
        ("OR", Self::Or),
        ("XOR", Self::Xor),
        ("NOT", Self::Not),
        ("DIFF", Self::Diff),
        ("DIFF1", Self::Diff1),
        ("ANDOR", Self::AndOr),
        ("ONE", Self::One),
    ];

    fn parse(args: &Args<'_>) -> Result<Self, CommandError> {
        let found = Self::ALL.iter().find(|(name, _)| args.is(1, name));
        let (name, operation) = found.ok_or(CommandError::Syntax)?;
        let keys = args.len() - 3;
        match operation {
            Self::Not if keys != 1 => Err(CommandError::Text("ERR BITOP NOT must be called with a single source key.")),
            Self::Diff | Self::Diff1 | Self::AndOr if keys < 2 => {
                Err(CommandError::Owned(format!("ERR BITOP {name} must be called with at least two source keys.")))
            }
            Self::And | Self::Or | Self::Xor | Self::Not | Self::Diff | Self::Diff1 | Self::AndOr | Self::One => {
                Ok(*operation)
            }
        }
    }
}

/// The keys seen so far.
struct BitopAccumulator {
    operation: BitOperation,
    keys: usize,
    /// AND, OR, XOR of all; for DIFF, DIFF1 and ANDOR the first key, for ONE the bits set in exactly one.
    bits: Vec<u8>,
    /// DIFF, DIFF1, ANDOR: the union of all keys but the first. ONE: the union of all keys.
    others: Vec<u8>,
}

/// Applies `with` to each byte and the one at the same place; beyond the end of `key` there are zeros.
fn each(bits: &mut Vec<u8>, key: &[u8], with: impl Fn(u8, u8) -> u8) {
    if bits.len() < key.len() {
        bits.resize(key.len(), 0);
    }
    let (within, beyond) = bits.split_at_mut(key.len());
    within.iter_mut().zip(key).for_each(|(bit, other)| *bit = with(*bit, *other));
    beyond.iter_mut().for_each(|bit| *bit = with(*bit, 0));
}

impl BitopAccumulator {
    fn add(&mut self, key: &[u8]) {
        let first = self.keys == 0;
        self.keys += 1;
        match self.operation {
            BitOperation::Not => self.bits = key.iter().map(|byte| !byte).collect(),
            BitOperation::And
            | BitOperation::Or
            | BitOperation::Xor
            | BitOperation::Diff
            | BitOperation::Diff1
            | BitOperation::AndOr
                if first =>
            {
                self.bits = key.to_vec();
            }
            BitOperation::And => each(&mut self.bits, key, |bit, other| bit & other),
            BitOperation::Or => each(&mut self.bits, key, |bit, other| bit | other),
            BitOperation::Xor => each(&mut self.bits, key, |bit, other| bit ^ other),
            BitOperation::Diff | BitOperation::Diff1 | BitOperation::AndOr => {
                each(&mut self.others, key, |bit, other| bit | other);
            }
            BitOperation::One => {
                let length = self.bits.len().max(key.len());
                [&mut self.bits, &mut self.others].into_iter().for_each(|bytes| bytes.resize(length, 0));
                for ((once, seen), byte) in self.bits.iter_mut().zip(&mut self.others).zip(key) {
                    (*once, *seen) = (*once & !byte | byte & !*seen, *seen | byte);
                }
            }
        }
    }

    /// The result, as long as the longest key.
    fn finish(mut self) -> Vec<u8> {
        match self.operation {
            BitOperation::And | BitOperation::Or | BitOperation::Xor | BitOperation::Not | BitOperation::One => {}
            BitOperation::Diff => each(&mut self.bits, &self.others, |first, others| first & !others),
            BitOperation::Diff1 => each(&mut self.bits, &self.others, |first, others| !first & others),
            BitOperation::AndOr => each(&mut self.bits, &self.others, |first, others| first & others),
        }
        self.bits
    }
}

/// `BITOP operation destkey key [key ...]`: the length of the result; an empty one deletes the key.
pub fn bitop(cx: &mut Context<'_>, args: &Args<'_>) -> Result<(), CommandError> {
    let operation = BitOperation::parse(args)?;
    let mut combined = BitopAccumulator { operation, keys: 0, bits: Vec::new(), others: Vec::new() };
    for bytes in args.from(3) {
        let key = cx.key(bytes);
        match cx.read(&key) {
            Some(entry) => entry.string()?.with_text(|text| combined.add(text)),
            None => combined.add(b""),
        }
    }
    let (result, target) = (combined.finish(), cx.key(args.at(2)));
    let length = result.len();
    if length == 0 {
        if cx.remove(&target) {
            cx.notify(Class::GENERIC, "del", &target);
        }
    } else {
        cx.store_built(&target, result);
        cx.notify(Class::STRING, "set", &target);
    }
    cx.reply.count(length);
    Ok(())
}
