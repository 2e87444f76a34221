//! `simurgh follow` from clusters of Redis and Valkey into a cluster of ours.

use simurgh_protocol::{HashSlot, SlotSet};
use simurgh_tests::kit::wait_until;
use simurgh_tests::kit::{ask_ok, assert_has, connect, failing_tool, info_number, is_silent, send, start_program};
use simurgh_tests::nodes::{ClusterNode, primaries, wait_until_serving};
use simurgh_tests::server::{HARNESS_VARIABLES, Program};
use simurgh_tests::signal::signal;
use std::collections::BTreeMap;
use std::io::{BufRead, BufReader, Write};
use std::net::TcpListener;
use std::process::{Child, Command, Stdio};
use std::sync::mpsc::{Receiver, channel};
use std::time::Duration;

const PASSWORD: &str = "secret";
const LIBRARY: &str =
    r##"FUNCTION LOAD REPLACE "#!lua name=shop\nredis.register_function('f', function() return 7 end)""##;

/// The options of a node of `program`, with these further ones.
fn options_of(program: &str, further: &str) -> String {
    let own = if program == "ours" { "--group-timeout-ms 3000" } else { "--enable-debug-command yes" };
    format!("--requirepass {PASSWORD} --masterauth {PASSWORD} {own} {further}")
}

fn url_of(node: &ClusterNode) -> String {
    format!("redis://:{PASSWORD}@{}", node.server.address)
}

/// Primaries with even shares of the slots. Of two or three, the first has the tag `{b}` and the last `{a}`.
struct Cluster(Vec<ClusterNode>);

impl Cluster {
    fn start(program: &str, count: usize, options: &str) -> Self {
        let share = |index| SlotSet::share(index, count).to_string().replace('-', " ");
        let shares: Vec<String> = (0..count).map(share).collect();
        Self(primaries(program, &shares, &options_of(program, options)).unwrap())
    }

    fn wait_until_whole(&mut self) {
        wait_until_serving(&mut self.0);
    }

    fn url(&self) -> String {
        url_of(&self.0[0])
    }

    fn owner(&mut self, key: &str) -> &mut ClusterNode {
        let (slot, count) = (HashSlot::of_key(key.as_bytes()), self.0.len());
        &mut self.0[(0..count).find(|&index| SlotSet::share(index, count).contains(slot)).unwrap()]
    }

    fn run_everywhere(&mut self, requests: &str) -> Vec<String> {
        self.0.iter_mut().map(|node| node.run(requests)).collect()
    }

    /// Increments counters in all shards. A command that is lost or repeated shows in them.
    fn count_up(&mut self, counters: usize) {
        for key in (0..counters).map(|number| format!("n{number}")) {
            self.owner(&key).run(&format!("INCR {key}"));
        }
    }

    /// Every key of a database, with its expiry and its value.
    fn contents(&mut self, database: u32) -> BTreeMap<String, String> {
        let mut contents = BTreeMap::new();
        for node in &mut self.0 {
            for key in node.run(&format!("SELECT {database};KEYS *")).split_whitespace() {
                let read = match node.run(&format!("TYPE {key}")).as_str() {
                    "list" => format!("LRANGE {key} 0 -1"),
                    "set" => format!("SORT_RO {key} ALPHA"),
                    "zset" => format!("ZRANGE {key} 0 -1 WITHSCORES"),
                    "hash" => format!("HMGET {key} x y;HPEXPIRETIME {key} FIELDS 2 x y"),
                    "stream" => format!("XRANGE {key} - +;XPENDING {key} g"),
                    _ if key.ends_with("hll") => format!("PFCOUNT {key} {key}"),
                    _ => format!("GET {key}"),
                };
                let replies: Vec<_> =
                    format!("{read};PEXPIRETIME {key}").split(';').map(|request| node.run(request)).collect();
                contents.insert(key.to_owned(), replies.join("|"));
            }
        }
        contents
    }

    #[track_caller]
    fn assert_import_mode(&mut self, value: &str) {
        self.run_everywhere("CONFIG GET import-mode")
            .iter()
            .for_each(|reply| assert_eq!(*reply, format!("import-mode {value}")));
    }
}

/// A source and a target, each with its number of primaries and its options.
fn clusters(program: &str, source: (usize, &str), target: (usize, &str)) -> (Cluster, Cluster) {
    let (mut old, mut new) = (Cluster::start(program, source.0, source.1), Cluster::start("ours", target.0, target.1));
    old.wait_until_whole();
    new.wait_until_whole();
    (old, new)
}

/// The running tool.
struct Follower {
    child: Child,
    lines: Receiver<String>,
    seen: String,
}

impl Follower {
    fn start(source: &Cluster, target: &Cluster) -> Self {
        let (reader, writer) = std::io::pipe().unwrap();
        let mut command = Command::new(Program::Ours.path().unwrap());
        for variable in HARNESS_VARIABLES {
            command.env_remove(variable);
        }
        command.args(["follow", &source.url(), &target.url()]).stdin(Stdio::null());
        let child = command.stdout(writer.try_clone().unwrap()).stderr(writer).spawn().unwrap();
        let (sender, lines) = channel();
        std::thread::spawn(move || {
            BufReader::new(reader).lines().map_while(Result::ok).try_for_each(|line| sender.send(line))
        });
        Self { child, lines, seen: String::new() }
    }

    /// The next line that has `part`.
    #[track_caller]
    fn expect(&mut self, part: &str) -> String {
        while let Ok(line) = self.lines.recv_timeout(Duration::from_secs(60)) {
            self.seen += &format!("{line}\n");
            if line.contains(part) {
                return line;
            }
        }
        panic!("the tool has not said '{part}':\n{}", self.seen)
    }

    /// Waits for a verdict, and returns the request that the tool proposes.
    #[track_caller]
    fn proposal(&mut self) -> String {
        let line = self.expect(" publish ");
        line[line.find("publish").unwrap()..].to_owned()
    }

    #[track_caller]
    fn switch(mut self, target: &mut Cluster, request: &str) -> String {
        assert!(request.ends_with(" switch"), "{}", self.seen);
        target.0[0].run(request);
        self.expect("Point the clients at");
        assert!(self.child.wait().unwrap().success(), "{}", self.seen);
        target.assert_import_mode("no");
        std::mem::take(&mut self.seen)
    }

    #[track_caller]
    fn expect_failure(mut self, target: &mut Cluster, error: &str) {
        self.expect(error);
        assert_eq!(self.child.wait().unwrap().code(), Some(1));
        target.assert_import_mode("no");
        target.run_everywhere("FLUSHALL");
    }
}

impl Drop for Follower {
    fn drop(&mut self) {
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}

/// Writes a key of each type with this prefix.
fn write_every_type(cluster: &mut Cluster, prefix: &str) {
    let requests = "SET @text abc EX 1000;RPUSH @list 1 2 3;LMOVE @list @other LEFT LEFT;SADD @set x y z;SPOP @set;\
                    ZADD @zset 0.5 x;HSET @hash x 1 y 2;HINCRBYFLOAT @hash y 0.5;HEXPIRE @hash 1000 FIELDS 1 x;PFADD @hll x y;\
                    XADD @stream * x 1;XGROUP CREATE @stream g 0;XREADGROUP GROUP g c STREAMS @stream >;SETRANGE @long 900000 x";
    cluster.owner(prefix).run(&requests.replace('@', prefix));
}

#[test]
#[ignore = "needs the oracles"]
fn three_shards_of_redis_move_into_two_groups_while_they_take_writes() {
    let (mut old, mut new) = clusters("redis-8.2", (3, ""), (2, ""));
    write_every_type(&mut old, "{a}1");
    old.count_up(300);
    old.run_everywhere(LIBRARY);
    let mut tool = Follower::start(&old, &new);
    (0..5).for_each(|_| old.count_up(100));
    let request = tool.proposal();
    new.assert_import_mode("yes");

    // The first group also holds keys of the other shards.
    old.0[1].run("FLUSHALL");
    write_every_type(&mut old, "{b}2");
    old.owner("{b}").run("MULTI;INCR {b}x;INCR {b}y;EXEC");
    let script = "for n = 0, 99 do redis.pcall('INCR', 'n' .. n) end";
    ask_ok(&mut old.0[1].client, &["EVAL", script, "0"]);
    old.count_up(100);
    let text = tool.switch(&mut new, &request);

    let mut late = connect(&old.owner("{a}").server);
    ask_ok(&mut late, &["AUTH", PASSWORD]);
    send(&mut late, "DEL {a}absent");
    assert!(is_silent(&mut late));
    old.run_everywhere("CLIENT UNPAUSE");
    let contents = old.contents(0);
    assert!(new.contents(0) == contents && contents.len() > 200, "{text}");
    assert_has(&text, &format!("both clusters have {} keys", contents.len()));
    assert_eq!(new.run_everywhere("FCALL f 0"), ["7", "7"]);
    assert_has(&new.owner("{b}").run("INFO commandstats"), "cmdstat_exec:calls=");
}

#[test]
#[ignore = "needs the oracles"]
fn an_idempotent_entry_of_a_stream_is_copied() {
    let (mut old, mut new) = clusters("redis-8.8", (1, ""), (1, ""));
    let mut tool = Follower::start(&old, &new);
    let request = tool.proposal();
    old.owner("events").run("XADD events IDMP producer 1 * field value");
    tool.switch(&mut new, &request);
    assert_eq!(new.owner("events").run("XLEN events"), "1");
}

#[test]
#[ignore = "needs the oracles"]
fn valkey_moves_with_its_databases_through_a_failover_and_a_second_snapshot() {
    let options = "--cluster-databases 4";
    let (mut old, mut new) = clusters("valkey-9.1", (2, "--cluster-databases 4 --repl-diskless-sync no"), (3, options));
    let mut replica = ClusterNode::start("valkey-9.1", &options_of("valkey-9.1", options)).unwrap();
    old.0.iter().for_each(|primary| replica.meet(primary));
    replica.follow(&mut old.0[0]);
    write_every_type(&mut old, "{a}1");
    for database in [2, 0] {
        old.run_everywhere(&format!("SELECT {database}"));
        old.count_up(100);
    }
    let mut tool = Follower::start(&old, &new);
    let request = tool.proposal();

    write_every_type(&mut old, "{b}2");
    old.0[0].run("SELECT 2;FLUSHDB;SET {b}kept 1;SELECT 0;MULTI;INCR {b}x;SELECT 3;INCR {b}x;SELECT 0;EXEC");
    old.owner("n1").run(&format!("CLUSTER FLUSHSLOT {}", HashSlot::of_key(b"n1")));
    assert_eq!(old.0[0].run("WAIT 2 60000"), "2");
    old.0[0].server.kill();
    replica.run("CLUSTER FAILOVER TAKEOVER");
    old.0[0] = replica;
    tool.expect(&format!("go on from {}", old.0[0].server.address));
    assert_eq!(info_number(&mut old.0[0].client, "sync_full"), 0);
    old.wait_until_whole();
    old.count_up(100);

    old.0[1].run("MULTI;CLIENT KILL TYPE replica;DEBUG CHANGE-REPL-ID;DEL {a}1text;EXEC");
    tool.expect("Copying the slots 8192-16383 again");
    old.count_up(100);
    let text = tool.switch(&mut new, &request);
    old.run_everywhere("CLIENT UNPAUSE");
    for database in 0..4 {
        assert!(new.contents(database) == old.contents(database), "database {database}: {text}");
    }
}

#[test]
#[ignore = "needs the oracles"]
fn it_stops_when_slots_move_at_the_source() {
    let slot = HashSlot::of_key(b"b");
    let mut new = Cluster::start("ours", 1, "");
    let sources = ["redis-8.2", "valkey-9.1"].map(|program| Cluster::start(program, 2, ""));
    let moves =
        [format!("CLUSTER SETSLOT {slot} MIGRATING"), format!("CLUSTER MIGRATESLOTS SLOTSRANGE {slot} {slot} NODE")];
    for (mut old, request) in sources.into_iter().zip(moves) {
        old.wait_until_whole();
        new.wait_until_whole();
        old.count_up(10);
        let mut tool = Follower::start(&old, &new);
        tool.proposal();
        let id = old.0[1].run("CLUSTER MYID");
        old.0[0].run(&format!("{request} {id}"));
        tool.expect_failure(&mut new, "slots move at the source");
    }
}

#[test]
#[ignore = "needs the oracles"]
fn a_target_that_refuses_or_differs_ends_the_move_and_the_source_writes_on() {
    let (mut old, mut new) = clusters("redis-8.2", (2, ""), (1, ""));
    old.count_up(10);
    let plain = start_program("ours", &[]);
    assert_has(&failing_tool(&["follow", &old.url(), &plain.address.to_string()]), "needs cluster-enabled yes");
    assert_has(&failing_tool(&["follow", &old.url(), &url_of(&old.0[1])]), "the same cluster");
    assert_has(&failing_tool(&["follow", &new.url(), &old.url()]), "holds data");

    let mut tool = Follower::start(&old, &new);
    tool.proposal();
    new.0[0].run("RPUSH {a}y 1");
    old.owner("{a}").run("MULTI;INCR {a}x;INCR {a}y;INCR {a}z;EXEC");
    tool.expect_failure(&mut new, "refused INCR '{a}y': WRONGTYPE");

    let mut tool = Follower::start(&old, &new);
    let request = tool.proposal();
    new.0[0].run(&format!("SET surplus 1;{request}"));
    tool.expect_failure(&mut new, "the numbers of keys differ");
    old.count_up(10);

    let mut tool = Follower::start(&old, &new);
    let request = tool.proposal();
    new.0[0].run(&format!("INCR n1;{request}"));
    tool.expect_failure(&mut new, "the key 'n1' in database 0 differs");

    let mut tool = Follower::start(&old, &new);
    tool.proposal();
    signal("TERM", &tool.child.id().to_string());
    tool.expect_failure(&mut new, "stopped by a signal");
}

#[test]
#[ignore = "needs the oracles"]
fn the_target_leaves_import_mode_when_the_tool_is_killed() {
    let (old, mut new) = clusters("redis-8.2", (1, ""), (2, ""));
    let mut tool = Follower::start(&old, &new);
    tool.proposal();
    new.assert_import_mode("yes");
    tool.child.kill().unwrap();
    for node in &mut new.0 {
        wait_until("the mode has ended", || node.run("CONFIG GET import-mode") == "import-mode no");
    }
}

#[test]
#[ignore = "needs the oracles"]
fn no_switch_until_the_dangers_are_mended_and_a_lagging_copy_expires_nothing() {
    let (mut old, mut new) = clusters("redis-8.2", (2, ""), (1, ""));
    old.run_everywhere(&format!("ACL SETUSER app on >one ~* +@all;{LIBRARY}"));
    old.0[1].run(&LIBRARY.replace('7', "8"));
    let mut tool = Follower::start(&old, &new);
    let compare = tool.proposal();
    for finding in ["Do not switch", "Create the user app", "All shards must agree"] {
        assert_has(&tool.seen, finding);
    }
    new.0[0].run(&compare.replace("compare", "switch"));
    tool.expect("Cannot switch now");
    tool.proposal();

    // The target gets these commands after the key's first expiry.
    new.0[0].run("CLIENT PAUSE 60000 WRITE");
    ask_ok(
        &mut old.owner("{a}").client,
        &["EVAL", "redis.call('SET', KEYS[1], 1, 'PX', 50) redis.call('PERSIST', KEYS[1])", "1", "{a}"],
    );
    std::thread::sleep(Duration::from_millis(100));
    old.0[1].run(LIBRARY);
    new.0[0].run(&format!("CLIENT UNPAUSE;ACL SETUSER app on >one ~* +@all;{compare}"));
    let request = tool.proposal();
    tool.switch(&mut new, &request);
    assert_eq!(new.0[0].run("GET {a}"), "1");
}

#[test]
#[ignore = "needs the oracles"]
fn search_indexes_move_as_they_are_at_the_switch() {
    let (mut old, mut new) = clusters("redis-stack", (2, ""), (2, ""));
    // This Redis has no coordinator, and takes the name of an index for a key.
    old.owner("{a}").run("FT.CREATE {a}early SCHEMA t TEXT;FT.CREATE {a}gone SCHEMA t TEXT");
    ["{a}", "{b}"].into_iter().for_each(|key| drop(old.owner(key).run(&format!("HSET {key} t bird"))));
    let mut tool = Follower::start(&old, &new);
    let request = tool.proposal();
    assert_eq!(new.0[1].run("FT.SEARCH {a}gone bird NOCONTENT"), "2 {a} {b}");

    old.owner("{a}").run("FT.DROPINDEX {a}gone;FT.ALIASADD {a}shelf {a}early");
    old.owner("{b}").run("FT.CREATE {b}brief TEMPORARY 1000 SCHEMA t TAG");
    tool.switch(&mut new, &request);
    assert_eq!(new.0[1].run("FT._LIST"), "{a}early {b}brief");
    assert_eq!(new.0[1].run("FT.SEARCH {a}shelf bird NOCONTENT"), "2 {a} {b}");
}

/// Answers PING and INFO as release 0.4.0 does. Returns the port.
fn pose_as_old_release() -> u16 {
    const INFO: &str = "simurgh_version:0.4.0\r\n";
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let port = listener.local_addr().unwrap().port();
    std::thread::spawn(move || {
        for socket in listener.incoming().map_while(Result::ok) {
            for line in BufReader::new(&socket).lines().map_while(Result::ok) {
                let _ = match line.as_str() {
                    "PING" => write!(&socket, "+PONG\r\n"),
                    "INFO" => write!(&socket, "${}\r\n{INFO}\r\n", INFO.len()),
                    _ => Ok(()),
                };
            }
        }
    });
    port
}

#[test]
fn a_target_with_a_replica_from_before_the_previous_release_is_refused() {
    let [mut old, mut new] = [(); 2].map(|()| primaries("ours", &["0 16383"], "").unwrap());
    let port = pose_as_old_release();
    let mut replica = ClusterNode::start("ours", &format!("--cluster-announce-port {port}")).unwrap();
    replica.meet(&new[0]);
    replica.follow(&mut new[0]);
    wait_until_serving(&mut old);
    wait_until_serving(&mut new);
    let report = failing_tool(&["follow", &old[0].server.address.to_string(), &new[0].server.address.to_string()]);
    assert_has(&report, &format!(":{port} is too old"));
    assert_has(&report, "Go one release at a time");
}
