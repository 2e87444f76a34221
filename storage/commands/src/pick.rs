//! Elements picked at random: what HRANDFIELD, SRANDMEMBER and ZRANDMEMBER share.

use simurgh_protocol::number::parse_i64;
use simurgh_protocol::{Args, CommandError};
use simurgh_values::primitives::random::Random;
use std::collections::BTreeSet;

/// From 1/DRAWN_SHARE of the elements on, picks are made in one pass over all; below that, by repeated draws.
pub(crate) const DRAWN_SHARE: usize = 3;
/// The most elements that a call may ask for with repetition: a reply that could still be sent.
pub(crate) const REPEATED_MAX: usize = 1 << 28;

/// How many picks may hit expired fields before the live ones are enumerated.
pub(crate) const DRAWS_IN_VAIN_MAX: usize = 64;

/// How many to pick; a negative count allows repetition.
pub(crate) fn parse_count(text: &[u8]) -> Result<i64, CommandError> {
    match parse_i64(text).ok_or(CommandError::NotAnInteger)? {
        i64::MIN => Err(CommandError::Text(
            "ERR value is out of range, value must between -9223372036854775807 and 9223372036854775807",
        )),
        count => Ok(count),
    }
}

/// `count [WITHWORD]` from argument 2 on: how many, and whether each comes with what `word` names.
pub(crate) fn parse_count_with(args: &Args<'_>, word: &str) -> Result<(i64, bool), CommandError> {
    let count = parse_count(args.at(2))?;
    if args.len() > 4 || (args.len() == 4 && !args.is(3, word)) {
        return Err(CommandError::Syntax);
    }
    let is_paired = args.len() == 4;
    if is_paired && !(-i64::MAX / 2..=i64::MAX / 2).contains(&count) {
        return Err(CommandError::Text("ERR value is out of range"));
    }
    Ok((count, is_paired))
}

/// Chooses `wanted` of `left` in one pass, each selection being as likely as any other (Fan, Muller and Rezucha, JASA 1962).
pub(crate) struct Choice {
    pub left: usize,
    pub wanted: usize,
}

impl Choice {
    /// Whether the next one is taken.
    pub fn takes(&mut self, random: &mut Random) -> bool {
        let takes = self.wanted > 0 && random.below(self.left) < self.wanted;
        self.left -= 1;
        self.wanted -= usize::from(takes);
        takes
    }
}

/// `count` of `len` ranks, fewer than all, in random order: each draw is below a bound that rises to `len`, and one that has been drawn
/// gives its place to the bound itself (Bentley and Floyd, CACM 30:9, 1987).
pub(crate) fn different_ranks(count: usize, len: usize, random: &mut Random) -> Vec<usize> {
    let (mut drawn, mut ranks) = (BTreeSet::new(), Vec::with_capacity(count));
    for bound in len - count..len {
        let rank = random.below(bound + 1);
        let rank = if drawn.insert(rank) { rank } else { bound };
        drawn.insert(rank);
        ranks.push(rank);
    }
    for end in (1..count).rev() {
        ranks.swap(end, random.below(end + 1));
    }
    ranks
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_rank_is_as_likely_as_any_other() {
        let (mut random, mut counts) = (Random::new(1), [0_u32; 10]);
        for _ in 0..10_000 {
            let ranks = different_ranks(3, 10, &mut random);
            assert_eq!(ranks.iter().collect::<BTreeSet<_>>().len(), 3);
            ranks.into_iter().for_each(|rank| counts[rank] += 1);
        }
        assert!(counts.iter().all(|count| (2_800..3_200).contains(count)), "{counts:?}");
    }
}
