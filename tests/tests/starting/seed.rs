//! `simurgh seed`: a first start from a backup.

use simurgh_tests::kit::{ask, assert_has, connect, failing_tool, start, tool};
use std::fs;

#[test]
fn a_backup_or_a_snapshot_fills_a_new_folder_and_never_a_used_one() {
    for (engine, source) in [("none", "backup"), ("none", "dump.rdb"), ("fjall", "backup")] {
        let options = ["--appendonly", "yes", "--storage-engine", engine, "--maxmemory", "64mb"];
        let original = start(&options);
        let path = |name| original.folder().join(name).to_string_lossy().into_owned();
        let mut client = connect(&original);
        assert_eq!([ask(&mut client, "SET count 1"), ask(&mut client, "SAVE")], ["OK", "OK"]);
        assert_has(&tool(&["backup", &path(""), &path("backup")]), "To restore it: simurgh seed");
        let folder = path("new");
        for leftover in ["new/lost+found", "new/temp-seed/interrupted"] {
            fs::create_dir_all(path(leftover)).unwrap();
        }
        fs::write(path("new/data.log"), "*1\r\n").unwrap();
        assert_has(&tool(&["seed", &path(source), &folder]), "holds data.log already");
        for name in ["new/node.key", "new/data.log", "new/simurgh.pid"] {
            fs::write(path(name), "1").unwrap();
        }
        assert_has(&failing_tool(&["seed", &path("missing"), &folder]), "missing");

        let seed = ["seed", &path(source), &folder];
        for (outcome, count) in [("now holds the data", "2"), ("nothing is copied", "3")] {
            assert_has(&tool(&seed), outcome);
            let server = start(&[&options[..], &["--dir", &folder]].concat());
            assert_eq!(ask(&mut connect(&server), "INCR count"), count, "{engine}, {source}");
            assert_has(&failing_tool(&seed), "a server is running");
        }
    }
}
