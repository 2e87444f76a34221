//! The nodes' settings: the server's defaults, then the user's file, then what the topology needs.

use std::path::Path;

use anyhow::anyhow;
use simurgh_protocol::config::{Applied, ConfigKey, ConfigLine, ConfigValues, LineError, read_lines};

use super::files;
use super::topology::Topology;
use crate::settings::{set, yes_or_no};
use crate::swarm::directives;
use crate::world::node::{address_of, host_and_port};

const BY_TOPOLOGY: &str = "--topology decides it";
const FOR_OPERATOR: &str = "the simulated operator needs all commands, without a password";

pub struct Configuration {
    /// What all nodes have in common.
    pub values: ConfigValues,
    /// Tells of each line that is left out.
    pub notes: Vec<String>,
    topology: Topology,
}

impl Configuration {
    pub fn read(path: Option<&Path>, topology: Topology) -> anyhow::Result<Self> {
        let mut values = ConfigValues::default();
        set(&mut values, ConfigKey::Bind, "0.0.0.0");
        set(&mut values, ConfigKey::ProtectedMode, "no");
        set(&mut values, ConfigKey::EnableModuleCommand, "yes");
        let mut configuration = Self { values, notes: Vec::new(), topology };
        if let Some(path) = path {
            let text = files::read(path).map_err(anyhow::Error::msg)?;
            configuration.apply(path, &text).map_err(|error| {
                anyhow!("{}: {:.200}: {}", error.origin, String::from_utf8_lossy(&error.text), error.reason)
            })?;
        }
        // The number of real processors must not change a timeline.
        if configuration.values.number::<u64>(ConfigKey::Threads) == 0 {
            set(&mut configuration.values, ConfigKey::Threads, "1");
        }
        Ok(configuration)
    }

    fn apply(&mut self, path: &Path, text: &[u8]) -> Result<(), LineError> {
        let mut include = |name: &str| Ok(vec![(name.to_owned(), files::read(&path.with_file_name(name))?)]);
        let lines = read_lines(&path.display().to_string(), text, &mut include);
        let mut lines = lines.into_iter().collect::<Result<Vec<_>, _>>()?;
        lines.sort_by_key(ConfigLine::declares_user);
        for line in &lines {
            let applied = match self.reason_to_skip(line) {
                Some(reason) => Applied::WithoutMeaning(reason),
                None => self.values.apply(line)?,
            };
            if let Applied::WithoutMeaning(reason) = applied {
                self.notes.push(format!("{}: {} is left out: {reason}", line.origin, line.words[0].escape_ascii()));
            }
        }
        self.values.refusals().next().map_or(Ok(()), Err)
    }

    fn reason_to_skip(&self, line: &ConfigLine) -> Option<&'static str> {
        let is_default_user = line.declares_user() && line.words.get(1).is_some_and(|user| user == b"default");
        if is_default_user || line.words[0].eq_ignore_ascii_case(b"rename-command") {
            return Some(FOR_OPERATOR);
        }
        let key = ConfigKey::named(&line.words[0])?;
        match key.row().name {
            "requirepass" | "masterauth" | "masteruser" => Some(FOR_OPERATOR),
            "bind" | "protected-mode" | "replicaof" | "cluster-groups" | "cluster-port" => Some(BY_TOPOLOGY),
            "group-peers" | "group-port" | "group-secret" | "group-node-name" | "group-arbiter" => Some(BY_TOPOLOGY),
            "cluster-enabled" if self.topology.groups() > 1 => Some(BY_TOPOLOGY),
            "enable-module-command" => Some("a workload may always load plug-ins"),
            "storage-engine" | "aof-load-truncated" | "availability-zone" => None,
            name if name.starts_with("engine-") => None,
            name if name.contains("-announce-") => Some(BY_TOPOLOGY),
            name if name.starts_with("group-") || name.starts_with("cluster-") => {
                (!self.topology.elects()).then_some("this topology has no group")
            }
            _ => directives::excuse(key),
        }
    }

    /// The settings with which a node first starts.
    pub fn of_node(&self, node: usize) -> ConfigValues {
        let mut values = self.values.clone();
        if !self.topology.elects() {
            set(&mut values, ConfigKey::ReplicaOf, &host_and_port((node > 0).then_some(0)));
            return values;
        }
        let peers: Vec<String> = (0..self.topology.nodes()).map(|peer| address_of(peer).to_string()).collect();
        set(&mut values, ConfigKey::GroupPeers, &peers.join(" "));
        set(&mut values, ConfigKey::GroupSecret, "secret");
        set(&mut values, ConfigKey::GroupNodeName, &node.to_string());
        set(&mut values, ConfigKey::GroupArbiter, yes_or_no(node >= self.topology.data_nodes()));
        if self.topology.groups() > 1 {
            set(&mut values, ConfigKey::ClusterEnabled, "yes");
            set(&mut values, ConfigKey::ClusterGroups, &self.topology.groups().to_string());
        }
        values
    }
}
