//! The files of the previous release open whole.

use super::operator::*;
use simurgh_tests::everything::{Abilities, contents, fill};
use simurgh_tests::kit::{connect, start_program, tool};
use simurgh_tests::server::RELEASED;

const ALL: Abilities = Abilities { field_expiry: true, functions: true };

#[test]
#[ignore = "needs the binary of an earlier release"]
fn data_of_the_previous_release_opens_whole() {
    let mut old = start_program(RELEASED, &["--appendfsync", "always"]);
    fill(&mut connect(&old), ALL).unwrap();
    let only_commands = (files_in(old.folder()), contents(&mut connect(&old), ALL).unwrap());
    rewrite(&old);
    run(&old, "SET after rewrite\nSAVE");
    let expected = contents(&mut connect(&old), ALL).unwrap();
    let as_after_a_crash = files_in(old.folder());
    old.terminate().unwrap();
    let stopped = files_in(old.folder());
    tool(&["check-aof", &at(&old, "")]);
    tool(&["check-rdb", &at(&old, "dump.rdb")]);
    for (case, options, files, expected) in [
        ("commands", LOG_ON, &only_commands.0, &only_commands.1),
        ("killed", LOG_ON, &as_after_a_crash, &expected),
        ("stopped", LOG_ON, &stopped, &expected),
        ("snapshot", LOG_OFF, &stopped, &expected),
    ] {
        let server = started_on("ours", &options, files);
        assert!(contents(&mut connect(&server), ALL).unwrap() == *expected, "{case}");
        assert_eq!(run(&server, "FCALL one 0"), "1", "{case}");
        assert!(!server.has_logged("skipped"), "{case}: {}", server.log());
    }
}
