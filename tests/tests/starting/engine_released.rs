//! A large folder of a release's storage engine opens whole, also after a kill while it moves to a newer format.

use super::operator::{files_in, started_on};
use simurgh_tests::kit::{ask, ask_ok, connect, run_background_job, start_program, wait_for_reply};
use simurgh_tests::server::RELEASED;
use std::time::Duration;

const ENGINE: [&str; 4] = ["--storage-engine", "fjall", "--enable-debug-command", "yes"];
/// Adds 6 MB, of which each collection and the string get a sixth.
const FILL: &str = "for n = ARGV[1] * 1000 + 1, ARGV[1] * 1000 + 1000 do
    local text = string.rep(redis.sha1hex(n), 25)
    redis.call('SET', n, text, 'PXAT', 9000000000000 + n)
    redis.call('RPUSH', 'list', text)
    redis.call('HSET', 'hash', n, text)
    redis.call('ZADD', 'board', n, text)
    redis.call('XADD', 'stream', n, 'f', text)
    redis.call('APPEND', 'text', text)
end";
/// Each value gets its newest form.
const CHANGES: [&str; 5] =
    ["RPUSH list last", "HSET hash 1 new", "ZREMRANGEBYRANK board 0 4999", "XADD stream 99999 f v", "SETBIT text 9 1"];

#[test]
#[ignore = "needs the binary of an earlier release"]
fn a_large_engine_opens_whole_also_after_a_kill_during_its_first_checkpoint() {
    let old = start_program(RELEASED, &ENGINE);
    let mut client = connect(&old);
    for round in 0..12 {
        ask_ok(&mut client, &["EVAL", FILL, "0", &round.to_string()]);
        // The last rounds stay in the log.
        if round % 5 == 4 {
            run_background_job(&mut client, "BGREWRITEAOF");
        }
    }
    let (before, files) = (ask_ok(&mut client, "DEBUG DIGEST"), {
        ask_ok(&mut client, "WAITAOF 1 0 0");
        files_in(old.folder())
    });
    CHANGES.iter().for_each(|change| _ = ask_ok(&mut client, *change));
    let after = ask_ok(&mut client, "DEBUG DIGEST");
    for millis in [0, 20, 80, 300] {
        let options = [&ENGINE[..], &["--maxmemory", "64mb", "--appendfsync", "always"]].concat();
        let mut server = started_on("ours", &options, &files);
        client = connect(&server);
        assert_eq!(ask(&mut client, "DEBUG DIGEST"), before);
        CHANGES.iter().for_each(|change| _ = ask_ok(&mut client, *change));
        ask(&mut client, "BGREWRITEAOF");
        std::thread::sleep(Duration::from_millis(millis));
        server.kill();
        server.launch().unwrap();
        wait_for_reply(&mut connect(&server), "DEBUG DIGEST", &after);
    }
}
