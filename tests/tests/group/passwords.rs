//! Groups that have a password and no `group-secret`.

use super::nodes::GroupNode;
use simurgh_tests::kit::{ask, assert_has, connect, info_field, wait_until};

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
    wait_for(&b, "old", &["group_state:ok", "group_protocol:6"]);
    assert_has(&stranger.ask("ACL SETUSER guest on"), "in no group");
    b.server.kill();
    b.server.options.extend(["--requirepass", "new"].map(str::to_owned));
    b.server.launch().unwrap();
    wait_for(&b, "new", &["group_state:ok"]);
    assert_eq!(info_field(&ask_with(&b, "new", "INFO group"), "group_nodes"), "2");
    assert_eq!(ask_with(&b, "new", "ACL SETUSER app on"), "OK");
}
