//! Runs of data commands take a short path. Inside a run, each request must still be checked, counted and answered by itself.

use simurgh_tests::client::TestClient;
use simurgh_tests::kit::{
    ask, assert_has, connect, info, info_field, info_number, read, send_pipeline, start, start_program,
};

/// Sends the requests, separated by `;`, in one write, and returns their replies.
fn pipeline(client: &mut TestClient, requests: &str) -> Vec<String> {
    let words: Vec<Vec<&str>> = requests.split_terminator(';').map(|line| line.split_whitespace().collect()).collect();
    send_pipeline(client, &words.iter().map(Vec::as_slice).collect::<Vec<_>>());
    words.iter().map(|_| read(client)).collect()
}

#[test]
#[ignore = "needs the oracles"]
fn a_change_of_state_applies_to_the_next_request_as_in_redis() {
    let requests = "SET a 1; GET a; SET b x; GET b; INCR b; INCR a; GET; GET a b; get a; GETDEL b; GET b; \
        SELECT 1; GET a; SELECT 0; MULTI; INCR a; GET a; EXEC; GET a; WATCH a; INCR a; MULTI; INCR a; EXEC; \
        CONFIG SET maxmemory 1; GET a; SET a 9; GET a; SET a 9; MULTI; SAVE; DISCARD; \
        SUBSCRIBE c; SET a 9; GET a; UNSUBSCRIBE; CONFIG SET maxmemory 0; SET a 9; GET a; \
        ACL SETUSER default resetkeys ~a; GET a; GET b; GET a; ACL SETUSER default ~*; GET b";
    let observe = |mut client: TestClient| {
        let mut seen = pipeline(&mut client, requests);
        let counts = ask(&mut client, &["INFO", "commandstats"]);
        for name in ["cmdstat_get", "cmdstat_set", "cmdstat_incr"] {
            let fields = info_field(&counts, name).split(',');
            seen.extend(fields.filter(|field| field.contains("calls=")).map(str::to_owned));
        }
        seen
    };
    let redis = start_program("redis-8.2", &[]);
    let expected = observe(connect(&redis));
    for shards in ["1", "16"] {
        let server = start(&["--shards", shards]);
        assert_eq!(observe(connect(&server)), expected, "with {shards} shards");
    }
}

#[test]
fn only_the_large_requests_of_a_run_enter_the_command_logs() {
    let server = start(&["--commandlog-request-larger-than", "200", "--commandlog-reply-larger-than", "200"]);
    let mut client = connect(&server);
    let small = "SET a 1; GET a;".repeat(30);
    pipeline(&mut client, &format!("{small} SET b {}; {small} GET b; {small}", "x".repeat(300)));
    assert_eq!(pipeline(&mut client, "COMMANDLOG LEN large-request; COMMANDLOG LEN large-reply"), ["1", "1"]);
}

#[test]
fn a_run_of_writes_stops_at_maxmemory() {
    let server = start(&["--appendonly", "no"]);
    let mut client = connect(&server);
    let limit = info_number(&mut client, "used_memory") + 10_000_000;
    ask(&mut client, &["CONFIG", "SET", "maxmemory", &limit.to_string()]);
    let writes: String = (0..100).map(|key| format!("SETRANGE {key} 200000 x;")).collect();
    let replies = pipeline(&mut client, &writes);
    assert_has(&replies[0], "200001");
    assert_has(&replies[60], "OOM");
}

#[test]
fn commands_over_many_keys_work_with_256_shards_and_survive_a_crash() {
    let mut server = start(&["--shards", "256", "--threads", "4"]);
    let mut client = connect(&server);
    assert_eq!(info(&mut client, "shards"), "256");
    let pairs: String = (0..2000).map(|key| format!(" {key} 1")).collect();
    let increments: String = (0..2000).map(|key| format!("INCR {key};")).collect();
    pipeline(&mut client, &format!("MSET {pairs}; {increments} MULTI; {increments} EXEC"));
    let sum = ["EVAL", "local n = 0 for k = 0, 1999 do n = n + redis.call('INCR', k) end return n", "1", "0"];
    assert_eq!(ask(&mut client, &sum), "8000");
    server.kill();
    server.launch().expect("a restart");
    assert_eq!(ask(&mut connect(&server), &sum), "10000");
}
