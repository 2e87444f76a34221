//! A group with `cluster-enabled yes`, compared with a Redis Cluster of one primary and one replica.

use simurgh_tests::kit::{
    ask, ask_ok, assert_has, connect, failing_tool, info, read, send, wait_for_reply, wait_until,
};
use simurgh_tests::nodes::{ClusterNode, GroupNode, list_each_other, primary_of, wait_until_serving, wait_until_whole};
use simurgh_tests::server::Server;

/// The primary, a replica, and a node that is not in cluster mode.
fn cluster(options: &str) -> [GroupNode; 3] {
    cluster_around(GroupNode::start("plain", ""), options)
}

fn cluster_around(plain: GroupNode, options: &str) -> [GroupNode; 3] {
    assert_eq!(plain.ask("GROUP CREATE"), "OK");
    let [a, b] = ["a", "b"].map(|name| plain.start_beside(name, &format!("--cluster-enabled yes {options}")));
    wait_until_whole(&[&a, &b, &plain]);
    assert_eq!(a.ask("CLUSTER FAILOVER"), "OK");
    a.wait_for("group_role", "primary");
    wait_until_whole(&[&a, &b, &plain]);
    [a, b, plain]
}

/// The primary and its replica.
fn redis_cluster() -> [Server; 2] {
    let mut nodes = [(); 2].map(|()| ClusterNode::start("redis-8.2", "").unwrap());
    let [primary, replica] = &mut nodes;
    primary.run("CLUSTER ADDSLOTSRANGE 0 16383");
    replica.meet(primary);
    replica.follow(primary);
    wait_until_serving(&mut nodes);
    nodes.map(|node| node.server)
}

const ON_PRIMARY: &str = r##"SET a 1; MSET {a}x 1 {a}y 2; MGET a b; MGET a {a}x; ZUNION 3 a b; ZUNION 2 a b; ASKING
CLUSTER KEYSLOT a; CLUSTER COUNTKEYSINSLOT 15495; CLUSTER COUNTKEYSINSLOT 0; CLUSTER COUNTKEYSINSLOT 16384
CLUSTER COUNTKEYSINSLOT -1; CLUSTER COUNTKEYSINSLOT x; SET b 1; CLUSTER GETKEYSINSLOT 3300 9; CLUSTER GETKEYSINSLOT 3300 0
CLUSTER GETKEYSINSLOT 3300 -1; CLUSTER GETKEYSINSLOT 16384 1; CLUSTER GETKEYSINSLOT 1 x; CLUSTER REPLICAS x
CLUSTER FAILOVER; CLUSTER FAILOVER x; CLUSTER FAILOVER FORCE x; CLUSTER SAVECONFIG
SELECT 0; SELECT 1; SELECT 99; SELECT -1; SELECT x; MOVE a 1; MOVE a 0; COPY a {a}b DB 1; COPY a {a}b DB 0; SWAPDB 0 0
SORT {a}l BY w*; SORT {a}l BY nosort; SORT {a}l BY {a}w*; SORT {a}l GET w*; SORT {a}l GET #; SORT {a}l GET w
SORT {a}l LIMIT 0 1 GET {a}w*; SORT_RO {a}l GET {a*}w; SORT {a}l STORE b; SSUBSCRIBE a b; SUNSUBSCRIBE a b; SPUBLISH a b
EVAL "return redis.call('mget','a','b')" 0; EVAL "redis.call('get','a') return redis.call('get','b')" 0
EVAL "#!lua\nredis.call('get','a') return redis.call('get','b')" 0; EVAL "#!lua\nreturn redis.call('get','b')" 1 a
EVAL "#!lua flags=allow-cross-slot-keys\nreturn redis.call('get','b')" 1 a; EVAL "#!lua flags=no-cluster\nreturn 1" 0
EVAL "return redis.call('select','1')" 0; EVAL "return 1" 2 a b; EVAL "return redis.call('cluster','countkeysinslot',3300)" 0
MULTI; GET a; GET b; EXEC; EXEC; MULTI; MGET a b; EXEC; MULTI; SELECT 1; CLUSTER GETKEYSINSLOT 3300 1; EXEC
WATCH a; MULTI; GET b; EXEC; WATCH a b"##;

const ON_REPLICA: &str = r##"GET a; MGET a b; DBSIZE; FLUSHALL; WATCH a; CLUSTER COUNTKEYSINSLOT 3300
EVAL "return redis.call('get','a')" 0; EVAL "return redis.call('set','a','1')" 0; EVAL "return redis.call('get','a')" 1 a
READONLY; GET a; SET a 2; EVAL "return redis.call('get','a')" 1 a; EVAL "return redis.call('set','a',1)" 1 a
EVAL "#!lua\nreturn redis.call('get','a')" 1 a; EVAL "#!lua flags=no-writes\nreturn redis.call('get','a')" 1 a
MULTI; GET a; SET a 1; EXEC; MULTI; GET a; READWRITE; EXEC; GET a; READONLY; RESET; GET a; SSUBSCRIBE a"##;

/// Each request with its reply, in which the primary's address is a fixed word.
fn replies(server: &Server, primary: &Server, requests: &str) -> Vec<String> {
    let mut client = connect(server);
    let answer = |request: &str| format!("{request} => {}", ask(&mut client, request.trim()));
    requests.split([';', '\n']).map(answer).map(|line| line.replace(&primary.address.to_string(), "PRIMARY")).collect()
}

#[test]
#[ignore = "needs the oracles"]
fn requests_are_served_redirected_and_refused_as_by_redis() {
    let ([ours, our_replica, _plain], [theirs, their_replica]) = (cluster(""), redis_cluster());
    let compare = |our_node: &Server, their_node: &Server, requests| {
        let expected = replies(their_node, &theirs, requests);
        for (line, expected) in replies(our_node, &ours.server, requests).iter().zip(&expected) {
            assert_eq!(line, expected);
        }
    };
    compare(&ours.server, &theirs, ON_PRIMARY);
    for replica in [&our_replica.server, &their_replica] {
        wait_for_reply(&mut connect(replica), "DBSIZE", "5");
    }
    compare(&our_replica.server, &their_replica, ON_REPLICA);
}

#[test]
fn the_map_names_the_primary_and_the_replicas_that_are_up() {
    let [a, b, mut plain] = cluster("");
    let (primary, replica) = (a.ask("CLUSTER MYID"), b.ask("CLUSTER MYID"));
    let place = |node: &GroupNode| format!("127.0.0.1 {}", node.server.address.port());
    assert!(b.ask("CLUSTER SLOTS").starts_with(&format!("0 16383 {} {primary}", place(&a))));
    assert_eq!(a.ask("CLUSTER SLOTS"), b.ask("CLUSTER SLOTS"));
    assert_eq!(a.ask("CLUSTER MYSHARDID"), b.ask("CLUSTER MYSHARDID"));
    assert_has(&a.ask("CLUSTER SLOTS"), &place(&plain));
    let epoch = a.field("group_epoch");
    let line =
        format!("{primary} {}@{} myself,master - 0 0 {epoch} connected 0-16383\n", a.server.address, a.group_port);
    assert_has(&a.ask("CLUSTER NODES"), &line);
    let line = format!("{replica} {}@{} slave {primary} 0 0 {epoch} connected", b.server.address, b.group_port);
    assert_has(&a.ask(&format!("CLUSTER REPLICAS {primary}")), &line);
    assert_has(&a.ask("CLUSTER INFO"), "cluster_state:ok\r\ncluster_slots_assigned:16384\r\n");
    assert_has(&a.ask("HELLO 2"), "mode cluster");
    assert_eq!(["redis_mode", "cluster_enabled"].map(|name| info(&mut connect(&a.server), name)), ["cluster", "1"]);
    assert_has(&plain.ask("CLUSTER SLOTS"), "cluster support disabled");

    plain.server.kill();
    wait_until("the dead replica is hidden", || !a.ask("CLUSTER SLOTS").contains(&place(&plain)));
    assert_has(&a.ask("CLUSTER NODES"), "slave,fail");
    assert_has(&a.ask("CLUSTER SHARDS"), "health fail");
}

#[test]
fn keys_beyond_cluster_databases_are_a_problem_and_refuse_a_start() {
    let plain = GroupNode::start("plain", "");
    assert_eq!(plain.ask("GROUP CREATE"), "OK");
    let mut replica = plain.start_beside("a", "--cluster-enabled yes");
    wait_until_whole(&[&plain, &replica]);
    let mut client = connect(&plain.server);
    assert_eq!([ask(&mut client, "SELECT 2"), ask(&mut client, "SET session kept")], ["OK", "OK"]);
    wait_until("the replica has the key", || replica.ask("INFO keyspace").contains("db2"));
    let status = failing_tool(&["cluster", "status", &replica.server.address.to_string()]);
    assert_has(&status, "a has keys in database 2, where no client can reach them");

    replica.server.kill();
    replica.server.spawn().unwrap();
    wait_until("the start is refused", || !replica.server.is_alive());
    assert_has(&replica.server.log(), "Set cluster-databases to at least 3");
    replica.server.options.extend(["--cluster-databases", "3"].map(str::to_owned));
    replica.server.launch().unwrap();
    wait_until_whole(&[&plain, &replica]);
}

#[test]
fn a_directive_allows_several_slots_and_another_several_databases() {
    let [a, b, _plain] = cluster("--cluster-allow-cross-slot yes --cluster-databases 20");
    let mut client = connect(&a.server);
    for (request, reply) in [
        ("MSET a 1 b 2", "OK"),
        (r##"EVAL "#!lua\nreturn redis.call('mget','a','b')" 1 c"##, "1 2"),
        ("SORT list GET *", ""),
        ("MOVE a 1", "1"),
        ("MOVE b 20", "ERR DB index is out of range"),
        ("SELECT 19", "OK"),
        ("SELECT 20", "ERR DB index is out of range"),
        ("CONFIG SET cluster-allow-cross-slot no", "OK"),
        ("MGET a b", "CROSSSLOT Keys in request don't hash to the same slot"),
    ] {
        assert_eq!(ask(&mut client, request), reply, "{request}");
    }
    assert_eq!(b.ask("MGET b a"), format!("MOVED 3300 {}", a.server.address));
}

#[test]
fn messages_of_the_primary_and_of_a_replica_reach_the_subscribers_of_both() {
    let [a, b, _plain] = cluster("");
    for (subscribe, publish, kind) in [("SUBSCRIBE", "PUBLISH", "message"), ("SSUBSCRIBE", "SPUBLISH", "smessage")] {
        let mut subscribers = [connect(&a.server), connect(&b.server)];
        subscribers.iter_mut().for_each(|subscriber| _ = ask_ok(subscriber, &format!("{subscribe} b")));
        for publisher in [&a, &b] {
            assert_eq!(publisher.ask(&format!("{publish} b {}", publisher.name)), "1");
            for subscriber in &mut subscribers {
                assert_eq!(read(subscriber), format!("{kind} b {}", publisher.name));
            }
        }
    }
}

#[test]
fn requests_wait_for_an_election_and_fail_without_a_majority() {
    // A request waits for one time-out at most, and the election must fit into it on a busy machine too.
    let options = "--group-timeout-ms 3000";
    let [mut a, b, mut plain] = cluster_around(GroupNode::start("plain", options), options);
    assert_eq!(a.ask("SET b kept"), "OK");
    let (mut client, to_dead) = (connect(&b.server), format!("MOVED 3300 {}", a.server.address));
    // The same connection meets two switchovers before the failover.
    for target in [&plain, &a] {
        assert_eq!(b.ask(&format!("GROUP SWITCHOVER {}", target.name)), "OK");
        let moved = format!("MOVED 3300 {}", target.server.address);
        let mut replies = std::iter::repeat_with(|| ask(&mut client, "GET b")).take(1_000_000);
        assert_eq!(replies.find(|reply| *reply == moved || !reply.starts_with("MOVED")), Some(moved));
        wait_until_whole(&[&a, &b, &plain]);
    }
    let epoch = b.field("group_epoch");
    a.server.kill();
    wait_until("b has lost its link", || b.ask("GROUP STATUS").contains("syncing") || b.field("group_epoch") != epoch);
    assert_has(&b.ask("CLUSTER SLOTS"), &b.ask("CLUSTER MYID"));
    // Without a pause, so that a request meets the election.
    let reply = std::iter::repeat_with(|| ask(&mut client, "GET b")).take(1_000_000).find(|reply| *reply != to_dead);
    let to_plain = format!("MOVED 3300 {}", plain.server.address);
    assert!(reply.as_ref().is_some_and(|reply| *reply == "kept" || *reply == to_plain), "{reply:?}");
    assert_eq!(primary_of(&[&b, &plain]).ask("GET b"), "kept");

    plain.server.kill();
    wait_until("b has no majority and is no primary", || {
        b.field("group_state") == "no-majority" && b.field("group_role") != "primary"
    });
    let mut client = connect(&b.server);
    for request in ["GET b", "CLUSTER SLOTS", "CLUSTER SHARDS"] {
        send(&mut client, request);
        assert_eq!(read(&mut client), "CLUSTERDOWN The cluster is down", "{request}");
    }
    assert_has(&b.ask("CLUSTER INFO"), "cluster_state:fail");
}

#[test]
fn a_new_cluster_takes_a_write_without_keys_as_soon_as_it_names_its_primary() {
    let mut nodes = ["a", "b", "c"].map(|name| GroupNode::start(name, ""));
    list_each_other(&mut nodes, "--cluster-enabled yes --cluster-groups 3");
    wait_until("the cluster is formed", || nodes[0].ask("CLUSTER INFO").contains("cluster_state:ok"));
    let [mut transaction, mut script] = [(); 2].map(|()| connect(&nodes[0].server));
    ["MULTI", "FLUSHALL", "EXEC"].into_iter().for_each(|request| send(&mut transaction, request));
    send(&mut script, "EVAL return(redis.call(ARGV[1])) 0 FLUSHALL");
    assert_eq!(nodes[0].ask("FT.CREATE i SCHEMA text TEXT"), "OK");
    assert_eq!([(); 3].map(|()| read(&mut transaction)), ["OK", "QUEUED", "OK"]);
    assert_eq!(read(&mut script), "OK");
}
