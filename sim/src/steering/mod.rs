//! Rare states steer the search. A *moment* is a place in the server that a node comes to: a mark, a statement that logs, or a
//! fact that it reports. In a timeline, faults wait in ambush at such moments. A campaign keeps the seeds that have come to
//! the rarest ones, and runs *branches* that leave a seed's timeline there.

#[cfg(madsim)]
pub mod moments;
pub mod steps;

use std::collections::BTreeMap;
use std::fmt;
use std::str::FromStr;

use anyhow::Context;

/// A branch costs a moment as much of its rarity as so many seeds that come to it.
const BRANCH_WEIGHT: u64 = 2;

/// Where a timeline leaves that of its seed, as in `--with branch:12.3`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Branch {
    /// The number of the moment, in the order in which the timeline first comes to each.
    pub moment: usize,
    /// Draws the fault at that moment, and all later steps.
    pub seed: u64,
}

impl fmt::Display for Branch {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}.{}", self.moment, self.seed)
    }
}

impl FromStr for Branch {
    type Err = anyhow::Error;

    fn from_str(text: &str) -> anyhow::Result<Self> {
        let numbers = text.split_once('.').and_then(|(moment, seed)| moment.parse().ok().zip(seed.parse().ok()));
        let (moment, seed) = numbers.context("a branch is given as MOMENT.SEED")?;
        Ok(Self { moment, seed })
    }
}

/// The last seed that has come to a moment.
#[derive(Debug, Default)]
struct Kept {
    seed: u64,
    number: usize,
    /// How often seeds and branches have been there.
    visits: u64,
}

/// The moments that a campaign has come to, by their names.
#[derive(Debug, Default)]
pub struct RareMoments {
    kept: BTreeMap<String, Kept>,
    branches: u64,
}

impl RareMoments {
    /// Notes the moments of a seed, in their order.
    pub fn keep<'a>(&mut self, seed: u64, names: impl Iterator<Item = &'a str>) {
        for (number, name) in names.enumerate() {
            let kept = self.kept.entry(name.to_owned()).or_default();
            *kept = Kept { seed, number, visits: kept.visits + 1 };
        }
    }

    /// A seed, and a new branch at the moment with the fewest visits.
    pub fn next_branch(&mut self) -> Option<(u64, Branch)> {
        let kept = self.kept.values_mut().min_by_key(|kept| kept.visits)?;
        kept.visits += BRANCH_WEIGHT;
        self.branches += 1;
        Some((kept.seed, Branch { moment: kept.number, seed: self.branches }))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn branches_go_to_the_rarest_moment_until_it_is_no_longer_rare() {
        let mut moments = RareMoments::default();
        (0..3).for_each(|seed| moments.keep(seed, ["common"].into_iter()));
        moments.keep(7, ["common", "rare"].into_iter());
        let branches =
            [(); 3].map(|()| moments.next_branch().map(|(seed, branch)| format!("{seed} {branch}")).unwrap());
        assert_eq!(branches, ["7 1.1", "7 1.2", "7 0.3"]);
        assert_eq!("1.2".parse::<Branch>().unwrap(), Branch { moment: 1, seed: 2 });
    }
}
