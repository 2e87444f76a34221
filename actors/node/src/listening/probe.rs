//! Finds out whether the addresses of a configuration could be bound, without listening on them.

use super::{BindError, Wanted, addresses, http_port, resolve_all};
use simurgh_kernel::net::lacks_protocol;
use simurgh_kernel::probe;
use simurgh_protocol::config::{ConfigKey, ConfigValues};
use std::io;
use std::net::SocketAddr;

/// What stands in the way of listening.
#[derive(Default)]
pub struct AddressFindings {
    /// These stop every start on this machine.
    pub errors: Vec<BindError>,
    /// These may be gone at the start: the running server has the port, or the service has more rights.
    pub doubts: Vec<BindError>,
    /// The addresses that would be bound.
    taken: Vec<SocketAddr>,
}

impl AddressFindings {
    /// With `is_activated`, the service manager has bound the sockets, so only the settings themselves are checked.
    pub fn of(settings: &ConfigValues, is_activated: bool) -> Self {
        let (config, mut found) = (settings.config(), Self::default());
        match addresses(&config) {
            Ok(_) if is_activated => {}
            Ok(wanted) if found.probe(&wanted, |error| error) || config.unix_socket.is_some() => {}
            Ok(_) => found.errors.push(BindError::NoAddress),
            Err(error) => found.errors.push(error),
        }
        let wanted = http_port(settings).and_then(|port| resolve_all(&settings.words(ConfigKey::HttpBind), &[port]));
        match wanted.map_err(BindError::about_http) {
            Ok(_) if is_activated || settings.number::<u16>(ConfigKey::HttpPort) == 0 => {}
            Ok(wanted) if found.probe(&wanted, BindError::about_http) => {}
            Ok(_) => found.errors.push(BindError::Http("no address is available".into())),
            Err(error) => found.errors.push(error),
        }
        found
    }

    /// Returns false if every address would be skipped.
    fn probe(&mut self, wanted: &[Wanted], reword: fn(BindError) -> BindError) -> bool {
        let mut has_address = false;
        for &Wanted { address, is_optional } in wanted {
            let failure = |error| reword(BindError::Tcp { address: address.to_string(), error });
            match probe::tcp_address(address) {
                Ok(()) => {}
                Err(error) if lacks_protocol(&error) => continue,
                Err(error) if is_optional && error.kind() == io::ErrorKind::AddrNotAvailable => continue,
                Err(error) if [io::ErrorKind::AddrInUse, io::ErrorKind::PermissionDenied].contains(&error.kind()) => {
                    self.doubts.push(failure(error));
                }
                Err(error) => self.errors.push(failure(error)),
            }
            if let Some(&other) = self.taken.iter().find(|&&other| overlap(other, address)) {
                self.errors.push(BindError::Overlap { address, other });
            }
            self.taken.push(address);
            has_address = true;
        }
        has_address
    }
}

fn overlap(one: SocketAddr, other: SocketAddr) -> bool {
    let shares_host = one.ip() == other.ip() || one.ip().is_unspecified() || other.ip().is_unspecified();
    one.port() == other.port() && one.is_ipv4() == other.is_ipv4() && shares_host
}
