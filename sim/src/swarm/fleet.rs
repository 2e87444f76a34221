//! The swarm's nodes: their settings and their topology. Each is started again when its life ends, and the files that
//! the life left are judged against its promises.

use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use simurgh_kernel::time;
use simurgh_protocol::config::{ConfigKey, ConfigSource, ConfigValues};
use simurgh_protocol::resp::decode::Value;

use super::marks::{MARKS, Mark};
use super::plan::{PASSWORD, SwarmPlan};
use super::{directives, reach};
use crate::audit::{self, Contents, Files, files_of};
use crate::client::{SimClient, text, try_ask};
use crate::lives::is_excusable;
use crate::options::Crash;
use crate::random::SeededRandom;
use crate::settings::{self, PersistenceSettings, persistence_settings};
use crate::tally;
use crate::world::node::host_and_port;
use crate::world::process::EXIT_CODE_1;
use crate::world::promises::{Promise, Survives, first_broken};
use crate::world::{Finding, SimWorld};

/// The error of a start that SHUTDOWN has ended.
const STOPPED_LOADING: &str = "asked to stop while loading";

/// After this time a request to stop was refused, lost or aborted.
const STOP_NS_MAX: u64 = 4_000_000_000;

/// The part of a node that never changes.
pub struct Member {
    pub persistence: PersistenceSettings,
    settings: ConfigValues,
}

/// The part of a node that changes.
#[derive(Default)]
pub struct MemberState {
    /// The node that it follows.
    pub parent: Option<usize>,
    /// Whether a process runs or starts.
    is_alive: bool,
    /// Whether this life was asked to stop without a snapshot.
    may_skip_snapshot: bool,
    /// When this life was last asked to stop.
    stop_asked_ns: Option<u64>,
    /// What the last crash left, and the promises that bind it.
    remains: Option<(Files, Vec<Promise>)>,
}

impl MemberState {
    /// Notes that the node is asked to stop, with these options of SHUTDOWN.
    pub fn note_stop(&mut self, options: &str) {
        self.may_skip_snapshot |= options.contains("NOSAVE");
        self.stop_asked_ns = Some(time::monotonic_ns());
    }

    /// Whether a stop may still be waiting for replicas or for a snapshot.
    pub fn may_be_stopping(&self) -> bool {
        self.stop_asked_ns.is_some_and(|ns| time::monotonic_ns() - ns < STOP_NS_MAX)
    }
}

#[derive(Default)]
pub struct FleetState {
    pub members: Vec<MemberState>,
    /// How many further promises are given before a crash follows one; None for no such crash.
    pub promises_before_crash: Option<u64>,
    /// The latest token, with the mark that it stands for.
    pub token: Option<(Mark, String)>,
    pub marks: u64,
    /// How often files were judged without a crash since the director's last step.
    pub crashes_tried: u64,
    /// Set in the end, when nodes stay down.
    pub is_over: bool,
}

/// All nodes of a swarm.
pub struct Fleet {
    pub world: SimWorld,
    pub members: Vec<Member>,
    state: Mutex<FleetState>,
}

impl Fleet {
    /// Draws the settings and the topology.
    pub fn draw(world: &SimWorld) -> Arc<Self> {
        let mut random = SeededRandom::of(world.options.seed, "fleet");
        if world.options.swarm.has(ConfigKey::AppendOnly) {
            world.allow_outdated_logs();
        }
        let mut state = FleetState::default();
        let mut members = Vec::new();
        for node in 0..world.nodes.len() {
            let mut persistence = PersistenceSettings::draw(&mut random);
            // A node without any file promises nothing, so it is rare.
            persistence.saves |= !persistence.append_only && !random.chance(3);
            members.push(Member { persistence, settings: draw_settings(world, node, persistence) });
            state.members.push(MemberState {
                parent: (node > 0).then(|| if random.chance(3) { 0 } else { node - 1 }),
                ..Default::default()
            });
        }
        Arc::new(Self { world: world.clone(), members, state: Mutex::new(state) })
    }

    pub fn plan(&self) -> &SwarmPlan {
        &self.world.options.swarm
    }

    pub fn state(&self) -> MutexGuard<'_, FleetState> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// The nodes that follow this one directly.
    pub fn replicas_of(&self, node: usize) -> Vec<usize> {
        let state = self.state();
        (0..self.members.len()).filter(|other| state.members[*other].parent == Some(node)).collect()
    }

    /// Whether the directive's value may ever begin with `start` on this node.
    pub fn may_have(&self, node: usize, key: ConfigKey, start: &str) -> bool {
        let may_change = self.plan().has(key) && self.plan().families.contains(&"directives");
        may_change || self.members[node].settings.text(key).starts_with(start.as_bytes())
    }

    /// A client that signs in as the default user.
    pub fn client(node: usize) -> SimClient {
        SimClient::of(node).greeting(&format!("AUTH default {PASSWORD}"))
    }

    /// Sends commands once, on a new connection. None if no reply came.
    pub async fn try_ask(node: usize, commands: &str) -> Option<Value> {
        let mut client = Self::client(node);
        let reply = try_ask(&mut client, commands, 2000).await;
        client.disconnect();
        reply
    }

    /// Repeats commands until the last one is answered without an error. None, with a finding, if it never is.
    pub async fn insist(&self, node: usize, commands: &str) -> Option<Value> {
        let mut reply = None;
        let deadline_ns = time::monotonic_ns() + 60_000_000_000;
        while time::monotonic_ns() < deadline_ns && self.world.findings().is_empty() {
            reply = Self::try_ask(node, commands).await;
            if !matches!(reply, None | Some(Value::Error(_))) {
                return reply;
            }
            time::sleep(Duration::from_millis(20)).await;
        }
        self.world.find(Finding::Stuck, format!("node {node} keeps answering {commands} with {reply:?}"));
        None
    }

    /// Counts the commands that the node has run in this life.
    pub async fn count_commands(node: usize) {
        if let Some(info) = Self::try_ask(node, "INFO commandstats").await {
            reach::called(&text(&info)).for_each(tally::used);
        }
    }

    /// Ends the node's life at once, if it has one.
    pub fn crash(&self, node: usize, crash: Crash) {
        if !std::mem::take(&mut self.state().members[node].is_alive) {
            return;
        }
        let place = &self.world.nodes[node];
        let binding = match crash {
            Crash::Kill => self.world.promises().binding(node, Survives::Kill),
            Crash::Power => self.world.promises().binding(node, Survives::PowerLoss),
            Crash::Wipe | Crash::Shutdown | Crash::Rot => Vec::new(),
        };
        self.world.crash(place, crash);
        self.world.allow_loss();
        self.state().members[node].remains = Some((files_of(&place.platter), binding));
    }

    /// Keeps a node running until the timeline is over.
    pub async fn keep_running(self: Arc<Self>, node: usize) {
        let place = &self.world.nodes[node];
        let mut random = SeededRandom::of(self.world.options.seed, &format!("restarts of {node}"));
        while !self.state().is_over && self.world.findings().is_empty() {
            let outcome = self.world.start(place, self.begin_life(node)).output().await;
            if self.state().is_over {
                return self.world.crash(place, Crash::Shutdown);
            }
            let has_crashed = !self.state().members[node].is_alive;
            match outcome {
                _ if has_crashed => {}
                Some(Ok(())) => self.after_exit(node).await,
                // Neither end promises more than a kill does.
                Some(Err(error)) if [EXIT_CODE_1, STOPPED_LOADING].contains(&error.to_string().as_str()) => {
                    self.crash(node, Crash::Kill)
                }
                _ if place.platter.injected() > 0 && is_excusable(&outcome) => self.crash(node, Crash::Kill),
                other => return self.world.find(Finding::Broken, format!("node {node} ended by itself: {other:?}")),
            }
            self.judge_remains(node).await;
            time::sleep(Duration::from_millis(random.below(50))).await;
        }
    }

    fn begin_life(&self, node: usize) -> ConfigValues {
        let member = &mut self.state().members[node];
        (member.is_alive, member.may_skip_snapshot, member.stop_asked_ns) = (true, false, None);
        let mut settings = self.members[node].settings.clone();
        settings::set(&mut settings, ConfigKey::ReplicaOf, &host_and_port(member.parent));
        for key in ConfigKey::ALL.iter().filter(|key| *settings.origin(**key) == ConfigSource::CommandLine) {
            tally::used(&reach::directive_name(key.row().name));
        }
        settings
    }

    /// The exit code 0 promises the node's writes, so the power goes right behind it.
    async fn after_exit(&self, node: usize) {
        let place = &self.world.nodes[node];
        place.end_process();
        self.world.note_event(place, "exits with code 0", None);
        // The last replies are still on their way, and they count too.
        time::sleep(Duration::from_millis(15)).await;
        let PersistenceSettings { append_only, saves, .. } = self.members[node].persistence;
        let has_saved = saves && !self.state().members[node].may_skip_snapshot;
        if self.plan().has_fixed_persistence() && (append_only || has_saved) {
            self.world.promises().exited(node);
        }
        self.crash(node, Crash::Power);
    }

    async fn judge_remains(&self, node: usize) {
        let Some((files, promises)) = self.state().members[node].remains.take() else { return };
        if !promises.is_empty() {
            self.judge_files(node, &files, &promises).await;
        }
    }

    /// Checks that a restart from these files of the node keeps the promises.
    pub async fn judge_files(&self, node: usize, files: &Files, promises: &[Promise]) {
        let Some(contents) = self.load(node, files, self.members[node].persistence.append_only).await else { return };
        self.judge_marks("after a restart", &contents, promises);
    }

    /// Checks that the data has each promised mark, and no mark twice.
    pub fn judge_marks(&self, when: &str, contents: &Contents, promises: &[Promise]) {
        promises.iter().for_each(|promise| tally::promise_judged(promise.kind));
        if let Some(promise) = first_broken(promises, &contents.marks) {
            self.world.find(Finding::Broken, format!("{when}, `{MARKS}` lacks {promise}"));
        }
        if let Some(mark) = contents.doubled_mark.filter(|_| !self.plan().may_diverge()) {
            self.world.find(Finding::Broken, format!("{when}, `{MARKS}` has write {mark} twice"));
        }
    }

    /// What a lone server loads from a copy of the node's files.
    pub async fn load(&self, node: usize, files: &Files, append_only: bool) -> Option<Contents> {
        audit::load(&self.world, files, &self.members[node].settings, append_only).await
    }
}

fn draw_settings(world: &SimWorld, node: usize, persistence: PersistenceSettings) -> ConfigValues {
    let options = &world.options;
    let mut values = persistence_settings(options.threads, options.shards, persistence);
    let usual = [
        (ConfigKey::ReplDisklessSyncDelay, "0"),
        (ConfigKey::ReplTimeout, "2"),
        (ConfigKey::ReplPingReplicaPeriod, "1"),
        (ConfigKey::ShutdownTimeout, "1"),
        (ConfigKey::MasterUser, "default"),
        (ConfigKey::MasterAuth, PASSWORD),
    ];
    usual.into_iter().for_each(|(key, value)| settings::set(&mut values, key, value));
    for key in &options.swarm.directives {
        let name = key.row().name;
        // Each directive has a generator of its own, so that `shrink` can remove one without changing the others.
        let owner = if directives::COMMON.contains(&name) { 0 } else { node };
        let mut random = SeededRandom::of(options.seed, &format!("{name} of {owner}"));
        // A delay at the first primary would leave a short timeline without any replica, so it is rare there.
        if node > 0 || *key != ConfigKey::ReplDisklessSyncDelay || random.chance(4) {
            settings::set(&mut values, *key, &directives::value(*key, &mut random));
        }
    }
    values
}
