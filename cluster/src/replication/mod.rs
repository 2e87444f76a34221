//! The replication protocol of Redis and Valkey, as state machines without I/O.
//!
//! | file | side | subject |
//! | --- | --- | --- |
//! | `backlog` | both | the recent bytes of the change stream |
//! | `insertions`, `increment_index` | primary | what it takes to read older bytes from the append-only file |
//! | `profile` | primary | what a replica announces with REPLCONF |
//! | `report` | both | acknowledgements |
//! | `handshake` | replica | the requests from PING to PSYNC |
//! | `payload` | replica | the framing of a snapshot |
//! | `splitter` | replica | whole commands and transactions of the stream |
//! | `undo` | member | the keys to fetch for writes that the group has not kept |

mod backlog;
mod handshake;
mod increment_index;
mod insertions;
mod payload;
mod profile;
mod report;
mod splitter;
mod undo;

pub use backlog::Backlog;
pub use handshake::{Greeting, HandshakeStep, ReplicaHandshake};
pub use increment_index::{IncrementIndex, IncrementPlace};
pub use insertions::StreamInsertions;
pub use payload::{EOF_MARK_BYTES, PayloadFrame};
pub use profile::{FieldExpirySupport, MemberClaim, ReplicaProfile, SnapshotFilter};
pub use report::ReplicaReport;
pub use splitter::{BatchOutline, CommandSplitter, StreamCommands};
pub use undo::{KeyNames, UndoObstacle, UndoPlan};

/// The longest reply line that a peer may send.
const LINE_BYTES_MAX: usize = 4096;

/// Why a peer's bytes end the link.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum PeerError {
    /// The peer answered a request with an error, or with something unexpected.
    #[error("the reply to {request} was `{reply}`")]
    Refused {
        /// The command.
        request: &'static str,
        /// The reply's line.
        reply: String,
    },
    /// A replica sent an ordinary command, whose reply would corrupt the stream.
    #[error("it sent the command '{0}' on its link")]
    Command(String),
    /// The bytes do not follow the protocol.
    #[error("protocol error: {0}")]
    Malformed(&'static str),
}

impl PeerError {
    /// `line` is the peer's reply to `request`.
    #[must_use]
    pub fn refused(request: &'static str, line: &[u8]) -> Self {
        Self::Refused { request, reply: String::from_utf8_lossy(line).replace(char::is_control, " ") }
    }
}

/// Removes the first line from `input` and returns it without its end. A keep-alive newline gives an empty line.
pub fn take_line(input: &mut Vec<u8>) -> Result<Option<Vec<u8>>, PeerError> {
    match input.iter().take(LINE_BYTES_MAX).position(|&byte| byte == b'\n') {
        Some(end) => {
            let line = input[..end].strip_suffix(b"\r").unwrap_or(&input[..end]).to_vec();
            input.drain(..=end);
            Ok(Some(line))
        }
        None if input.len() >= LINE_BYTES_MAX => Err(PeerError::Malformed("a reply line is too long")),
        None => Ok(None),
    }
}

fn parse_count(digits: &[u8]) -> Option<u64> {
    simurgh_protocol::number::parse_i64(digits).and_then(|number| u64::try_from(number).ok())
}
