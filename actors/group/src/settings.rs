//! The directives of a group, and those that it forbids.

use super::GroupError;
use simurgh_cluster::group::{
    Announced, FailoverRules, GroupSettings, NodeAddress, SecretKey, VersionRange, is_valid_name,
};
use simurgh_protocol::config::{Config, ConfigKey, ConfigValues, DisklessLoad, GroupDurability};
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};

/// The first setting with which a node could lose or change data behind its group's back, and the reason.
pub fn conflict_with_group(config: &Config) -> Option<(ConfigKey, &'static str)> {
    let replication = &config.replication;
    let may_be_cache = FailoverRules::of(config).is_asynchronous;
    let conflicts = [
        (
            !config.append_only && !may_be_cache,
            ConfigKey::AppendOnly,
            "a node of a group needs appendonly yes, and so does a node of a cluster with group-durability quorum or replicated",
        ),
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

/// Whether the directives make the node part of a group.
pub(super) fn asks_for_group(values: &ConfigValues) -> bool {
    !values.words(ConfigKey::GroupPeers).is_empty() || values.on(ConfigKey::ClusterEnabled)
}

pub(super) fn is_formed_by_meetings(values: &ConfigValues) -> bool {
    values.words(ConfigKey::GroupPeers).is_empty() && values.on(ConfigKey::ClusterEnabled)
}

/// Whether a node of a group would start with these directives.
pub fn check_directives(values: &ConfigValues) -> Result<(), GroupError> {
    if asks_for_group(values) { read(values).map(drop) } else { Ok(()) }
}

fn name(values: &ConfigValues, key: ConfigKey) -> Result<Option<String>, GroupError> {
    let name = values.filled(key).map(String::from_utf8_lossy_owned);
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
    let cluster = config.cluster.as_ref();
    let groups_wanted = values.number(ConfigKey::ClusterGroups);
    if groups_wanted > 1 && (cluster.is_none() || values.words(ConfigKey::GroupPeers).is_empty()) {
        return Err(refuse("cluster-groups needs cluster-enabled yes and group-peers"));
    }
    let (port, group_port) = announced_ports(values, &config)?;
    let announced_host = if cluster.is_some() { name(values, ConfigKey::ClusterAnnounceIp)? } else { None };
    let bound_hosts = values.words(ConfigKey::Bind);
    let is_specific = |host: &&str| host.parse().is_ok_and(|ip: IpAddr| !ip.is_unspecified());
    let bound_host = bound_hosts.iter().map(|host| host.trim_start_matches('-')).find(is_specific);
    Ok(GroupSettings {
        service: name(values, ConfigKey::GroupName)?.ok_or_else(|| refuse("group-name is empty"))?,
        node_name: name(values, ConfigKey::GroupNodeName)?,
        peers: values.words(ConfigKey::GroupPeers).iter().map(|word| peer(word)).collect::<Result<_, _>>()?,
        announced_host: announced_host.or(name(values, ConfigKey::ReplicaAnnounceIp)?),
        port,
        group_port,
        sentinel_port: values.number(ConfigKey::GroupSentinelPort),
        is_arbiter: values.on(ConfigKey::GroupArbiter),
        rules: FailoverRules::of(&config),
        asynchronous_failover_ms: values.failover_ms(GroupDurability::Async),
        is_cluster: cluster.is_some(),
        is_sharded: cluster.is_some_and(|cluster| cluster.is_sharded),
        groups_wanted,
        bound_host: bound_host.unwrap_or("127.0.0.1").to_owned(),
        announced: announced(values)?,
        requires_coverage: values.on(ConfigKey::ClusterRequireFullCoverage),
        refuses_failover: cluster.is_some() && values.on(ConfigKey::ClusterReplicaNoFailover),
        versions: VersionRange::OFFERED,
        nodes_file: None,
        may_lack_unsynced: false,
        secret_seed: SecretKey::default(),
    })
}

/// The client port and the group port that the node tells the others.
pub fn announced_ports(values: &ConfigValues, config: &Config) -> Result<(u16, u16), GroupError> {
    let is_tls = values.on(ConfigKey::TlsReplication);
    let key = if is_tls { ConfigKey::ClusterAnnounceTlsPort } else { ConfigKey::ClusterAnnouncePort };
    let port = first_port(values, &[key]).unwrap_or(config.replication.announced_port);
    Ok((port, first_port(values, &[ConfigKey::ClusterAnnounceBusPort]).unwrap_or(bus_port(values)?)))
}

/// The first of these ports of cluster mode that is set.
fn first_port(values: &ConfigValues, keys: &[ConfigKey]) -> Option<u16> {
    keys.iter().map(|key| values.number(*key)).find(|port| *port != 0 && values.on(ConfigKey::ClusterEnabled))
}

/// The port on which the node listens for other nodes.
pub(super) fn bus_port(values: &ConfigValues) -> Result<u16, GroupError> {
    let own_port =
        values.number(if values.on(ConfigKey::TlsReplication) { ConfigKey::TlsPort } else { ConfigKey::Port });
    let set = Some(values.number(ConfigKey::GroupPort))
        .filter(|port| *port != 0)
        .or(first_port(values, &[ConfigKey::ClusterPort]));
    let port = set.or(NodeAddress::usual_group_port(own_port));
    port.ok_or_else(|| GroupError::Setting("port is above 55535, so set group-port".to_owned()))
}

fn announced(values: &ConfigValues) -> Result<Announced, GroupError> {
    let text = |key: ConfigKey| {
        let text = String::from_utf8_lossy(&values.text(key)).into_owned();
        let refusal =
            || GroupError::Setting(format!("{} may have up to 256 bytes, and no spaces or commas", key.row().name));
        Announced::is_valid_text(&text).then_some(text).ok_or_else(refusal)
    };
    let address = |key: ConfigKey, family: &str, is_valid: fn(&str) -> bool| {
        let address = Some(text(key)?).filter(|address| address.is_empty() || is_valid(address));
        address.ok_or_else(|| GroupError::Setting(format!("Invalid {family} address in {}", key.row().name)))
    };
    let is_address_tls = values.on(ConfigKey::TlsReplication);
    // The other port is part of the node's address.
    let port = |is_tls, keys: &[ConfigKey]| {
        first_port(values, if is_tls == is_address_tls { &keys[..1] } else { keys }).unwrap_or(0)
    };
    let tls_port = if is_address_tls || values.on(ConfigKey::ClusterEnabled) {
        port(true, &[ConfigKey::ClusterAnnounceClientTlsPort, ConfigKey::ClusterAnnounceTlsPort, ConfigKey::TlsPort])
    } else {
        values.number(ConfigKey::TlsPort)
    };
    Ok(Announced {
        zone: text(ConfigKey::AvailabilityZone)?,
        hostname: text(ConfigKey::ClusterAnnounceHostname)?,
        human_name: text(ConfigKey::ClusterAnnounceHumanNodename)?,
        client_ipv4: address(ConfigKey::ClusterAnnounceClientIpv4, "IPv4", |it| it.parse::<Ipv4Addr>().is_ok())?,
        client_ipv6: address(ConfigKey::ClusterAnnounceClientIpv6, "IPv6", |it| it.parse::<Ipv6Addr>().is_ok())?,
        port: port(false, &[ConfigKey::ClusterAnnounceClientPort, ConfigKey::ClusterAnnouncePort, ConfigKey::Port]),
        tls_port,
        is_address_tls,
        follows_last_slot: values.on(ConfigKey::ClusterAllowReplicaMigration),
        refuses_failover: values.on(ConfigKey::ClusterReplicaNoFailover),
    })
}
