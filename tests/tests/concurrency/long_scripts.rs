//! Scripts that run long or exceed limits, while other clients need service.

use simurgh_tests::client::TestClient;
use simurgh_tests::kit::{ToRequest, ask, connect, read, send, start, text, wait_for_reply, wait_until};
use simurgh_tests::resp::RespValue;
use std::time::Duration;

/// The scripts whose replies are compared with Redis 8.2's, each in both protocols (`tests/cases`).
#[test]
fn the_corpus_of_scripts_is_large() {
    let folder = simurgh_tests::server::repository().join("tests/cases");
    let mut scripts = std::collections::BTreeSet::new();
    for file in std::fs::read_dir(folder).expect("a folder") {
        let text = std::fs::read_to_string(file.expect("a file").path()).expect("a text");
        scripts.extend(text.lines().filter(|line| line.starts_with("> EVAL")).map(str::to_owned));
    }
    assert!(scripts.len() >= 900, "{} scripts", scripts.len());
}

const BUSY: &str = "BUSY Redis is busy running a script. You can only call SCRIPT KILL or SHUTDOWN NOSAVE.";
const KILLED: &str = "ERR Script killed by user with SCRIPT KILL.";
const FOR_EVER: &str = "while true do end";

/// With one thread, all clients share the script's core.
#[test]
fn an_endless_script_can_be_killed_on_a_single_thread() {
    let server = start(&["--busy-reply-threshold", "200", "--threads", "1"]);
    let (mut script, mut waiting, mut client) = (connect(&server), connect(&server), connect(&server));
    send(&mut script, ["EVAL", FOR_EVER, "0"]);
    std::thread::sleep(Duration::from_millis(50));
    // Before the threshold what needs its shards waits; then it is refused like what comes now.
    send(&mut waiting, ["GET", "x"]);
    wait_for_reply(&mut client, &["PING"], "BUSY");
    assert_eq!(read(&mut waiting), BUSY);
    assert_eq!(ask(&mut client, &["SET", "x", "1"]), BUSY);
    assert_eq!(ask(&mut client, &["EVAL", "return 1", "0"]), BUSY);
    assert!(ask(&mut client, &["NOSUCH"]).starts_with("ERR unknown command"));
    assert!(ask(&mut client, &["GET"]).starts_with("ERR wrong number of arguments"));
    assert_eq!(ask(&mut client, &["MULTI"]), "OK");
    assert_eq!(ask(&mut client, &["INCR", "x"]), BUSY);
    assert_eq!(ask(&mut client, &["SCRIPT", "KILL"]), "QUEUED");
    assert!(ask(&mut client, &["EXEC"]).starts_with("EXECABORT "));
    assert_eq!(ask(&mut client, &["SCRIPT", "KILL"]), "OK");
    assert!(read(&mut script).starts_with(KILLED));
    assert!(ask(&mut client, &["SCRIPT", "KILL"]).starts_with("NOTBUSY"));
    assert_eq!(ask(&mut client, &["INCR", "x"]), "1");
}

#[test]
fn pcall_does_not_save_a_script_from_being_killed() {
    let server = start(&[]);
    let (mut script, mut client) = (connect(&server), connect(&server));
    let stubborn = "local f = function() while true do redis.pcall('get', 'x') end end while true do pcall(f) end";
    send(&mut script, ["EVAL", stubborn, "0"]);
    wait_for_reply(&mut client, &["SCRIPT", "KILL"], "OK");
    assert!(read(&mut script).starts_with(KILLED));
}

#[test]
fn a_script_that_has_written_ends_only_with_the_node_and_leaves_nothing() {
    let mut server = start(&["--busy-reply-threshold", "50", "--appendonly", "yes"]);
    let (mut script, mut client) = (connect(&server), connect(&server));
    assert_eq!(ask(&mut client, &["SET", "kept", "1"]), "OK");
    send(&mut script, ["EVAL", "redis.call('set', KEYS[1], 1) while true do end", "1", "half"]);
    wait_for_reply(&mut client, &["GET", "half"], "BUSY");
    assert!(ask(&mut client, &["SCRIPT", "KILL"]).starts_with("UNKILLABLE"));
    send(&mut client, ["SHUTDOWN", "NOSAVE"]);
    wait_until("the server exits", || !server.is_alive());
    server.launch().expect("it starts again");
    let mut client = connect(&server);
    assert_eq!((ask(&mut client, &["GET", "kept"]), ask(&mut client, &["EXISTS", "half"])), ("1".into(), "0".into()));
}

#[test]
fn a_transaction_with_scripts_takes_turns_too() {
    let server = start(&["--busy-reply-threshold", "50"]);
    let (mut script, mut client) = (connect(&server), connect(&server));
    for words in [&["MULTI"][..], &["SET", "a", "1"], &["EVAL", FOR_EVER, "0"], &["INCR", "a"], &["EXEC"]] {
        send(&mut script, words);
    }
    wait_for_reply(&mut client, &["GET", "a"], "BUSY");
    wait_for_reply(&mut client, &["SCRIPT", "KILL"], "OK");
    (0..4).for_each(|_| assert!(["OK", "QUEUED"].contains(&read(&mut script).as_str())));
    let reply = script.read().expect("a reply").expect("no end").value;
    let RespValue::Array(parts) = reply else { panic!("{reply:?}") };
    let parts: Vec<String> = parts.iter().map(text).collect();
    assert!(parts[0] == "OK" && parts[1].starts_with(KILLED) && parts[2] == "2", "{parts:?}");
}

/// C6, C26: what a script may build, and how deep it may go, has an end; and then the node serves on.
#[test]
#[ignore = "needs the release build"]
fn a_script_that_exceeds_a_limit_fails_without_harming_the_server() {
    let mut server = start(&[]);
    let mut client = connect(&server);
    let nested = format!("return {}1{}", "(".repeat(5000), ")".repeat(5000));
    for source in [
        "local t = {} while true do t[#t + 1] = string.rep('x', 1000000) .. #t end",
        "local t = {} for i = 1, 1e9 do t[i] = {} end",
        "local s = string.rep('x', 512 * 1024 * 1024) return #s",
        "local t = {} while true do t[#t + 1] = function() return t end end",
        "local s, t = ('x'):rep(1000000), {} while true do t[#t + 1] = cmsgpack.pack(s, #t) end",
        // A little of what Lua holds is much outside of it.
        "local t = {('x'):rep(100000)} for i = 1, 14 do t = {t, t} end return #cmsgpack.pack(t)",
        "local t = {('x'):rep(100000)} for i = 1, 40 do t = {t, t} end return t",
        "local s, t = ('x'):rep(10000000), {'mset'} for i = 2, 501 do t[i] = s end return redis.call(unpack(t))",
        "local s = ('x'):rep(10000000) for i = 1, 40 do redis.log(redis.LOG_DEBUG, s) end return 1",
        "local s = ('x'):rep(10000000) for i = 1, 1000 do redis.call('set', 'k', s) end",
        "local t = {} for i = 1, 7990 do t[i] = 'x' .. i end return cmsgpack.pack(unpack(t))",
        "local s = 'x' while true do s = s .. s end",
        "local function f(n) return 1 + f(n + 1) end return f(1)",
        "local function f() pcall(f) error('x') end f()",
        "local s = string.rep('x', 100) local function f() return (s:gsub('x', f)) end return f()",
        "local t = setmetatable({}, {}) getmetatable(t).__index = function(_, k) return t[k] end return t.x",
        "return string.rep('(', 100000) .. loadstring('return ' .. string.rep('(', 100000))",
        "return cjson.decode(string.rep('[', 1000000))",
        "return cmsgpack.unpack(string.rep('\\145', 1000000))",
        "return ('x'):rep(100000):find(('x?'):rep(100000) .. 'y')",
        "return unpack({}, 0, 2147483647)",
        "return unpack({}, -2147483648, 2147483647)",
        "local t = {} t[1] = t return t",
        "return struct.pack('>I2147483647', 10)",
        "return bit.tohex(65535, -2147483648)",
        "return string.format('%99999999d', 1)",
        &nested,
    ] {
        send(&mut client, ["EVAL", source, "0"]);
        let reply = read_after_long_work(&mut client);
        assert!(server.is_alive(), "{source}");
        assert!(!reply.is_empty() && reply.len() < 300_000, "{source}");
        assert_eq!(ask(&mut client, &["PING"]), "PONG", "{source}");
    }
    let memory = ask(&mut client, &["INFO", "memory"]);
    let peak = memory.lines().find_map(|line| line.strip_prefix("used_memory_peak:")).expect("a peak");
    assert!(peak.parse::<u64>().expect("a number") < 3 << 30, "{peak} bytes");
}

const C5_SOURCES: [&str; 10] = [
    "return redis.error_reply('a\\r\\n+b\\0c')",
    "return redis.status_reply('a\\r\\n+b\\0c')",
    "return {err = 'a\\r\\n:1'}",
    "return {ok = 'a\\n\\r:1'}",
    "error('a\\r\\n+b')",
    "error({err = 'a\\r\\n+b'})",
    "return redis.call('nosuch\\r\\n+b')",
    "return redis.call('incr', KEYS[1], 'a\\r\\n')",
    "return {big_number = '1\\r\\n+b'}",
    "return {double = 1, map = 'x\\r\\n'}",
];

/// C5: one reply for one request, whatever an error or a status holds.
#[test]
fn line_ends_in_script_errors_and_statuses_cannot_split_a_reply() {
    let server = start(&[]);
    for (resp, source) in [2, 3].into_iter().flat_map(|resp| C5_SOURCES.map(|source| (resp, source))) {
        let mut client = TestClient::connect_as(server.address, resp).expect("it listens");
        let reply = client.ask(&["EVAL", source, "1", "k"]).expect("a reply");
        if !matches!(reply, RespValue::Bulk(_)) {
            assert!(!text(&reply).contains(['\r', '\n', '\0']), "{source}: {reply:?}");
        }
        assert_eq!(ask(&mut client, &["ECHO", "still here"]), "still here", "{source}");
    }
}

/// C7: what one script does to its surroundings no other one sees.
#[test]
fn a_script_changes_nothing_for_others() {
    let server = start(&[]);
    let mut client = connect(&server);
    for source in [
        "string.rep = function() return 'evil' end",
        "getmetatable('').__index = function() return 'evil' end",
        "getmetatable('').__index.rep = function() return 'evil' end",
        "setmetatable(_G, {__index = function() return 'evil' end})",
        "rawset(_G, 'rep', 1)",
        "rawset(string, 'rep', 1)",
        "table.insert(string, 'evil')",
        "redis.call = function() return 'evil' end",
        "debug.sethook()",
        "math.random = nil",
        "_G._G.tostring = nil",
        "KEYS = 'evil' ARGV = nil",
    ] {
        ask(&mut client, &["EVAL", source, "0"]);
        let probe = "return {('ab'):rep(2), #string, tostring(type(KEYS)), redis.call('echo', ARGV[1]), tostring(1)}";
        let reply = client.ask(&["EVAL", probe, "1", "k", "v"]).expect("a reply");
        let RespValue::Array(parts) = reply else { panic!("{source}: {reply:?}") };
        let parts: Vec<String> = parts.iter().map(text).collect();
        assert_eq!(parts, ["abab", "0", "table", "v", "1"], "{source}");
    }
}

/// A script holds the shards of its keys, however long it runs, and no other.
#[test]
#[ignore = "needs the release build"]
fn a_long_script_does_not_block_other_shards() {
    ["1", "2"].into_iter().for_each(leave_other_shards_running);
}

fn leave_other_shards_running(threads: &str) {
    let server = start(&["--busy-reply-threshold", "50", "--shards", "8", "--threads", threads]);
    let (mut script, mut other, mut client) = (connect(&server), connect(&server), connect(&server));
    let source = "redis.call('set', 'own', 1) while redis.call('get', KEYS[1]) do end";
    send(&mut script, ["EVAL", source, "1", "own"]);
    wait_for_reply(&mut client, &["GET", "own"], "BUSY");
    assert_eq!(ask(&mut client, &["PING"]), "PONG");
    let (mut served, mut refused) = (Vec::new(), 0);
    for number in 0..200 {
        let key = format!("key{number}");
        match ask(&mut client, &["SET", &key, "1"]).as_str() {
            "OK" => served.push(key),
            BUSY => refused += 1,
            reply => panic!("{reply}"),
        }
    }
    assert!(served.len() > 100 && refused > 0, "{} served, {refused} refused", served.len());
    // Whatever connection asks, and so whatever core it is on.
    for _ in 0..4 {
        let mut reader = connect(&server);
        served.iter().for_each(|key| assert_eq!(ask(&mut reader, &["GET", key]), "1"));
        assert_eq!(ask(&mut reader, &["GET", "own"]), BUSY);
    }
    // Writing scripts that may use undeclared keys run one at a time. Read-only scripts still run, but no request gets all shards.
    assert_eq!(ask(&mut other, &["EVAL", "return redis.call('del', 'key0')", "1", "key0"]), BUSY);
    assert_eq!(ask(&mut client, &["DBSIZE"]), BUSY);
    let reads =
        (0..50).filter(|number| ask(&mut other, &["EVAL_RO", "return 1", "1", &format!("key{number}")]) != BUSY);
    assert!(reads.count() > 20);
}

/// Transfers with one undeclared account keep the sum and never deadlock.
#[test]
fn undeclared_keys_are_reached_without_a_deadlock_and_without_being_seen_half_done() {
    const ACCOUNTS: usize = 24;
    let server = start(&["--shards", "8", "--threads", "3"]);
    let name = |number: usize| format!("account{}", number % ACCOUNTS);
    let names: Vec<String> = (0..ACCOUNTS).map(name).collect();
    let mut client = connect(&server);
    names.iter().for_each(|name| assert_eq!(ask(&mut client, &["SET", name, "100"]), "OK"));
    let address = server.address;
    let movers: Vec<_> = (0..4usize)
        .map(|mover| {
            std::thread::spawn(move || {
                let mut client = TestClient::connect(address).expect("it listens");
                for step in 0..300usize {
                    let (from, to) = (name(mover * 7 + step), name(mover * 5 + step * 11 + 1));
                    // Each time another text: what has been learned of one script says nothing of it.
                    let source = format!(
                        "redis.call('decrby', KEYS[1], 1) redis.call('incrby', ARGV[1], 1) return {}",
                        mover * 1000 + step
                    );
                    let pipelined =
                        [["EVAL", &source, "1", &from, &to].to_request(), ["GET", &from].to_request()].concat();
                    client.send(&pipelined).expect("it is sent");
                    let reply = client.read().expect("a reply").expect("no end").value;
                    assert_eq!(reply, RespValue::Integer((mover * 1000 + step) as i64));
                    client.read().expect("a reply").expect("no end");
                }
            })
        })
        .collect();
    let sum = |client: &mut TestClient| -> i64 {
        let words: Vec<&str> = ["MGET"].into_iter().chain(names.iter().map(String::as_str)).collect();
        let RespValue::Array(values) = client.ask(&words).expect("a reply") else { panic!("MGET") };
        values.iter().map(|value| text(value).parse::<i64>().expect("a number")).sum()
    };
    while !movers.iter().all(std::thread::JoinHandle::is_finished) {
        assert_eq!(sum(&mut client), 100 * ACCOUNTS as i64);
    }
    movers.into_iter().for_each(|mover| mover.join().expect("it moves"));
    assert_eq!(sum(&mut client), 100 * ACCOUNTS as i64);
}

/// Blocked clients are served in arrival order, and see all of the script's writes.
#[test]
fn blocked_clients_are_served_when_the_script_ends() {
    let server = start(&["--shards", "8"]);
    let mut client = connect(&server);
    let mut waiting: Vec<TestClient> = (0..3).map(|_| connect(&server)).collect();
    for (at, other) in waiting.iter_mut().enumerate() {
        send(other, ["BLPOP", "list", "elsewhere", "30"]);
        wait_for_reply(&mut client, &["INFO", "clients"], "");
        let blocked = format!("blocked_clients:{}", at + 1);
        while !ask(&mut client, &["INFO", "clients"]).contains(&blocked) {
            std::thread::sleep(Duration::from_millis(2));
        }
    }
    let source = "redis.call('rpush', KEYS[1], 'a', 'b') redis.call('rpush', 'elsewhere', 'c') \
                  redis.call('lset', KEYS[1], 0, 'A') return redis.call('llen', KEYS[1])";
    assert_eq!(ask(&mut client, &["EVAL", source, "1", "list"]), "2");
    let first = |client: &mut TestClient| match client.read().expect("a reply").expect("no end").value {
        RespValue::Array(parts) => text(&parts[1]),
        other => panic!("{other:?}"),
    };
    let got: Vec<String> = waiting.iter_mut().map(first).collect();
    assert_eq!(got, ["A", "b", "c"]);
}

/// A script says whether it writes; one that says nothing may.
#[test]
fn a_pause_of_writes_holds_scripts_back_unless_they_say_that_they_do_not_write() {
    let server = start(&[]);
    let mut client = connect(&server);
    let library = "#!lua name=l\nredis.register_function('writes', function() return 1 end)\n\
                   redis.register_function{function_name='reads', callback=function() return 1 end, flags={'no-writes'}}";
    assert_eq!(ask(&mut client, &["FUNCTION", "LOAD", library]), "l");
    let reads = ask(&mut client, &["SCRIPT", "LOAD", "#!lua flags=no-writes\nreturn 1"]);
    let writes = ask(&mut client, &["SCRIPT", "LOAD", "#!lua\nreturn 1"]);
    let held: [&[&str]; 8] = [
        &["EVAL", "return 1", "0"],
        &["EVAL", "#!lua\nreturn 1", "0"],
        &["EVAL_RO", "#!lua\nreturn 1", "0"],
        &["EVALSHA", &writes, "0"],
        &["EVALSHA", "0123456789012345678901234567890123456789", "0"],
        &["FCALL", "writes", "0"],
        &["FCALL_RO", "writes", "0"],
        &["FCALL", "nosuch", "0"],
    ];
    assert_eq!(ask(&mut client, &["CLIENT", "PAUSE", "600000", "WRITE"]), "OK");
    let runs: [&[&str]; 4] = [
        &["EVAL", "#!lua flags=no-writes\nreturn 1", "0"],
        &["EVAL_RO", "return 1", "0"],
        &["EVALSHA", &reads, "0"],
        &["FCALL", "reads", "0"],
    ];
    for words in runs {
        assert_eq!(ask(&mut client, words), "1", "{words:?}");
    }
    let mut others: Vec<TestClient> = held.iter().map(|_| connect(&server)).collect();
    for (other, words) in others.iter_mut().zip(held) {
        send(other, words);
    }
    wait_until("all scripts are paused", || ask(&mut client, &["INFO", "clients"]).contains("\nblocked_clients:8\r"));
    assert_eq!(ask(&mut client, &["CLIENT", "UNPAUSE"]), "OK");
    let replies: Vec<String> = others.iter_mut().map(read).collect();
    assert_eq!(replies[..2], ["1", "1"]);
    assert!(
        replies[2].starts_with("ERR Can not execute a script with write flag") && replies[4].starts_with("NOSCRIPT")
    );
    assert_eq!(replies[7], "ERR Function not found");
}

/// Filling a gigabyte with Lua's objects can outlast the usual time-out on a slow and busy machine.
fn read_after_long_work(client: &mut TestClient) -> String {
    assert!(client.has_reply(Duration::from_secs(600)).expect("the connection is open"));
    read(client)
}

/// C6, C26: whatever scripts do to the node, it stays up, and what was acknowledged meanwhile is there after a crash.
#[test]
#[ignore = "needs the release build"]
fn acknowledged_writes_survive_scripts_that_exceed_limits() {
    let options = ["--appendonly", "yes", "--appendfsync", "always", "--busy-reply-threshold", "50"];
    let mut server = start(&options);
    let (mut script, mut client) = (connect(&server), connect(&server));
    let mut acknowledged = Vec::new();
    for (name, source) in [
        ("loops", "while true do end"),
        ("allocates", "local t = {} while true do t[#t + 1] = {#t} end"),
        ("recurses", "local function f(n) return 1 + f(n + 1) end return f(1)"),
        ("builds", "return #string.rep('x', 512 * 1024 * 1024)"),
        ("sets", "return redis.call('set', KEYS[1], string.rep('x', 512 * 1024 * 1024))"),
    ] {
        send(&mut script, ["EVAL", source, "1", name]);
        // Keys of other shards can be written all the while; those of its own once it has ended.
        for number in 0..20 {
            let key = format!("{name}:{number}");
            if ask(&mut client, &["SET", &key, name]) == "OK" {
                acknowledged.push((key, name));
            }
        }
        while name == "loops" && ask(&mut client, &["SCRIPT", "KILL"]) != "OK" {
            std::thread::sleep(Duration::from_millis(5));
        }
        assert!(read_after_long_work(&mut script).starts_with("ERR "), "{name}");
        assert_eq!(ask(&mut client, &["SET", name, name]), "OK");
        acknowledged.push((name.to_owned(), name));
    }
    // An error does not undo what a script has written before it, and it was told so.
    let source = "redis.call('set', KEYS[1], 'half') return #string.rep('x', 512 * 1024 * 1024)";
    assert!(ask(&mut script, &["EVAL", source, "1", "half"]).starts_with("ERR not enough memory"));
    acknowledged.push(("half".to_owned(), "half"));
    assert!(server.is_alive() && acknowledged.len() > 5);
    server.kill();
    server.launch().expect("it starts again");
    let mut client = connect(&server);
    for (key, value) in acknowledged {
        assert_eq!(ask(&mut client, &["GET", &key]), value, "{key}");
    }
}

/// C8: what takes the keys, the scripts or the libraries away while a script uses them waits for its end or is refused. (Redis
/// freed the script's own state when a full copy from its primary arrived in the middle; here keys are loaded anew by
/// DEBUG RELOAD, and nothing takes an engine from the script that runs on it.)
#[test]
fn keys_and_libraries_are_not_removed_under_a_running_script() {
    let mut server = start(&["--busy-reply-threshold", "50", "--enable-debug-command", "yes"]);
    let (mut script, mut client) = (connect(&server), connect(&server));
    let body = "redis.log(redis.LOG_WARNING, 'the script runs') while true do redis.call('get', KEYS[1]) end";
    let library = &format!("#!lua name=l\nredis.register_function('f', function(KEYS) {body} end)");
    let starts = || server.whole_log().lines().filter(|line| line.ends_with("the script runs")).count();
    let takers: [&[&str]; 7] = [
        &["DEBUG", "RELOAD"],
        &["FLUSHALL"],
        &["SWAPDB", "0", "1"],
        &["SCRIPT", "FLUSH"],
        &["FUNCTION", "FLUSH"],
        &["FUNCTION", "DELETE", "l"],
        &["FUNCTION", "LOAD", "REPLACE", library],
    ];
    let calls: [(&[&str], &str); 2] = [(&["EVAL", body, "1", "x"], "SCRIPT"), (&["FCALL", "f", "1", "x"], "FUNCTION")];
    for (call, kill) in calls {
        for taker in takers {
            assert_eq!(ask(&mut client, &["FUNCTION", "LOAD", "REPLACE", library]), "l");
            assert_eq!(ask(&mut client, &["SET", "x", "1"]), "OK");
            let earlier = starts();
            send(&mut script, call);
            // Otherwise another connection could remove the function before it is called.
            wait_until("the script runs", || starts() > earlier);
            // At once, before the script counts as slow, and again when it does.
            let mut others: Vec<TestClient> = (0..2).map(|_| connect(&server)).collect();
            send(&mut others[0], taker);
            wait_for_reply(&mut client, &["GET", "x"], "BUSY");
            send(&mut others[1], taker);
            wait_for_reply(&mut client, &[kill, "KILL"], "OK");
            assert!(read(&mut script).contains("killed by user"), "{taker:?}");
            for other in &mut others {
                let reply = read(other);
                assert!(["OK", "l"].contains(&reply.as_str()) || reply.starts_with("BUSY"), "{taker:?}: {reply}");
            }
            assert_eq!(ask(&mut client, &["PING"]), "PONG", "{taker:?}");
        }
    }
    assert!(server.is_alive());
}
