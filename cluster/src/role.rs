//! A node's role in replication, as a state machine: events in, actions out.
//!
//! ```text
//!            FailoverAsked           TargetReady          TargetAnswered
//! Primary ─────────────────> Fenced ─────────────> Handing ──────────────> Replica
//!    ^                          │ FailoverAborted     │                       │
//!    └──────────────────────────┴─────────────────────┘<──── PromotionAsked ──┘
//! ```
//!
//! In a group only the `Group` events occur. They lead from any state to `Primary`, `Replica` or `Idle`.

use simurgh_protocol::config::HostPort;
use simurgh_protocol::sometimes;

/// A FAILOVER under way.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct FailoverOrder {
    /// The replica to promote. `None` takes the first that has caught up.
    pub target: Option<HostPort>,
    /// On the monotonic clock.
    pub deadline_ns: Option<u64>,
    /// At the deadline the target is promoted although it is behind.
    pub is_forced: bool,
}

/// The states.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub enum Role {
    /// It takes writes.
    #[default]
    Primary,
    /// A primary whose writes wait until a replica has caught up.
    Fenced(FailoverOrder),
    /// It follows the target of a FAILOVER, and asks that target to take over.
    Handing {
        /// The new primary.
        target: HostPort,
        /// A request got no answer, so the target may be a primary already.
        is_in_doubt: bool,
    },
    /// It follows a primary.
    Replica(HostPort),
    /// A node of a group that neither takes writes nor follows anyone.
    Idle,
}

/// What has happened.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum RoleEvent {
    /// REPLICAOF host port.
    FollowAsked(HostPort),
    /// REPLICAOF NO ONE, or the PSYNC FAILOVER of this node's primary.
    PromotionAsked,
    /// FAILOVER.
    FailoverAsked(FailoverOrder),
    /// This replica has every write.
    TargetReady(HostPort),
    /// The deadline of the FAILOVER has passed.
    FailoverTimedOut,
    /// The connection was lost after PSYNC FAILOVER had been sent.
    TakeoverUnanswered,
    /// The target has accepted it.
    TargetAnswered,
    /// The target has refused the handshake, with this text.
    TargetRefused(String),
    /// FAILOVER ABORT.
    FailoverAborted,
    /// The group has made this node its primary, or given its primary a new epoch.
    GroupLeads,
    /// The group has another primary, or a new epoch under it.
    GroupFollows(HostPort),
    /// The group has no primary that this node knows of.
    GroupWaits,
}

/// What the node must do, in this order, while it holds all shards.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum RoleAction {
    /// Make writes wait.
    FenceWrites,
    /// Let them go on.
    LiftFence,
    /// End the waits of commands that may change data.
    EndWaits,
    /// Let waiting commands look at their keys again.
    RetryWaits,
    /// Close every client. The outcome of an unanswered write is unknown, and an error would say too much.
    CloseClients,
    /// Refuse writes, end the old link, and connect to this primary if there is one.
    Follow(Option<HostPort>),
    /// End the link to the primary, and take writes.
    TakeWrites,
    /// Go on under a random replication id.
    DrawNewId,
    /// Make the directive `replicaof` say this.
    Configure(Option<HostPort>),
    /// Log a warning.
    Warn(String),
}

impl Role {
    /// Whether the node refuses writes and gets its changes from elsewhere.
    #[must_use]
    pub fn is_replica(&self) -> bool {
        !matches!(self, Self::Primary | Self::Fenced(_))
    }

    /// Whether a FAILOVER is under way.
    #[must_use]
    pub fn is_failing_over(&self) -> bool {
        matches!(self, Self::Fenced(_) | Self::Handing { .. })
    }

    /// Applies an event. One that does not fit the state, such as a late timer, changes nothing.
    pub fn on(&mut self, event: RoleEvent) -> Vec<RoleAction> {
        let is_unanswered = event == RoleEvent::TakeoverUnanswered;
        let Some((next, actions)) = self.step(event) else { return Vec::new() };
        self.assert_step(&next, &actions);
        assert!(!is_unanswered || !next.would_lead_after_refusal(), "a target that may lead is never contradicted");
        *self = next;
        actions
    }

    fn assert_step(&self, next: &Self, actions: &[RoleAction]) {
        let changes_fence = actions.contains(&RoleAction::FenceWrites) || actions.contains(&RoleAction::LiftFence);
        assert_eq!(
            changes_fence,
            self.is_failing_over() != next.is_failing_over(),
            "the fence lasts as a FAILOVER does"
        );
        let keeps_writers = |role: &Self| !role.is_replica() || role.is_failing_over();
        let ends_waits = actions.contains(&RoleAction::EndWaits) || actions.contains(&RoleAction::CloseClients);
        assert!(ends_waits || keeps_writers(next) || !keeps_writers(self), "no write waits at a former primary");
    }

    fn would_lead_after_refusal(&self) -> bool {
        self.step(RoleEvent::TargetRefused(String::new())).is_some_and(|(next, _)| !next.is_replica())
    }

    fn step(&self, event: RoleEvent) -> Option<(Self, Vec<RoleAction>)> {
        use RoleAction::{CloseClients, Configure, EndWaits, FenceWrites, Follow, LiftFence, TakeWrites, Warn};
        Some(match (self, event) {
            (Self::Primary | Self::Replica(_), RoleEvent::FollowAsked(primary)) => (
                Self::Replica(primary.clone()),
                vec![EndWaits, Configure(Some(primary.clone())), Follow(Some(primary))],
            ),
            (Self::Replica(_), RoleEvent::PromotionAsked) => (Self::Primary, promotion()),
            (Self::Primary, RoleEvent::FailoverAsked(order)) => (Self::Fenced(order), vec![FenceWrites]),
            (Self::Fenced(_), RoleEvent::TargetReady(target)) => hand_over(target, None),
            (
                Self::Fenced(FailoverOrder { target: Some(target), is_forced: true, .. }),
                RoleEvent::FailoverTimedOut,
            ) => {
                let warning =
                    format!("FAILOVER is forced although {target} has not caught up: the last writes may be lost");
                hand_over(target.clone(), Some(Warn(warning)))
            }
            (Self::Fenced(_), RoleEvent::FailoverTimedOut) => self.abort("no replica caught up before the timeout"),
            (Self::Fenced(_) | Self::Handing { .. }, RoleEvent::FailoverAborted) => {
                self.abort("a client sent FAILOVER ABORT")
            }
            (Self::Handing { target, .. }, RoleEvent::TakeoverUnanswered) => {
                sometimes!(TakeoverInDoubt);
                (Self::Handing { target: target.clone(), is_in_doubt: true }, Vec::new())
            }
            (Self::Handing { is_in_doubt: false, .. }, RoleEvent::TargetRefused(reason)) => self.abort(&reason),
            // A target that has taken over refuses a second request. Going back would make two primaries.
            (Self::Handing { target, .. }, RoleEvent::TargetAnswered | RoleEvent::TargetRefused(_)) => {
                (Self::Replica(target.clone()), vec![EndWaits, LiftFence])
            }
            (Self::Replica(_) | Self::Idle, RoleEvent::GroupLeads) => (Self::Primary, vec![TakeWrites]),
            (Self::Primary, RoleEvent::GroupFollows(primary)) => {
                (Self::Replica(primary.clone()), vec![CloseClients, Follow(Some(primary))])
            }
            (Self::Replica(_) | Self::Idle, RoleEvent::GroupFollows(primary)) => {
                (Self::Replica(primary.clone()), vec![Follow(Some(primary))])
            }
            (Self::Primary, RoleEvent::GroupWaits) => (Self::Idle, vec![CloseClients, Follow(None)]),
            (Self::Replica(_), RoleEvent::GroupWaits) => (Self::Idle, vec![Follow(None)]),
            _ => return None,
        })
    }

    fn abort(&self, reason: &str) -> (Self, Vec<RoleAction>) {
        let mut actions = vec![RoleAction::Warn(format!("FAILOVER aborted: {reason}. This server stays the primary"))];
        if self.is_replica() {
            actions.extend(promotion());
        }
        actions.extend([RoleAction::RetryWaits, RoleAction::LiftFence]);
        (Self::Primary, actions)
    }
}

fn promotion() -> Vec<RoleAction> {
    vec![RoleAction::Configure(None), RoleAction::TakeWrites, RoleAction::DrawNewId]
}

/// Waits last until the end, because the FAILOVER may still be aborted.
fn hand_over(target: HostPort, warning: Option<RoleAction>) -> (Role, Vec<RoleAction>) {
    let actions = [RoleAction::Configure(Some(target.clone())), RoleAction::Follow(Some(target.clone()))];
    (Role::Handing { target, is_in_doubt: false }, warning.into_iter().chain(actions).collect())
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    fn target() -> HostPort {
        HostPort { host: "b".into(), port: 6379 }
    }

    fn events() -> Vec<RoleEvent> {
        let forced = FailoverOrder { target: Some(target()), deadline_ns: Some(1), is_forced: true };
        vec![
            RoleEvent::FollowAsked(target()),
            RoleEvent::PromotionAsked,
            RoleEvent::FailoverAsked(FailoverOrder::default()),
            RoleEvent::FailoverAsked(forced),
            RoleEvent::TargetReady(target()),
            RoleEvent::FailoverTimedOut,
            RoleEvent::TakeoverUnanswered,
            RoleEvent::TargetAnswered,
            RoleEvent::TargetRefused("no".into()),
            RoleEvent::FailoverAborted,
            RoleEvent::GroupLeads,
            RoleEvent::GroupFollows(target()),
            RoleEvent::GroupWaits,
        ]
    }

    fn handing() -> Role {
        let mut role = Role::Primary;
        role.on(RoleEvent::FailoverAsked(FailoverOrder::default()));
        role.on(RoleEvent::TargetReady(target()));
        role
    }

    #[test]
    fn a_refusal_takes_the_failover_back_unless_an_answer_was_lost() {
        let mut role = handing();
        role.on(RoleEvent::TargetRefused("no".into()));
        assert_eq!(role, Role::Primary);

        let mut role = handing();
        role.on(RoleEvent::TakeoverUnanswered);
        role.on(RoleEvent::TargetRefused("no".into()));
        assert_eq!(role, Role::Replica(target()));
    }

    #[test]
    fn only_a_deposed_primary_closes_its_clients() {
        for event in [RoleEvent::GroupWaits, RoleEvent::GroupFollows(target())] {
            assert_eq!(Role::Primary.on(event.clone())[0], RoleAction::CloseClients);
            assert!(!Role::Replica(target()).on(event).contains(&RoleAction::CloseClients));
        }
    }

    proptest! {
        #[test]
        fn the_actions_keep_a_node_in_step_with_its_role(sequence in prop::collection::vec(prop::sample::select(events()), 0..30)) {
            let (mut role, mut is_fenced, mut takes_writes) = (Role::Primary, false, true);
            for event in sequence {
                for action in role.on(event) {
                    is_fenced = (is_fenced || action == RoleAction::FenceWrites) && action != RoleAction::LiftFence;
                    prop_assert!(!(takes_writes && action == RoleAction::TakeWrites));
                    takes_writes = (takes_writes || action == RoleAction::TakeWrites) && !matches!(action, RoleAction::Follow(_));
                }
                prop_assert_eq!((is_fenced, takes_writes), (role.is_failing_over(), !role.is_replica()));
            }
        }
    }
}
