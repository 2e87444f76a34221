//! `simurgh health` on the nodes of a group.

use crate::nodes::GroupNode;
use simurgh_tests::kit::{assert_has, wait_until};
use simurgh_tests::server::our_tool;

fn health(node: &GroupNode) -> String {
    let (is_good, text) =
        our_tool(&["health", "--bind", "127.0.0.1", "--port", &node.server.address.port().to_string()]);
    assert_eq!(is_good, text.contains("is ready"), "{text}");
    text
}

#[test]
fn health_fails_on_a_listed_node_that_is_not_in_its_cluster() {
    assert_has(&health(&GroupNode::start("single", "")), "is ready");
    let unlisted = GroupNode::start("a", "--cluster-enabled yes");
    wait_until("a node that waits for CLUSTER MEET is ready", || health(&unlisted).contains("is ready"));
    let listed =
        unlisted.start_beside("b", "--cluster-enabled yes --group-secret other --replica-announce-ip 127.0.0.1");
    wait_until("the node is not admitted", || health(&listed).contains("joining"));
    assert_eq!(listed.ask("CLUSTER RESET"), "OK");
    assert_has(&health(&listed), "removed");
}

#[test]
fn a_hindrance_makes_a_node_unready() {
    let node = GroupNode::start("a", "--save 3600 100");
    assert_eq!(node.ask("GROUP CREATE"), "OK");
    node.wait_for("group_readiness", "ok");
    std::fs::create_dir(node.server.folder().join("dump.rdb")).unwrap();
    assert_has(&node.ask("BGSAVE"), "Background");
    node.wait_for("group_readiness", "snapshot-fails");
    assert_has(&health(&node), "is not ready");
}
