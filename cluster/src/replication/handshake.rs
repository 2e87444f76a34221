//! A replica's side of the handshake: PING, AUTH, REPLCONF and PSYNC, each answered by one line.
//!
//! A primary that refuses PSYNC is asked for SYNC, whose answer is the snapshot itself.

use super::{MemberClaim, PeerError, parse_count};
use simurgh_protocol::acl::MEMBER_LOGIN;
use simurgh_protocol::secret::Secret;
use std::collections::VecDeque;

/// Offsets above this are refused, so that counting on from one cannot overflow.
const OFFSET_MAX: u64 = 1 << 62;
/// Replies to PING that show a live server. The errors mean that AUTH must follow.
const ALIVE: [&[u8]; 4] = [b"+", b"-NOAUTH", b"-NOPERM", b"-ERR operation not permitted"];

/// Replies to PSYNC after which SYNC may still work. Others, such as LOADING, pass by themselves.
const WITHOUT_PSYNC: [&[u8]; 2] = [b"-ERR", b"-NOPERM"];

/// What a replica tells its primary.
#[derive(Clone, Copy, Default)]
pub struct Greeting<'a> {
    /// A member's ticket. It comes first, because a primary at `maxclients` reads nothing else.
    pub ticket: Option<&'a str>,
    /// `masteruser`.
    pub user: Option<&'a [u8]>,
    /// `masterauth`.
    pub password: Option<&'a [u8]>,
    /// The port to announce.
    pub port: u16,
    /// `replica-announce-ip`.
    pub address: Option<&'a [u8]>,
    /// The id of the stream that the replica has followed, and how many of its bytes it has applied.
    pub history: Option<(&'a str, u64)>,
    /// The peer is still a replica, and is asked to take over.
    pub is_failover: bool,
    /// The replica is a member of the peer's group.
    pub member: Option<MemberClaim>,
}

/// What a reply leads to.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum HandshakeStep {
    /// Send the next request.
    Next,
    /// A snapshot follows.
    FullSync {
        /// The stream's id.
        id: String,
        /// The bytes of the stream that the snapshot contains.
        offset: u64,
    },
    /// The missing bytes follow, under this id if there is one.
    Continue(Option<String>),
    /// Send the request for SYNC. A snapshot follows, without an id or an offset.
    LegacySync,
}

/// The requests that are not answered yet.
pub struct ReplicaHandshake {
    requests: VecDeque<(&'static str, Secret)>,
    may_continue: bool,
    is_failover: bool,
    ancestry: String,
}

impl ReplicaHandshake {
    /// A handshake before its first request.
    #[must_use]
    pub fn new(greeting: &Greeting<'_>) -> Self {
        let mut handshake = Self {
            requests: VecDeque::new(),
            may_continue: greeting.history.is_some(),
            is_failover: greeting.is_failover,
            ancestry: String::new(),
        };
        match greeting.ticket {
            Some(ticket) => handshake.add("AUTH", &[MEMBER_LOGIN, ticket.as_bytes()]),
            None => handshake.add("PING", &[]),
        }
        match (greeting.user, greeting.password) {
            (Some(user), Some(password)) => handshake.add("AUTH", &[user, password]),
            (None, Some(password)) => handshake.add("AUTH", &[password]),
            (_, None) => {}
        }
        handshake.add("REPLCONF", &[b"listening-port", greeting.port.to_string().as_bytes()]);
        if let Some(address) = greeting.address {
            handshake.add("REPLCONF", &[b"ip-address", address]);
        }
        // A primary of 0.5.0 takes a replica without `simurgh-ancestry`, `simurgh-terms` or `simurgh-marks` for an older one.
        // Before a login, a request of more than ten words ends the connection, and would hide the reply NOAUTH.
        let capabilities = ["eof", "psync2", "simurgh", "simurgh-ancestry"];
        handshake.add("REPLCONF", capabilities.map(|name| [b"capa", name.as_bytes()]).as_flattened());
        if let Some(member) = greeting.member {
            handshake.add("REPLCONF", &[b"simurgh-member", member.to_string().as_bytes(), b"capa", b"simurgh-terms"]);
        }
        // Valkey sends hashes with expiring fields only to replicas of this version or later.
        handshake.add("REPLCONF", &[b"version", b"9.0.0", b"capa", b"simurgh-marks"]);
        handshake.add_psync(greeting.history);
        handshake
    }

    /// Makes PSYNC ask for the stream behind another place than the greeting's.
    pub fn continue_from(&mut self, id: &str, offset: u64) {
        self.requests.pop_back();
        self.add_psync(Some((id, offset)));
    }

    fn add_psync(&mut self, history: Option<(&str, u64)>) {
        let (id, next) = history.map_or(("?", "-1".into()), |(id, offset)| (id, (offset + 1).to_string()));
        let words = [id.as_bytes(), next.as_bytes(), b"FAILOVER"];
        self.add("PSYNC", &words[..2 + usize::from(self.is_failover)]);
    }

    fn add(&mut self, name: &'static str, words: &[&[u8]]) {
        self.requests.push_back((name, Secret::command(&[&[name.as_bytes()], words].concat())));
    }

    /// The request to send now.
    #[must_use]
    pub fn request(&self) -> &[u8] {
        self.requests.front().map_or(&[], |(_, request)| request)
    }

    /// Whether that request is PSYNC.
    #[must_use]
    pub fn is_at_psync(&self) -> bool {
        self.requests.len() == 1
    }

    /// The stream's earlier ids as words `id:offset`, if the reply to PSYNC had any.
    #[must_use]
    pub fn ancestry(&self) -> &str {
        &self.ancestry
    }

    /// Takes the reply to that request.
    pub fn reply(&mut self, line: &[u8]) -> Result<HandshakeStep, PeerError> {
        let (name, _) = self.requests.pop_front().ok_or(PeerError::Malformed("a reply without a request"))?;
        let step = match name {
            "PING" => ALIVE.iter().any(|start| line.starts_with(start)).then_some(HandshakeStep::Next),
            "AUTH" => line.starts_with(b"+").then_some(HandshakeStep::Next),
            "PSYNC" if !self.is_failover && WITHOUT_PSYNC.iter().any(|start| line.starts_with(start)) => {
                self.add("SYNC", &[]);
                Some(HandshakeStep::LegacySync)
            }
            "PSYNC" => self.parse_psync_reply(line),
            // Older primaries do not know every option.
            _ => Some(HandshakeStep::Next),
        };
        step.ok_or_else(|| PeerError::refused(name, line))
    }

    fn parse_psync_reply(&mut self, line: &[u8]) -> Option<HandshakeStep> {
        let (ancestors, words): (Vec<_>, Vec<_>) =
            std::str::from_utf8(line).ok()?.split_ascii_whitespace().partition(|word| word.contains(':'));
        self.ancestry = ancestors.join(" ");
        match words[..] {
            ["+FULLRESYNC", id, offset] => {
                let offset = parse_count(offset.as_bytes()).filter(|&offset| offset <= OFFSET_MAX)?;
                Some(HandshakeStep::FullSync { id: id.to_ascii_lowercase(), offset })
            }
            ["+CONTINUE"] if self.may_continue => Some(HandshakeStep::Continue(None)),
            ["+CONTINUE", id] if self.may_continue => Some(HandshakeStep::Continue(Some(id.to_ascii_lowercase()))),
            _ => None,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn at_psync(history: Option<(&str, u64)>) -> ReplicaHandshake {
        let mut handshake = ReplicaHandshake::new(&Greeting { password: Some(b"p"), history, ..Greeting::default() });
        for reply in ["-NOAUTH", "+OK", "+OK", "+OK", "-ERR Unrecognized REPLCONF option: version"] {
            assert_eq!(handshake.reply(reply.as_bytes()), Ok(HandshakeStep::Next));
        }
        handshake
    }

    #[test]
    fn psync_asks_for_the_first_missing_byte() {
        let mut handshake = at_psync(Some(("ab", 774)));
        assert_eq!(handshake.request(), b"*3\r\n$5\r\nPSYNC\r\n$2\r\nab\r\n$3\r\n775\r\n");
        assert_eq!(handshake.reply(b"+CONTINUE CD"), Ok(HandshakeStep::Continue(Some("cd".into()))));
    }

    #[test]
    fn a_replica_without_history_accepts_only_a_full_sync() {
        for reply in ["+CONTINUE", "-LOADING", "+FULLRESYNC ab -1", "+FULLRESYNC ab 9223372036854775807"] {
            assert!(at_psync(None).reply(reply.as_bytes()).is_err(), "{reply}");
        }
        assert_eq!(
            at_psync(None).reply(b"+FULLRESYNC ab 9"),
            Ok(HandshakeStep::FullSync { id: "ab".into(), offset: 9 })
        );
    }
}
