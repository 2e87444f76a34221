//! Sentinel's commands and events, from a [`GroupView`]. Every node stands for one Sentinel.

use super::map::majority_of;
use super::view::{GroupState, GroupView, NodeHealth, NodeRole, NodeView};
use simurgh_protocol::Reply;

const NO_SUCH_NAME: &str = "ERR No such master with that name";
const NO_MAJORITY: &str = "ERR This node hears no majority of its group, so it does not know the primary";

/// The port on which a question has come. The answer names the other Sentinels by the same kind of port.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum AskedPort {
    /// The port for clients.
    Data,
    /// `group-sentinel-port`.
    Sentinel,
}

/// A subcommand that only reads.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[expect(missing_docs, reason = "each variant is its subcommand")]
pub enum Question {
    MasterAddress,
    Master,
    Masters,
    Replicas,
    Sentinels,
    CheckQuorum,
    MyId,
}

impl Question {
    /// Reads a subcommand, by Redis's names and Valkey's.
    #[must_use]
    pub fn parse(word: &[u8]) -> Option<Self> {
        Some(match word.to_ascii_lowercase().as_slice() {
            b"get-master-addr-by-name" | b"get-primary-addr-by-name" => Self::MasterAddress,
            b"master" | b"primary" => Self::Master,
            b"masters" | b"primaries" => Self::Masters,
            b"replicas" | b"slaves" => Self::Replicas,
            b"sentinels" => Self::Sentinels,
            b"ckquorum" => Self::CheckQuorum,
            b"myid" => Self::MyId,
            _ => return None,
        })
    }

    /// Whether the group's name follows.
    #[must_use]
    pub fn takes_name(self) -> bool {
        !matches!(self, Self::Masters | Self::MyId)
    }

    /// Whether it asks for the primary, and this node knows none. The caller then closes the connection, because many libraries ask
    /// the next Sentinel only after that, and give up at an error.
    #[must_use]
    pub fn is_for_another_node(self, view: &GroupView) -> bool {
        !matches!(self, Self::CheckQuorum | Self::MyId) && known_primary(view, view.service.as_bytes()).is_err()
    }

    /// Writes the reply, or returns the error's text.
    pub fn answer(self, view: &GroupView, name: &[u8], port: AskedPort, reply: &mut Reply) -> Result<(), &'static str> {
        if self == Self::MasterAddress && check_name(view, name).is_err() && !view.service.is_empty() {
            reply.null_array();
            return Ok(());
        }
        let primary = || known_primary(view, if self.takes_name() { name } else { view.service.as_bytes() });
        match self {
            Self::MyId => reply.bulk(run_id(view.own_id.0).as_bytes()),
            Self::CheckQuorum => check_quorum(view, name, reply)?,
            Self::MasterAddress => {
                let address = &primary()?.entry.address;
                reply.array(2);
                reply.bulk(address.host.as_bytes());
                reply.bulk_integer(address.port.into());
            }
            Self::Master => write_fields(&master_fields(view, primary()?), reply),
            Self::Masters => write_list(&[master_fields(view, primary()?)], reply),
            Self::Replicas => {
                let primary = primary()?;
                write_list(&replicas(view).map(|node| replica_fields(view, node, primary)).collect::<Vec<_>>(), reply);
            }
            Self::Sentinels => {
                primary()?;
                write_list(
                    &sentinels(view, port).map(|node| sentinel_fields(view, node, port)).collect::<Vec<_>>(),
                    reply,
                );
            }
        }
        Ok(())
    }
}

/// Refuses another name than the group's.
pub fn check_name(view: &GroupView, name: &[u8]) -> Result<(), &'static str> {
    if name == view.service.as_bytes() { Ok(()) } else { Err(NO_SUCH_NAME) }
}

fn known_primary<'a>(view: &'a GroupView, name: &[u8]) -> Result<&'a NodeView, &'static str> {
    let primary = view.last_primary.and_then(|id| view.node(id)).filter(|_| view.state != GroupState::NoMajority);
    let primary = primary.ok_or(NO_MAJORITY)?;
    check_name(view, name).map(|()| primary)
}

fn check_quorum(view: &GroupView, name: &[u8], reply: &mut Reply) -> Result<(), &'static str> {
    check_name(view, name)?;
    known_primary(view, name).map_err(|_| "NOQUORUM Too few nodes are usable to elect a primary")?;
    let usable = view.nodes.iter().filter(|node| node.health != NodeHealth::Down).count();
    reply.simple(&format!("OK {usable} usable Sentinels. Quorum and failover authorization can be reached"));
    Ok(())
}

fn replicas(view: &GroupView) -> impl Iterator<Item = &NodeView> {
    view.nodes.iter().filter(|node| node.role != NodeRole::Arbiter && Some(node.id) != view.last_primary)
}

fn sentinels(view: &GroupView, port: AskedPort) -> impl Iterator<Item = &NodeView> {
    view.nodes.iter().filter(move |node| node.id != view.own_id && port_of(node, port) != 0)
}

fn port_of(node: &NodeView, port: AskedPort) -> u16 {
    match port {
        AskedPort::Data => node.entry.address.port,
        AskedPort::Sentinel => node.entry.sentinel_port,
    }
}

/// Forty hexadecimal digits, as clients expect of a Sentinel's id.
#[must_use]
pub fn run_id(node: u64) -> String {
    format!("{node:040x}")
}

type Fields = Vec<(&'static str, String)>;

fn common_fields(view: &GroupView, node: &NodeView, name: String, port: u16, flags: String) -> Fields {
    vec![
        ("name", name),
        ("ip", node.entry.address.host.clone()),
        ("port", port.to_string()),
        ("runid", run_id(node.id.0)),
        ("flags", flags),
        ("down-after-milliseconds", view.timeout_ms.to_string()),
    ]
}

fn flags(kind: &str, is_down: bool) -> String {
    if is_down { format!("s_down,{kind}") } else { kind.to_owned() }
}

fn is_primary_down(view: &GroupView) -> bool {
    view.primary().is_none_or(|primary| primary.health == NodeHealth::Down)
}

fn master_fields(view: &GroupView, primary: &NodeView) -> Fields {
    let flags = flags("master", is_primary_down(view));
    let mut fields = common_fields(view, primary, view.service.clone(), primary.entry.address.port, flags);
    fields.extend([
        ("role-reported", "master".to_owned()),
        ("config-epoch", view.epoch.to_string()),
        ("num-slaves", replicas(view).count().to_string()),
        ("num-other-sentinels", (view.nodes.len() - 1).to_string()),
        ("quorum", majority_of(view.nodes.iter().filter(|node| node.is_voter).count()).to_string()),
    ]);
    fields
}

/// A replica that is catching up refuses reads, so clients are told that it is down.
fn replica_fields(view: &GroupView, node: &NodeView, primary: &NodeView) -> Fields {
    let (address, is_online) = (&node.entry.address, node.health == NodeHealth::Online);
    let mut fields = common_fields(view, node, address.to_string(), address.port, flags("slave", !is_online));
    fields.extend([
        ("role-reported", "slave".to_owned()),
        ("master-link-status", if is_online { "ok" } else { "err" }.to_owned()),
        ("master-host", primary.entry.address.host.clone()),
        ("master-port", primary.entry.address.port.to_string()),
        ("slave-priority", node.priority.to_string()),
        ("slave-repl-offset", node.synced.offset.to_string()),
        ("replica-announced", "1".to_owned()),
    ]);
    fields
}

fn sentinel_fields(view: &GroupView, node: &NodeView, port: AskedPort) -> Fields {
    common_fields(
        view,
        node,
        run_id(node.id.0),
        port_of(node, port),
        flags("sentinel", node.health == NodeHealth::Down),
    )
}

fn write_fields(fields: &Fields, reply: &mut Reply) {
    reply.map(fields.len());
    for (name, value) in fields {
        reply.bulk(name.as_bytes());
        reply.bulk(value.as_bytes());
    }
}

fn write_list(list: &[Fields], reply: &mut Reply) {
    reply.array(list.len());
    list.iter().for_each(|fields| write_fields(fields, reply));
}

/// A message on one of Sentinel's channels.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SentinelEvent {
    /// The channel, such as `+switch-master`.
    pub channel: &'static str,
    /// The message.
    pub text: String,
}

/// Whether client libraries learn of a primary, a replica or a Sentinel on this channel.
#[must_use]
pub fn is_event_channel(channel: &[u8]) -> bool {
    matches!(channel, b"+switch-master" | b"+reboot" | b"+slave" | b"+sentinel" | b"+sdown" | b"-sdown" | b"+odown")
}

/// Whether a message on such a channel is about this group. Some libraries ignore the case of the name.
#[must_use]
pub fn names_group(view: &GroupView, text: &[u8]) -> bool {
    text.split(u8::is_ascii_whitespace).any(|word| word.eq_ignore_ascii_case(view.service.as_bytes()))
}

/// The events that tell clients of a change, in Sentinel's order.
#[must_use]
pub fn events(before: &GroupView, now: &GroupView, port: AskedPort) -> Vec<SentinelEvent> {
    let primary_of = |view: &GroupView| view.node(view.last_primary?).map(|node| node.entry.address.clone());
    let (Some(old), Some(new)) = (primary_of(before).or(primary_of(now)), primary_of(now)) else { return Vec::new() };
    let (service, mut events) = (&now.service, Vec::new());
    let mut add = |channel, text| events.push(SentinelEvent { channel, text });
    let has_switched = old != new || before.last_primary != now.last_primary;
    let master = format!("master {service} {} {}", old.host, old.port);
    if !is_primary_down(before) && (is_primary_down(now) || has_switched) {
        add("+sdown", master.clone());
    }
    if now.is_electing && !before.is_electing {
        add("+odown", master.clone());
    }
    if has_switched {
        add("+switch-master", format!("{service} {} {} {} {}", old.host, old.port, new.host, new.port));
    } else if is_primary_down(before) && !is_primary_down(now) {
        add("-sdown", master);
    }
    let suffix = format!("@ {service} {} {}", new.host, new.port);
    for node in replicas(now) {
        let address = &node.entry.address;
        let text = format!("slave {address} {} {} {suffix}", address.host, address.port);
        let was_online = before.node(node.id).filter(|_| !has_switched).map(|old| old.health == NodeHealth::Online);
        match (was_online, node.health == NodeHealth::Online) {
            (None, _) => add("+slave", text),
            (Some(true), false) => add("+sdown", text),
            (Some(false), true) => add("-sdown", text),
            (Some(_), _) => {}
        }
    }
    for node in sentinels(now, port).filter(|node| before.node(node.id).is_none()) {
        let host = &node.entry.address.host;
        add("+sentinel", format!("sentinel {} {host} {} {suffix}", run_id(node.id.0), port_of(node, port)));
    }
    events
}
