//! Plug-ins and their values survive restarts and reach replicas, which run no plug-in to follow.

use super::fixture::{LANGUAGES, load_examples, load_lua, server_with};
use simurgh_tests::client::TestClient;
use simurgh_tests::kit::{
    ask, ask_ok, assert_has, connect, run_background_job, start_program, wait_for_info, wait_until,
};

fn write(client: &mut TestClient) {
    for request in ["HIST.ADD a 1 50 7000", "HIST.MERGE b a", "LIMIT.TAKE l 9 9000000", "T.RUN t", "COPY a c REPLACE"] {
        ask_ok(client, request);
    }
}

#[test]
#[cfg_attr(not(feature = "wasm"), ignore = "needs WebAssembly")]
fn a_restart_and_a_replica_have_the_same_values_and_commands() {
    for (language, preamble) in LANGUAGES.into_iter().zip(["yes", "no"]) {
        let options = format!("--appendonly yes --aof-use-rdb-preamble {preamble} --repl-diskless-sync-delay 0");
        let (mut server, mut client) = server_with(&options);
        load_examples(&mut client, language);
        // A large value that no replay of the guest could make again.
        load_lua(&mut client, "t.write(k, 200000 + t.length(k), redis.call('TIME')[2]) return 1");
        write(&mut client);
        run_background_job(&mut client, "BGREWRITEAOF");
        let follows = format!("--replicaof 127.0.0.1 {} --enable-module-command no", server.address.port());
        let (_replica, mut reader) = server_with(&follows);
        wait_for_info(&mut reader, "master_link_status", "up");
        load_examples(&mut client, language);
        write(&mut client);
        assert_eq!(ask(&mut client, "WAIT 1 0"), "1");

        let digest = ask(&mut client, "DEBUG DIGEST");
        assert_eq!(ask(&mut reader, "DEBUG DIGEST"), digest, "{language}");
        assert_eq!(ask(&mut reader, "HIST.PERCENTILE b 50"), "48");
        assert_has(&ask(&mut reader, "HIST.ADD b 1"), "READONLY");
        server.kill();
        server.launch().unwrap();
        let mut client = connect(&server);
        assert_eq!(ask(&mut client, "DEBUG DIGEST"), digest, "{language}");
        assert_eq!([ask(&mut client, "DEBUG RELOAD"), ask(&mut client, "DEBUG DIGEST")], ["OK", &digest]);
        write(&mut client);
    }
}

#[test]
#[ignore = "needs the oracles"]
fn a_redis_replica_gets_neither_the_role_nor_writes_while_a_plugin_is_loaded() {
    let (server, mut client) = server_with("--repl-diskless-sync-delay 0");
    let replica = start_program("redis-8.2", &["--replicaof", "127.0.0.1", &server.address.port().to_string()]);
    wait_for_info(&mut connect(&replica), "master_link_status", "up");
    // Within the transaction, the link has not ended yet.
    ask_ok(&mut client, "MULTI");
    let library = "#!lua name=t\nredis.register_command{name='t.run', arity=2, keys=1, callback=function() end}";
    ask_ok(&mut client, &["FUNCTION", "LOAD", library]);
    ask_ok(&mut client, "FAILOVER");
    assert_has(&ask(&mut client, "EXEC"), "would lose the values of plug-ins");
    load_lua(&mut client, "t.write(k, 0, 'a') return 1");
    ask_ok(&mut client, "T.RUN t");
    assert_eq!(ask(&mut client, "WAIT 1 300"), "0");
    wait_until("the replica is told why", || replica.has_logged("a plug-in is loaded"));

    for request in ["DEL t", "FUNCTION DELETE t", "SET k v"] {
        ask_ok(&mut client, request);
    }
    assert_eq!(ask(&mut client, "WAIT 1 0"), "1");
    assert_eq!(ask(&mut connect(&replica), "GET k"), "v");
}
