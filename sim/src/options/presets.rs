//! What each scenario fixes, in the words of `--with`. A planted mistake gets only the parts that its judge needs, which makes it cheap
//! to find.

use simurgh_protocol::mistakes::Mistake;

use super::{Course, Scenario};

/// The courses that the scenario draws from, each with its weight. Its parts may name another.
pub fn courses_of(scenario: Scenario) -> &'static [(Course, usize)] {
    use Course::{Cluster, Faults, Group, Mishaps, Operator, Replication, Stories, Swarm};
    match scenario {
        Scenario::Mixed => &[
            (Stories, 32),
            (Operator, 2),
            (Faults, 4),
            (Swarm, 8),
            (Replication, 4),
            (Group, 7),
            (Cluster, 6),
            (Mishaps, 1),
        ],
        Scenario::Engine => &[(Swarm, 31), (Faults, 5), (Replication, 2), (Group, 1), (Cluster, 1)],
        Scenario::Search => &[(Faults, 2), (Replication, 1), (Group, 2), (Cluster, 2)],
        _ => &[(Faults, 1)],
    }
}

/// The parts that every timeline of the scenario has, with spaces between them.
pub fn parts_of(scenario: Scenario) -> &'static str {
    match scenario {
        Scenario::Mixed | Scenario::Custom => "",
        Scenario::Stories => "scenes",
        Scenario::Swarm => "swarm",
        Scenario::Replication => "replication",
        Scenario::Group => "group",
        Scenario::Cluster => "cluster",
        Scenario::Mishaps => "mishaps",
        Scenario::Engine => "added:engine",
        Scenario::Search => "shelver searcher meter inspector",
        Scenario::Mutant(mistake) => needs_of(mistake),
        Scenario::Excessive(_) => "group lasting=switchover",
        Scenario::Leaking(_) => "expiry teller kills busy-shards",
    }
}

fn needs_of(mistake: Mistake) -> &'static str {
    match mistake {
        Mistake::EarlyReply => "ledger always power stalls",
        Mistake::UnheldRead => "author witness always power shards",
        Mistake::ForgottenTimeToLive => "expiry always kills",
        Mistake::Overtaking | Mistake::ForgottenWaiter => "producer consumer",
        Mistake::MixedReplies => "echo ledger always",
        Mistake::UnboundedOutput => "slow",
        Mistake::LostPush => "publisher subscriber",
        Mistake::EarlyRelease => "teller busy-shards",
        Mistake::StaleLogWins => "operator",
        Mistake::LatePromise => "swarm alone",
        Mistake::SharedReadOfExpired | Mistake::MissedWatch | Mistake::UnloggedServing | Mistake::SplitTransaction => {
            "scenes"
        }
        Mistake::HalfTransaction | Mistake::ReplicaExpires => "replication",
        Mistake::OnePromiseTooFew | Mistake::UnconfirmedReads | Mistake::UnheldKey => "group",
        Mistake::UnwrittenAck
        | Mistake::TrustedReboot
        | Mistake::EndlessLease
        | Mistake::EarlySuccessor
        | Mistake::SuspendedClock
        | Mistake::NoDriftMargin => "group added:replicated",
        Mistake::UnagreedSingleCopy => "cluster added:replicated",
        Mistake::EndlessPatience => "cluster lasting=broken-links added:replicated",
        Mistake::NamesForgotten => "group lasting=dead added:names",
        Mistake::CopyDialsOriginal => "group added:twin",
        Mistake::TailNotSent => "cluster",
        Mistake::LastCopyErased => "mishaps",
        Mistake::ChangedMarkedClean => "swarm alone added:engine",
        Mistake::QueueNotAwaited => "shelver searcher",
        Mistake::OpenBucketLost => "meter inspector rewriter always kills",
    }
}
