//! The errors by which a node sends a command elsewhere. The node has not run such a command.

use simurgh_protocol::config::HostPort;
use simurgh_protocol::resp::decode::Value;

#[derive(Debug, PartialEq, Eq)]
pub enum Redirect {
    /// MOVED, or ASK while the slot moves. An empty host means the host of the node that has answered.
    Slot { slot: u16, address: HostPort, is_ask: bool },
    /// The node is no primary.
    Primary,
}

impl Redirect {
    pub fn of(reply: &Value) -> Option<Self> {
        let Value::Error(text) = reply else { return None };
        let words: Vec<&str> = std::str::from_utf8(text).ok()?.split(' ').collect();
        match words.as_slice() {
            [code @ ("MOVED" | "ASK"), slot, address] => {
                Some(Self::Slot { slot: slot.parse().ok()?, address: parse_address(address)?, is_ask: *code == "ASK" })
            }
            ["REDIRECT" | "READONLY" | "MASTERDOWN", ..] => Some(Self::Primary),
            _ => None,
        }
    }
}

fn parse_address(text: &str) -> Option<HostPort> {
    let (host, port) = text.rsplit_once(':')?;
    Some(HostPort { host: host.trim_matches(['[', ']']).to_owned(), port: port.parse().ok()? })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_redirects_are_followed() {
        let of = |text: &str| Redirect::of(&Value::Error(text.into()));
        let address = HostPort { host: "::1".into(), port: 7001 };
        assert_eq!(of("ASK 5 ::1:7001"), Some(Redirect::Slot { slot: 5, address, is_ask: true }));
        assert_eq!(of("READONLY You can't write against a read only replica."), Some(Redirect::Primary));
        assert_eq!(of("MOVED 5 nowhere"), None);
        assert_eq!(of("ERR MOVED 5 a:1"), None);
    }
}
