//! `simurgh local-cluster`, and `simurgh group` and `simurgh follow` on the group that it runs.

use super::site::Site;
use simurgh_tests::kit::{
    ask, assert_has, connect, failing_tool, info, info_field, start, tool, wait_for_reply, wait_until,
};
use simurgh_tests::nodes::{LocalCluster, free_ports};
use simurgh_tests::server::our_tool;
use std::io::Write;
use std::net::{SocketAddr, TcpListener, TcpStream};

fn replicas_of(cluster: &LocalCluster) -> [u16; 2] {
    let primary = cluster.primary();
    [primary % 3 + 1, (primary + 1) % 3 + 1]
}

/// Kills a node, and keeps it down.
fn break_node(cluster: &LocalCluster, node: u16) {
    cluster.spoil_configuration(node);
    cluster.signal(node, "KILL");
}

#[test]
fn a_local_cluster_replaces_a_dead_primary_and_resumes_with_its_data() {
    let mut cluster = LocalCluster::start_plain_group(3);
    let first = cluster.primary();
    let announcement = format!("The primary is node-{first} at {}.", cluster.address(first));
    cluster.runner.wait_for(&announcement);
    assert_eq!(ask(&mut cluster.client(first), "SET key value"), "OK");
    assert_has(&failing_tool(&["local-cluster", "--dir", &cluster.folder()]), "another local-cluster is running");

    cluster.signal(first, "KILL");
    cluster.runner.wait_for(&format!("node-{first} has ended"));
    wait_until("a whole group", || cluster.runner.output().matches("All nodes are ready").count() > 1);
    assert!(cluster.end_with("INT"));
    assert!(!cluster.has_listening_nodes());

    assert_has(&failing_tool(&["local-cluster", "--dir", &cluster.folder(), "--nodes", "5"]), "made with --nodes 3");
    cluster.start_again();
    assert_eq!(ask(&mut cluster.client(cluster.primary()), "GET key"), "value");
}

#[test]
fn each_node_of_a_local_cluster_has_a_console_on_a_free_port() {
    let mut usual_port = 0;
    let mut taken = None;
    let cluster = LocalCluster::start_prepared(2, |_, first_port| {
        usual_port = first_port + 1000;
        taken = TcpListener::bind(("127.0.0.1", usual_port)).ok();
        String::new()
    });
    let output = cluster.runner.output();
    let urls = output.lines().filter_map(|line| line.strip_prefix("  Its console is at http://")?.strip_suffix('/'));
    let consoles: Vec<SocketAddr> = urls.map(|address| address.parse().unwrap()).collect();
    assert_eq!(consoles.len(), 2, "{output}");
    for console in consoles {
        assert!(console.port() > usual_port, "{output}");
        let mut browser = TcpStream::connect(console).unwrap();
        write!(browser, "GET / HTTP/1.1\r\nHost: {console}\r\nConnection: close\r\n\r\n").unwrap();
        assert_has(&std::io::read_to_string(browser).unwrap(), "console/main.js");
    }
}

#[test]
fn the_nodes_of_a_killed_local_cluster_stop() {
    let mut cluster = LocalCluster::start_plain_group(3);
    cluster.end_with("KILL");
    wait_until("the end of the nodes", || !cluster.has_listening_nodes());
}

#[test]
fn a_local_cluster_gives_up_with_the_error_of_a_node_that_cannot_start() {
    let mut cluster = LocalCluster::start_plain_group(3);
    assert!(cluster.end_with("TERM"));
    cluster.spoil_configuration(2);
    let output = failing_tool(&["local-cluster", "--dir", &cluster.folder()]);
    assert_has(&output, "node-2 cannot start");
    assert_has(&output, "maxmemory plenty");
    assert!(!cluster.has_listening_nodes());
}

#[test]
fn a_local_cluster_records_no_ports_that_it_cannot_use() {
    let (site, port) = (Site::new("ours"), free_ports());
    let folder = site.folder.display().to_string();
    let _taken = TcpListener::bind(("127.0.0.1", port + 1)).unwrap();
    assert_has(&failing_tool(&["local-cluster", "--dir", &folder, "--port", &port.to_string()]), "another --port");
    assert_has(&failing_tool(&["local-cluster", "--dir", &folder, "--port", "55534"]), "at most 55533");
    let [first, second] = [port + 2, port + 3].map(|port| port.to_string());
    for console_port in [&(port + 1).to_string(), &second] {
        let words = ["local-cluster", "--dir", &folder, "--nodes", "2", "--port", &first, "--http-port", console_port];
        assert_has(&failing_tool(&words), "another --http-port");
    }
    assert_eq!(site.folder.read_dir().unwrap().count(), 0);
}

#[test]
fn a_switchover_is_done_when_the_tool_returns() {
    let cluster = LocalCluster::start_plain_group(3);
    let (first, [asked, chosen]) = (cluster.primary(), replicas_of(&cluster));
    let (address, name) = (cluster.address(asked), format!("node-{chosen}"));
    assert_has(&tool(&["group", "status", &address]), &name);
    assert_has(&tool(&["group", "switchover", &address, "--to", &name]), &format!("now {name}"));
    assert_eq!(ask(&mut cluster.client(chosen), "SET key value"), "OK");
    assert!(ask(&mut cluster.client(first), "SET key other").starts_with("READONLY"));
    assert_has(&tool(&["group", "switchover", &address, "--to", &name]), "already");
    assert_has(&failing_tool(&["group", "switchover", &address, "--to", "nobody"]), "refused");
}

#[test]
fn a_restart_reaches_every_node_and_the_primary_last() {
    let cluster = LocalCluster::start_plain_group(3);
    let (first, before) = (cluster.primary(), cluster.run_ids());
    assert_eq!(ask(&mut cluster.client(first), "SET key value"), "OK");
    let output = tool(&["group", "restart", &cluster.address(first)]);
    let steps: Vec<&str> = output.lines().filter_map(|line| line.split(' ').next()).collect();
    assert_eq!(steps, ["Restarting", "Restarting", "Switching", "The", "Restarting", "All"], "{output}");
    assert!(cluster.run_ids().iter().all(|run| !before.contains(run)));
    assert_eq!(ask(&mut cluster.client(cluster.primary()), "GET key"), "value");
}

#[test]
fn a_restart_stops_at_a_command_that_fails_or_restarts_nothing() {
    let cluster = LocalCluster::start_plain_group(3);
    let (address, before) = (cluster.address(1), cluster.run_ids());
    let next = replicas_of(&cluster).into_iter().min().unwrap();
    let failing = "echo \"got $NODE_NAME $NODE_HOST:$NODE_PORT\"; exit 3";
    let output = failing_tool(&["group", "restart", &address, "--command", failing]);
    assert_has(&output, &format!("got node-{next} {}", cluster.address(next)));
    assert_has(&output, "after 0 of 3 nodes: the command failed");
    let output = failing_tool(&["group", "restart", &address, "--command", "true", "--timeout", "2"]);
    assert_has(&output, "the old process still answers");
    assert_eq!(cluster.run_ids(), before);
}

#[test]
fn a_group_with_a_dead_node_is_not_restarted_until_that_node_is_removed() {
    let cluster = LocalCluster::start_plain_group(3);
    let [alive, dead] = replicas_of(&cluster);
    let (address, name) = (cluster.address(alive), format!("node-{dead}"));
    break_node(&cluster, dead);
    wait_until("a bad status", || !our_tool(&["group", "status", &address]).0);
    assert_has(&failing_tool(&["group", "restart", &address]), "no node was restarted");
    assert_has(&tool(&["group", "remove", &address, &name]), "no longer in the group");
    wait_until("a good status", || our_tool(&["group", "status", &address]).0);
    assert_eq!(info(&mut cluster.client(alive), "group_nodes"), "2");
}

#[test]
fn recovery_acts_only_without_a_majority_and_when_the_loss_is_accepted() {
    let cluster = LocalCluster::start_plain_group(3);
    let (primary, [survivor, other]) = (cluster.primary(), replicas_of(&cluster));
    let address = cluster.address(survivor);
    assert_eq!(ask(&mut cluster.client(primary), "SET key value"), "OK");
    wait_for_reply(&mut cluster.client(survivor), "GET key", "value");
    assert_has(&failing_tool(&["group", "recover", &address, "--accept-loss"]), "refused");

    break_node(&cluster, other);
    break_node(&cluster, primary);
    let state = || info_field(&ask(&mut cluster.client(survivor), "INFO group"), "group_state").to_owned();
    wait_until("the loss of the majority", || state() == "no-majority");
    assert_has(&failing_tool(&["group", "recover", &address]), "Nothing was changed");
    assert_eq!(state(), "no-majority");
    assert_has(&tool(&["group", "recover", &address, "--accept-loss"]), "only member");
    assert_eq!(ask(&mut cluster.client(survivor), "APPEND key s"), "6");
}

#[test]
#[ignore = "needs the release build"]
fn follow_copies_from_a_group_and_not_into_one() {
    let (cluster, single) = (LocalCluster::start_plain_group(3), start(&[]));
    let (primary, outside) = (cluster.address(cluster.primary()), single.address.to_string());
    assert_has(&failing_tool(&["follow", &outside, &primary]), "GROUP CREATE");
    assert_has(&failing_tool(&["follow", &cluster.address(replicas_of(&cluster)[0]), &outside]), &primary);
    assert_eq!(ask(&mut cluster.client(cluster.primary()), "SET key value"), "OK");
    assert_has(&tool(&["follow", &primary, &outside]), "replicaof no one");
    assert_eq!(ask(&mut connect(&single), "GET key"), "value");
}

#[test]
fn the_group_tool_refuses_a_single_node_and_arguments_of_another_action() {
    let single = start(&[]);
    let address = single.address.to_string();
    for (words, reason) in [
        (&["status"][..], "is not in a group"),
        (&["restart"], "is not in a group"),
        (&["restart", "node-1"], "only `group remove` takes NODE"),
        (&["status", "--accept-loss"], "only `group recover`"),
        (&["remove"], "name the node"),
    ] {
        assert_has(&failing_tool(&[&["group", words[0], address.as_str()][..], &words[1..]].concat()), reason);
    }
}
