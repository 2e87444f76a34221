//! Records that Redis appends to our log, after a move back, run by its rules at every later start.

use super::operator::*;
use simurgh_tests::kit::{start, start_program, tool};
use simurgh_tests::server::Server;

/// Redis reads this float with another last digit.
const WRITE: &str = "JSON.SET theirs $ 96225629.44110137";

fn stopped(stop: fn(&mut Server)) -> Server {
    let mut server = start(&["--appendfsync", "always"]);
    run(&server, "JSON.SET own $ 96225629.44110137");
    stop(&mut server);
    server
}

fn terminate(server: &mut Server) {
    server.terminate().unwrap();
}

fn append(server: &Server, writes: &str) {
    let mut bytes = std::fs::read(at(server, INCREMENT)).unwrap();
    bytes.extend(records(&format!("SELECT 0\n{writes}")));
    std::fs::write(at(server, INCREMENT), bytes).unwrap();
}

fn assert_both_floats(server: &mut Server) {
    for _ in 0..2 {
        server.launch().unwrap();
        assert_eq!(run(server, "JSON.MGET own theirs ."), "96225629.44110137 96225629.44110136");
        run(server, "INCR later");
        terminate(server);
    }
}

#[test]
fn appended_records_keep_their_rules_once_they_are_sealed_also_in_a_backup() {
    let mut server = stopped(terminate);
    append(&server, &format!("JSON.SET early $ 1\nSET long {}\n{WRITE}", "x".repeat(1 << 20)));
    tool(&["backup", &at(&server, ""), &at(&server, "copy")]);
    assert_both_floats(&mut prepared("ours", &LOG_ON, &files_in(&server.folder().join("copy"))));
    assert_both_floats(&mut server);
}

#[test]
fn an_appended_write_whose_result_is_uncertain_is_named() {
    let mut server = stopped(terminate);
    append(&server, "JSON.SET cart $ [1]\nJSON.DEL cart $[0]");
    assert_says(&refusal(&mut server), &["JSON.DEL 'cart'", "another result"]);
}

#[test]
fn a_write_whose_seal_a_crash_has_torn_off_is_our_own() {
    let mut server = stopped(Server::kill);
    append(&server, WRITE);
    server.launch().unwrap();
    assert_eq!(run(&server, "JSON.GET theirs"), "96225629.44110137");
}

/// Redis 8 rewrites the manifest, so its records are known after our crash too.
#[test]
#[ignore = "needs the oracles"]
fn documents_move_back_and_in_again() {
    for stop in [terminate, Server::kill] {
        let mut redis = start_program("redis-stack", &LOG_ON);
        redis.kill();
        put(&redis, &files_in(stopped(stop).folder()));
        redis.launch().unwrap();
        run(&redis, WRITE);
        terminate(&mut redis);
        assert_both_floats(&mut prepared("ours", &LOG_ON, &files_in(redis.folder())));
    }
}
