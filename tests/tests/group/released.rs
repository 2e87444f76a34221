//! A group and a cluster of the previous release move to this build node by node, and back, while clients write.

use super::nodes::{GroupNode, is_whole, list_each_other};
use super::writer::ListWriter;
use crate::starting::operator::{files_in, started_on};
use simurgh_cluster::group::VersionRange;
use simurgh_protocol::HashSlot;
use simurgh_tests::kit::{assert_has, connect, run_background_job, text, tool, wait_for_info, wait_until};
use simurgh_tests::server::{Program, RELEASED, repository};
use std::time::Duration;

const OURS: &str = "ours";
/// The previous release is built without optimisation, so its nodes get little to do at rest, and time to answer.
const OPTIONS: &str =
    "--group-durability quorum --group-secret shared --repl-diskless-sync-delay 0 --threads 1 --group-timeout-ms 2000";
const POLL_PAUSE: Duration = Duration::from_millis(50);
/// In a cluster of two groups, the first key belongs to the first group, and the second key to the second.
const KEYS: [&str; 2] = ["b", "a"];

/// Groups of three nodes under load. Node `n` is in the group `n % groups`.
struct Deployment {
    writers: Vec<ListWriter>,
    nodes: Vec<GroupNode>,
    groups: usize,
}

impl Deployment {
    fn of_previous_release(groups: usize, options: &str) -> Self {
        let start = |index| GroupNode::start_program(RELEASED, &format!("n{index}"), OPTIONS);
        let mut nodes: Vec<GroupNode> = (0..3 * groups).map(start).collect();
        list_each_other(&mut nodes, options);
        Self::under_load(nodes, groups)
    }

    /// A group of the previous release that has grown from a stored folder, and has never finished an upgrade.
    fn of_stored_folder(name: &str) -> Self {
        let files = files_in(&repository().join("tests").join(name));
        let first = GroupNode::resume(|words| started_on(RELEASED, words, &files), OPTIONS);
        let options = format!("{OPTIONS} --group-peers {}", first.as_peer());
        let mut nodes = vec![first];
        nodes.extend(["n1", "n2"].map(|name| GroupNode::start_program(RELEASED, name, &options)));
        Self::under_load(nodes, 1)
    }

    fn under_load(nodes: Vec<GroupNode>, groups: usize) -> Self {
        let write = |key| ListWriter::start(key, nodes.iter().map(|node| node.server.address).collect());
        let deployment = Self { writers: KEYS.map(write).into(), nodes, groups };
        deployment.settle();
        deployment
    }

    fn group_of(&self, node: usize) -> Vec<&GroupNode> {
        self.nodes.iter().skip(node % self.groups).step_by(self.groups).collect()
    }

    fn settle(&self) {
        for node in 0..self.groups {
            let group = self.group_of(node);
            wait_until("the group is whole", || {
                std::thread::sleep(POLL_PAUSE);
                is_whole(&group)
            });
        }
        self.writers.iter().for_each(ListWriter::wait_for_progress);
    }

    fn launch(&mut self, node: usize, program: &str) {
        let server = &mut self.nodes[node].server;
        server.program = Program::parse(program).unwrap();
        server.launch().unwrap();
        self.settle();
    }

    fn move_to(&mut self, program: &str, nodes: &[usize]) {
        for &node in nodes {
            assert!(self.nodes[node].server.terminate().unwrap().success());
            self.launch(node, program);
        }
    }

    /// On a busy machine an election may overtake the switchover, so it is asked for until it holds.
    fn make_primary(&self, node: usize) {
        let node = &self.nodes[node];
        wait_until(&format!("{} is the primary", node.name), || {
            let is_primary = node.field("group_role") == "primary";
            if !is_primary {
                node.try_ask(&format!("GROUP SWITCHOVER {}", node.name));
            }
            self.settle();
            is_primary
        });
    }

    /// Kills the node as a primary. Once writes go on without it, the previous release starts on its folder.
    fn fail_over_from(&mut self, node: usize) {
        self.make_primary(node);
        self.nodes[node].server.kill();
        self.writers.iter().for_each(ListWriter::wait_for_progress);
        self.launch(node, RELEASED);
    }

    /// Users travel through Raft's log.
    fn add_user_at(&self, node: usize) {
        let name = format!("user-{node}");
        self.nodes[node].try_ask(&format!("ACL SETUSER {name} on nopass"));
        self.wait_for_user(&name);
    }

    fn wait_for_user(&self, name: &str) {
        wait_until(name, || self.nodes.iter().all(|node| node.try_ask("ACL USERS").contains(name)));
    }

    /// Sends requests on one connection, and returns the last reply. An election may come between, so it begins again then.
    fn ask_as_primary(&self, node: usize, requests: &[&[&[u8]]]) -> String {
        let mut last = String::new();
        wait_until("the primary answers", || {
            self.make_primary(node);
            let mut client = connect(&self.nodes[node].server);
            let replies: Vec<String> =
                requests.iter().map_while(|words| Some(text(&client.ask(words).ok()?))).collect();
            last = replies.last().cloned().unwrap_or_default();
            replies.len() == requests.len() && !replies.iter().any(|reply| reply.contains("READONLY"))
        });
        last
    }

    /// An election ends a migration, so it is asked for until the target has the key.
    fn migrate(&self, key: &str, from: usize, to: usize) {
        let slot = HashSlot::of_key(key.as_bytes()).index();
        let serves = |node: usize| self.nodes[node].try_ask(&format!("EXISTS {key}")) == "1";
        assert!(!serves(to));
        wait_until(&format!("slot {slot} has moved"), || {
            self.make_primary(from);
            self.make_primary(to);
            let target = self.nodes[to].try_ask("CLUSTER MYID");
            self.nodes[from].try_ask(&format!("CLUSTER MIGRATESLOTS SLOTSRANGE {slot} {slot} NODE {target}"));
            serves(to)
        });
    }

    /// The primaries are the nodes 0 and 1, which have the slots of `a` and `b`. Each of them coordinates.
    fn query_both_groups(&self) {
        let answers = |node: usize, request: &str, reply: &str| {
            wait_until(request, || {
                self.make_primary(1 - node);
                self.make_primary(node);
                self.nodes[node].try_ask(request).starts_with(reply)
            });
        };
        answers(0, "FT._CREATEIFNX i PREFIX 1 d: SCHEMA n NUMERIC SORTABLE t TEXT", "OK");
        answers(0, "HSET d:{a} n 1 t word", "0");
        answers(1, "HSET d:{b} n 2 t words", "0");
        for node in [0, 1] {
            answers(node, "FT.SEARCH i wo* NOCONTENT", "2 d:");
            answers(node, "FT.AGGREGATE i * GROUPBY 0 REDUCE SUM 1 n AS sum", "1 sum 3");
            answers(node, "FT.AGGREGATE i * FILTER @n>1 WITHCURSOR", "2 n 2 0");
        }
    }

    fn read_list(&self, key: &str) -> Vec<u64> {
        let read = |node: &GroupNode| {
            node.try_ask(&format!("LRANGE {key} 0 -1")).split(' ').map(|it| it.parse().ok()).collect()
        };
        let mut list = None;
        wait_until(&format!("a primary has {key}"), || {
            list = self.nodes.iter().filter(|node| node.field("group_role") == "primary").find_map(read);
            list.is_some()
        });
        list.unwrap()
    }

    fn finish_upgrade(&self) {
        assert_has(&tool(&["group", "finish-upgrade", &self.nodes[1].server.address.to_string()]), "is finished");
    }

    /// Checks a deployment whose nodes all run this build.
    fn finish(mut self) {
        self.finish_upgrade();
        for writer in std::mem::take(&mut self.writers) {
            let key = writer.key;
            writer.finish(|| self.read_list(key));
        }
        let newest = VersionRange::OFFERED.newest.to_string();
        for (index, node) in self.nodes.iter().enumerate() {
            wait_until("the members have the same data", || {
                let digest = node.try_ask("DEBUG DIGEST");
                digest.len() == 40 && digest == self.group_of(index)[0].try_ask("DEBUG DIGEST")
            });
            // A group would recover from each of these, and so hide that the versions misread each other.
            for line in ["as a new node", "malformed", "contradicts", "protocol of groups"] {
                assert!(!node.server.has_logged(line), "{} has logged: {line}", node.name);
            }
            node.wait_for("group_protocol", &newest);
            wait_until("INFO has a node's version", || {
                node.field("group_node0").ends_with(&format!("protocol_max={newest}"))
            });
        }
    }
}

#[test]
#[ignore = "needs the binary of an earlier release"]
fn a_group_moves_node_by_node_with_failovers_and_a_rollback() {
    let mut group = Deployment::of_previous_release(1, "");
    group.move_to(OURS, &[0]);
    group.add_user_at(0);
    // Only old nodes are left to take over.
    group.fail_over_from(0);

    group.move_to(OURS, &[0, 1]);
    group.add_user_at(2);
    // Only new nodes are left to take over.
    group.fail_over_from(2);
    assert_has(&group.nodes[0].try_ask("GROUP FINISH-UPGRADE"), "n2 runs an older release");
    group.move_to(OURS, &[2]);
    assert_has(&group.nodes[0].try_ask("GROUP STATUS"), "The upgrade is open");
    group.move_to(RELEASED, &[0, 1, 2]);

    group.move_to(OURS, &[0, 1, 2]);
    group.wait_for_user("user-0 user-2");
    group.finish();
}

#[test]
#[ignore = "needs the binary of an earlier release"]
fn a_group_whose_last_upgrade_is_open_finishes_that_beside_the_first_new_node() {
    for (folder, stored_version) in [("format-6/group", "3"), ("format-10/group", "5")] {
        let mut group = Deployment::of_stored_folder(folder);
        group.nodes.iter().for_each(|node| node.wait_for("group_protocol", stored_version));
        group.move_to(OURS, &[2]);
        group.nodes.iter().for_each(|node| node.wait_for("group_protocol", "6"));
        group.add_user_at(2);
        group.fail_over_from(2);

        group.move_to(OURS, &[0, 1, 2]);
        assert_eq!(group.ask_as_primary(1, &[&[b"GET", b"text"]]), "onetwo");
        group.finish();
    }
}

#[test]
#[ignore = "needs the binary of an earlier release"]
fn a_member_with_an_engine_goes_back_after_checkpoints_and_a_compaction() {
    let mut group = Deployment::of_previous_release(1, "--storage-engine fjall --maxmemory 64mb");
    let write = |group: &Deployment, round: u8| {
        let script = "for n = 1, 3000 do redis.call('HSET', KEYS[1], n, ARGV[1] .. n) redis.call('SET', n, ARGV[1]) end \
                      redis.call('APPEND', 'text', string.rep(ARGV[1], 70000)) \
                      redis.call('SELECT', 1) return redis.call('SET', KEYS[1], string.rep(ARGV[1], 5000))";
        let hash = format!("hash{round}");
        let request: &[&[u8]] = &[b"EVAL", script.as_bytes(), b"1", hash.as_bytes(), &[b'a' + round]];
        assert_eq!(group.ask_as_primary(0, &[&[b"SELECT", b"1"], &[b"FLUSHDB"], &[b"SELECT", b"0"], request]), "OK");
        for node in &group.nodes {
            run_background_job(&mut connect(&node.server), "BGREWRITEAOF");
        }
    };
    write(&group, 0);
    group.move_to(OURS, &[0, 1, 2]);
    write(&group, 1);
    write(&group, 2);
    assert_eq!(group.nodes[0].ask("COMPACT"), "OK");
    wait_for_info(&mut connect(&group.nodes[0].server), "engine_compaction_in_progress", "0");

    group.move_to(RELEASED, &[0, 1, 2]);
    for node in 0..3 {
        assert_eq!(group.ask_as_primary(node, &[&[b"MGET", b"1", b"3000"]]), "c c");
        assert_eq!(group.ask_as_primary(node, &[&[b"HMGET", b"hash1", b"1", b"3000"]]), "b1 b3000");
        assert_eq!(group.ask_as_primary(node, &[&[b"GETRANGE", b"text", b"139999", b"140000"]]), "bc");
        assert_eq!(group.ask_as_primary(node, &[&[b"SELECT", b"1"], &[b"KEYS", b"*"]]), "hash2");
    }
    write(&group, 3);
    assert!(!group.nodes.iter().any(|node| node.server.whole_log().contains("as a new node")));

    group.move_to(OURS, &[0, 1, 2]);
    group.finish_upgrade();
    write(&group, 4);
    group.finish();
}

#[test]
#[ignore = "needs the binary of an earlier release"]
fn a_cluster_moves_node_by_node_with_migrations_failovers_and_a_rollback() {
    let mut cluster = Deployment::of_previous_release(2, "--cluster-enabled yes --cluster-groups 2");
    cluster.move_to(OURS, &[0, 3, 5]);
    cluster.migrate(KEYS[0], 0, 1);
    cluster.migrate(KEYS[1], 1, 0);
    assert_eq!(cluster.ask_as_primary(0, &[&[b"TS.QUERYINDEX", b"a=b"]]), "");
    cluster.query_both_groups();

    // Old nodes take over in the first group, and new nodes in the second.
    cluster.fail_over_from(0);
    cluster.fail_over_from(1);
    cluster.move_to(RELEASED, &[3, 5]);

    cluster.move_to(OURS, &[0, 1, 2, 3, 4, 5]);
    cluster.finish();
}

#[test]
#[ignore = "needs the binary of an earlier release"]
fn a_cluster_that_has_chosen_no_durability_is_replicated_once_its_upgrade_is_finished() {
    let options = "--cluster-enabled yes --cluster-groups 2 --group-durability auto";
    let mut cluster = Deployment::of_previous_release(2, options);
    cluster.move_to(OURS, &[0, 1, 2, 3, 4, 5]);
    cluster.nodes.iter().for_each(|node| assert_eq!(node.field("group_durability"), "async"));
    cluster.finish_upgrade();
    cluster.nodes.iter().for_each(|node| node.wait_for("group_durability", "replicated"));
    cluster.make_primary(0);
    cluster.nodes[0].server.kill();
    cluster.writers.iter().for_each(ListWriter::wait_for_progress);
    cluster.launch(0, OURS);
    cluster.finish();
}
