//! The directives of a group, and those that it forbids.

use super::GroupError;
use simurgh_cluster::group::{GroupSettings, NodeAddress, is_valid_name};
use simurgh_protocol::config::{Config, ConfigKey, ConfigValues, DisklessLoad};

/// The first setting with which a node could lose or change data behind its group's back, and the reason.
pub(crate) fn conflict_with_group(config: &Config) -> Option<(ConfigKey, &'static str)> {
    let replication = &config.replication;
    let conflicts = [
        (!config.append_only, ConfigKey::AppendOnly, "a node of a group needs appendonly yes"),
        (
            !config.aof_use_rdb_preamble,
            ConfigKey::AofUseRdbPreamble,
            "a node of a group needs aof-use-rdb-preamble yes",
        ),
        (
            replication.primary.is_some(),
            ConfigKey::ReplicaOf,
            "a node of a group cannot have replicaof, because the group chooses its primary",
        ),
        (!replication.is_read_only, ConfigKey::ReplicaReadOnly, "a node of a group needs replica-read-only yes"),
        (
            !replication.ignores_max_memory,
            ConfigKey::ReplicaIgnoreMaxmemory,
            "a node of a group needs replica-ignore-maxmemory yes",
        ),
        (
            replication.diskless_load == DisklessLoad::Flush,
            ConfigKey::ReplDisklessLoad,
            "repl-diskless-load must not drop the data of a group's node",
        ),
    ];
    conflicts.into_iter().find(|(applies, ..)| *applies).map(|(_, key, conflict)| (key, conflict))
}

/// For `check-config`: whether a node with `group-peers` would start.
pub(crate) fn check_directives(values: &ConfigValues) -> Result<(), GroupError> {
    if values.words(ConfigKey::GroupPeers).is_empty() { Ok(()) } else { read(values).map(drop) }
}

fn name(values: &ConfigValues, key: ConfigKey) -> Result<Option<String>, GroupError> {
    let name = values.filled(key).map(|name| String::from_utf8_lossy(&name).into_owned());
    if name.as_deref().is_none_or(is_valid_name) {
        return Ok(name);
    }
    Err(GroupError::Setting(format!("{} may have up to 255 letters, digits and .:_-[] only", key.row().name)))
}

fn peer(word: &str) -> Result<NodeAddress, GroupError> {
    NodeAddress::parse(word).ok_or_else(|| {
        GroupError::Setting(format!(
            "group-peers has '{}'. Write each node as host:port, or as host:port@group-port, with spaces between them",
            word.escape_debug()
        ))
    })
}

pub(super) fn read(values: &ConfigValues) -> Result<GroupSettings, GroupError> {
    let (config, refuse) = (values.config(), |text: &str| GroupError::Setting(text.to_owned()));
    if let Some((_, conflict)) = conflict_with_group(&config) {
        return Err(refuse(conflict));
    }
    let own_port = if values.on(ConfigKey::TlsReplication) { config.tls_port } else { config.port };
    if own_port == 0 {
        return Err(refuse("a node of a group needs a port, or with tls-replication yes a tls-port"));
    }
    let group_port = match values.number(ConfigKey::GroupPort) {
        0 => NodeAddress::usual_group_port(own_port).ok_or_else(|| refuse("port is above 55535, so set group-port"))?,
        port => port,
    };
    Ok(GroupSettings {
        service: name(values, ConfigKey::GroupName)?.ok_or_else(|| refuse("group-name is empty"))?,
        node_name: name(values, ConfigKey::GroupNodeName)?,
        peers: values.words(ConfigKey::GroupPeers).iter().map(|word| peer(word)).collect::<Result<_, _>>()?,
        announced_host: name(values, ConfigKey::ReplicaAnnounceIp)?,
        port: config.replication.announced_port,
        group_port,
        sentinel_port: values.number(ConfigKey::GroupSentinelPort),
        is_arbiter: values.on(ConfigKey::GroupArbiter),
        timeout_ms: config.group_timeout_ms,
    })
}
