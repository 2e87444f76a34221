//! What a coordinator and a group's primary send each other, as one argument and one reply in bincode.
//!
//! Nothing of this is stored. Nodes with different values of [`VERSION`] refuse each other's queries.

use super::choice::Choice;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use simurgh_protocol::{Args, CommandError, SlotSet};

/// Must grow whenever one of these types changes, or one of the search crate's that they contain. A new last variant keeps it, if
/// it is sent only once the group's version says that all nodes know it.
const VERSION: u8 = 3;
/// The most bytes of a message, and of what it unpacks to.
pub(crate) const BYTES_MAX: usize = 1 << 30;

/// Slots, by the first of each range and the one behind its last.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(try_from = "Vec<u16>", into = "Vec<u16>")]
pub(crate) struct Slots(pub SlotSet);

impl TryFrom<Vec<u16>> for Slots {
    type Error = &'static str;

    fn try_from(bounds: Vec<u16>) -> Result<Self, Self::Error> {
        bounds.try_into().map(Self)
    }
}

impl From<Slots> for Vec<u16> {
    fn from(Slots(slots): Slots) -> Self {
        slots.ranges().flat_map(|(first, last)| [first.index() as u16, last.index() as u16 + 1]).collect()
    }
}

/// Why a group is asked for slots.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum Side {
    /// It has all their keys.
    Owner,
    /// Their keys leave it one by one.
    Source,
    /// Their keys arrive there one by one.
    Target,
}

/// The slots that a group is asked for.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct Share {
    pub slots: Slots,
    pub side: Side,
}

/// A question to one group.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct Question<Task> {
    pub share: Share,
    /// The fingerprint of what the request reads of the coordinator's catalog.
    pub catalog: u64,
    pub choice: Choice,
    pub task: Task,
}

/// A group's reply.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) enum Response<Body> {
    /// The answer for those of the slots that the group serves, which may be none.
    Served(Slots, Option<Body>),
    /// The group has another catalog.
    OtherCatalog,
    /// The request fails, with this error for the client.
    Failed(String),
    /// The answer needs more memory than the coordinator has offered.
    TooLarge,
}

pub(crate) fn encode(message: &impl Serialize) -> Vec<u8> {
    bincode::serde::encode_to_vec((VERSION, message), bincode::config::standard())
        .expect("these types have an encoding")
}

pub(crate) fn decode<T: DeserializeOwned>(bytes: &[u8]) -> Result<T, &'static str> {
    let bytes = bytes.strip_prefix(&[VERSION]).ok_or("the other node runs another release. Finish the upgrade")?;
    let decoded = bincode::serde::decode_from_slice(bytes, bincode::config::standard().with_limit::<BYTES_MAX>());
    match decoded {
        Ok((message, length)) if length == bytes.len() => Ok(message),
        _ => Err("the message is damaged"),
    }
}

/// Decodes the first argument of a coordinator's command.
pub(crate) fn question_of<T: DeserializeOwned>(args: &Args<'_>) -> Result<T, CommandError> {
    decode(args.at(1)).map_err(|reason| CommandError::Owned(format!("ERR {reason}")))
}
