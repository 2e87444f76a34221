//! What comes to the group's port.

use crate::nodes::{GroupNode, wait_until_whole};
use simurgh_tests::kit::{connect_raw, wait_until};
use std::io::{Read, Write};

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
