//! Settings and commands that would take a node's data out of its group's hands.

use crate::nodes::GroupNode;
use simurgh_tests::kit::{assert_has, failing_tool};

#[test]
fn a_node_of_a_group_refuses_them() {
    let a = GroupNode::start("a", "--replica-read-only no");
    assert_has(&a.ask("GROUP CREATE"), "needs replica-read-only yes");
    assert_eq!([a.ask("CONFIG SET replica-read-only yes group-secret one"), a.ask("GROUP CREATE")], ["OK", "OK"]);
    assert_has(&a.ask("CONFIG SET group-secret two"), "only with a restart");
    assert_has(&a.ask("DEBUG RELOAD NOSAVE"), "behind the back of its group");
    assert_has(&a.ask("CONFIG SET appendonly no"), "needs appendonly yes");
    assert_has(&a.ask("CONFIG SET maxmemory 2gb replica-read-only no"), "argument 'replica-read-only'");
    assert_has(&a.ask("CONFIG SET repl-diskless-load flushdb"), "must not drop the data");
    assert_has(&a.ask("REPLICAOF NO ONE"), "not allowed in a group");
    assert_has(&a.ask("DEBUG CHANGE-REPL-ID"), "names its epoch");
    assert_eq!(a.ask("CONFIG SET maxmemory 1gb"), "OK");
}

#[test]
fn check_config_names_what_is_wrong() {
    assert_has(&failing_tool(&["check-config", "--group-peers", "a:6379,b:6379"]), "with spaces between them");
    assert_has(&failing_tool(&["check-config", "--group-peers", "a:6379", "--appendonly", "no"]), "needs appendonly");
}
