//! Greetings and frames on the group's port.

use super::{LATER, NEW, OLD, samples};
use crate::group::consensus::AppliedState;
use crate::group::formats::{FORMATS, Format};
use crate::group::message::Message;
use crate::group::wire::*;
use crate::group::{Envelope, NodeId, ProtocolVersion, VersionRange};
use bytes::{BufMut, BytesMut};

fn envelope() -> Envelope {
    samples::envelope(Message::HandOver { epoch: 3, to: NodeId(4) })
}

fn between(ours: VersionRange, theirs: VersionRange) -> Agreement {
    Agreement::new(ours, theirs).unwrap()
}

#[test]
fn a_frame_is_read_once_it_is_whole() {
    let frame = encode(&envelope(), OLD.newest);
    let mut input = BytesMut::from(&frame[..frame.len() - 1]);
    assert_eq!(between(OLD, OLD).decode(&mut input), Ok(None));
    input.put_u8(frame[frame.len() - 1]);
    assert_eq!(between(OLD, OLD).decode(&mut input), Ok(Some(envelope())));
    assert!(input.is_empty());
}

#[test]
fn damage_and_excess_are_refused() {
    let decode = |bytes: &[u8]| between(NEW, NEW).decode(&mut bytes.into());
    let mut damaged = encode(&envelope(), NEW.newest).to_vec();
    damaged[HEADER_BYTES] ^= 1;
    assert_eq!(decode(&damaged), Err(WireError::Checksum));
    assert_eq!(decode(&[0xff; HEADER_BYTES]), Err(WireError::TooLong(u32::MAX as usize)));
    assert_eq!(decode(&encode(&Envelope { from: NodeId(0), ..envelope() }, NEW.newest)), Err(WireError::Malformed));
}

#[test]
fn each_version_carries_each_message_and_state() {
    for format in FORMATS {
        let versions = VersionRange { oldest: format.version, newest: format.version };
        for (_, message) in samples::messages() {
            let sent = Envelope { newest_version: format.version, ..samples::envelope(message) };
            assert_eq!(between(versions, versions).decode(&mut encode(&sent, format.version).into()), Ok(Some(sent)));
        }
        for (_, state) in samples::states() {
            assert_eq!(format.state.decode(&format.state.encode(&state).unwrap()), Some(state));
        }
    }
}

#[test]
fn a_connection_carries_only_the_versions_of_both_ends() {
    let old = encode(&envelope(), OLD.newest);
    let new = encode(&envelope(), NEW.newest);
    assert_eq!(between(NEW, NEW).adapt(old.clone()), Ok(old.clone()));
    assert_eq!(between(NEW, LATER).adapt(old), Ok(new.clone()));
    assert_eq!(between(NEW, OLD).adapt(new.clone()), Err(WireError::TooOld { needed: NEW.newest, theirs: OLD }));
    assert_eq!(between(OLD, NEW).decode(&mut new.into()), Err(WireError::UnagreedVersion(NEW.newest)));
    assert_eq!(Agreement::new(OLD, LATER), Err(WireError::NoSharedVersion { ours: OLD, theirs: LATER }));
}

#[test]
fn no_message_puts_an_unknown_version_in_force() {
    let applied = AppliedState { version: ProtocolVersion(200), ..samples::applied() };
    let envelope = samples::envelope(Message::Invitation(Box::new(applied)));
    let message = Format::of(NEW.newest).unwrap().message.encode(&envelope).unwrap();
    let body = [&[0, NEW.newest.0], &message[..]].concat();
    assert_eq!(between(NEW, NEW).decode_body(&body), Err(WireError::Malformed));
}

#[test]
fn a_greeting_names_a_range() {
    let bytes = *b"SIMURGH\x06 UP TO \x07sixteen at will.";
    assert_eq!(Greeting::new(NEW, *b"sixteen at will.").bytes(), bytes);
    assert_eq!(Greeting::parse(bytes).unwrap().versions(), NEW);
}

#[test]
fn only_the_previous_release_shares_a_version() {
    let agree = |bytes: &[u8; GREETING_BYTES]| Agreement::new(NEW, Greeting::parse(*bytes).unwrap().versions());
    assert!(agree(b"SIMURGH\x03 UP TO \x06sixteen at will.").is_ok());
    for older in [b"SIMURGH\x03twenty-four random bytes", b"SIMURGH\x03 UP TO \x05sixteen at will."] {
        assert!(agree(older).unwrap_err().to_string().ends_with("Upgrade the older node, one release at a time"));
    }
}

#[test]
fn a_proof_holds_for_one_secret_one_side_and_one_range() {
    let ours = Handshake { secret: b"a", dialer: Greeting::new(NEW, [1; 16]), acceptor: Greeting::new(NEW, [2; 16]) };
    let proof = ours.proof(Side::Dialer);
    assert_eq!(ours.check(Side::Dialer, &proof), Ok(()));
    assert_eq!(ours.check(Side::Acceptor, &proof), Err(WireError::Secret));
    assert_eq!(Handshake { secret: b"b", ..ours }.check(Side::Dialer, &proof), Err(WireError::Secret));
    let lowered = Handshake { dialer: Greeting::new(OLD, [1; 16]), ..ours };
    assert_eq!(lowered.check(Side::Dialer, &proof), Err(WireError::Secret));
}
