//! The simulated name server of one world. The name of the machine at 10.0.0.7 is `host-7`.

use super::wires::with;
use crate::time;
use std::io;
use std::net::{IpAddr, Ipv4Addr};
use std::time::Duration;

const PREFIX: &str = "host-";

/// What is wrong with the name server.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum NameFault {
    /// Each answer takes this long.
    Slow(Duration),
    /// Each look-up fails after this long.
    Down(Duration),
    /// The name of the first machine leads to the second, as if that had inherited the first one's former address.
    Stale(IpAddr, IpAddr),
}

/// The name of a machine.
#[must_use]
pub fn name_of(address: IpAddr) -> String {
    let number = match address {
        IpAddr::V4(address) => address.octets()[3],
        IpAddr::V6(_) => 0,
    };
    format!("{PREFIX}{number}")
}

/// The true address of a host that is given by name or address.
#[must_use]
pub fn address_of(host: &str) -> Option<IpAddr> {
    let named = host.strip_prefix(PREFIX).and_then(|number| number.parse().ok());
    named.map(|number| Ipv4Addr::new(10, 0, 0, number).into()).or_else(|| host.parse().ok())
}

/// Gives the name server a fault until `until_ns`, or until the network heals.
pub fn impair(fault: NameFault, until_ns: u64) {
    with(|network| network.name_fault = Some((fault, until_ns)));
}

pub(super) async fn look_up(host: &str) -> io::Result<Option<IpAddr>> {
    let fault = with(|network| network.name_fault).flatten();
    let fault = fault.filter(|(_, until_ns)| host.starts_with(PREFIX) && time::monotonic_ns() < *until_ns);
    match fault.map(|(fault, _)| fault) {
        Some(NameFault::Slow(lasts)) => time::sleep(lasts).await,
        Some(NameFault::Down(lasts)) => {
            time::sleep(lasts).await;
            return Err(io::Error::other("temporary failure in name resolution"));
        }
        Some(NameFault::Stale(moved, heir)) if address_of(host) == Some(moved) => return Ok(Some(heir)),
        Some(NameFault::Stale(..)) | None => {}
    }
    Ok(address_of(host))
}
