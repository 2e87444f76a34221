//! `simurgh local-cluster --groups`, `simurgh cluster status` and `simurgh cluster restart`.

use super::keys::keys_below;
use simurgh_tests::kit::{assert_has, failing_tool, start, tool};
use simurgh_tests::nodes::LocalCluster;

#[test]
#[ignore = "needs the release build"]
fn a_local_cluster_restarts_node_by_node_and_resumes_with_its_groups() {
    let mut cluster = LocalCluster::start(3, 2);
    let (address, keys, before) = (cluster.address(2), keys_below(16384, 50), cluster.run_ids());
    cluster.router().fill(&keys, 10);
    assert_has(&tool(&["cluster", "status", &address]), "The cluster is whole: 2 groups, 3 nodes, 50 keys.");
    assert_eq!(cluster.slot_counts(), [8192, 8192]);

    let output = failing_tool(&["cluster", "restart", &address, "--command", "echo \"got $NODE_NAME\"; exit 3"]);
    assert_has(&output, "got node-");
    assert_has(&output, "0 of 2 groups are done");
    let output = tool(&["cluster", "restart", &address]);
    assert_has(&output, "Switching over from");
    assert_has(&output, "node-2 has no replica, so its slots 8192-16383 pause");
    assert!(cluster.run_ids().iter().all(|run| !before.contains(run)));
    cluster.router().assert_filled(&keys);

    cluster.runner.interrupt();
    assert!(cluster.runner.end().0);
    let folder = cluster.path("");
    assert_has(&failing_tool(&["local-cluster", "--dir", &folder, "--groups", "3"]), "made with --groups 2");
    cluster.runner = cluster.spawn(&["local-cluster", "--dir", &folder]);
    cluster.runner.wait_for("All nodes are ready");
    cluster.router().assert_filled(&keys);
}

#[test]
fn status_names_what_keeps_a_cluster_from_being_whole() {
    let cluster = LocalCluster::start_with(3, 3, "");
    let (address, ids) = (cluster.address(1), cluster.ask_all("CLUSTER MYID"));
    let assert_problem = |problem: &str| {
        assert_has(&failing_tool(&["cluster", "status", &address]), problem);
        assert_has(&failing_tool(&["cluster", "rebalance", &address, "--yes"]), problem);
        assert_has(&failing_tool(&["cluster", "restart", &address]), "no node was restarted");
    };
    cluster.ask(1, &format!("CLUSTER SETSLOT 7 MIGRATING {}", ids[1]));
    assert_problem("slot 7 is half moved at node-1");
    cluster.ask(1, "CLUSTER SETSLOT 7 STABLE");
    cluster.ask(1, "CLUSTER DELSLOTS 8 9");
    assert_problem("no group owns the slots 8-9");
    cluster.ask(1, "CLUSTER ADDSLOTS 8 9");
    cluster.wait_until_whole();

    std::fs::write(cluster.path("node-3/simurgh.conf"), "maxmemory plenty\n").unwrap();
    simurgh_tests::kit::ask(&mut cluster.client(3), "SHUTDOWN");
    assert_problem(&cluster.address(3));
    assert_has(&failing_tool(&["cluster", "status", &address]), "unreachable");
    assert_has(&failing_tool(&["cluster", "backup", &address, &cluster.path("backup")]), "no backup was made");
}

#[test]
fn status_counts_the_replicas_that_a_primary_needs() {
    let cluster = LocalCluster::start_with(4, 2, "group-durability quorum");
    cluster.wait_until_whole();
    let words = ["cluster", "status", &cluster.address(1)];
    assert_has(&tool(&words), "It would survive the loss of any one node.");
    cluster.ask_all("CONFIG SET min-replicas-to-write 1");
    assert_has(&tool(&words), "It would not survive the loss of the node node-1 or node-2 or node-3 or node-4.");
    cluster.ask_all("CONFIG SET min-replicas-to-write 2");
    assert_has(&failing_tool(&words), "refuses writes, because it has fewer replicas than min-replicas-to-write");
}

#[test]
fn wrong_arguments_and_servers_are_refused() {
    let server = start(&[]);
    let (address, folder) = (server.address.to_string(), server.folder().join("new").display().to_string());
    for (words, error) in [
        (&["cluster", "status", &address][..], "is not in a cluster"),
        (&["cluster", "status", &address, &folder], "takes one address"),
        (&["cluster", "backup", &address], "name the folder"),
        (&["cluster", "restore", &folder, &address], "no complete backup"),
        (&["cluster", "restart", &address, "--drain", "node-1"], "only `cluster rebalance` takes --drain"),
        (&["cluster", "rebalance", &address, "--watch", "1"], "needs --by load"),
        (&["local-cluster", "--dir", &folder, "--nodes", "2", "--groups", "3"], "at least 3 nodes"),
        (&["local-cluster", "--dir", &folder, "--nodes", "8"], "up to 7 nodes"),
    ] {
        assert_has(&failing_tool(words), error);
    }
}
