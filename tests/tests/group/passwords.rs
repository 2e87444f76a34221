//! Groups that have a password and no `group-secret`.

use super::nodes::{GroupNode, three};
use simurgh_cluster::group::VersionRange;
use simurgh_cluster::group::wire::{GREETING_BYTES, Greeting, Handshake, PROOF_BYTES, Side};
use simurgh_tests::kit::{ask, assert_has, connect, connect_raw, info_field, send, wait_until};
use std::io::{Read, Write};
use std::net::{TcpListener, TcpStream};

const ADMIN: &str = "--user admin on >word ~* &* +@all";
const NEEDS_LOGIN: &str = "so a node needs one too";

pub fn ask_with(node: &GroupNode, password: &str, request: &str) -> String {
    let mut client = connect(&node.server);
    assert_eq!(ask(&mut client, &["AUTH", password]), "OK");
    ask(&mut client, request)
}

#[track_caller]
pub fn wait_for(node: &GroupNode, password: &str, parts: &[&str]) {
    wait_until(&parts.join(" "), || {
        let info = ask_with(node, password, "INFO group");
        parts.iter().all(|part| info.contains(part))
    });
}

#[test]
fn a_node_needs_the_password_to_join_and_not_to_return() {
    let a = GroupNode::start("a", "--requirepass old");
    assert_eq!(ask_with(&a, "old", "GROUP CREATE"), "OK");
    let stranger = a.start_beside("x", "");
    wait_until("the stranger is refused", || a.server.has_logged("its password differs"));
    let mut b = a.start_beside("b", "--requirepass old --group-arbiter yes");
    wait_for(&b, "old", &["group_state:ok", "group_protocol:7"]);
    assert_has(&stranger.ask("ACL SETUSER guest on"), "in no group");
    b.server.kill();
    b.server.options.extend(["--requirepass", "new"].map(str::to_owned));
    b.server.launch().unwrap();
    wait_for(&b, "new", &["group_state:ok"]);
    assert_eq!(info_field(&ask_with(&b, "new", "INFO group"), "group_nodes"), "2");
    assert_eq!(ask_with(&b, "new", "ACL SETUSER app on"), "OK");
}

fn ask_as_admin(node: &GroupNode, request: &str) -> String {
    let mut client = connect(&node.server);
    assert_eq!(ask(&mut client, "AUTH admin word"), "OK");
    ask(&mut client, request)
}

#[test]
fn a_meeting_needs_a_login_in_both_directions_if_a_client_needs_one_to_change_users() {
    for default in ["off", "on >other ~* &* +@all", "on nopass ~* +@read +ping +info"] {
        let guarded = GroupNode::start("a", &format!("--cluster-enabled yes {ADMIN} --user default {default}"));
        let stranger = GroupNode::start("x", "--cluster-enabled yes");
        let mut intruder = connect(&stranger.server);
        send(&mut intruder, guarded.meeting());
        wait_until("the stranger is refused", || guarded.server.has_logged(NEEDS_LOGIN));

        let mut admin = connect(&guarded.server);
        assert_eq!(ask(&mut admin, "AUTH admin word"), "OK");
        send(&mut admin, stranger.meeting());
        wait_until("the stranger is not trusted", || stranger.server.has_logged("its password differs"));
        assert_has(&ask_as_admin(&guarded, "CLUSTER INFO"), "cluster_known_nodes:1");
        assert_has(&stranger.ask("CLUSTER INFO"), "cluster_known_nodes:1");
    }
}

#[test]
fn a_member_or_an_arbiter_joins_a_group_with_users_only_by_the_login_of_nodes() {
    let login = "--masteruser admin --masterauth word";
    let a = GroupNode::start("a", &format!("{ADMIN} --user default off {login}"));
    assert_eq!(ask_as_admin(&a, "GROUP CREATE"), "OK");
    for role in ["", "--group-arbiter yes"] {
        let stranger = a.start_beside("x", role);
        wait_until("the stranger is refused", || stranger.server.has_logged("it closed the connection"));
        assert_has(&ask_as_admin(&a, "INFO group"), "group_nodes:1");
    }
    let b = a.start_beside("b", login);
    b.wait_for("group_state", "ok");
}

fn read_greeting(stream: &mut TcpStream) -> Greeting {
    let mut bytes = [0; GREETING_BYTES];
    stream.read_exact(&mut bytes).unwrap();
    Greeting::parse(bytes).unwrap()
}

/// Whether a program that knows no secret gets as far as the first message.
fn admits_empty_proof(node: &GroupNode) -> bool {
    let mut stream = connect_raw(([127, 0, 0, 1], node.group_port).into());
    let acceptor = read_greeting(&mut stream);
    let handshake = Handshake { secret: b"", dialer: Greeting::new(VersionRange::OFFERED, [1; 16]), acceptor };
    stream.write_all(&[handshake.dialer.bytes(), &handshake.proof(Side::Dialer)].concat()).unwrap();
    stream.read_exact(&mut [0; PROOF_BYTES]).is_ok()
}

#[test]
fn a_local_program_cannot_pose_as_a_member_and_the_members_return_without_a_common_password() {
    let mut nodes = three("");
    assert!(admits_empty_proof(&nodes[0]));
    for node in &mut nodes {
        node.server.kill();
        node.server.options.extend(["--requirepass".to_owned(), node.name.clone()]);
    }
    let [a, b, c] = &mut nodes;
    let listener = TcpListener::bind(("127.0.0.1", c.group_port)).unwrap();
    a.server.launch().unwrap();

    // The node tries its password and the group's secret in turn.
    for _ in 0..4 {
        let (mut stream, _) = listener.accept().unwrap();
        let acceptor = Greeting::new(VersionRange::OFFERED, [2; 16]);
        stream.write_all(acceptor.bytes()).unwrap();
        let dialer = read_greeting(&mut stream);
        let mut proof = [0; PROOF_BYTES];
        stream.read_exact(&mut proof).unwrap();
        assert!(Handshake { secret: b"", dialer, acceptor }.check(Side::Dialer, &proof).is_err());
    }
    assert!(!admits_empty_proof(a));

    b.server.launch().unwrap();
    wait_until("the two nodes have a leader", || {
        !info_field(&ask_with(a, "a", "INFO group"), "group_leader").is_empty()
    });
}
