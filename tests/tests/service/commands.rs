//! Renamed commands, and the commands of features that are switched off.

use super::site::{Site, program};
use simurgh_tests::kit::{ask, assert_has, read};

const RENAMES: &str = "appendonly yes\nappendfsync always\nrename-command SET put\nrename-command CONFIG c0\n\
                       rename-command DEL \"\"\nrename-command SYNC \"\"\nrename-command BLPOP take\n";

/// Sends the `;`-separated requests as one pipeline to Redis and to us.
fn assert_same_replies(config: &str, requests: &str) {
    let replies = |mut site: Site| {
        site.write("a.conf", config);
        let mut client = site.start("a.conf");
        client.send(format!("{}\r\n", requests.replace(';', "\r\n")).as_bytes()).unwrap();
        requests.split(';').map(|request| (request, read(&mut client))).collect::<Vec<_>>()
    };
    for (ours, theirs) in replies(Site::new("ours")).into_iter().zip(replies(Site::new("redis-8.2"))) {
        assert_eq!(ours, theirs);
    }
}

#[test]
#[ignore = "needs the oracles"]
fn renamed_and_disabled_commands_answer_as_in_redis() {
    assert_same_replies(
        RENAMES,
        r#"SET a 1;SET a 1;PUT a 2;put b 3;MGET a b;put a;DEL a;"" a;CONFIG GET hz;c0 GET hz;c0;SYNC;take list 0.01"#,
    );
    assert_same_replies(RENAMES, "MULTI;put a 4;EXEC;MULTI;DEL a;EXEC;GET a");
    assert_same_replies(
        RENAMES,
        r#"EVAL "return redis.call('put','a',5)" 0;EVAL "return redis.pcall('del','a')" 0;GET a"#,
    );
    assert_same_replies(
        RENAMES,
        "COMMAND INFO set del;COMMAND DOCS del;COMMAND GETKEYS put a b;COMMAND GETKEYS set a b;\
         COMMAND LIST FILTERBY PATTERN del;COMMAND INFO c0|get",
    );
}

#[test]
#[ignore = "needs the oracles"]
fn the_append_only_file_replays_whatever_is_renamed() {
    for (writer, readers) in [("redis-8.2", &["a.conf"][..]), ("ours", &["a.conf", ""])] {
        let mut site = Site::new(writer);
        site.write("a.conf", RENAMES);
        let mut client = site.start("a.conf");
        client.ask(&["put", "a", "1"]).unwrap();
        // GETDEL is recorded as DEL, which is disabled.
        for request in ["MULTI", "put b 2", "EXEC", r#"EVAL "redis.call('put','c',3)" 0"#, "put d 4", "GETDEL d"] {
            ask(&mut client, request);
        }
        site.program = program("ours");
        for arguments in readers {
            assert_eq!(ask(&mut site.start(arguments), "MGET a b c d"), "1 2 3 Nil", "{writer} {arguments}");
        }
    }
}

fn wrong_renames_are_refused(program: &str) {
    let mut site = Site::new(program);
    assert_has(&site.refusal("--rename-command nope x"), "No such command in rename-command");
    assert_has(&site.refusal("--rename-command get set"), "Target command name already exists");
}
test_ours_and!(["redis-8.2"], wrong_renames_are_refused);

#[test]
#[ignore = "needs the oracles"]
fn commands_of_features_that_are_off_answer_as_in_redis() {
    assert_same_replies(
        "",
        "READONLY;READWRITE;ASKING;CLUSTER;CLUSTER INFO;CLUSTER SLOTS;CLUSTER NODES;CLUSTER KEYSLOT a;CLUSTER KEYSLOT;\
         CLUSTER HELP;CLUSTER nope;REPLICAOF NO ONE;slaveof no one;REPLICAOF NO;REPLICAOF 127.0.0.1 x;FAILOVER;\
         FAILOVER ABORT;FAILOVER FORCE;FAILOVER FORCE FORCE;FAILOVER TIMEOUT;FAILOVER TIMEOUT 0;FAILOVER TIMEOUT x;\
         FAILOVER TO 127.0.0.1 x;FAILOVER TIMEOUT 5 FORCE;FAILOVER ABORT FORCE",
    );
}
