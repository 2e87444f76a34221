//! The sparse representation: runs of registers with the same value, each in one byte or two.
//!
//! | bytes | run |
//! | --- | --- |
//! | `00llllll` | up to 64 zeros |
//! | `01llllll llllllll` | up to 16384 zeros |
//! | `1vvvvvll` | up to 4 registers of a value up to 32 |
//!
//! Lengths and values are stored less one. How runs are split and merged decides the bytes, so it is done as Redis does it.

use super::estimate::VALUES;
use super::{CORRUPT, REGISTERS, Registers, dense};
use simurgh_protocol::CommandError;
use std::ops::Range;

/// The highest value that a run can have.
const VALUE_MAX: u8 = 32;
const VALUE_RUN_MAX: usize = 4;
const SHORT_RUN_MAX: usize = 64;
/// How many runs are checked for merging after a change.
const MERGE_LOOKS: usize = 5;

/// Registers of the same value.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct RegisterRun {
    /// The value of each.
    pub value: u8,
    /// How many there are.
    pub length: usize,
    /// In how many bytes this is said.
    pub size: usize,
}

/// The run at the beginning of `bytes`, if there is one. A long run whose second byte is missing is read as if it were zero:
/// Redis finds the zero there that ends each of its strings.
fn first_run(bytes: &[u8]) -> Option<RegisterRun> {
    let byte = *bytes.first()?;
    let low = usize::from(byte & 63);
    Some(match byte >> 6 {
        0 => RegisterRun { value: 0, length: low + 1, size: 1 },
        1 => {
            let next = bytes.get(1).copied().unwrap_or(0);
            RegisterRun { value: 0, length: (low << 8 | usize::from(next)) + 1, size: 2 }
        }
        _ => RegisterRun { value: (byte >> 2 & 31) + 1, length: low % VALUE_RUN_MAX + 1, size: 1 },
    })
}

/// All runs.
pub fn runs(mut bytes: &[u8]) -> impl Iterator<Item = RegisterRun> {
    std::iter::from_fn(move || {
        let run = first_run(bytes)?;
        bytes = bytes.get(run.size..).unwrap_or_default();
        Some(run)
    })
}

/// Gives `with` the registers and the value of each run. The runs must cover all registers exactly.
fn for_each_run(bytes: &[u8], mut with: impl FnMut(Range<usize>, u8)) -> Result<(), CommandError> {
    let mut index = 0;
    for run in runs(bytes) {
        let end = Some(index + run.length).filter(|end| *end <= REGISTERS).ok_or(CORRUPT)?;
        with(index..end, run.value);
        index = end;
    }
    if index == REGISTERS { Ok(()) } else { Err(CORRUPT) }
}

/// All registers.
pub fn registers(bytes: &[u8]) -> Result<Box<Registers>, CommandError> {
    let mut registers = Box::new([0; REGISTERS]);
    for_each_run(bytes, |indexes, value| registers[indexes].fill(value))?;
    Ok(registers)
}

/// How many registers have each value.
pub fn histogram(bytes: &[u8]) -> Result<[u32; VALUES], CommandError> {
    let mut histogram = [0; VALUES];
    for_each_run(bytes, |indexes, value| histogram[usize::from(value)] += indexes.len() as u32)?;
    Ok(histogram)
}

/// Raises densely packed registers to those of the runs.
pub fn merge_into_dense(bytes: &[u8], packed: &mut [u8]) -> Result<(), CommandError> {
    for_each_run(bytes, |indexes, value| {
        if value > 0 {
            for register in indexes {
                dense::raise(packed, register, value);
            }
        }
    })
}

/// The outcome of raising a register.
#[derive(Debug, PartialEq, Eq)]
pub enum RaiseOutcome {
    /// The register was as high already.
    No,
    /// The register was raised.
    Yes,
    /// The sparse representation cannot say it, or not in so few bytes.
    TooLarge,
}

/// The run that holds a register.
struct FoundRun {
    run: RegisterRun,
    /// Where its bytes begin.
    at: usize,
    /// Where the bytes of the run before it begin.
    before: usize,
    /// Its first register.
    first: usize,
}

fn find(bytes: &[u8], index: usize) -> Result<FoundRun, CommandError> {
    let (mut at, mut before, mut first) = (0, 0, 0);
    loop {
        let run = bytes.get(at..).and_then(first_run).ok_or(CORRUPT)?;
        if index < first + run.length {
            return Ok(FoundRun { run, at, before, first });
        }
        (before, at, first) = (at, at + run.size, first + run.length);
    }
}

/// Writes a run of `length` registers; the length fits the kind of run.
fn push(out: &mut Vec<u8>, value: u8, length: usize) {
    match (value, length) {
        (_, 0) => {}
        (0, ..=SHORT_RUN_MAX) => out.push((length - 1) as u8),
        (0, _) => out.extend([0x40 | ((length - 1) >> 8) as u8, (length - 1) as u8]),
        _ => out.push(0x80 | (value - 1) << 2 | (length - 1) as u8),
    }
}

/// Raises a register to `value`, which is at least 1. The bytes get no longer than `longest`, unless they are already.
pub fn raise(bytes: &mut Vec<u8>, index: usize, value: u8, longest: usize) -> Result<RaiseOutcome, CommandError> {
    if value > VALUE_MAX {
        return Ok(RaiseOutcome::TooLarge);
    }
    let FoundRun { run, at, before, first } = find(bytes, index)?;
    if run.value >= value {
        return Ok(RaiseOutcome::No);
    }
    if at + run.size > bytes.len() {
        return Err(CORRUPT);
    }
    // The run falls into three: what lies before the register, the register, what lies behind it.
    let mut split = Vec::with_capacity(5);
    push(&mut split, run.value, index - first);
    push(&mut split, value, 1);
    push(&mut split, run.value, first + run.length - 1 - index);
    if split.len() > run.size && bytes.len() + split.len() - run.size > longest {
        return Ok(RaiseOutcome::TooLarge);
    }
    bytes.splice(at..at + run.size, split);
    merge(bytes, before);
    Ok(RaiseOutcome::Yes)
}

/// Merges neighbouring runs of the same value, from the one at `at` on.
fn merge(bytes: &mut Vec<u8>, mut at: usize) {
    for _ in 0..MERGE_LOOKS {
        let Some(run) = bytes.get(at..).and_then(first_run) else { return };
        if run.value > 0
            && let Some(next) = first_run(&bytes[at + 1..])
            && next.value == run.value
            && run.length + next.length <= VALUE_RUN_MAX
        {
            bytes.remove(at);
            bytes[at] = 0x80 | (run.value - 1) << 2 | (run.length + next.length - 1) as u8;
        } else {
            at += run.size;
        }
    }
}
