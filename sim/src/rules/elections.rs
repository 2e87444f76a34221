//! Judges the winner of each election by the logs that the nodes had when they promised.

use std::collections::BTreeMap;

use simurgh_cluster::group::{EpochStart, GroupId, LogEnd, Members, NodeId, copies_needed};
use simurgh_system::facts::GroupFact;

use super::Verdict;
use crate::world::SimNode;

#[derive(Default)]
struct Election {
    member_sets: Vec<Members>,
    /// I9 checks this against the epochs that have begun.
    are_sets_unanimous: bool,
    /// A node that restarts promises again.
    promises: Vec<(NodeId, LogEnd)>,
}

/// Both by group and epoch.
#[derive(Default)]
pub struct Elections {
    held: BTreeMap<(GroupId, u64), Election>,
    /// The epochs that have begun, each with the members that every commit needs.
    begun: BTreeMap<(GroupId, u64), Members>,
}

impl Elections {
    pub fn judge(&mut self, witness: &SimNode, fact: &GroupFact) -> Verdict {
        match fact {
            GroupFact::Stepped { view, .. } if view.is_electing => {
                if let Some(record) = view.map.as_ref().and_then(|map| map.groups.get(&view.id)) {
                    let election = self.held.entry((view.id, record.epoch())).or_default();
                    election.member_sets.clone_from(&record.member_sets);
                    election.are_sets_unanimous = record.are_sets_unanimous;
                }
            }
            GroupFact::Promised { node, epoch } => self.note_promise(witness, *node, *epoch),
            GroupFact::EpochBegun { node, start, members, is_unanimous, .. } => {
                let needed = members.iter().copied().filter(|_| *is_unanimous).collect();
                self.begun.insert((start.group, start.epoch), needed);
                return self.judge_winner(*node, *start);
            }
            _ => {}
        }
        Ok(())
    }

    fn note_promise(&mut self, witness: &SimNode, node: NodeId, epoch: u64) {
        let place = witness.server().and_then(|server| server.store().log().head().place());
        for ((group, _), election) in self.held.iter_mut().filter(|((_, own), _)| *own == epoch) {
            let end = place.filter(|place| place.group == *group).map(|place| place.end);
            election.promises.push((node, end.unwrap_or_default()));
        }
    }

    fn judge_winner(&self, winner: NodeId, start: EpochStart) -> Verdict {
        let Some(Election { member_sets, are_sets_unanimous, promises }) = self.held.get(&(start.group, start.epoch))
        else {
            return Ok(());
        };
        let end = promises.iter().filter(|(node, _)| *node == winner).map(|(_, end)| *end).max();
        let covered: Members = promises.iter().filter(|(_, own)| Some(*own) <= end).map(|(node, _)| *node).collect();
        // A member whose log has entered the last epoch has all earlier ones too. If that epoch is unanimous, it lacks no commit.
        if let Some(((_, last), needed)) = self.begun.range((start.group, 0)..(start.group, start.epoch)).next_back()
            && promises.iter().any(|(node, own)| needed.contains(node) && own.epoch == *last && Some(*own) <= end)
        {
            return Ok(());
        }
        let needed = |members: &Members| copies_needed(members.len(), *are_sets_unanimous);
        match member_sets.iter().find(|members| members.difference(&covered).count() >= needed(members)) {
            Some(members) => Err(format!(
                "G1: {winner} wins epoch {}, but a majority of {members:?} may have more. Promises: {promises:?}",
                start.epoch
            )),
            None => Ok(()),
        }
    }
}
