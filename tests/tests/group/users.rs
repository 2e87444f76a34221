//! The users that all nodes of a group share.

use super::nodes::{GroupNode, three, wait_until_whole};
use simurgh_tests::kit::{assert_has, connect, read, send, wait_until};

#[test]
fn a_new_group_takes_over_the_users_of_its_first_node() {
    let a = GroupNode::start("a", "");
    assert_eq!([a.ask("ACL SETUSER app on"), a.ask("GROUP CREATE")], ["OK", "OK"]);
    let b = a.start_beside("b", "");
    wait_until_whole(&[&a, &b]);
    assert_has(&b.ask("ACL LIST"), "user app on");
    assert_eq!(b.ask("ACL DELUSER app"), "1");
    wait_until("the first node has deleted the user", || !a.ask("ACL LIST").contains("user app"));
}

#[test]
fn a_change_that_would_lock_the_members_out_is_refused() {
    let a = GroupNode::start("a", "");
    assert_eq!(a.ask("GROUP CREATE"), "OK");
    for rule in [">new", "off", "-psync"] {
        assert_has(&a.ask(&format!("ACL SETUSER default {rule}")), "members could not log in");
    }
    assert_eq!(a.ask("ACL SETUSER link on >secret +psync +replconf +ping"), "OK");
    assert_eq!(a.ask("CONFIG SET masteruser link masterauth secret"), "OK");
    assert_eq!(a.ask("ACL SETUSER default -psync"), "OK");
    assert_has(&a.ask("ACL DELUSER link"), "members could not log in");
}

#[test]
fn of_two_changes_at_once_each_is_made_or_refused() {
    let [a, b, _c] = three("");
    for round in 0..5 {
        let mut changes = [("a", &a), ("b", &b)].map(|(name, node)| (format!("~{name}{round}"), connect(&node.server)));
        changes.iter_mut().for_each(|(rule, client)| send(client, format!("ACL SETUSER app {rule}")));
        for (rule, client) in &mut changes {
            let reply = read(client);
            if reply == "OK" {
                wait_until("the change is in force", || a.ask("ACL LIST").contains(&*rule));
            } else {
                assert_has(&reply, "another change of the same user came first");
            }
        }
    }
}

#[test]
fn members_with_a_password_follow_a_primary_that_needs_none() {
    let a = GroupNode::start("a", "");
    assert_eq!(a.ask("GROUP CREATE"), "OK");
    let b = a.start_beside("b", "--masterauth former");
    wait_until_whole(&[&a, &b]);
    assert_eq!(a.ask("SET k committed"), "OK");
}

#[test]
fn members_with_a_secret_need_no_default_user() {
    let [a, b, c] = three("--group-secret 0123456789abcdef0123456789abcdef");
    wait_until("the change is taken", || a.ask("ACL SETUSER default -psync -replconf") == "OK");
    assert_eq!(b.ask("GROUP SWITCHOVER b"), "OK");
    b.wait_for("group_role", "primary");
    wait_until_whole(&[&a, &b, &c]);
    assert_eq!(b.ask("SET k committed"), "OK");
}
