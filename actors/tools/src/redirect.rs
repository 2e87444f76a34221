//! The errors by which a node sends a command elsewhere. The node has not run such a command.

use simurgh_protocol::config::HostPort;

/// MOVED, or ASK while the slot moves.
#[derive(Debug, PartialEq, Eq)]
pub struct SlotRedirect {
    pub slot: u16,
    pub address: HostPort,
    pub needs_asking: bool,
}

impl SlotRedirect {
    /// `own_host` is that of the node that has answered. It stands in for a host that the node does not know.
    pub fn of(error: &[u8], own_host: &str) -> Option<Self> {
        let words: Vec<&str> = std::str::from_utf8(error).ok()?.split(' ').collect();
        let [code @ ("MOVED" | "ASK"), slot, address] = words[..] else { return None };
        let (host, port) = address.rsplit_once(':')?;
        let host = if matches!(host, "" | "?") { own_host } else { host.trim_matches(['[', ']']) };
        let address = HostPort { host: host.to_owned(), port: port.parse().ok()? };
        Some(Self { slot: slot.parse().ok()?, address, needs_asking: code == "ASK" })
    }
}

/// Whether the error says that the command needs a primary, and the node is none.
pub fn needs_primary(error: &[u8]) -> bool {
    matches!(error.split(|&byte| byte == b' ').next(), Some(b"REDIRECT" | b"READONLY" | b"MASTERDOWN"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_redirect_names_a_slot_and_a_node() {
        let of = |text: &str| SlotRedirect::of(text.as_bytes(), "own");
        let address = HostPort { host: "::1".into(), port: 7001 };
        assert_eq!(of("ASK 5 ::1:7001"), Some(SlotRedirect { slot: 5, address, needs_asking: true }));
        assert_eq!(of("MOVED 5 :7001").unwrap().address.to_string(), "own:7001");
        assert_eq!(of("MOVED 5 nowhere"), None);
        assert_eq!(of("ERR MOVED 5 a:1"), None);
    }
}
