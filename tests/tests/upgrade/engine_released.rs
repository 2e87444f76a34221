//! An upgrade can go back to a release with a storage engine although long strings are written meanwhile.

use super::fixture::*;
use simurgh_tests::kit::{ask, ask_ok, assert_has, connect, run_background_job, start_program, wait_for_reply};
use simurgh_tests::server::RELEASED;

#[test]
#[ignore = "needs the binary of an earlier release"]
fn a_bitmap_gets_its_pages_only_after_the_probation() {
    let server = start_program(RELEASED, &["--storage-engine", "fjall", "--maxmemory", "16mb"]);
    run_background_job(&mut connect(&server), "BGREWRITEAOF");
    roll_back(&server, || {
        ask_ok(&mut connect(&server), "SETBIT seen 8000000 1");
        assert_has(&ask(&mut connect(&server), "SETBIT seen 800000000 1"), "OOM the value takes half");
    });
    assert_eq!(ask(&mut connect(&server), "BITPOS seen 1"), "8000000");
    upgrade(&server);
    wait_for_reply(&mut connect(&server), "SETBIT seen 800000000 1", "0");
    assert_eq!(ask(&mut connect(&server), "BITCOUNT seen"), "2");
}
