//! `simurgh cli` finds the primary of a group.

use super::nodes::{GroupNode, three};
use simurgh_tests::kit::{ask, assert_has, connect, start, tool, wait_for_info};
use simurgh_tests::terminal::{Terminal, our_cli, run_in_pipe};

fn output(node: &GroupNode, words: &str, input: &str) -> String {
    run_in_pipe(&format!("{} -p {} {words}", our_cli(), node.server.address.port()), input.as_bytes()).output
}

#[test]
fn commands_on_keys_go_to_the_primary_and_others_stay() {
    let [primary, replica, _third] = three("");
    assert_eq!(output(&replica, "-n 1 set k v", ""), "OK\n");
    assert_eq!(output(&replica, "", "multi\nincr n\nincr n\nexec\n"), "OK\nQUEUED\nQUEUED\n1\n2\n");
    assert_has(&output(&replica, "--pipe", "incr n\n"), "errors: 0, replies: 1");
    assert_eq!(output(&replica, "", "watch n\nmulti\nincr n\nexec\n"), "OK\nOK\nQUEUED\n4\n");
    assert_eq!(primary.ask("GET n"), "4");
    assert_has(&output(&replica, "info group", ""), "group_node_name:b");
    assert_has(&output(&replica, "", "get n\ninfo group\n"), "group_node_name:a");
    assert_has(&output(&replica, "--no-follow set k v", ""), "READONLY");
    assert_has(
        &tool(&["group", "status", "-h", "127.0.0.1", "-p", &replica.server.address.port().to_string()]),
        "healthy",
    );
}

#[test]
#[ignore = "needs the program `script`"]
fn a_session_goes_on_after_its_primary_has_died() {
    let [mut primary, _second, _third] = three("");
    let prompt = format!("{}[1]> ", primary.server.address);
    let mut terminal = Terminal::start(&format!("{} -p {} -n 1", our_cli(), primary.server.address.port()));
    terminal.ask(&prompt, "incr n", "(integer) 1");
    terminal.ask(&prompt, "blpop list 0", "");
    wait_for_info(&mut connect(&primary.server), "blocked_clients", "1");
    primary.server.kill();
    terminal.ask("not connected> ", "shutdown", "not sent");
    terminal.ask("[1]> ", "incr n", "(integer) 2");
}

#[test]
#[ignore = "needs the program `script`"]
fn a_session_leaves_a_frozen_primary_after_ctrl_c() {
    let [primary, _second, _third] = three("");
    let prompt = format!("{}> ", primary.server.address);
    let mut terminal = Terminal::start(&format!("{} -p {}", our_cli(), primary.server.address.port()));
    terminal.ask(&prompt, "blpop list 0", "");
    wait_for_info(&mut connect(&primary.server), "blocked_clients", "1");
    primary.signal("-STOP");
    terminal.press("\x03");
    terminal.ask("> ", "incr n", "(integer) 1");
}

#[test]
fn a_replica_outside_a_group_and_a_script_redirect_nobody() {
    let primary = start(&[]);
    let port = primary.address.port().to_string();
    let replica = start(&["--replicaof", "127.0.0.1", &port]);
    wait_for_info(&mut connect(&replica), "master_link_status", "up");
    let cli = format!("{} -p {}", our_cli(), replica.address.port());
    assert_has(&run_in_pipe(&format!("{cli} set k v"), b"").output, "READONLY");
    let script =
        format!("{cli} eval \"redis.pcall('set', 'k', 'v') return {{err = 'MOVED 1 {}'}}\" 0", primary.address);
    assert_has(&run_in_pipe(&script, b"").output, "MOVED 1");
    assert_eq!(ask(&mut connect(&primary), "DBSIZE"), "0");
}
