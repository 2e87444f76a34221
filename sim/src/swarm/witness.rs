//! Turns what replies say about marks into promises, and tests a promise at the moment that it is given.

use std::sync::Arc;

use simurgh_kernel::core;
use simurgh_protocol::config::ConfigKey;
use simurgh_system::NodeStatus;

use super::fleet::Fleet;
use super::marks::{self, Mark, Statement};
use crate::audit::{Contents, files_of};
use crate::options::Crash;
use crate::random::SeededRandom;
use crate::tally;
use crate::world::promises::{Promise, PromiseKind, Survives};

/// Records the promises that one node's replies give.
pub struct Witness<'a> {
    pub fleet: &'a Arc<Fleet>,
    /// The node that has answered.
    pub node: usize,
    pub random: &'a mut SeededRandom,
}

impl Witness<'_> {
    pub fn record(&mut self, statement: Statement) {
        let (fleet, node) = (self.fleet, self.node);
        let survives = |node: usize| marks::survives(fleet.members[node].persistence);
        // A count names its replicas only if it counts them all.
        let all =
            |count: i64| Some(fleet.replicas_of(node)).filter(|all| all.len() as i64 == count).unwrap_or_default();
        match statement {
            Statement::Written(mark, PromiseKind::Reply) => self.give(mark, PromiseKind::Reply, node, survives(node)),
            Statement::Written(mark, kind) => self.give(mark, kind, node, Survives::PowerLoss),
            Statement::Synced { mark, is_local, replicas } => {
                for holder in all(replicas).into_iter().chain(is_local.then_some(node)) {
                    self.give(mark, PromiseKind::WaitAof, holder, Survives::PowerLoss);
                }
            }
            Statement::Replicated(mark, replicas) => {
                for holder in all(replicas) {
                    self.give(mark, PromiseKind::Wait, holder, survives(holder));
                }
            }
            // After a crash or a change of role, the node may have lost the mark before it gave the token.
            Statement::Token(mark, token) if mark.1.is_some() && mark.1 == fleet.world.promises().epoch() => {
                fleet.state().token = Some((mark, token));
            }
            Statement::Token(..) => {}
        }
    }

    /// The node has reached the token of this mark, so it must hold the mark, whatever crashes and promotions came in
    /// between. `before` is its status from before the question.
    pub fn reached(&self, (write, epoch): Mark, before: &NodeStatus) {
        let (fleet, node) = (self.fleet, self.node);
        let may_be_erased = fleet.plan().may_flush && epoch != fleet.world.promises().epoch();
        let Some((now, contents)) = fleet.world.nodes[node].server().and_then(|server| Contents::read(&server)) else {
            return;
        };
        // A full sync since the reply may have replaced the data.
        let is_same_history = now.id == before.id && now.offset >= before.offset;
        if is_same_history && !may_be_erased && !self.may_drop_marks(node) {
            let promise = Promise { kind: PromiseKind::Token, write, node, survives: Survives::Nothing };
            fleet.judge_marks("after CLIENT AWAIT", &contents, &[promise]);
        }
    }

    /// Whether the directives let this node remove marks by itself.
    fn may_drop_marks(&self, node: usize) -> bool {
        let (fleet, plan) = (self.fleet, self.fleet.plan());
        let is_replica = fleet.state().members[node].parent.is_some();
        // A replica that has dropped its data for a full sync may then be told to save.
        let may_flush = is_replica && fleet.may_have(node, ConfigKey::ReplDisklessLoad, "flush");
        let mut nodes = 0..fleet.members.len();
        let may_evict = plan.has(ConfigKey::MaxMemory)
            && nodes.any(|node| fleet.may_have(node, ConfigKey::MaxMemoryPolicy, "allkeys"));
        may_flush || may_evict || plan.may_diverge()
    }

    fn give(&mut self, (write, epoch): Mark, kind: PromiseKind, node: usize, survives: Survives) {
        let fleet = self.fleet;
        let survives = if fleet.plan().has_fixed_persistence() { survives } else { Survives::Nothing };
        let counts =
            !self.may_drop_marks(node) && fleet.world.promises().give(epoch, Promise { kind, write, node, survives });
        // Plain replies are so frequent that they would take every test.
        if !counts || survives == Survives::Nothing || kind == PromiseKind::Reply && !self.random.chance(6) {
            return;
        }
        let remaining = fleet.state().promises_before_crash;
        fleet.state().promises_before_crash = remaining.and_then(|count| count.checked_sub(1));
        if remaining == Some(0) {
            tally::reach("a crash came right behind a promise");
            fleet.crash(node, if survives == Survives::Kill { Crash::Kill } else { Crash::Power });
        } else {
            self.try_crash(node, survives);
        }
    }

    /// Judges the files that a crash at this moment would leave, while the node goes on.
    fn try_crash(&mut self, node: usize, survives: Survives) {
        let fleet = self.fleet.clone();
        // Loading costs much, so it gets rarer until the director's next step.
        let crashes_tried = fleet.state().crashes_tried;
        if !self.random.chance(1 + crashes_tried * crashes_tried / 8) {
            return;
        }
        fleet.state().crashes_tried += 1;
        let copy = fleet.world.nodes[node].platter.fork(self.random.bits());
        if survives == Survives::PowerLoss {
            copy.lose_power();
        }
        let (files, promises) = (files_of(&copy), fleet.world.promises().binding(node, survives));
        fleet.world.note_event(&fleet.world.nodes[node], &format!("its files are judged: {survives:?}"), None);
        core::spawn(async move { fleet.judge_files(node, &files, &promises).await });
    }
}
