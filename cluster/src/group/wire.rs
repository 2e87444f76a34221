//! The bytes on the group's port.
//!
//! ```text
//! acceptor ── greeting: magic, version, challenge ──> dialer
//! acceptor <── greeting and proof ─────────────────── dialer
//! acceptor ── proof, run ───────────────────────────> dialer
//! acceptor <── frames: length, CRC-32C, bincode ───── dialer
//! acceptor ── one byte for each read ───────────────> dialer
//! ```
//!
//! A connection for Pub/Sub carries frames whose length has the highest bit set (`relay.rs`).
//!
//! A proof is an HMAC of both challenges under `group-secret`, so the secret itself never travels.

use super::message::Envelope;
use bytes::{Buf, BufMut, Bytes, BytesMut};
use hmac::{Hmac, KeyInit, Mac};
use serde::Serialize;
use serde::de::DeserializeOwned;
use sha2::Sha256;

/// The version of the messages. Nodes of different versions refuse each other.
pub const VERSION: u8 = 3;
/// The longest message.
pub const MESSAGE_BYTES_MAX: usize = 8 << 20;
/// The length of a greeting.
pub const GREETING_BYTES: usize = MAGIC.len() + 1 + CHALLENGE_BYTES;
/// The length of a proof.
pub const PROOF_BYTES: usize = 32;

const MAGIC: &[u8] = b"SIMURGH";
const CHALLENGE_BYTES: usize = 24;
pub(super) const HEADER_BYTES: usize = 8;
/// The most memory that decoding one value may claim.
const DECODED_BYTES_MAX: usize = 128 << 20;

/// Why a peer's bytes end its connection.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[expect(missing_docs, reason = "each variant is its text")]
pub enum WireError {
    #[error(
        "it does not speak the protocol of groups. Check the port, and that tls-replication is the same on all nodes"
    )]
    Stranger,
    #[error("it speaks version {0} of the protocol of groups, and this node version {VERSION}")]
    Version(u8),
    #[error("its group-secret differs")]
    Secret,
    #[error("it announced a message of {0} bytes, and the limit is {MESSAGE_BYTES_MAX}")]
    TooLong(usize),
    #[error("a message has a wrong checksum")]
    Checksum,
    #[error("a message is malformed")]
    Malformed,
}

pub(super) fn to_bytes(value: &impl Serialize) -> Vec<u8> {
    bincode::serde::encode_to_vec(value, bincode::config::standard()).expect("our types can be encoded")
}

/// `None` unless the bytes are exactly one value.
pub(super) fn from_bytes<T: DeserializeOwned>(bytes: &[u8]) -> Option<T> {
    let config = bincode::config::standard().with_limit::<DECODED_BYTES_MAX>();
    let (value, length) = bincode::serde::decode_from_slice(bytes, config).ok()?;
    (length == bytes.len()).then_some(value)
}

pub(super) fn checksum(bytes: &[u8]) -> u32 {
    crc_fast::checksum(crc_fast::CrcAlgorithm::Crc32Iscsi, bytes) as u32
}

/// The frame of a message.
#[must_use]
pub fn encode(envelope: &Envelope) -> Bytes {
    let body = to_bytes(envelope);
    let mut frame = BytesMut::with_capacity(HEADER_BYTES + body.len());
    frame.put_u32_le(body.len() as u32);
    frame.put_u32_le(checksum(&body));
    frame.put_slice(&body);
    frame.freeze()
}

/// Removes the first frame from `input` if it is whole, and returns its message.
pub fn decode(input: &mut BytesMut) -> Result<Option<Envelope>, WireError> {
    let Some(mut header) = input.get(..HEADER_BYTES) else { return Ok(None) };
    let (length, sum) = (header.get_u32_le() as usize, header.get_u32_le());
    if length > MESSAGE_BYTES_MAX {
        return Err(WireError::TooLong(length));
    }
    if input.len() < HEADER_BYTES + length {
        return Ok(None);
    }
    let body = input.split_to(HEADER_BYTES + length).freeze().slice(HEADER_BYTES..);
    if checksum(&body) != sum {
        return Err(WireError::Checksum);
    }
    decode_body(&body).map(Some)
}

/// The message in a frame whose checksum is right.
pub fn decode_body(body: &[u8]) -> Result<Envelope, WireError> {
    from_bytes(body).filter(Envelope::is_valid).ok_or(WireError::Malformed)
}

/// The two ends of a connection. Each proves the secret under its own label, so a proof cannot be sent back.
#[derive(Clone, Copy, Debug)]
pub enum Side {
    /// It has opened the connection.
    Dialer,
    /// It listens.
    Acceptor,
}

/// The first bytes of each side.
#[derive(Clone, Copy, Debug)]
pub struct Greeting([u8; GREETING_BYTES]);

impl Greeting {
    /// A greeting with a random challenge.
    #[must_use]
    pub fn new(challenge: [u8; CHALLENGE_BYTES]) -> Self {
        Self([MAGIC, &[VERSION], &challenge].concat().try_into().expect("the parts add up"))
    }

    /// Checks a peer's greeting.
    pub fn parse(bytes: [u8; GREETING_BYTES]) -> Result<Self, WireError> {
        match bytes.strip_prefix(MAGIC) {
            Some([VERSION, ..]) => Ok(Self(bytes)),
            Some([version, ..]) => Err(WireError::Version(*version)),
            _ => Err(WireError::Stranger),
        }
    }

    /// What is sent.
    #[must_use]
    pub fn bytes(&self) -> &[u8] {
        &self.0
    }
}

/// What both sides know once they have greeted each other.
#[derive(Clone, Copy)]
pub struct Handshake<'a> {
    /// `group-secret`, which may be empty.
    pub secret: &'a [u8],
    /// The dialer's greeting.
    pub dialer: Greeting,
    /// The acceptor's greeting.
    pub acceptor: Greeting,
}

impl Handshake<'_> {
    fn mac(&self, side: Side) -> Hmac<Sha256> {
        let mac = Hmac::<Sha256>::new_from_slice(self.secret).expect("HMAC takes a key of any length");
        mac.chain_update([side as u8]).chain_update(self.dialer.0).chain_update(self.acceptor.0)
    }

    /// The proof that `side` sends.
    #[must_use]
    pub fn proof(&self, side: Side) -> [u8; PROOF_BYTES] {
        self.mac(side).finalize().into_bytes().into()
    }

    /// Checks the proof of `side`, in constant time.
    pub fn check(&self, side: Side, proof: &[u8; PROOF_BYTES]) -> Result<(), WireError> {
        self.mac(side).verify_slice(proof).map_err(|_| WireError::Secret)
    }
}

#[cfg(test)]
mod tests {
    use super::super::message::Message;
    use super::super::names::NodeId;
    use super::*;

    fn envelope() -> Envelope {
        Envelope { from: NodeId(1), run: 2, cluster: None, message: Message::HandOver { epoch: 3, to: NodeId(4) } }
    }

    #[test]
    fn a_frame_is_read_once_it_is_whole() {
        let frame = encode(&envelope());
        let mut input = BytesMut::from(&frame[..frame.len() - 1]);
        assert_eq!(decode(&mut input), Ok(None));
        input.put_u8(frame[frame.len() - 1]);
        assert_eq!(decode(&mut input), Ok(Some(envelope())));
        assert!(input.is_empty());
    }

    #[test]
    fn damage_and_excess_are_refused() {
        let mut input = BytesMut::from(&encode(&envelope())[..]);
        input[HEADER_BYTES] ^= 1;
        assert_eq!(decode(&mut input), Err(WireError::Checksum));
        assert_eq!(decode(&mut BytesMut::from(&[0xff; HEADER_BYTES][..])), Err(WireError::TooLong(u32::MAX as usize)));
        assert_eq!(decode_body(&to_bytes(&Envelope { from: NodeId(0), ..envelope() })), Err(WireError::Malformed));
    }

    #[test]
    fn a_proof_holds_for_one_secret_and_one_side() {
        let ours = Handshake { secret: b"a", dialer: Greeting::new([1; 24]), acceptor: Greeting::new([2; 24]) };
        let proof = ours.proof(Side::Dialer);
        assert_eq!(ours.check(Side::Dialer, &proof), Ok(()));
        assert_eq!(ours.check(Side::Acceptor, &proof), Err(WireError::Secret));
        assert_eq!(Handshake { secret: b"b", ..ours }.check(Side::Dialer, &proof), Err(WireError::Secret));
    }
}
