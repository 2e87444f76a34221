//! The sockets that a node listens on: `bind`, `port`, `tls-port`, `unixsocket`, and their change while it runs.
//!
//! An unchanged address keeps its socket, so no connect is interrupted. Other sockets close before new ones are bound,
//! because `*` conflicts with every address on its port. If a bind fails, the old addresses are bound again.
//!
//! Inherited sockets replace all the addresses of their port.

pub mod probe;
mod switch;

pub use switch::AcceptPause;

use simurgh_kernel::lock::Lock;
use simurgh_kernel::net::{Address, Listener, UnixAccess, lacks_protocol};
use simurgh_kernel::sync::mpsc;
use simurgh_protocol::config::{Config, ConfigKey, ConfigValues};
use std::io;
use std::net::SocketAddr;
use std::net::ToSocketAddrs;
use std::sync::Arc;
use switch::AcceptSwitch;

/// Why a node cannot listen.
#[derive(Debug, thiserror::Error)]
pub enum BindError {
    #[error("Could not create server TCP listening socket {address}: {error}. {}", advice(.error))]
    Tcp { address: String, error: io::Error },
    #[error(
        "Failed opening Unix socket {path}: {error}. Set unixsocket to an unused name in a folder that this user may write, \
         and unixsocketgroup, if any, to a group of this user"
    )]
    UnixSocket { path: String, error: io::Error },
    #[error("Configured to not listen anywhere; set port and bind, or unixsocket")]
    NoAddress,
    #[error(
        "the service manager passed a socket on {0}, which no setting names. Make ListenStream agree with port, tls-port, \
         http-port or unixsocket"
    )]
    Unexpected(Address),
    #[error("the listening sockets belong to the service manager; change ListenStream in the socket unit, and restart")]
    Activated,
    #[error("port and tls-port are the same; set port to 0 to serve TLS only")]
    SamePort,
    #[error("cannot serve HTTP: {0}. Set http-port to a free port, and http-bind to addresses of this machine")]
    Http(String),
    #[error(
        "Could not create server TCP listening socket {address}: Address already in use by {other}. Name it only once"
    )]
    Overlap { address: SocketAddr, other: SocketAddr },
}

impl BindError {
    /// The same error, for an address of the HTTP port.
    fn about_http(self) -> Self {
        if let Self::Tcp { address, error } = self { Self::Http(format!("{address}: {error}")) } else { self }
    }
}

/// The sockets that a node listens on.
#[derive(Debug, Default)]
pub struct Listening {
    sockets: Lock<Option<Sockets>>,
    pub switch: Arc<AcceptSwitch>,
}

/// The addresses that a configuration names.
pub struct ListenAddresses {
    wanted: Vec<Wanted>,
    backlog: u32,
}

impl ListenAddresses {
    /// Looks up the names in `bind`, which may block.
    pub fn of(config: &Config) -> Result<Self, BindError> {
        Ok(Self { wanted: addresses(config)?, backlog: config.tcp_backlog })
    }
}

#[derive(Debug)]
struct Sockets {
    listeners: Vec<Arc<Listener>>,
    /// The way to the task that starts a listener for each.
    added: mpsc::UnboundedSender<Arc<Listener>>,
}

impl Listening {
    /// Returns each socket that is added from now on.
    pub fn begin(&self) -> mpsc::UnboundedReceiver<Arc<Listener>> {
        let (added, sockets) = mpsc::unbounded_channel();
        *self.sockets.lock() = Some(Sockets { listeners: Vec::new(), added });
        sockets
    }

    /// Accepts connections from these sockets too.
    pub fn add(&self, new: Vec<Listener>) {
        let mut listening = self.sockets.lock();
        let Some(Sockets { listeners, added }) = &mut *listening else { return };
        for listener in new.into_iter().map(Arc::new) {
            let _ = added.send(listener.clone());
            listeners.push(listener);
        }
    }

    /// Replaces the listening addresses with `addresses`.
    ///
    /// # Errors
    /// If an address cannot be bound. The previous addresses then stay in use.
    pub fn listen_at(&self, addresses: &ListenAddresses) -> Result<(), BindError> {
        let mut listening = self.sockets.lock();
        let Some(Sockets { listeners, .. }) = &mut *listening else { return Ok(()) };
        if listeners.iter().any(|listener| listener.is_activated() && address_of(listener).is_some()) {
            return Err(BindError::Activated);
        }
        let ListenAddresses { wanted, backlog } = addresses;
        let (kept, ended): (Vec<_>, Vec<_>) = listeners.drain(..).partition(|listener| {
            address_of(listener).is_none_or(|address| wanted.iter().any(|wanted| wanted.address == address))
        });
        for listener in &ended {
            if let Err(error) = listener.stop() {
                tracing::warn!(%error, "could not close a previous listening socket; restart the server to free its address");
            }
        }
        *listeners = kept;
        let is_new = |wanted: &&Wanted| !listeners.iter().any(|kept| address_of(kept) == Some(wanted.address));
        let bound = bind_all(wanted.iter().filter(is_new), *backlog);
        let (new, outcome) = match bound {
            Ok(new) => (new, Ok(())),
            Err(error) => (again(&ended, *backlog), Err(error)),
        };
        drop(listening);
        self.add(new);
        outcome
    }
}

/// Binds the previous addresses again.
fn again(ended: &[Arc<Listener>], backlog: u32) -> Vec<Listener> {
    let bind = |listener: &Arc<Listener>| match Listener::bind_tcp(address_of(listener)?, backlog) {
        Ok(listener) => Some(listener),
        Err(error) => {
            tracing::error!(%error, "cannot listen on an earlier address again; set bind and port with CONFIG SET, or restart");
            None
        }
    };
    ended.iter().filter_map(bind).collect()
}

fn address_of(listener: &Arc<Listener>) -> Option<SocketAddr> {
    match listener.local_address() {
        Ok(Address::Tcp(address)) => Some(address),
        Ok(Address::Unix(_)) | Err(_) => None,
    }
}

/// An address to listen on.
struct Wanted {
    address: SocketAddr,
    /// Marked with `-`: the machine may not have it.
    is_optional: bool,
}

/// Binds every address; one that is missing stops the start unless it is marked with `-`.
pub fn bind(config: &Config) -> Result<Vec<Listener>, BindError> {
    let mut listeners = inherit_or_bind(&config.names.bind, &ports(config)?, config.tcp_backlog)?;
    if let Some(path) = &config.unix_socket {
        let path = String::from_utf8_lossy(path).into_owned();
        let absolute = |path: &str| std::path::absolute(path).ok();
        let is_same = |address: &Address| matches!(address, Address::Unix(other) if absolute(other) == absolute(&path));
        let access = UnixAccess { mode: config.unix_socket_mode, group: config.unix_socket_group.as_deref() };
        let bind = || Listener::bind_unix(&path, access, config.tcp_backlog);
        let listener = Listener::inherit(is_same).pop().map_or_else(bind, Ok);
        listeners.push(listener.map_err(|error| BindError::UnixSocket { path, error })?);
    }
    if listeners.is_empty() {
        return Err(BindError::NoAddress);
    }
    Ok(listeners)
}

/// Binds a further port on the addresses of `bind`. Port 0 gives no socket.
pub fn bind_port(config: &Config, port: u16) -> Result<Vec<Listener>, BindError> {
    bind_all(resolve_all(&config.names.bind, &[port])?.iter(), config.tcp_backlog)
}

/// Names are looked up only for ports without an inherited socket, because clients wait while an upgrade does this.
fn inherit_or_bind(names: &[String], ports: &[u16], backlog: u32) -> Result<Vec<Listener>, BindError> {
    let mut listeners = Vec::new();
    for &port in ports {
        let inherited = Listener::inherit(|other| matches!(other, Address::Tcp(other) if other.port() == port));
        if inherited.is_empty() {
            listeners.extend(bind_all(resolve_all(names, &[port])?.iter(), backlog)?);
        }
        listeners.extend(inherited);
    }
    Ok(listeners)
}

fn bind_all<'a>(wanted: impl Iterator<Item = &'a Wanted>, backlog: u32) -> Result<Vec<Listener>, BindError> {
    let mut listeners = Vec::new();
    for Wanted { address, is_optional } in wanted {
        match Listener::bind_tcp(*address, backlog) {
            Ok(listener) => listeners.push(listener),
            Err(error)
                if lacks_protocol(&error) || (*is_optional && error.kind() == io::ErrorKind::AddrNotAvailable) =>
            {
                tracing::info!("not listening on {address}, which this machine does not have: {error}");
            }
            Err(error) => return Err(BindError::Tcp { address: address.to_string(), error }),
        }
    }
    Ok(listeners)
}

/// Closes the inherited sockets that no setting names. Fails for one of the service manager: its clients would wait for ever.
pub fn close_unused() -> Result<(), BindError> {
    let unused = Listener::inherit(|_| true).into_iter().find(Listener::is_activated);
    unused
        .and_then(|listener| listener.local_address().ok())
        .map_or(Ok(()), |address| Err(BindError::Unexpected(address)))
}

/// The next step for an operator whose address could not be bound.
pub(crate) fn advice(error: &io::Error) -> &'static str {
    if error.kind() == io::ErrorKind::AddrInUse {
        "Stop the server that uses this port, or set another port"
    } else if error.kind() == io::ErrorKind::PermissionDenied {
        "Set a port from 1024 on, or grant CAP_NET_BIND_SERVICE"
    } else {
        "Correct the address in bind, or put - before it if it may be missing"
    }
}

/// The addresses that `bind`, `port` and `tls-port` name.
fn addresses(config: &Config) -> Result<Vec<Wanted>, BindError> {
    resolve_all(&config.names.bind, &ports(config)?)
}

fn ports(config: &Config) -> Result<[u16; 2], BindError> {
    if config.port != 0 && config.port == config.tls_port {
        return Err(BindError::SamePort);
    }
    Ok([config.port, config.tls_port])
}

fn http_port(settings: &ConfigValues) -> Result<u16, BindError> {
    let port: u16 = settings.number(ConfigKey::HttpPort);
    if port != 0 && [ConfigKey::Port, ConfigKey::TlsPort].map(|key| settings.number(key)).contains(&port) {
        return Err(BindError::Http("http-port is the same as port or tls-port".into()));
    }
    Ok(port)
}

/// Binds `http-port` on the addresses of `http-bind`.
pub fn bind_http(settings: &ConfigValues) -> Result<Vec<Listener>, BindError> {
    let (port, names) = (http_port(settings)?, settings.words(ConfigKey::HttpBind));
    let listeners = inherit_or_bind(&names, &[port], settings.number(ConfigKey::TcpBacklog));
    let listeners = listeners.map_err(BindError::about_http)?;
    if port != 0 && listeners.is_empty() {
        return Err(BindError::Http("no address is available".into()));
    }
    Ok(listeners)
}

/// Each of `names` with each of `ports` except 0.
fn resolve_all(names: &[String], ports: &[u16]) -> Result<Vec<Wanted>, BindError> {
    let mut addresses = Vec::new();
    let ports = ports.iter().copied().filter(|&port| port != 0);
    for (name, port) in ports.flat_map(|port| names.iter().map(move |name| (name, port))) {
        let (is_optional, host) = name.strip_prefix('-').map_or((false, name.as_str()), |host| (true, host));
        match resolve(host, port) {
            Ok(address) => addresses.push(Wanted { address, is_optional }),
            Err(_) if is_optional => {}
            Err(error) => return Err(BindError::Tcp { address: format!("{host}:{port}"), error }),
        }
    }
    Ok(addresses)
}

fn resolve(host: &str, port: u16) -> io::Result<SocketAddr> {
    let host = match host {
        "*" => "0.0.0.0",
        "::*" => "::",
        other => other,
    };
    match host.parse::<std::net::IpAddr>() {
        Ok(ip) => Ok(SocketAddr::new(ip, port)),
        // Redis binds a name such as `localhost` by IPv4.
        Err(_) => (host, port)
            .to_socket_addrs()?
            .min_by_key(SocketAddr::is_ipv6)
            .ok_or(io::ErrorKind::AddrNotAvailable.into()),
    }
}
