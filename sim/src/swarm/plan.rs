//! What a seed draws for its swarm.

use std::collections::BTreeSet;

use simurgh_protocol::config::ConfigKey;

use super::{administration, directives};
use crate::random::SeededRandom;
use crate::request;

/// The password of the default user, if the timeline has one.
pub const PASSWORD: &str = "secret";

/// The clients, commands and directives of a swarm.
#[derive(Debug, Clone, Default)]
pub struct SwarmPlan {
    /// Clients that match each reply to its request.
    pub clients: u64,
    /// Clients that subscribe, monitor, silence their replies or ask for a sync.
    pub listeners: u64,
    /// Whether the first client mostly sends administrative requests.
    pub has_administrator: bool,
    /// Whether clients may send FLUSHALL and FLUSHDB, which cancel all promises.
    pub may_flush: bool,
    /// One client in so many repeats a few data commands; 0 for none.
    pub repertoire_one_in: u64,
    /// About the longest pause between two pipelines of a client, in milliseconds.
    pub think_ms_max: u64,
    /// The most units in a pipeline. A unit is a request, or a few that belong together.
    pub pipeline_max: u64,
    /// One unit in so many is administrative; 0 for none.
    pub administration_one_in: u64,
    /// One unit in so many is a numbered write, or asks for a promise.
    pub marks_one_in: u64,
    /// One unit in so many writes or reads a larger value, as a cache does.
    pub cache_one_in: u64,
    /// Whether the data commands must include consumers that wait on a stream. Otherwise the seed decides.
    pub needs_waiting_consumers: bool,
    /// The families of [`administration::FAMILIES`] in use.
    pub families: Vec<&'static str>,
    /// The directives that get other values than their defaults.
    pub directives: Vec<ConfigKey>,
    /// Groups of the command table that `shrink` has removed.
    pub without_groups: BTreeSet<&'static str>,
}

impl SwarmPlan {
    /// Draws a plan.
    pub fn draw(seed: u64, nodes: usize) -> Self {
        let mut random = SeededRandom::of(seed, "swarm");
        let family_one_in = *random.pick(&[2, 2, 3, 5]);
        let names = administration::FAMILIES.iter().map(|family| family.name);
        let families = names.filter(|_| random.chance(family_one_in)).collect();
        let directives = directives::draw(nodes, &mut random);
        let is_cache = directives.contains(&ConfigKey::MaxMemory);
        Self {
            clients: random.between(3, 5),
            listeners: *random.pick(&[0, 0, 1, 2]),
            has_administrator: !random.chance(4),
            may_flush: random.chance(2),
            repertoire_one_in: *random.pick(&[0, 2, 2, 3]),
            think_ms_max: *random.pick(&[8, 20, 50]),
            pipeline_max: *random.pick(&[1, 4, 4, 12, 30]),
            administration_one_in: *random.pick(&[0, 8, 20, 60]),
            marks_one_in: *random.pick(&[0, 2, 2, 4, 4, 8]),
            cache_one_in: *random.pick(if is_cache { &[2, 2, 4] } else { &[0, 0, 10] }),
            needs_waiting_consumers: false,
            families,
            directives,
            without_groups: BTreeSet::new(),
        }
    }

    /// Whether the directive may have another value than its default.
    pub fn has(&self, key: ConfigKey) -> bool {
        self.directives.contains(&key)
    }

    /// Whether a replica may change its data by itself, so that it need not equal its primary.
    pub fn may_diverge(&self) -> bool {
        directives::DIVERGING.iter().any(|key| self.has(*key))
    }

    /// Whether each node keeps the persistence settings that it was started with. The operator's timeline judges the
    /// promises while they change.
    pub fn has_fixed_persistence(&self) -> bool {
        !directives::PERSISTENCE.iter().any(|key| self.has(*key))
    }

    /// The words for the parts that [`SwarmPlan::without`] removes.
    pub fn parts(&self) -> Vec<String> {
        let fixed = ["listeners", "administration", "repertoires", "marks", "cache", "pipelines", "directives"]
            .map(str::to_owned);
        let families = self.families.iter().map(|family| format!("family:{family}"));
        let directives = self.directives.iter().map(|key| format!("directive:{}", key.row().name));
        let groups: BTreeSet<&str> = request::rows().map(|spec| spec.docs.group).collect();
        let groups = groups.into_iter().map(|group| format!("group:{group}"));
        let clients = (1..self.clients).map(|count| format!("clients-beyond-{count}"));
        fixed.into_iter().chain(families).chain(directives).chain(groups).chain(clients).collect()
    }

    /// Keeps only an administrator, and the directives that open short moments.
    pub fn focus(&mut self) {
        self.families.clear();
        self.directives.retain(|key| [ConfigKey::Hz, ConfigKey::RdbKeySaveDelay].contains(key));
        (self.has_administrator, self.may_flush, self.listeners) = (true, false, 0);
    }

    /// Adds a part. Returns false if the swarm has no such part.
    pub fn with(&mut self, part: &str) -> bool {
        match part.split_once(':').unwrap_or((part, "")) {
            ("waiting-consumers", "") => self.needs_waiting_consumers = true,
            ("cache", "") => {
                self.directives.extend([ConfigKey::MaxMemory, ConfigKey::MaxMemoryPolicy]);
                self.cache_one_in = 2;
            }
            ("family", name) if let Some(family) = administration::family(name) => self.families.push(family.name),
            ("directive", name) if let Some(key) = ConfigKey::named(name.as_bytes()) => self.directives.push(key),
            _ => return false,
        }
        true
    }

    /// Removes a part. Returns false if the swarm has no such part.
    pub fn without(&mut self, part: &str) -> bool {
        if let Some(count) = part.strip_prefix("clients-beyond-").and_then(|count| count.parse().ok()) {
            self.clients = self.clients.min(count);
            return true;
        }
        match part.split_once(':').unwrap_or((part, "")) {
            ("listeners", "") => self.listeners = 0,
            ("administration", "") => (self.administration_one_in, self.has_administrator) = (0, false),
            ("repertoires", "") => self.repertoire_one_in = 0,
            ("marks", "") => self.marks_one_in = 0,
            ("cache", "") => self.cache_one_in = 0,
            ("pipelines", "") => self.pipeline_max = 1,
            ("directives", "") => self.directives.clear(),
            ("family", name) if administration::family(name).is_some() => self.families.retain(|own| *own != name),
            ("directive", name) if ConfigKey::named(name.as_bytes()).is_some() => {
                self.directives.retain(|key| key.row().name != name);
            }
            ("group", name) if let Some(spec) = request::rows().find(|spec| spec.docs.group == name) => {
                self.without_groups.insert(spec.docs.group);
            }
            _ => return false,
        }
        true
    }
}
