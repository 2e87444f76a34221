//! What comes to the group's port.

use super::nodes::{GroupNode, wait_until_whole};
use simurgh_cluster::group::wire::{GREETING_BYTES, Greeting, Handshake, PROOF_BYTES, Side};
use simurgh_cluster::group::{ProtocolVersion, VersionRange};
use simurgh_tests::kit::{connect_raw, wait_until};
use std::io::{Read, Write};
use std::net::TcpListener;

#[test]
fn bad_bytes_and_a_wrong_secret_end_only_their_connection() {
    let a = GroupNode::start("a", "--group-secret right");
    assert_eq!(a.ask("GROUP CREATE"), "OK");
    let newer = [&b"SIMURGH\x09"[..], &[0; 24]].concat();
    for (bytes, line) in [(&[b'x'; 32][..], "does not speak the protocol"), (&newer, "speaks version 9")] {
        let mut stream = connect_raw(([127, 0, 0, 1], a.group_port).into());
        stream.write_all(bytes).unwrap();
        stream.read_to_end(&mut Vec::new()).unwrap();
        wait_until(line, || a.server.has_logged(line));
    }
    let stranger = a.start_beside("x", "--group-secret wrong");
    wait_until("both sides say why", || {
        a.server.has_logged("its group-secret differs") && stranger.server.has_logged("group-secret may be missing")
    });
    let b = a.start_beside("b", "--group-secret right");
    wait_until_whole(&[&a, &b]);
}

#[test]
fn a_release_before_the_previous_one_is_refused_with_the_way_to_upgrade() {
    let node = GroupNode::start("a", "");
    assert_eq!(node.ask("GROUP CREATE"), "OK");
    // The greetings of 0.3.0 and 0.4.0.
    for (greeting, versions) in [
        (b"SIMURGH\x03twenty-four random bytes", "version 3"),
        (b"SIMURGH\x03 UP TO \x05sixteen at will.", "versions 3 to 5"),
    ] {
        let mut stream = connect_raw(([127, 0, 0, 1], node.group_port).into());
        stream.write_all(greeting).unwrap();
        let mut answer = Vec::new();
        stream.read_to_end(&mut answer).unwrap();
        assert_eq!(answer.len(), GREETING_BYTES, "no proof follows the greeting");
        let line = format!(
            "it speaks {versions} of the protocol of groups, and this node {}. Upgrade the older node, one release at a time",
            VersionRange::OFFERED
        );
        wait_until(&line, || node.server.has_logged(&line));
    }
}

#[test]
fn a_later_release_is_accepted_if_it_shares_a_version() {
    let node = GroupNode::start("a", "--group-secret right");
    assert_eq!(node.ask("GROUP CREATE"), "OK");
    let mut stream = connect_raw(([127, 0, 0, 1], node.group_port).into());
    let mut greeting = [0; GREETING_BYTES];
    stream.read_exact(&mut greeting).unwrap();
    let acceptor = Greeting::parse(greeting).unwrap();
    assert_eq!(acceptor.versions(), VersionRange::OFFERED);

    let later = VersionRange { oldest: VersionRange::OFFERED.newest, newest: ProtocolVersion(99) };
    let handshake = Handshake { secret: b"right", dialer: Greeting::new(later, [1; 16]), acceptor };
    stream.write_all(&[handshake.dialer.bytes(), &handshake.proof(Side::Dialer)].concat()).unwrap();
    let mut proof = [0; PROOF_BYTES];
    stream.read_exact(&mut proof).unwrap();
    assert_eq!(handshake.check(Side::Acceptor, &proof), Ok(()));
}

#[test]
fn a_node_that_dials_an_unknown_version_logs_it_and_tells_its_own() {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let address = listener.local_addr().unwrap();
    let options = format!("--group-timeout-ms 30000 --group-peers {address}@{}", address.port());
    let node = GroupNode::start("a", &options);
    let (mut stream, _) = listener.accept().unwrap();
    let unknown = VersionRange { oldest: ProtocolVersion(98), newest: ProtocolVersion(99) };
    stream.write_all(Greeting::new(unknown, [1; 16]).bytes()).unwrap();
    let mut greeting = [0; GREETING_BYTES];
    stream.read_exact(&mut greeting).unwrap();
    assert_eq!(Greeting::parse(greeting).unwrap().versions(), VersionRange::OFFERED);
    let line =
        format!("it speaks versions 98 to 99 of the protocol of groups, and this node {}", VersionRange::OFFERED);
    wait_until(&line, || node.server.has_logged(&line));
}
