//! Outgoing connections to a host that is given by name or address.

use super::{AddressBook, NetStream, connect_tcp};
use std::io;
use std::net::{IpAddr, SocketAddr};

/// Connects to the first address of `host` that accepts, from the local address `source` if there is one.
pub async fn connect_host(host: &str, port: u16, source: Option<&str>) -> io::Result<NetStream> {
    connect_by(None, host, port, source).await
}

/// The same, with the addresses of a `book` if there is one.
pub async fn connect_by(
    book: Option<&AddressBook>,
    host: &str,
    port: u16,
    source: Option<&str>,
) -> io::Result<NetStream> {
    let mut failure = io::Error::new(io::ErrorKind::NotFound, "the host has no address");
    let addresses = match book.filter(|_| host.parse::<IpAddr>().is_err()) {
        Some(book) => book.look_up(host).await?,
        None => resolve(host, port).await?,
    };
    for mut address in addresses {
        address.set_port(port);
        let connected = match source {
            Some(source) => connect_from(source, address).await,
            None => connect_tcp(address).await,
        };
        match connected {
            Ok(stream) => return Ok(stream),
            Err(error) => failure = error,
        }
    }
    Err(failure)
}

#[cfg(not(madsim))]
async fn connect_from(source: &str, address: SocketAddr) -> io::Result<NetStream> {
    use tokio::net::TcpSocket;
    let socket = if address.is_ipv4() { TcpSocket::new_v4() } else { TcpSocket::new_v6() }?;
    let bound = resolve(source, 0).await.and_then(|found| {
        let local = found.into_iter().find(|local| local.is_ipv4() == address.is_ipv4());
        socket.bind(local.ok_or(io::ErrorKind::AddrNotAvailable)?)
    });
    bound.map_err(|error| io::Error::other(format!("bind-source-addr {source} cannot be used: {error}")))?;
    NetStream::connected(socket.connect(address).await?)
}

/// A simulated machine has one address.
#[cfg(madsim)]
async fn connect_from(_source: &str, address: SocketAddr) -> io::Result<NetStream> {
    connect_tcp(address).await
}

/// A name is looked up on another thread.
#[cfg(not(madsim))]
pub(super) async fn resolve(host: &str, port: u16) -> io::Result<Vec<SocketAddr>> {
    Ok(tokio::net::lookup_host((host, port)).await?.collect())
}

#[cfg(madsim)]
pub(super) async fn resolve(host: &str, port: u16) -> io::Result<Vec<SocketAddr>> {
    Ok(super::names::look_up(host).await?.map(|address| SocketAddr::new(address, port)).into_iter().collect())
}
