//! Transactions and scripts meet the same checks as single commands.

use simurgh_tests::kit::{ask, connect, connect_resp3, info, wait_until};
use simurgh_tests::server::{Program, Server};

const LIBRARY: &str =
    "#!lua name=lib\nredis.register_function('put', function() return redis.call('SET', 'key', 1) end)";

fn replies_while_snapshots_fail(program: &str) -> Vec<String> {
    let server = Server::start(&Program::parse(program).unwrap(), &["--appendonly", "no"]).unwrap();
    let mut client = connect_resp3(&server);
    ask(&mut client, &["CONFIG", "SET", "save", "1000 1"]);
    ask(&mut client, &["FUNCTION", "LOAD", LIBRARY]);
    let requests: [&[&str]; 7] = [
        &["SET", "key", "1"],
        &["EVAL", "return redis.call('SET', 'key', 1)", "0"],
        &["EVAL", "#!lua\nreturn 1", "0"],
        &["FCALL", "put", "0"],
        &["EVAL", "#!lua flags=no-writes\nreturn 1", "0"],
        &["PUBLISH", "news", "1"],
        &["EXISTS", "key"],
    ];
    let mut queued = requests.map(|request| {
        let mut client = connect_resp3(&server);
        ask(&mut client, &["WATCH", "watched"]);
        ask(&mut client, &["MULTI"]);
        assert_eq!(ask(&mut client, request), "QUEUED");
        client
    });
    std::fs::create_dir_all(server.folder().join("dump.rdb/in-the-way")).unwrap();
    ask(&mut client, &["BGSAVE"]);
    wait_until("the snapshot fails", || info(&mut connect(&server), "rdb_last_bgsave_status") == "err");
    let mut replies: Vec<String> = queued.iter_mut().map(|client| ask(client, &["EXEC"])).collect();
    replies.extend(requests.map(|request| ask(&mut client, request)));
    replies.push(info(&mut connect(&server), "total_watched_keys"));
    replies
}

#[test]
#[ignore = "needs the oracles"]
fn transactions_and_scripts_do_not_write_while_snapshots_fail() {
    let ours = replies_while_snapshots_fail("ours");
    assert!(ours[..4].iter().all(|reply| reply.contains("MISCONF")), "{ours:?}");
    assert_eq!(ours, replies_while_snapshots_fail("redis-8.2"));
}
