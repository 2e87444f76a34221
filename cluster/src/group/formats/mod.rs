//! The types that bincode writes: on the group's port, and into `cluster/state`.
//!
//! bincode stores fields and variants by position, so any change of such a type is a new format. Each version therefore has
//! types of its own, and no working type can be encoded. `docs/decisions/0015-versions-of-a-group.md` has the steps to change a
//! message.
//!
//! | file | subject |
//! | --- | --- |
//! | `frozen` | the conversion to the working types and back |
//! | `version3` to `version5` | older state files, which are only read, and the types that have not changed since |
//! | `version6` | the types of 0.5.0, which never change |
//! | `version7` | the types that no release has yet |
//! | `first_state` | version 1 of the file, which is only read |

mod first_state;
mod frozen;
mod version3;
mod version4;
mod version5;
mod version6;
mod version7;

/// The working types, under the names of their frozen forms.
mod working {
    pub(super) use crate::group::condition::{ClusterWeight, Condition, Hindrance, SafetySettings};
    pub(super) use crate::group::consensus::{
        AppliedState, ControlLog, LogEntry, Payload, RaftKind, RaftMessage, VoterChange,
    };
    pub(super) use crate::group::map::{
        Arrival, ClusterMap, Election, GroupRecord, MadeSecret, MapChange, MapEntry, Migration, MigrationState, Reign,
        RequestNumber, RequestOutcome, SharedCatalog,
    };
    pub(super) use crate::group::message::{Applicant, Beacon, Envelope, Expulsion, LinkReport, Message, NodeLoad};
    pub(super) use crate::group::names::{LogEnd, NodeAddress};
    pub(super) use crate::group::node_entry::{Announced, NodeEntry};
    pub(super) use crate::group::peers::Memory;
    pub(super) use crate::group::saved::{EndedGroup, Identity, SavedState};
    pub(super) use simurgh_protocol::config::GroupDurability;

    pub(super) type OpenSlot = crate::ownership::OpenSlot<crate::group::names::GroupId>;
}

use super::versions::ProtocolVersion;
use frozen::{Freeze, Thaw};
use serde::Serialize;
use serde::de::DeserializeOwned;
use version7 as newest;
use working::{AppliedState, Envelope, Payload, SavedState};

/// The most memory that decoding one value may claim.
const DECODED_BYTES_MAX: usize = 128 << 20;

/// How one version writes messages and the state file.
pub(super) struct Format {
    pub version: ProtocolVersion,
    /// The byte of version in `cluster/state`.
    pub state_version: u8,
    pub message: Codec<Envelope>,
    pub state: Codec<SavedState>,
}

/// The versions that this release speaks, oldest first.
pub(super) static FORMATS: &[Format] = &[
    Format {
        version: ProtocolVersion::V6,
        state_version: 5,
        message: Codec::of::<version6::Envelope>(),
        state: Codec::of::<version6::SavedState>(),
    },
    Format {
        version: ProtocolVersion::V7,
        state_version: 6,
        message: Codec::of::<version7::Envelope>(),
        state: Codec::of::<version7::SavedState>(),
    },
];

impl Format {
    pub fn of(version: ProtocolVersion) -> Option<&'static Self> {
        FORMATS.iter().find(|format| format.version == version)
    }
}

type StateReader = fn(&[u8]) -> Option<SavedState>;

/// The reader of a `cluster/state` with this byte of version, if such files are no longer written.
pub(super) fn retired_state_reader(state_version: u8) -> Option<StateReader> {
    match state_version {
        1 => Some(first_state::decode_first_state),
        2 => Some(decode::<version3::SavedState, _>),
        3 => Some(decode::<version4::SavedState, _>),
        4 => Some(decode::<version5::SavedState, _>),
        _ => None,
    }
}

/// The Raft library takes entries and snapshots as bytes. Those bytes never leave the process.
pub(super) const PAYLOAD_IN_MEMORY: Codec<Payload> = Codec::of::<newest::Payload>();
pub(super) const SNAPSHOT_IN_MEMORY: Codec<AppliedState> = Codec::of::<newest::AppliedState>();

/// Encodes a value in the first version from `oldest` on that can express it.
pub(super) fn encode_from<W>(
    oldest: ProtocolVersion,
    codec_of: fn(&Format) -> &Codec<W>,
    value: &W,
) -> (&'static Format, Vec<u8>) {
    let mut formats = FORMATS.iter().filter(|format| format.version >= oldest);
    let encoded = formats.find_map(|format| Some((format, codec_of(format).encode(value)?)));
    encoded.expect("the newest version expresses every value")
}

/// The bytes of the working type `W` in one version.
pub(super) struct Codec<W> {
    encode: fn(&W) -> Option<Vec<u8>>,
    decode: fn(&[u8]) -> Option<W>,
}

impl<W> Codec<W> {
    const fn of<F: Freeze<W> + Thaw<W> + Serialize + DeserializeOwned>() -> Self {
        Self {
            encode: |working| bincode::serde::encode_to_vec(F::freeze(working)?, bincode::config::standard()).ok(),
            decode: decode::<F, W>,
        }
    }

    /// `None` if the value needs a newer version.
    pub fn encode(&self, value: &W) -> Option<Vec<u8>> {
        (self.encode)(value)
    }

    /// `None` unless the bytes are exactly one value.
    pub fn decode(&self, bytes: &[u8]) -> Option<W> {
        (self.decode)(bytes)
    }
}

fn decode<F: Thaw<W> + DeserializeOwned, W>(bytes: &[u8]) -> Option<W> {
    from_bytes::<F>(bytes)?.thaw()
}

fn from_bytes<F: DeserializeOwned>(bytes: &[u8]) -> Option<F> {
    let config = bincode::config::standard().with_limit::<DECODED_BYTES_MAX>();
    let (value, length) = bincode::serde::decode_from_slice(bytes, config).ok()?;
    (length == bytes.len()).then_some(value)
}
