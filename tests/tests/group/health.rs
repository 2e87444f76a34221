//! What tools and clients learn from a node that is not fit.

use super::nodes::{GroupNode, three, wait_until_whole};
use simurgh_tests::kit::{ask, assert_has, connect, wait_until};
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

#[test]
fn a_backup_refuses_a_node_without_the_data_of_its_group() {
    let a = GroupNode::start("a", "");
    assert_eq!(a.ask("GROUP CREATE"), "OK");
    let (member, arbiter) = (a.start_beside("b", ""), a.start_beside("c", "--group-arbiter yes"));
    wait_until_whole(&[&a, &member, &arbiter]);
    for (node, has_data) in [(&a, true), (&arbiter, false), (&member, true)] {
        let folder = node.server.folder().display().to_string();
        let (is_good, text) = our_tool(&["backup", &folder, &format!("{folder}/copy")]);
        assert_eq!((is_good, text.contains("not in step")), (has_data, !has_data), "{text}");
    }
}

#[test]
fn a_deposed_primary_with_an_open_write_leaves_no_question_unanswered() {
    let [a, mut b, mut c] = three("");
    b.server.kill();
    c.server.kill();
    let mut writer = connect(&a.server);
    assert_eq!(ask(&mut writer, "SET k 1"), "closed");
    assert_has(&a.ask("FUNCTION LIST"), "MASTERDOWN");
    assert_has(&a.ask("MEMORY STATS"), "peak.allocated");
}
