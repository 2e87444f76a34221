//! Finds out whether a replica of Redis or Valkey has a command or a database, which its handshake does not tell.
//!
//! A command without its arguments changes nothing, and its error shows whether the name is known. Redis checks the name before the
//! password, but `SELECT` needs a login. The probe goes only to the host that the link comes from.

use super::LinkError;
use super::needed_commands::{named, own_command};
use super::outgoing::{PeerExchange, connect_to, new_name_of};
use simurgh_cluster::replication::ReplicaProfile;
use simurgh_kernel::net::{Address, NetStream};
use simurgh_kernel::time;
use simurgh_node::Node;
use simurgh_node::registry::shared::ClientShared;
use simurgh_protocol::acl::PasswordHash;
use simurgh_protocol::command::CommandSpec;
use simurgh_protocol::config::{ConfigKey, HostPort};
use simurgh_protocol::secret::Secret;
use std::time::Duration;

const TIMEOUT: Duration = Duration::from_secs(2);
const NO_ARGUMENTS: &[&str] = &[];
/// Errors for a known command. Modules declare no arity, so the server's other checks come first for their commands.
const KNOWN: [&str; 5] = ["-ERR wrong number of arguments", "-READONLY", "-LOADING", "-MASTERDOWN", "-NOPERM"];

/// The port on which a replica takes clients.
pub(super) struct ProbeTarget {
    address: HostPort,
    is_valkey: bool,
    /// An `AUTH` for a port that asks for one.
    login: Option<Secret>,
}

/// The login by `masterauth`. Any replica can name a port, so it goes only to one that has shown this password or may read it.
fn login_at(node: &Node, replica: &ClientShared) -> Option<Secret> {
    let live = node.configuration().current();
    let password = live.settings.secret(ConfigKey::MasterAuth)?;
    let has_shown_it = *replica.shown_password.lock() == Some(PasswordHash::of(&password));
    let hides_settings = node.configuration().renames.pairs().any(|(name, _)| name.eq_ignore_ascii_case("config"));
    let user = replica.with_user_name(|name| live.settings.users.get(name)).filter(|_| !hides_settings);
    let may_read_it = user.zip(named("config|get").command).is_some_and(|(user, command)| user.allows_command(command));
    let name = live.config.replication.user.as_deref();
    let words: Vec<_> = [&b"AUTH"[..]].into_iter().chain(name).chain([&password[..]]).collect();
    (has_shown_it || may_read_it).then(|| Secret::command(&words))
}

impl ProbeTarget {
    /// `None` if the replica has no such port.
    pub fn of(node: &Node, replica: &ClientShared, profile: &ReplicaProfile) -> Option<Self> {
        let (Address::Tcp(remote), port @ 1..) = (&replica.address.remote, profile.port) else { return None };
        let address = HostPort { host: remote.ip().to_canonical().to_string(), port };
        Some(Self { address, is_valkey: profile.is_valkey(), login: login_at(node, replica) })
    }

    fn read_answer(&self, line: &[u8]) -> Option<bool> {
        // Valkey may check the password first.
        let is_known = KNOWN.iter().any(|start| line.starts_with(start.as_bytes()))
            || (line.starts_with(b"-NOAUTH") && !self.is_valkey);
        (is_known || line.starts_with(b"-ERR unknown command")).then_some(is_known)
    }

    /// The first line of the replica's reply, after a login if it asks for one.
    async fn request(&self, socket: &mut NetStream, name: &[u8], arguments: &[&str]) -> Result<Vec<u8>, LinkError> {
        let line = PeerExchange::new(socket, &[], TIMEOUT).ask(name, arguments).await?;
        let Some(login) = self.login.as_ref().filter(|_| line.starts_with(b"-NOAUTH")) else { return Ok(line) };
        let mut exchange = PeerExchange::new(socket, login, TIMEOUT);
        if exchange.line().await? == b"+OK" { exchange.ask(name, arguments).await } else { Ok(line) }
    }

    async fn exchange(&self, node: &Node, name: &str, arguments: &[&str]) -> Result<Option<Vec<u8>>, LinkError> {
        let mut socket = connect_to(node, &self.address, ConfigKey::TlsReplication).await?;
        // Behind a tunnel, the port may be that of another server, such as this one. A proxy may answer everything alike.
        let about_own = self.request(&mut socket, own_command().name.as_bytes(), NO_ARGUMENTS).await?;
        if self.read_answer(&about_own) != Some(false) {
            return Ok(None);
        }
        let name = new_name_of(node, name).unwrap_or(name.as_bytes());
        self.request(&mut socket, name, arguments).await.map(Some)
    }

    async fn ask(&self, node: &Node, name: &str, arguments: &[&str]) -> Option<Vec<u8>> {
        time::timeout(TIMEOUT, self.exchange(node, name, arguments)).await.ok()?.ok()?
    }
}

/// `None` without a clear answer.
pub(super) async fn knows_command(node: &Node, target: Option<ProbeTarget>, command: &CommandSpec) -> Option<bool> {
    // The replica would run a command that needs no argument.
    let target = target.filter(|_| command.arity.abs() > 1)?;
    target.read_answer(&target.ask(node, command.name, NO_ARGUMENTS).await?)
}

/// `None` without a clear answer, as from a replica whose password this node lacks.
pub(super) async fn has_database(node: &Node, target: Option<ProbeTarget>, number: u64) -> Option<bool> {
    let line = target?.ask(node, "select", &[&number.to_string()]).await?;
    let is_selected = line.starts_with(b"+OK");
    (is_selected || line.starts_with(b"-ERR DB index is out of range")).then_some(is_selected)
}
