//! What a replica announces with REPLCONF before it asks for the stream.

use crate::group::{GroupId, NodeId};
use simurgh_protocol::CommandError;
use simurgh_protocol::number::parse_i64;

const ADDRESS_BYTES_MAX: usize = 255;
const TOO_OLD: CommandError = CommandError::Text(
    "ERR the replica runs a release of Simurgh before 0.5.0. Restart it with 0.5.0 or with the primary's release",
);

/// What a snapshot contains (`rdb-filter-only`).
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum SnapshotFilter {
    /// Keys and functions.
    #[default]
    Everything,
    /// For `redis-cli --functions-rdb`.
    Functions,
    /// For `redis-cli --replica`.
    Nothing,
}

/// The form in which a replica reads hashes with expiring fields. Redis and Valkey refuse each other's.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum FieldExpirySupport {
    /// RDB version 12.
    Redis,
    /// Valkey's RDB version 80.
    Valkey,
    /// Neither is known to work.
    Unknown,
}

/// A node of a group, and the epoch that it follows. Its link belongs to that epoch until it ends.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct MemberClaim {
    /// The group.
    pub group: GroupId,
    /// The epoch.
    pub epoch: u64,
    /// The node.
    pub node: NodeId,
}

impl MemberClaim {
    fn parse(text: &[u8]) -> Option<Self> {
        let numbers = std::str::from_utf8(text).ok()?.splitn(4, ':').map(|number| number.parse().ok());
        let [group, epoch, node] = numbers.collect::<Option<Vec<u64>>>()?.try_into().ok()?;
        Some(Self { group: GroupId(group), epoch, node: NodeId(node) })
    }
}

impl std::fmt::Display for MemberClaim {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(formatter, "{}:{}:{}", self.group.0, self.epoch, self.node.0)
    }
}

/// The announcements of one connection.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ReplicaProfile {
    /// The port that the replica listens on.
    pub port: u16,
    /// The address that it is reached at, if that is not the connection's.
    pub address: Option<String>,
    /// It reads a snapshot of unknown length.
    pub reads_eof: bool,
    /// It accepts a new id in `+CONTINUE`.
    pub reads_new_id: bool,
    /// It wants no stream after the snapshot.
    pub snapshot_only: bool,
    /// What it wants in the snapshot.
    pub filter: SnapshotFilter,
    /// It is a node of this node's group.
    pub member: Option<MemberClaim>,
    reads_version_12: bool,
    is_redis_8: bool,
    is_simurgh: bool,
    reads_marks: bool,
    valkey_major: Option<u8>,
}

impl ReplicaProfile {
    /// Takes one option of REPLCONF.
    pub fn announce(&mut self, option: &[u8], value: &[u8]) -> Result<(), CommandError> {
        let number = || parse_i64(value).ok_or(CommandError::NotAnInteger);
        match option.to_ascii_lowercase().as_slice() {
            b"listening-port" => self.port = u16::try_from(number()?).map_err(|_| CommandError::NotAnInteger)?,
            b"ip-address" => self.address = Some(parse_address(value)?),
            b"capa" => match value.to_ascii_lowercase().as_slice() {
                b"eof" => self.reads_eof = true,
                b"psync2" => self.reads_new_id = true,
                // Redis announces no version, but only Redis 8 has this capability.
                b"rdb-channel-repl" => {
                    self.reads_version_12 = true;
                    self.is_redis_8 = true;
                }
                b"simurgh" => (self.reads_version_12, self.is_simurgh) = (true, true),
                b"simurgh-marks" => self.reads_marks = true,
                _ => {}
            },
            b"rdb-only" => match number()? {
                flag @ (0 | 1) => self.snapshot_only = flag == 1,
                _ => return Err(CommandError::Text("ERR value is out of range, value must between 0 and 1")),
            },
            b"rdb-filter-only" => self.filter = parse_filter(value)?,
            b"simurgh-member" => self.member = Some(MemberClaim::parse(value).ok_or(CommandError::Syntax)?),
            b"version" => self.valkey_major = Some(parse_major(value)?),
            _ => return Err(CommandError::repeats("ERR Unrecognized REPLCONF option: ", option, "")),
        }
        Ok(())
    }

    /// Whether it gets the stream after a snapshot at offset 0. After the EOF form the stream waits for an acknowledgement,
    /// and RedisShake never acknowledges 0.
    #[must_use]
    pub fn starts_at_zero(&self) -> bool {
        !self.reads_eof || self.is_simurgh
    }

    /// Whether it is another server, which knows renamed commands by their new names only. Plain tools lack `psync2`.
    #[must_use]
    pub fn needs_new_names(&self) -> bool {
        self.reads_new_id && !self.is_simurgh
    }

    /// Whether it may read version 12 without having said so, as Redis 7.4 and Redis 8 with `repl-rdb-channel no` do.
    #[must_use]
    pub fn may_read_version_12(&self) -> bool {
        self.field_expiry() == FieldExpirySupport::Unknown && self.valkey_major.is_none()
    }

    /// Whether it is Redis or Valkey, and not a tool or one of ours.
    #[must_use]
    pub fn is_foreign_server(&self) -> bool {
        self.reads_new_id && !self.is_simurgh
    }

    /// Whether it has announced a capability of Redis 8. Its minor versions announce the same.
    #[must_use]
    pub fn is_redis_8(&self) -> bool {
        self.is_redis_8
    }

    /// Whether it has announced a version, as only Valkey does.
    #[must_use]
    pub fn is_valkey(&self) -> bool {
        self.valkey_major.is_some()
    }

    /// Whether it accepts the stream's earlier ids at the end of the reply to PSYNC. A tool that takes a snapshot does not.
    #[must_use]
    pub fn reads_ancestry(&self) -> bool {
        self.reads_marks
    }

    /// Refuses a replica of ours from before 0.5.0, which would misread the stream.
    pub fn check_release(&self) -> Result<(), CommandError> {
        if self.is_simurgh && !self.reads_marks && !self.snapshot_only { Err(TOO_OLD) } else { Ok(()) }
    }

    /// It was found to be such a server.
    pub fn confirm_version_12(&mut self) {
        self.reads_version_12 = true;
    }

    /// How to write hashes with expiring fields. Tools such as `redis-cli --rdb` get what SAVE writes.
    #[must_use]
    pub fn field_expiry(&self) -> FieldExpirySupport {
        match self.valkey_major {
            _ if self.reads_version_12 || !self.reads_new_id => FieldExpirySupport::Redis,
            Some(9..) => FieldExpirySupport::Valkey,
            Some(_) | None => FieldExpirySupport::Unknown,
        }
    }
}

/// The address appears in INFO, which Sentinel parses, so it must not contain separators.
fn parse_address(value: &[u8]) -> Result<String, CommandError> {
    let complaint = if value.len() > ADDRESS_BYTES_MAX {
        format!("is too long: {} bytes", value.len())
    } else if value.iter().any(|byte| !byte.is_ascii_graphic() || b",=".contains(byte)) {
        "is not a host name or address".to_owned()
    } else {
        return Ok(String::from_utf8_lossy(value).into_owned());
    };
    Err(CommandError::Owned(format!("ERR REPLCONF ip-address provided by replica instance {complaint}")))
}

fn parse_filter(value: &[u8]) -> Result<SnapshotFilter, CommandError> {
    let mut filter = SnapshotFilter::Nothing;
    for word in value.split(u8::is_ascii_whitespace).filter(|word| !word.is_empty()) {
        if !word.eq_ignore_ascii_case(b"functions") {
            return Err(CommandError::repeats("ERR Unsupported rdb-filter-only option: ", word, ""));
        }
        filter = SnapshotFilter::Functions;
    }
    Ok(filter)
}

fn parse_major(value: &[u8]) -> Result<u8, CommandError> {
    let parts = value.splitn(3, |&byte| byte == b'.').map(|part| u8::try_from(parse_i64(part)?).ok());
    match parts.collect::<Option<Vec<u8>>>().as_deref() {
        Some(&[major, _, _]) => Ok(major),
        _ => Err(CommandError::repeats("ERR Unrecognized version format: ", value, "")),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn announced(text: &str) -> Result<ReplicaProfile, CommandError> {
        let (mut profile, words) = (ReplicaProfile::default(), text.split(' ').collect::<Vec<_>>());
        words.chunks(2).try_for_each(|pair| profile.announce(pair[0].as_bytes(), pair[1].as_bytes()))?;
        Ok(profile)
    }

    #[test]
    fn each_peer_gets_the_form_of_field_expiry_that_it_reads() {
        for (text, support) in [
            ("capa eof capa psync2", FieldExpirySupport::Unknown),
            ("capa psync2 version 8.1.0", FieldExpirySupport::Unknown),
            ("capa psync2 version 9.1.2", FieldExpirySupport::Valkey),
            ("capa psync2 capa rdb-channel-repl", FieldExpirySupport::Redis),
            ("capa psync2 capa simurgh version 9.0.0", FieldExpirySupport::Redis),
            ("capa eof rdb-only 1", FieldExpirySupport::Redis),
        ] {
            assert_eq!(announced(text).unwrap().field_expiry(), support, "{text}");
        }
    }

    #[test]
    fn bad_values_are_refused() {
        for text in ["ip-address a\r\nrole:x", "listening-port 65536", "version 9", "rdb-filter-only keys", "x y"] {
            assert!(announced(text).is_err(), "{text}");
        }
    }
}
