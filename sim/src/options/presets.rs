//! What each scenario fixes, in the words of `--with`. A planted mistake gets only the parts that can show it, which makes it cheap
//! to find.

use simurgh_protocol::mistakes::{
    EngineMistake, GroupMistake, MigrationMistake, NodeMistake as Node, ReplicationMistake, SearchMistake,
};

use super::{Course, Scenario};

/// The courses that the scenario draws from, each with its weight. Its parts may name another.
pub fn courses_of(scenario: Scenario) -> &'static [(Course, usize)] {
    use Course::{Cluster, Faults, Group, Mishaps, Operator, Replication, Swarm};
    match scenario {
        Scenario::Mixed => {
            &[(Operator, 2), (Faults, 4), (Swarm, 8), (Replication, 4), (Group, 7), (Cluster, 6), (Mishaps, 1)]
        }
        // A swarm's timeline is the shortest and the most varied.
        Scenario::Node => &[(Swarm, 16), (Faults, 4), (Operator, 2), (Replication, 1), (Group, 1)],
        Scenario::Engine(_) => &[(Swarm, 31), (Faults, 5), (Replication, 2), (Group, 1), (Cluster, 1)],
        Scenario::Search(None) => &[(Faults, 2), (Replication, 1), (Group, 2), (Cluster, 2)],
        _ => &[(Faults, 1)],
    }
}

/// The parts that every timeline of the scenario has, with spaces between them.
pub fn parts_of(scenario: Scenario) -> &'static str {
    match scenario {
        Scenario::Mixed | Scenario::Node | Scenario::Custom => "",
        Scenario::Swarm => "swarm",
        Scenario::Mutant(mistake) => shows_in_node(mistake),
        Scenario::Flawed(_) => "ledger rewriter power always",
        Scenario::Leaking(_) => "expiry teller bank kills busy-shards",
        Scenario::Replication(Some(ReplicationMistake::ReadExpires | ReplicationMistake::AckWithoutBase)) => {
            "swarm chain"
        }
        Scenario::Replication(Some(ReplicationMistake::EmptySnapshot)) => {
            "swarm chain directive:repl-diskless-load directive:repl-diskless-sync-delay directive:key-load-delay"
        }
        Scenario::Replication(_) => "replication",
        Scenario::Group(Some(GroupMistake::NamesForgotten)) => "group lasting=dead added:names",
        Scenario::Group(Some(GroupMistake::CopyDialsOriginal)) => "group added:twin",
        Scenario::Group(_) => "group",
        Scenario::Excessive(_) => "group lasting=switchover",
        Scenario::Mishaps
        | Scenario::Cluster(Some(MigrationMistake::LastCopyErased | MigrationMistake::UnmovedKeysPurged)) => "mishaps",
        Scenario::Cluster(_) => "cluster stock",
        // Reads fail only on the lone node of a swarm.
        Scenario::Engine(Some(EngineMistake::ExecWithoutKeys)) => "swarm alone added:engine added:failing-engine",
        Scenario::Engine(_) => "added:engine",
        Scenario::Search(None) => "shelver searcher meter inspector",
        Scenario::Search(Some(mistake)) => shows_in_search(mistake),
    }
}

fn shows_in_node(mistake: Node) -> &'static str {
    match mistake {
        Node::EarlyReply | Node::EndAnnounced | Node::SwappedRecords => "ledger register counter always power stalls",
        Node::UnheldRead | Node::FirstShardOnly | Node::EarlyPush => "author witness always power shards",
        Node::SyncErrorIgnored | Node::Unsettled => "ledger always power failed-syncs",
        Node::WriteErrorIgnored => "ledger always kills full-disk",
        Node::FalseVouching | Node::TailKept | Node::TailCutTooFar => "ledger kinds power",
        Node::ForgottenLastGroup => "ledger stops stalls",
        Node::SplitTransaction => "bank mirror kills power kills stalls",
        Node::RelativeTimeToLive | Node::ForgottenTimeToLive => "expiry always kills",
        Node::ImmortalFields => "kinds always kills",
        Node::TrustingReplay => "ledger kinds always rot",
        Node::SharedReadOfExpired => "expiry shards",
        Node::MissedWatch => "swap",
        Node::LostWakeUp => "register busy-shards",
        Node::Overtaking | Node::ForgottenWaiter => "producer consumer",
        Node::ForgottenRetry => "producer consumer busy-shards stops",
        Node::HastyServing | Node::UnloggedServing => "producer consumer always power",
        Node::MixedReplies => "echo ledger always",
        Node::UnboundedOutput => "slow",
        Node::LostPush => "publisher subscriber",
        Node::SplitScript => "teller kills power kills stalls",
        Node::EarlyRelease | Node::RepeatedScript | Node::KilledWriter => "teller bank busy-shards",
        Node::HalfAtShutdown => "teller stops",
        Node::UnloggedLibrary => "teller always kills",
        Node::ForgottenSelect
        | Node::UnselectedWindow
        | Node::StaleRewrite
        | Node::ForeignStartLine
        | Node::StopWithoutBase
        | Node::EarlyWaitAof
        | Node::LateRestore
        | Node::StaleLogWins => "operator",
        Node::ReadyKeysLeft => "swarm alone shards waiting-consumers family:walks",
        Node::ScriptResendsOutput => "swarm alone small-windows",
        Node::StalePause | Node::StopUsesPause => "swarm alone family:pause",
        Node::LatePromise | Node::UnfinishedWaiter => "swarm alone",
        Node::SnapshotEvicts => "swarm alone cache family:snapshots",
        Node::CopyEvicts => "swarm chain cache directive:key-load-delay",
    }
}

fn shows_in_search(mistake: SearchMistake) -> &'static str {
    use SearchMistake as Search;
    match mistake {
        Search::QueueNotAwaited | Search::ExpiryIgnored => "shelver searcher",
        Search::CommitSplit | Search::HalfBuiltAnswers | Search::NewerContent => "shelver searcher knobs busy-shards",
        Search::AnswerUnheld => "shelver searcher always power stalls",
        Search::AnswerUnconfirmed => "group shelver searcher",
        Search::OldIndexKept | Search::NoFeedWithoutLog => "replication shelver searcher",
        Search::HiddenKeysCount | Search::TargetBeforeSource | Search::SilentGroupSkipped => "cluster shelver searcher",
        Search::JournalFiresRule => "meter inspector knobs added:engine",
        Search::MigrationDropsRule => "cluster meter inspector",
        Search::OpenBucketLost => "meter inspector rewriter always kills",
    }
}
