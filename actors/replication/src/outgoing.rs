//! Connections on which this node is the client of another server.

use super::LinkError;
use simurgh_cluster::group::{GroupId, PeerTicket};
use simurgh_cluster::replication::{PeerError, take_line};
use simurgh_kernel::net::{AsyncWrite, NetStream, connect_by};
use simurgh_kernel::time;
use simurgh_node::Node;
use simurgh_protocol::acl::{AclUsers, DEFAULT_USER, PEER_LOGIN};
use simurgh_protocol::command::{Command, ServerCommand};
use simurgh_protocol::config::{ConfigKey, HostPort};
use simurgh_protocol::number::parse_i64;
use simurgh_protocol::resp::decode::{Value, decode};
use simurgh_protocol::resp::encode_command;
use simurgh_protocol::secret::Secret;
use std::future::poll_fn;
use std::pin::Pin;
use std::task::{Poll, ready};
use std::time::Duration;

const READ_BYTES: usize = 4096;
const VALUE_BYTES_MAX: usize = 64 << 10;
/// The pause before a peer that is not ready is asked again.
const RETRY: Duration = Duration::from_millis(10);
const UNKNOWN_COMMAND: &[u8] = b"-ERR unknown command";

/// The name that `rename-command` gives a command here. The servers of one group mostly share their renames.
pub(super) fn new_name_of<'a>(node: &'a Node, original: &str) -> Option<&'a [u8]> {
    let found = node.configuration().renames.pairs().find(|(name, _)| name.eq_ignore_ascii_case(original));
    found.map(|(_, name)| name).filter(|name| !name.is_empty())
}

/// Connects to another server, with TLS if the directive `tls` is on.
pub async fn connect_to(node: &Node, peer: &HostPort, tls: ConfigKey) -> std::io::Result<NetStream> {
    let source = node.configuration().current().settings.text(ConfigKey::BindSourceAddr);
    let source = Some(String::from_utf8_lossy(&source)).filter(|source| !source.is_empty());
    let book = node.store().log().status().is_in_group.then_some(node.addresses());
    simurgh_protocol::planted!(NamesForgotten, let book = None);
    let socket = connect_by(book, &peer.host, peer.port, source.as_deref()).await?;
    let _ = socket.set_nodelay(true);
    if node.configuration().current().settings.on(tls) {
        node.tls().secure_link(socket, &peer.host).await
    } else {
        Ok(socket)
    }
}

/// Sends a command, and returns the first line of its reply with the exchange that has the rest. If the peer does not know the
/// command, asks again by the name that it has here.
pub(super) async fn request<'a>(
    node: &Node,
    socket: &'a mut NetStream,
    words: &[&str],
) -> Result<(Vec<u8>, PeerExchange<'a>), LinkError> {
    let mut exchange = PeerExchange::new(socket, &[], timeout_of(node));
    let line = exchange.ask(words[0].as_bytes(), &words[1..]).await?;
    if let Some(name) = new_name_of(node, words[0]).filter(|_| line.starts_with(UNKNOWN_COMMAND)) {
        let second = exchange.ask(name, &words[1..]).await?;
        // A second such error would put the secret name into the log.
        if !second.starts_with(UNKNOWN_COMMAND) {
            return Ok((second, exchange));
        }
    }
    Ok((line, exchange))
}

/// Repeats a command while the peer answers TRYAGAIN, for `repl-timeout` at most. Returns the line of the last reply.
pub(super) async fn request_until_ready(
    node: &Node,
    socket: &mut NetStream,
    words: &[&str],
) -> Result<Vec<u8>, LinkError> {
    let began_ns = time::monotonic_ns();
    loop {
        let (line, _) = request(node, socket, words).await?;
        if !line.starts_with(b"-TRYAGAIN") || Duration::from_nanos(time::monotonic_ns() - began_ns) > timeout_of(node) {
            return Ok(line);
        }
        time::sleep(RETRY).await;
    }
}

pub(super) fn timeout_of(node: &Node) -> Duration {
    Duration::from_secs(node.configuration().current().config.replication.timeout_seconds)
}

/// `masterauth`. The nodes of a group mostly have one password, so there `requirepass` stands in for it.
pub fn password_of(node: &Node) -> Option<Secret> {
    let live = node.configuration().current();
    let own = || live.settings.secret(ConfigKey::RequirePass).filter(|_| node.store().log().status().is_in_group);
    live.settings.secret(ConfigKey::MasterAuth).or_else(own)
}

/// `masteruser`. A member names even the default user, who takes any password that way once it has `nopass`.
pub(super) fn user_of(node: &Node) -> Option<Vec<u8>> {
    let default = || node.store().log().status().is_in_group.then(|| DEFAULT_USER.to_vec());
    node.configuration().current().config.replication.user.clone().or_else(default)
}

/// Whether a primary with these users would let this node log in and follow it.
pub fn admits_members(node: &Node, users: &AclUsers) -> bool {
    let live = node.configuration().current();
    let has_ticket = live.settings.secret(ConfigKey::GroupSecret).is_some() && node.group().view().is_some();
    // Migrations of slots and the probe of the lag log in as a user even then.
    if has_ticket && !node.store().layout().hasher.is_for_cluster() && live.config.replication.read_lag_ms_max == 0 {
        return true;
    }
    let name = live.config.replication.user.as_deref().unwrap_or(DEFAULT_USER);
    let user = users.authenticate(name, &password_of(node).unwrap_or_default());
    let commands = [ServerCommand::Psync, ServerCommand::Replconf].map(Command::Server);
    user.is_some_and(|user| commands.into_iter().all(|command| user.allows_command(command)))
}

/// A further connection to a primary, with the credentials of the link.
pub(super) async fn sign_in(node: &Node, primary: &HostPort) -> Result<NetStream, LinkError> {
    let mut socket = connect_within(timeout_of(node), node, primary).await?;
    present_password(node, &mut socket).await.map(|()| socket)
}

/// The same to the target of a migration.
pub(super) async fn sign_in_at_target(node: &Node, target: &HostPort) -> Result<NetStream, LinkError> {
    let mut socket = connect_to_group(node, target).await?;
    present_password(node, &mut socket).await.map(|()| socket)
}

/// Connects to the node of another group that has this address in the map. `tls-cluster yes` chooses its TLS port.
async fn connect_to_group(node: &Node, address: &HostPort) -> Result<NetStream, LinkError> {
    let settings = &node.configuration().current().settings;
    let (mut peer, mut tls) = (address.clone(), ConfigKey::TlsReplication);
    if settings.on(ConfigKey::TlsCluster) && !settings.on(tls) {
        let map = node.group().view().and_then(|view| view.map.clone());
        let entry = map.iter().flat_map(|map| map.nodes.values()).find(|entry| entry.address.for_clients() == *address);
        let refusal = || LinkError::Refused("it has no tls-port, and this node has tls-cluster yes".to_owned());
        peer.port = entry.and_then(|entry| entry.client_port(true)).ok_or_else(refusal)?;
        tls = ConfigKey::TlsCluster;
    }
    Ok(time::timeout(timeout_of(node), connect_to(node, &peer, tls)).await.map_err(|_| LinkError::Timeout)??)
}

/// A connection to the primary of `group`. The password counts only if there is no `group-secret`, or that primary has another one.
async fn sign_in_as_peer(node: &Node, (group, primary): (GroupId, &HostPort)) -> Result<NetStream, LinkError> {
    let mut socket = connect_to_group(node, primary).await?;
    let secret = node.configuration().current().settings.secret(ConfigKey::GroupSecret).unwrap_or_default();
    if let Some(ticket) = node.group().view().and_then(|view| PeerTicket::issue(&view, group, &secret))
        && authenticate(node, &mut socket, Some(PEER_LOGIN), ticket.as_bytes()).await? == b"+OK"
    {
        return Ok(socket);
    }
    present_password(node, &mut socket).await.map(|()| socket)
}

pub(super) async fn connect_within(limit: Duration, node: &Node, primary: &HostPort) -> Result<NetStream, LinkError> {
    let connected = connect_to(node, primary, ConfigKey::TlsReplication);
    Ok(time::timeout(limit, connected).await.map_err(|_| LinkError::Timeout)??)
}

async fn present_password(node: &Node, socket: &mut NetStream) -> Result<(), LinkError> {
    let Some(password) = password_of(node) else { return Ok(()) };
    let reply = authenticate(node, socket, user_of(node).as_deref(), &password).await?;
    if reply == b"+OK" { Ok(()) } else { Err(PeerError::refused("AUTH", &reply).into()) }
}

/// Returns the reply to AUTH.
async fn authenticate(
    node: &Node,
    socket: &mut NetStream,
    user: Option<&[u8]>,
    password: &[u8],
) -> Result<Vec<u8>, LinkError> {
    let words: Vec<_> = [&b"AUTH"[..]].into_iter().chain(user).chain([password]).collect();
    let request = Secret::command(&words);
    PeerExchange::new(socket, &request, timeout_of(node)).line().await
}

/// The reply of another node: a string, or the text of an error.
pub type PeerReply = Result<Vec<u8>, String>;

/// Sends a command to a group's primary, on a connection of this core's pool if `core` is given. A reply beyond `bytes_max` is a failure.
pub async fn ask_peer(
    node: &Node,
    core: Option<usize>,
    (group, peer): (GroupId, &HostPort),
    (name, arguments): (&str, &[&[u8]]),
    bytes_max: usize,
) -> Result<PeerReply, String> {
    let mut request = Vec::new();
    let words = [&[new_name_of(node, name).unwrap_or(name.as_bytes())], arguments].concat();
    encode_command(&mut request, words.into_iter());
    let pool = core.map(|core| node.peers().of_core(core));
    let needs_tls = node.configuration().current().settings.on(ConfigKey::TlsCluster);
    let mut pooled = pool.and_then(|pool| pool.take(peer)).filter(|socket| socket.is_tls() || !needs_tls);
    loop {
        let is_pooled = pooled.is_some();
        let mut socket = match pooled.take() {
            Some(socket) => socket,
            None => sign_in_as_peer(node, (group, peer)).await.map_err(|error| error.to_string())?,
        };
        match PeerExchange::new(&mut socket, &request, timeout_of(node)).string(bytes_max).await {
            Ok(reply) => {
                if let Some(pool) = pool {
                    pool.keep(peer.clone(), socket);
                }
                return Ok(reply);
            }
            // The other side may have closed it while it was idle.
            Err(_) if is_pooled => {}
            Err(error) => return Err(error.to_string()),
        }
    }
}

/// Requests and their replies. Sending and receiving overlap, because a peer may stop reading while its replies wait.
pub(super) struct PeerExchange<'a> {
    socket: &'a mut NetStream,
    unsent: &'a [u8],
    input: Vec<u8>,
    /// The longest time without progress.
    timeout: Duration,
}

impl<'a> PeerExchange<'a> {
    pub fn new(socket: &'a mut NetStream, requests: &'a [u8], timeout: Duration) -> Self {
        Self { socket, unsent: requests, input: Vec::new(), timeout }
    }

    pub fn is_sent(&self) -> bool {
        self.unsent.is_empty()
    }

    /// Sends one more command, and returns the first line of its reply.
    pub async fn ask(&mut self, name: &[u8], arguments: &[impl AsRef<[u8]>]) -> Result<Vec<u8>, LinkError> {
        let words: Vec<&[u8]> = std::iter::once(name).chain(arguments.iter().map(AsRef::as_ref)).collect();
        let mut bytes = Vec::new();
        encode_command(&mut bytes, words.into_iter());
        let mut exchange = PeerExchange::new(self.socket, &bytes, self.timeout);
        let line = exchange.line().await?;
        self.input = exchange.input;
        Ok(line)
    }

    /// The next line of the replies.
    pub async fn line(&mut self) -> Result<Vec<u8>, LinkError> {
        loop {
            if let Some(line) = take_line(&mut self.input)? {
                return Ok(line);
            }
            self.progress().await?;
        }
    }

    /// The next reply, which must be a string or an error.
    async fn string(&mut self, bytes_max: usize) -> Result<PeerReply, LinkError> {
        let line = self.line().await?;
        if let Some(error) = line.strip_prefix(b"-") {
            return Ok(Err(String::from_utf8_lossy(error).into_owned()));
        }
        let length = line.strip_prefix(b"$").and_then(parse_i64).and_then(|length| usize::try_from(length).ok());
        let length =
            length.filter(|length| *length <= bytes_max).ok_or_else(|| PeerError::refused("a query", &line))?;
        while self.input.len() < length + b"\r\n".len() {
            self.progress().await?;
        }
        self.input.truncate(length);
        Ok(Ok(std::mem::take(&mut self.input)))
    }

    /// The next reply, which must be short.
    pub async fn value(&mut self) -> Result<Value, LinkError> {
        loop {
            match decode(&self.input) {
                Ok(Some((value, length))) => {
                    self.input.drain(..length);
                    return Ok(value);
                }
                Ok(None) if self.input.len() < VALUE_BYTES_MAX => self.progress().await?,
                Ok(None) | Err(_) => return Err(PeerError::Malformed("a reply is invalid or too long").into()),
            }
        }
    }

    async fn progress(&mut self) -> Result<(), LinkError> {
        advance(self.socket, &mut self.unsent, &mut self.input, self.timeout).await
    }
}

/// Waits until some bytes are added to `input`, or some of `unsent` are sent and taken off it.
pub(super) async fn advance(
    socket: &mut NetStream,
    unsent: &mut &[u8],
    input: &mut Vec<u8>,
    timeout: Duration,
) -> Result<(), LinkError> {
    let progress = poll_fn(|cx| {
        input.reserve(READ_BYTES);
        let count = match socket.poll_read_into(cx, input)? {
            Poll::Ready(count) => count,
            Poll::Pending if unsent.is_empty() => {
                ready!(Pin::new(&mut *socket).poll_flush(cx))?;
                return Poll::Pending;
            }
            Poll::Pending => {
                let count = ready!(socket.poll_write_some(cx, unsent))?;
                *unsent = &unsent[count..];
                count
            }
        };
        Poll::Ready(if count == 0 { Err(LinkError::Closed) } else { Ok(()) })
    });
    time::timeout(timeout, progress).await.map_err(|_| LinkError::Timeout)?
}
