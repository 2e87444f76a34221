//! Gives each command that has keys large values, repeated arguments and extreme counts: as a client, in EXEC and in a script.
//!
//! A new command joins by its row of the command table. A new type needs a line in [`VALUES`].

mod requests;

use requests::{Request, field, requests};
use simurgh_tests::client::TestClient;
use simurgh_tests::kit::{ask, ask_ok, connect, connect_resp3, info_number, peak_megabytes, text};
use simurgh_tests::resp::{RespValue, write_request};
use simurgh_tests::server::{Program, Server};
use std::collections::BTreeSet;

/// The limits are `maxmemory`, which is set later, 2 MiB for a reply or a string, and 16 MiB for a script.
const OPTIONS: [&str; 12] = [
    "--string-compression",
    "no",
    "--client-output-buffer-limit",
    "normal 2mb 0 0",
    "--proto-max-bulk-len",
    "2mb",
    "--script-max-memory",
    "16mb",
    "--maxmemory-policy",
    "allkeys-lru",
    "--enable-debug-command",
    "yes",
];
/// What resident memory may rise by. One command may copy up to `maxmemory`, and the allocator keeps freed pages for a while.
const RISE_MEGABYTES_MAX: u64 = 96;
/// What is free below `maxmemory`. This is less than a reply may take.
const ROOM_BYTES: u64 = 1536 << 10;
/// A thousand repetitions of this are far beyond all limits.
const LARGE_BYTES: usize = 200_000;

/// The group of a command or the front of its name, and the requests that make its key `K`. `L` is a large text, and `J` the
/// same in a JSON array.
const VALUES: &[(&str, &[&str])] = &[
    ("bf.", &["BF.RESERVE K 0.01 200000", "BF.ADD K L"]),
    ("cf.", &["CF.RESERVE K 200000", "CF.ADD K L"]),
    ("cms.", &["CMS.INITBYDIM K 10000 5"]),
    ("topk.", &["TOPK.RESERVE K 5", "TOPK.ADD K L"]),
    ("tdigest.", &["TDIGEST.CREATE K", "TDIGEST.ADD K 1 2"]),
    ("array", &["ARSET K 0 L L"]),
    ("vectorset", &["VADD K VALUES 1 1 0 SETATTR L", "VADD K VALUES 1 -1 L"]),
    ("json", &["JSON.SET K $ J"]),
    ("suggestion", &["FT.SUGADD K 0 1 PAYLOAD L", "FT.SUGADD K 00 1 PAYLOAD L"]),
    ("timeseries", &["TS.ADD K 1 1 LABELS large L"]),
    ("list", &["RPUSH K L L"]),
    ("set", &["SADD K L 0"]),
    ("hash", &["HSET K 0 L L L"]),
    ("sorted-set", &["ZADD K 0 L 1 0"]),
    ("geo", &["GEOADD K 1 1 L 1 1 0"]),
    ("stream", &["XADD K 0-1 0 L", "XADD K 0-2 0 L", "XGROUP CREATE K 0 0", "XREADGROUP GROUP 0 0 STREAMS K >"]),
    ("hyperloglog", &["PFADD K L"]),
    ("search", &["HSET K 0 L"]),
    ("generic", &["RPUSH K L L"]),
    ("server", &["RPUSH K L L"]),
    ("string", &["SET K L"]),
    ("bitmap", &["SET K L"]),
];

/// These have tests of their own: they run scripts, need a cluster, or come only from a primary.
const OTHER_GROUPS: [&str; 3] = ["scripting", "cluster", "module"];

struct Walk {
    server: Server,
    watcher: TestClient,
    client: TestClient,
    megabytes_max: u64,
    /// The commands that have run into the limit of a reply.
    cut: BTreeSet<String>,
}

impl Walk {
    fn start() -> Self {
        let options = [&OPTIONS[..], &["--appendonly", "no", "--save", "", "--threads", "2"]].concat();
        let server = Server::start_wrapped(&Program::parse("ours").unwrap(), &options, &["prlimit", "--as=1500000000"]);
        let server = server.expect("the server starts");
        let (mut watcher, client) = (connect_resp3(&server), connect(&server));
        ask_ok(&mut watcher, "DEBUG POPULATE 10000 bystander 1000");
        Self { server, watcher, client, megabytes_max: 0, cut: BTreeSet::new() }
    }

    fn make_value(&mut self, key: &str, steps: &[&str]) {
        let large = "x".repeat(LARGE_BYTES);
        let document = format!("[\"{large}\"]");
        ask_ok(&mut self.watcher, &["DEL", key, "result"]);
        for step in steps {
            let words = step.split(' ').map(|word| match word {
                "K" => key,
                "L" => &large,
                "J" => &document,
                other => other,
            });
            ask_ok(&mut self.watcher, &words.collect::<Vec<_>>());
        }
    }

    /// Returns the last reply, or nothing if the server has closed the connection.
    fn send(&mut self, all: &[Request]) -> Option<RespValue> {
        let mut bytes = Vec::new();
        all.iter().for_each(|request| write_request(&mut bytes, request));
        self.client.send(&bytes).expect("the server reads");
        let last = all.iter().map(|_| self.client.read().ok().flatten()).last().flatten();
        if last.is_none() {
            self.client = connect(&self.server);
        }
        last.map(|reply| reply.value)
    }

    /// Returns whether the request was accepted.
    fn try_request(&mut self, request: &Request, is_read: bool) -> bool {
        let words = |words: &[&str]| words.iter().map(|word| (*word).to_owned()).collect::<Request>();
        match self.send(std::slice::from_ref(request)) {
            Some(RespValue::Error(error)) if !error.starts_with(b"OOM") => return false,
            Some(_) => {}
            None => _ = self.cut.insert(request[0].clone()),
        }
        let repeats = if request.len() < 100 { 20 } else { 2 };
        self.send(&[vec![words(&["MULTI"])], vec![request.clone(); repeats], vec![words(&["EXEC"])]].concat());
        self.send(&[[words(&["EVAL", "return redis.call(unpack(ARGV))", "0"]), request.clone()].concat()]);
        let (shown, peak) = (&request[..request.len().min(9)], peak_megabytes(&mut self.watcher));
        assert!(peak <= self.megabytes_max, "{peak} MB are resident after {shown:?}");
        if is_read {
            assert_eq!(ask(&mut self.watcher, "DBSIZE"), (10_000 + VALUES.len()).to_string(), "after {shown:?}");
        }
        true
    }
}

/// Walks the commands that have this flag. Returns those that were accepted, and those that were cut.
fn walk(flag: &str) -> (BTreeSet<String>, BTreeSet<String>) {
    let mut walk = Walk::start();
    let names = ask(&mut walk.watcher, "COMMAND LIST");
    let mut commands = Vec::new();
    for name in names.split(' ').collect::<BTreeSet<_>>() {
        let info = ask(&mut walk.watcher, &["COMMAND", "INFO", name]);
        let docs = walk.watcher.ask(&["COMMAND", "DOCS", name]).unwrap();
        // MIGRATE talks to another server.
        if info.split(' ').any(|word| word == flag) && info.contains("begin_search") && name != "migrate" {
            commands.extend(field(&docs, name).map(|docs| (name, docs.clone())));
        }
    }
    VALUES.iter().for_each(|(key, steps)| walk.make_value(key, steps));
    walk.send(&[["EVAL", "return 1", "0"].map(str::to_owned).to_vec()]);
    let limit = info_number(&mut walk.watcher, "used_memory") + ROOM_BYTES;
    ask_ok(&mut walk.watcher, &format!("CONFIG SET maxmemory {limit}"));
    walk.megabytes_max = peak_megabytes(&mut walk.watcher) + RISE_MEGABYTES_MAX;
    let mut accepted = BTreeSet::new();
    for (name, docs) in commands {
        let group = text(field(&docs, "group").expect("a group"));
        let Some((key, steps)) =
            VALUES.iter().find(|(key, _)| *key == group || key.ends_with('.') && name.starts_with(key))
        else {
            assert!(OTHER_GROUPS.contains(&group.as_str()), "{name} needs a line in VALUES");
            continue;
        };
        for request in requests(name, &docs, key) {
            if walk.try_request(&request, flag == "readonly") {
                accepted.insert(name.to_owned());
                if flag == "write" {
                    walk.make_value(key, steps);
                }
            }
        }
    }
    (accepted, walk.cut)
}

#[track_caller]
fn assert_holds(all: &BTreeSet<String>, names: &str) {
    assert!(names.split(' ').all(|name| all.contains(name)), "{all:?}");
}

#[test]
#[ignore = "needs the release build"]
fn no_read_exceeds_the_limits_or_evicts_a_key() {
    let (accepted, cut) = walk("readonly");
    assert!(accepted.len() > 100, "{accepted:?}");
    assert_holds(&cut, "mget hmget xread srandmember hrandfield zrandmember armget vrandmember json.mget");
}

#[test]
#[ignore = "needs the release build"]
fn no_write_exceeds_the_limits() {
    let (accepted, cut) = walk("write");
    assert!(accepted.len() > 100, "{accepted:?}");
    assert_holds(&accepted, "zunionstore bitop sort");
    assert_holds(&cut, "hgetex xclaim");
}
