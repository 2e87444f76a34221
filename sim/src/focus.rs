//! Timelines that aim at one thing. A planted mistake gets only the workloads and faults that can show it, which makes it cheap
//! to find. A regression seed keeps the parts that its story needs, however the drawing of options changes.

use simurgh_kernel::net::faults::Faults as NetworkFaults;
use simurgh_protocol::config::ConfigKey;
use simurgh_protocol::mistakes::{EngineMistake, GroupMistake, NodeMistake as Node, ReplicationMistake, SearchMistake};

use crate::disk::DiskFaults;
use crate::features::Feature;
use crate::options::{Busy, Course, Crash, DurabilityMode, LastingFault, Scenario, TimelineOptions, ToyMistake as Toy};
use crate::trouble::{Trouble, TroubleKind};

/// The seeds of `sim/seeds.txt` that run in the scenario `node`, each with the parts in its brackets.
pub fn regressions() -> impl Iterator<Item = (u64, &'static str)> {
    stories().filter(|(_, parts)| *parts != "mishaps")
}

/// Its other seeds, which run in the scenario `mishaps`.
pub fn mishap_regressions() -> impl Iterator<Item = u64> {
    stories().filter(|(_, parts)| *parts == "mishaps").map(|(seed, _)| seed)
}

/// Whether the seed is one of those.
pub fn has_story(seed: u64) -> bool {
    stories().any(|(known, _)| known == seed)
}

fn stories() -> impl Iterator<Item = (u64, &'static str)> {
    include_str!("../seeds.txt").lines().filter_map(|line| {
        let (seed, rest) = line.split_once(" [")?;
        Some((seed.parse().ok()?, rest.split_once(']')?.0))
    })
}

/// Aims the timeline at its planted mistake or at its story, if it has one.
pub fn apply(options: &mut TimelineOptions) {
    // No planted mistake needs a blocked thread, and a free one gives more orders of events.
    if matches!(
        options.scenario,
        Scenario::Mutant(_)
            | Scenario::Replication(Some(_))
            | Scenario::Group(Some(_))
            | Scenario::Cluster(Some(_))
            | Scenario::Engine(Some(_))
    ) {
        options.is_disk_blocking = false;
    }
    let parts = match options.scenario {
        Scenario::Mutant(mistake) if shows_in_node(mistake).starts_with("swarm") => {
            return options.course = Course::Swarm;
        }
        Scenario::Group(Some(GroupMistake::NamesForgotten)) => {
            options.course = Course::Group;
            return options.lasting = Some(LastingFault::Dead);
        }
        Scenario::Group(_) => return options.course = Course::Group,
        Scenario::Cluster(_) | Scenario::Mishaps => return options.course = Course::Cluster,
        Scenario::Engine(Some(EngineMistake::ExecWithoutKeys)) => return options.course = Course::Swarm,
        Scenario::Engine(_) => return options.course = crate::engine::draw_course(options.seed),
        Scenario::Swarm => return options.course = Course::Swarm,
        Scenario::Replication(mistake) => {
            let is_swarm = mistake.is_some_and(|mistake| shows_in_group(mistake).starts_with("swarm"));
            return options.course = if is_swarm { Course::Swarm } else { Course::Replication };
        }
        Scenario::Mutant(mistake) => shows_in_node(mistake),
        Scenario::Search(None) => return options.course = Course::draw_for_search(options.seed),
        Scenario::Search(Some(mistake)) => shows_in_search(mistake),
        Scenario::Canary(mistake) => shows_in_toy(mistake),
        Scenario::Flawed(_) => "ledger rewriter power always",
        Scenario::Leaking(_) => "expiry teller bank kills busy-shards",
        Scenario::Mixed => return options.course = Course::draw_evenly(options.seed),
        Scenario::Excessive(_) => {
            options.course = Course::Group;
            return options.lasting = Some(LastingFault::Switchover);
        }
        Scenario::Toy => return,
        Scenario::Custom => return options.course = Course::Faults,
        Scenario::Node => {
            if let Some((_, parts)) = regressions().find(|(seed, _)| *seed == options.seed) {
                add_all(options, parts);
            }
            return;
        }
    };
    options.clients.values_mut().for_each(|count| *count = 0);
    options.crashes.clear();
    options.is_disk_quick = false;
    options.network = NetworkFaults { latency_ns: options.network.latency_ns.clone(), ..NetworkFaults::default() };
    (options.faults, options.trouble, options.busy.hold_us_max) = (DiskFaults::default(), Trouble::default(), 0);
    options.life_ms_max = options.life_ms_max.min(1000);
    add_all(options, parts);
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
        Node::SharedReadOfExpired => "expiry shards",
        Node::MissedWatch => "swap",
        Node::LostWakeUp => "register busy-shards",
        Node::Overtaking => "producer consumer",
        Node::ForgottenRetry => "producer consumer busy-shards stops",
        Node::HastyServing => "producer consumer always power",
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

/// Each of these timelines gets the workload of search anyway, or that of time series.
fn shows_in_search(mistake: SearchMistake) -> &'static str {
    use SearchMistake as Search;
    match mistake {
        Search::QueueNotAwaited | Search::ExpiryIgnored => "shelver",
        Search::CommitSplit | Search::HalfBuiltAnswers | Search::NewerContent => "shelver knobs busy-shards",
        Search::AnswerUnheld => "shelver always power stalls",
        Search::AnswerUnconfirmed => "group",
        Search::OldIndexKept | Search::NoFeedWithoutLog => "replication",
        Search::HiddenKeysCount | Search::TargetBeforeSource | Search::SilentGroupSkipped => "cluster",
        Search::JournalFiresRule => "meter knobs cold-keys",
        Search::MigrationDropsRule => "cluster",
        Search::OpenBucketLost => "meter rewriter always kills",
    }
}

fn shows_in_group(mistake: ReplicationMistake) -> &'static str {
    match mistake {
        ReplicationMistake::ReadExpires | ReplicationMistake::AckWithoutBase => "swarm chain",
        ReplicationMistake::EmptySnapshot => {
            "swarm chain directive:repl-diskless-load directive:repl-diskless-sync-delay directive:key-load-delay"
        }
        _ => "replication",
    }
}

/// Gives the swarm of a planted mistake only what can show the mistake.
pub fn narrow_swarm(options: &mut TimelineOptions) {
    let parts = match options.scenario {
        Scenario::Mutant(mistake) => shows_in_node(mistake),
        Scenario::Replication(Some(mistake)) => shows_in_group(mistake),
        _ => return,
    };
    let Some(parts) = parts.strip_prefix("swarm ") else { return };
    let plan = &mut options.swarm;
    plan.families.clear();
    plan.directives.retain(|key| [ConfigKey::Hz, ConfigKey::RdbKeySaveDelay].contains(key));
    (plan.has_administrator, plan.may_flush, plan.listeners) = (true, false, 0);
    for part in parts.split(' ') {
        match part.split_once(':').unwrap_or((part, "")) {
            ("alone", _) => options.nodes = 1,
            ("chain", _) => options.nodes = 3,
            ("shards", _) => options.shards = 5,
            ("waiting-consumers", _) => plan.needs_waiting_consumers = true,
            ("small-windows", _) => options.network.window_bytes = 150..301,
            ("cache", _) => {
                plan.directives.extend([ConfigKey::MaxMemory, ConfigKey::MaxMemoryPolicy]);
                plan.cache_one_in = 2;
            }
            ("family", name) => plan.families.push(name),
            ("directive", name) => plan.directives.extend(ConfigKey::named(name.as_bytes())),
            _ => panic!("no part of a swarm is called {part:?}"),
        }
    }
}

fn shows_in_toy(mistake: Toy) -> &'static str {
    match mistake {
        Toy::EarlyReply | Toy::ForgottenDirectory => "ledger always power",
        Toy::SplitTransaction | Toy::TrustingReplay => "bank ledger kinds power",
        Toy::PhantomRead => "register always power",
        Toy::RetriedSync => "ledger always power failed-syncs",
        Toy::HastyServing | Toy::UnloggedServing => "producer consumer always power",
        Toy::Overtaking | Toy::ForgottenWaiter => "producer consumer",
        Toy::ImmortalFields => "kinds always kills",
    }
}

fn add_all(options: &mut TimelineOptions, parts: &str) {
    options.course = Course::Faults;
    options.is_disk_blocking = false;
    parts.split_whitespace().for_each(|part| add(options, part));
    if !options.may_rot() {
        options.crashes.retain(|crash| *crash != Crash::Rot);
    }
}

fn add(options: &mut TimelineOptions, part: &str) {
    match part {
        "operator" => options.course = Course::Operator,
        "cluster" => options.course = Course::Cluster,
        "engine" => {
            (options.scenario, options.course) = (Scenario::Engine(None), crate::engine::draw_course(options.seed));
        }
        "group" => options.course = Course::Group,
        _ if part.starts_with("lasting=") => {
            options.lasting = Some(part.trim_start_matches("lasting=").parse().expect("the name of a lasting fault"));
        }
        "replication" => options.course = Course::Replication,
        "swarm" => options.course = Course::Swarm,
        "search" => {
            (options.scenario, options.course) = (Scenario::Search(None), Course::draw_for_search(options.seed))
        }
        "knobs" => options.has_knobs = true,
        "cold-keys" => options.added.push(Feature::Engine),
        "always" => options.mode = DurabilityMode::Always,
        "kills" => options.crashes.extend([Crash::Kill; 4]),
        "power" => options.crashes.extend([Crash::Power; 4]),
        "stops" => options.crashes.extend([Crash::Shutdown; 4]),
        "failed-syncs" => options.faults.sync_fails_one_in = 60,
        "lying-syncs" => options.faults.sync_lies_one_in = 20,
        "failed-transfers" => options.faults.write_fails_one_in = 100,
        "full-disk" => options.faults.capacity = 20_000,
        "stalls" => (options.faults.stall_one_in, options.faults.stall_ms_max) = (6, 20),
        "resets" => options.network.reset_one_in = 200,
        "small-windows" => options.network.window_bytes = 500..1001,
        "clock" => options.trouble.kinds.push(TroubleKind::Step),
        "shards" => options.shards = 5,
        "busy-shards" => (options.shards, options.busy) = (5, Busy { hold_us_max: 5000, pause_us_max: 200 }),
        workload => {
            let count = options.clients.get_mut(workload).unwrap_or_else(|| panic!("no part is called {part:?}"));
            *count = match workload {
                "slow" => 1,
                "producer" => 2,
                "consumer" => 5,
                _ => 3,
            };
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_planted_mistake_has_a_workload() {
        for scenario in Scenario::with_mistakes().chain(Scenario::leaking()) {
            let options = TimelineOptions::draw(1, scenario);
            assert!(options.course != Course::Faults || options.clients.values().any(|count| *count > 0), "{scenario}");
        }
    }

    #[test]
    fn every_regression_seed_names_its_parts_and_gets_them() {
        let lines = include_str!("../seeds.txt").lines();
        assert_eq!(lines.filter(|line| line.starts_with(char::is_numeric)).count(), stories().count());
        for (seed, parts) in
            regressions().filter(|(_, parts)| !parts.starts_with("mixed") && !parts.starts_with("search "))
        {
            let options = TimelineOptions::draw(seed, Scenario::Node);
            assert_eq!(options.course == Course::Operator, parts.contains("operator"), "{seed}");
            assert!(parts.split(' ').all(|part| options.clients.get(part) != Some(&0)), "{seed}");
        }
    }
}
