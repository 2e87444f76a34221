//! Which folder holds the data, and what an orderly stop leaves in it.

use super::site::{Site, program};
use simurgh_tests::kit::{ask, assert_has, wait_until};

fn a_mistyped_dir_is_refused_and_not_created(program: &str) {
    let mut site = Site::new(program);
    let refusal = site.refusal("--dir mistyped");
    assert_has(&refusal, "mistyped");
    assert_has(&refusal, "No such file or directory");
    assert!(!site.has("mistyped"));
}
test_ours_and!(["redis-8.2"], a_mistyped_dir_is_refused_and_not_created);

/// This is how the official container image starts.
#[test]
#[ignore = "needs the oracles"]
fn without_dir_the_snapshot_in_the_working_folder_is_loaded() {
    let mut site = Site::new("redis-8.2");
    assert_eq!(ask(&mut site.start(""), "SET key value"), "OK");
    site.stop();
    site.program = program("ours");
    assert_eq!(ask(&mut site.start(""), "GET key"), "value");
    assert!(!site.has("data"));
}

#[test]
fn data_in_the_earlier_default_folder_is_found_and_two_places_are_refused() {
    for files in ["--appendonly no", "--save="] {
        let mut site = Site::new("ours");
        site.write("data/unrelated", "");
        assert_eq!(ask(&mut site.start(&format!("--dir data {files}")), "SET key old"), "OK");
        site.stop();
        assert_eq!(ask(&mut site.start(files), "GET key"), "old");
        site.stop();
        assert_eq!(ask(&mut site.start("--dir ."), "DBSIZE"), "0");
        site.stop();
        assert_has(&site.refusal(""), "--dir . or --dir ./data");
    }
}

#[test]
#[ignore = "needs the oracles"]
fn after_an_orderly_stop_redis_finds_the_data_in_either_file() {
    for append_only in ["no", "yes"] {
        let mut site = Site::new("ours");
        assert_eq!(ask(&mut site.start(""), "SET key value"), "OK");
        site.stop();
        site.program = program("redis-8.2");
        let mut client = site.start(&format!("--appendonly {append_only}"));
        wait_until("the data", || ask(&mut client, "PING") == "PONG");
        assert_eq!(ask(&mut client, "GET key"), "value");
    }
}

#[test]
fn a_stop_during_loading_leaves_the_snapshot_whole() {
    let mut site = Site::new("ours");
    assert_eq!(ask(&mut site.start("--appendonly no --enable-debug-command yes"), "DEBUG POPULATE 1000"), "OK");
    site.stop();
    let mut client = site.start("--appendonly no --key-load-delay 20000");
    assert_has(&ask(&mut client, "PING"), "LOADING");
    assert_eq!(ask(&mut client, "SHUTDOWN"), "closed");
    assert!(site.end().success());
    assert_eq!(ask(&mut site.start("--appendonly no"), "DBSIZE"), "1000");
}

#[test]
fn a_folder_on_nfs_or_without_locks_works_with_a_warning() {
    let warnings = ["network or FUSE file system", "cannot be locked"];
    for (kind, failure, expected) in
        [("ext4", "", [false, false]), ("nfs4", "", [true, false]), ("ext4", "lock 37", [false, true])]
    {
        let mut site = Site::new("ours");
        site.inject(failure);
        site.write(
            "mounts",
            format!("a / ext4 rw 0 0\nb {} {kind} rw 0 0\n", site.folder.canonicalize().unwrap().display()),
        );
        assert_eq!(ask(&mut site.start(""), "SET key value"), "OK");
        site.wait_for_output("Ready to accept connections");
        assert_eq!(warnings.map(|warning| site.read("output").contains(warning)), expected, "{kind} {failure}");
    }
}
