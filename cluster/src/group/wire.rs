//! The bytes on the group's port.
//!
//! ```text
//! acceptor ── greeting: magic, versions, challenge ─> dialer
//! acceptor <── greeting and proof ─────────────────── dialer
//! acceptor ── proof, run ───────────────────────────> dialer
//! acceptor <── frames: length, CRC-32C, bincode ───── dialer
//! acceptor ── one byte for each read ───────────────> dialer
//! ```
//!
//! A greeting is `SIMURGH`, the oldest version that the node knows, ` UP TO `, its newest version, and 16 random bytes. A node that
//! would rather speak TLS puts `TLS!` in place of the last four.
//!
//! A frame's body begins with a zero and its version.
//!
//! A connection for Pub/Sub carries frames whose length has the highest bit set (`relay.rs`).
//!
//! A proof is an HMAC of both greetings under a secret or a password, so that never travels, and the versions cannot be forged.

use super::formats::{Format, encode_from};
use super::message::Envelope;
use super::versions::{ProtocolVersion, VersionRange};
use bytes::{Buf, BufMut, Bytes, BytesMut};
use hmac::{Hmac, KeyInit, Mac};
use sha2::Sha256;

/// The longest message.
pub const MESSAGE_BYTES_MAX: usize = 8 << 20;
/// The length of a greeting.
pub const GREETING_BYTES: usize = MAGIC.len() + 1 + RANGE_MARK.len() + 1 + CHALLENGE_BYTES;
/// The random bytes of a greeting.
pub const CHALLENGE_BYTES: usize = 16;
/// The length of a proof.
pub const PROOF_BYTES: usize = 32;

const MAGIC: &[u8] = b"SIMURGH";
const RANGE_MARK: &[u8] = b" UP TO ";
const TLS_MARK: &[u8] = b"TLS!";
const VERSION_MARK: u8 = 0;
pub(super) const HEADER_BYTES: usize = 8;

/// Why a peer's bytes end its connection.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[expect(missing_docs, reason = "each variant is its text")]
pub enum WireError {
    #[error(
        "it does not speak the protocol of groups. Check the port, and that tls-replication is the same on all nodes"
    )]
    Stranger,
    #[error(
        "it speaks {theirs} of the protocol of groups, and this node {ours}. Upgrade the older node, one release at a time"
    )]
    NoSharedVersion { ours: VersionRange, theirs: VersionRange },
    #[error(
        "it speaks {theirs} of the protocol of groups, and the group has moved to version {needed}. Upgrade that node"
    )]
    TooOld { needed: ProtocolVersion, theirs: VersionRange },
    #[error("it sent a message of version {0}, which the greetings have not agreed on")]
    UnagreedVersion(ProtocolVersion),
    #[error("its group-secret differs")]
    Secret,
    #[error("its password differs, or it has a group-secret. Set the same group-secret on all nodes")]
    Password,
    #[error("it announced a message of {0} bytes, and the limit is {MESSAGE_BYTES_MAX}")]
    TooLong(usize),
    #[error("a message has a wrong checksum")]
    Checksum,
    #[error("a message is malformed")]
    Malformed,
}

pub(super) fn checksum(bytes: &[u8]) -> u32 {
    crc_fast::checksum(crc_fast::CrcAlgorithm::Crc32Iscsi, bytes) as u32
}

/// The frame of a message, in the version `spoken`. A message that puts a later version in force is written in that version.
#[must_use]
pub fn encode(envelope: &Envelope, spoken: ProtocolVersion) -> Bytes {
    let version = envelope.named_version().map_or(spoken, |named| named.max(spoken));
    let (format, mut body) = encode_from(version, |format| &format.message, envelope);
    body.splice(..0, [VERSION_MARK, format.version.0]);
    let mut frame = BytesMut::with_capacity(HEADER_BYTES + body.len());
    frame.put_u32_le(body.len() as u32);
    frame.put_u32_le(checksum(&body));
    frame.put_slice(&body);
    frame.freeze()
}

/// The version of a frame's body, and the bytes of its message.
pub fn split_version(body: &[u8]) -> Result<(ProtocolVersion, &[u8]), WireError> {
    match body {
        [VERSION_MARK, version, message @ ..] => Ok((ProtocolVersion(*version), message)),
        _ => Err(WireError::Malformed),
    }
}

fn decode_message(version: ProtocolVersion, bytes: &[u8]) -> Result<Envelope, WireError> {
    let envelope = Format::of(version).and_then(|format| format.message.decode(bytes));
    envelope.filter(|it| it.is_valid() && it.named_version() <= Some(version)).ok_or(WireError::Malformed)
}

/// The versions that one connection may carry. Every message passes through this, on both ends.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Agreement {
    theirs: VersionRange,
    shared: VersionRange,
}

impl Agreement {
    /// Compares this node's versions with those in a peer's greeting.
    pub fn new(ours: VersionRange, theirs: VersionRange) -> Result<Self, WireError> {
        let shared = ours.shared_with(theirs).ok_or(WireError::NoSharedVersion { ours, theirs })?;
        Ok(Self { theirs, shared })
    }

    /// Returns a frame of [`encode`] in a version that the peer reads.
    pub fn adapt(self, frame: Bytes) -> Result<Bytes, WireError> {
        let (version, message) = split_version(&frame[HEADER_BYTES..])?;
        if version > self.shared.newest {
            return Err(WireError::TooOld { needed: version, theirs: self.theirs });
        }
        // A node that is in no group yet speaks its oldest version, which a later release may have dropped.
        if version < self.shared.oldest {
            return Ok(encode(&decode_message(version, message)?, self.shared.oldest));
        }
        Ok(frame)
    }

    /// Removes the first frame from `input` if it is whole, and returns its message.
    pub fn decode(self, input: &mut BytesMut) -> Result<Option<Envelope>, WireError> {
        let Some(mut header) = input.get(..HEADER_BYTES) else { return Ok(None) };
        let length = header.get_u32_le() as usize;
        let sum = header.get_u32_le();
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
        self.decode_body(&body).map(Some)
    }

    /// The message in a frame whose checksum is right.
    pub fn decode_body(self, body: &[u8]) -> Result<Envelope, WireError> {
        let (version, message) = split_version(body)?;
        if !self.shared.contains(version) {
            return Err(WireError::UnagreedVersion(version));
        }
        Ok(Envelope { newest_version: self.theirs.newest, ..decode_message(version, message)? })
    }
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
    pub fn new(versions: VersionRange, challenge: [u8; CHALLENGE_BYTES]) -> Self {
        let parts = [MAGIC, &[versions.oldest.0], RANGE_MARK, &[versions.newest.0], &challenge];
        Self(parts.concat().try_into().expect("the parts add up"))
    }

    /// Checks that a peer's first bytes are a greeting.
    pub fn parse(bytes: [u8; GREETING_BYTES]) -> Result<Self, WireError> {
        if bytes.starts_with(MAGIC) { Ok(Self(bytes)) } else { Err(WireError::Stranger) }
    }

    /// The versions that its sender knows. A greeting without a range names one version.
    #[must_use]
    pub fn versions(&self) -> VersionRange {
        let oldest = self.0[MAGIC.len()];
        let newest = self.0[MAGIC.len() + 1..].strip_prefix(RANGE_MARK).map_or(oldest, |rest| rest[0]);
        VersionRange { oldest: ProtocolVersion(oldest), newest: ProtocolVersion(newest) }
    }

    /// This greeting with the word that its sender has `tls-cluster yes`. The proofs cover that word.
    #[must_use]
    pub fn offering_tls(mut self) -> Self {
        self.0[GREETING_BYTES - TLS_MARK.len()..].copy_from_slice(TLS_MARK);
        self
    }

    /// Whether it has that word.
    #[must_use]
    pub fn offers_tls(&self) -> bool {
        self.0.ends_with(TLS_MARK)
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
    /// `group-secret`, the group's own secret, or a password. It may be empty.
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
