//! An operator's command gets an answer, and OK means that its work is done or will be.

use super::nodes::{GroupNode, primary_of, wait_until_whole};
use simurgh_tests::kit::{ask, assert_has, connect};

#[test]
fn a_recovery_on_the_primary_keeps_its_client() {
    let a = GroupNode::start("a", "");
    assert_eq!(a.ask("GROUP CREATE"), "OK");
    let mut b = a.start_beside("b", "");
    wait_until_whole(&[&a, &b]);
    b.server.kill();
    a.wait_for("group_state", "no-majority");
    let mut operator = connect(&a.server);
    assert_eq!(ask(&mut operator, "GROUP RECOVER FORCE"), "OK");
    assert_eq!(ask(&mut operator, "SET k 1"), "OK");
}

#[test]
fn cluster_failover_says_if_the_primary_does_not_hand_over_and_force_does_not_need_it() {
    let options = "--cluster-enabled yes --cluster-replica-no-failover yes";
    for request in ["CLUSTER FAILOVER", "CLUSTER FAILOVER FORCE"] {
        let a = GroupNode::start("a", "");
        assert_eq!(a.ask("GROUP CREATE"), "OK");
        let [b, c] = ["b", "c"].map(|name| a.start_beside(name, options));
        wait_until_whole(&[&a, &b, &c]);
        a.signal("STOP");
        let reply = b.ask(request);
        if request.ends_with("FORCE") {
            assert_eq!(reply, "OK");
            primary_of(&[&b, &c]);
        } else {
            assert_has(&reply, "ERR");
        }
    }
}
