//! The bytes of each released version. A node of that release reads and writes exactly these, so the files in `recorded/`
//! never change. Each line has the name of a sample and its bytes.

use super::samples;
use crate::group::message::Message;
use crate::group::wire::{Greeting, Handshake, Side};
use crate::group::*;

fn line(name: &str, bytes: &[u8]) -> String {
    let digits: Vec<String> = bytes.iter().map(|byte| format!("{byte:02x}")).collect();
    format!("{name} {}", digits.concat())
}

fn frame(message: Message) -> bytes::Bytes {
    wire::encode(&samples::envelope(message))
}

/// Each node applies the entries itself, so a changed effect would give the nodes of a mixed group different maps.
fn effects() -> Vec<String> {
    let effect = |(name, entry)| {
        let mut applied = samples::applied();
        applied.map.apply(applied.index + 1, &entry);
        assert_ne!(applied, samples::applied(), "{name} has no effect");
        let length_and_checksum = frame(Message::Invitation(Box::new(applied))).slice(..wire::HEADER_BYTES);
        line(&format!("effect/{name}"), &length_and_checksum)
    };
    samples::map_entries().into_iter().map(effect).collect()
}

/// The bytes between nodes that bincode does not write.
fn other_frames() -> Vec<String> {
    let dialer = Greeting::parse(*b"SIMURGH\x03the challenge of a node.").unwrap();
    let acceptor = Greeting::parse(*b"SIMURGH\x03the challenge of a peer.").unwrap();
    let handshake = Handshake { secret: b"secret", dialer, acceptor };
    let mut link = Vec::new();
    LinkFrame { committed_offset: 1, round: 2 }.encode(b"stream", &mut link);
    vec![
        line("proof/dialer", &handshake.proof(Side::Dialer)),
        line("proof/acceptor", &handshake.proof(Side::Acceptor)),
        line("relay/message", &relay::encode(GroupId(7), true, b"channel", b"text")),
        line("relay/keep-alive", &relay::KEEP_ALIVE),
        line("link", &link),
    ]
}

#[test]
fn version_3_has_its_recorded_bytes() {
    let mut lines = other_frames();
    lines.extend(samples::messages().into_iter().map(|(name, it)| line(&format!("message/{name}"), &frame(it))));
    lines.extend(samples::states().map(|(name, state)| line(&format!("state/{name}"), &state.encode())));
    lines.extend(effects());
    assert!(include_str!("recorded/version-3.txt").lines().eq(&lines));
}
