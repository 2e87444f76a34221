//! The bytes of a group's peers: a message that is accepted is written and read back the same, and a member's stream is the
//! same wherever its frames are split.
#![no_main]

use libfuzzer_sys::fuzz_target;
use simurgh_cluster::group::{LinkReader, ProtocolVersion, SavedState, VersionRange, wire};

fn stream_of(pieces: [&[u8]; 2]) -> Vec<u8> {
    let (mut reader, mut input) = (LinkReader::default(), Vec::new());
    for piece in pieces {
        let from = input.len();
        input.extend_from_slice(piece);
        reader.strip(&mut input, from);
    }
    input
}

fuzz_target!(|bytes: &[u8]| {
    let versions = VersionRange { newest: ProtocolVersion(u8::MAX), ..VersionRange::OFFERED };
    let agreement = wire::Agreement::new(versions, versions).unwrap();
    let _ = (agreement.decode(&mut bytes.into()), SavedState::decode(bytes));
    // A checksum would stop the fuzzer, and no attacker.
    if let Ok(envelope) = agreement.decode_body(bytes) {
        let frame = wire::encode(&envelope, wire::split_version(bytes).unwrap().0);
        assert_eq!(agreement.decode(&mut frame[..].into()), Ok(Some(envelope)));
    }
    assert_eq!(stream_of([bytes, &[]]), stream_of(bytes.split_at(bytes.len() / 3).into()));
});
