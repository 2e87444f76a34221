//! Outgoing connections to a host that is given by name or address.

use super::{NetStream, connect_tcp};
use std::io;
use std::net::SocketAddr;

/// Connects to the first address of `host` that accepts.
pub async fn connect_host(host: &str, port: u16) -> io::Result<NetStream> {
    let mut failure = io::Error::new(io::ErrorKind::NotFound, "the host has no address");
    for address in resolve(host, port).await? {
        match connect_tcp(address).await {
            Ok(stream) => return Ok(stream),
            Err(error) => failure = error,
        }
    }
    Err(failure)
}

/// A name is looked up on another thread.
#[cfg(not(madsim))]
async fn resolve(host: &str, port: u16) -> io::Result<Vec<SocketAddr>> {
    Ok(tokio::net::lookup_host((host, port)).await?.collect())
}

/// Simulated machines have no names.
#[cfg(madsim)]
async fn resolve(host: &str, port: u16) -> io::Result<Vec<SocketAddr>> {
    Ok(host.parse().map(|address| SocketAddr::new(address, port)).into_iter().collect())
}
