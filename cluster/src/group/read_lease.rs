//! The lease by which a primary answers reads without asking its members.
//!
//! The primary notes the time before it sends a round. Once a majority has answered, the lease lasts from that time. Each member notes
//! a later time before it answers, and no successor is appointed until that member's *grant* has ended, or the primary has promised.
//! So the lease ends first, unless a member's clock runs a fifth faster than the primary's.
//!
//! The times belong to the protocol. With a directive, two nodes could disagree on them.

use simurgh_protocol::planted;

const LEASE_NS: u64 = 500_000_000;
const GRANT_NS: u64 = LEASE_NS * 6 / 5;
/// An idle link has a frame at half of this time, so one late answer ends no lease.
const RENEWAL_NS: u64 = 200_000_000;

/// The primary's side, in one epoch.
#[derive(Clone, Copy, Debug, Default)]
pub struct ReadLease {
    /// The round that will renew the lease.
    awaited_round: Option<u64>,
    asked_ns: Option<u64>,
    ends_ns: u64,
}

impl ReadLease {
    /// Takes a `round` that no member has been sent yet. Returns whether the lease needs it.
    pub fn asks_for(&mut self, round: u64, now_ns: u64) -> bool {
        let is_due =
            self.awaited_round.is_none() && self.asked_ns.is_none_or(|asked_ns| now_ns >= asked_ns + RENEWAL_NS);
        if is_due {
            (self.awaited_round, self.asked_ns) = (Some(round), Some(now_ns));
        }
        is_due
    }

    /// A majority has answered `round`. Returns whether that has renewed the lease.
    pub fn note_confirmed(&mut self, round: u64) -> bool {
        let renewed = self.awaited_round.take_if(|awaited| *awaited <= round).and(self.asked_ns);
        self.ends_ns = renewed.map_or(self.ends_ns, |asked_ns| asked_ns + LEASE_NS);
        renewed.is_some()
    }

    /// The time at which the lease ends; 0 if there has been none.
    #[must_use]
    pub fn ends_ns(&self) -> u64 {
        self.ends_ns
    }
}

/// The end of the grant of a member that answers a round now.
#[must_use]
pub fn grant_end_ns(now_ns: u64) -> u64 {
    planted!(NoDriftMargin, return now_ns + LEASE_NS);
    now_ns + GRANT_NS
}

#[test]
fn a_lease_lasts_from_the_question_however_late_the_answer_comes() {
    let mut lease = ReadLease::default();
    assert!(lease.asks_for(4, 7));
    assert!(!lease.asks_for(5, 7 + LEASE_NS), "one round is under way at a time");
    assert_eq!((lease.note_confirmed(3), lease.ends_ns()), (false, 0));
    assert_eq!((lease.note_confirmed(4), lease.ends_ns()), (true, 7 + LEASE_NS));
    assert_eq!([RENEWAL_NS, 7 + RENEWAL_NS].map(|now_ns| lease.asks_for(5, now_ns)), [false, true]);
}
