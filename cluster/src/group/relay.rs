//! The frames that carry Pub/Sub messages to other nodes.
//!
//! ```text
//! length with its highest bit set, CRC-32C, cluster: u64, is sharded: u8, length of the channel: u32, channel, message
//! ```
//!
//! A frame without a body keeps the connection open.

use super::names::GroupId;
use super::wire::{HEADER_BYTES, WireError, checksum};
use bytes::{Buf, BufMut, Bytes, BytesMut};

const RELAY_BIT: u32 = 1 << 31;
/// The longest channel and message together.
pub const RELAYED_BYTES_MAX: usize = 1 << 30;
const FRONT_BYTES: usize = 13;
/// The frame without a body.
pub const KEEP_ALIVE: [u8; HEADER_BYTES] = [0, 0, 0, 0x80, 0, 0, 0, 0];

/// A message on its way to another node's subscribers.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RelayedMessage {
    /// The sender's cluster.
    pub cluster: GroupId,
    /// It comes from SPUBLISH.
    pub is_sharded: bool,
    /// The channel.
    pub channel: Bytes,
    /// The message.
    pub text: Bytes,
}

/// The frame of a message, which is at most [`RELAYED_BYTES_MAX`] long.
#[must_use]
pub fn encode(cluster: GroupId, is_sharded: bool, channel: &[u8], text: &[u8]) -> Bytes {
    let length = FRONT_BYTES + channel.len() + text.len();
    let mut frame = BytesMut::with_capacity(HEADER_BYTES + length);
    frame.put_u32_le(length as u32 | RELAY_BIT);
    frame.put_u32_le(0);
    frame.put_u64_le(cluster.0);
    frame.put_u8(is_sharded.into());
    frame.put_u32_le(channel.len() as u32);
    frame.put_slice(channel);
    frame.put_slice(text);
    let sum = checksum(&frame[HEADER_BYTES..]);
    frame[4..HEADER_BYTES].copy_from_slice(&sum.to_le_bytes());
    frame.freeze()
}

/// Whether the input begins with a frame of this kind.
#[must_use]
pub fn is_next(input: &[u8]) -> bool {
    input.first_chunk().is_some_and(|length| u32::from_le_bytes(*length) & RELAY_BIT != 0)
}

/// Removes the first message from `input` if it is whole, and returns it.
pub fn decode(input: &mut BytesMut) -> Result<Option<RelayedMessage>, WireError> {
    while input.starts_with(&KEEP_ALIVE) {
        input.advance(HEADER_BYTES);
    }
    let Some(mut header) = input.get(..HEADER_BYTES) else { return Ok(None) };
    let (length, sum) = ((header.get_u32_le() ^ RELAY_BIT) as usize, header.get_u32_le());
    if !(FRONT_BYTES..=FRONT_BYTES + RELAYED_BYTES_MAX).contains(&length) {
        return Err(WireError::Malformed);
    }
    if input.len() < HEADER_BYTES + length {
        return Ok(None);
    }
    let mut body = input.split_to(HEADER_BYTES + length).freeze().slice(HEADER_BYTES..);
    if checksum(&body) != sum {
        return Err(WireError::Checksum);
    }
    let (cluster, is_sharded, channel_bytes) =
        (GroupId(body.get_u64_le()), body.get_u8() != 0, body.get_u32_le() as usize);
    if channel_bytes > body.len() {
        return Err(WireError::Malformed);
    }
    Ok(Some(RelayedMessage { cluster, is_sharded, channel: body.split_to(channel_bytes), text: body }))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_message_is_read_once_it_is_whole() {
        let bytes = [&KEEP_ALIVE[..], &encode(GroupId(7), true, b"news", b"text")].concat();
        let mut input = BytesMut::from(&bytes[..bytes.len() - 1]);
        assert!(is_next(&input));
        assert_eq!(decode(&mut input), Ok(None));
        input.put_u8(b't');
        let expected =
            RelayedMessage { cluster: GroupId(7), is_sharded: true, channel: "news".into(), text: "text".into() };
        assert_eq!((decode(&mut input), input.len()), (Ok(Some(expected)), 0));
        assert_eq!(decode(&mut BytesMut::from(&[0xff; HEADER_BYTES][..])), Err(WireError::Malformed));
    }
}
