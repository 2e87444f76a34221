//! The replication id and offset across restarts. An orderly stop keeps the id, a crash draws a successor, and the
//! offset never falls below an acknowledged write. Other servers read the offsets in our files, and we read theirs.

use simurgh_tests::everything::ask;
use simurgh_tests::failing_disk::shim;
use simurgh_tests::kit::{ask_ok, connect, info_field, run_background_job, start};
use simurgh_tests::resp::RespValue;
use simurgh_tests::server::{Program, Server, our_tool};
use std::path::Path;

const LOG: [&str; 2] = ["--appendonly", "yes"];

/// What INFO replication tells of the stream.
#[derive(Debug, Clone, PartialEq, Eq)]
struct StreamPosition {
    id: String,
    before: String,
    offset: i64,
    before_offset: i64,
}

impl StreamPosition {
    fn of(server: &Server) -> Self {
        let info = ask_ok(&mut connect(server), "INFO replication");
        let field = |name: &str| info_field(&info, name).to_owned();
        let number = |name| field(name).parse().expect("a number");
        Self {
            id: field("master_replid"),
            before: field("master_replid2"),
            offset: number("master_repl_offset"),
            before_offset: number("second_repl_offset"),
        }
    }

    fn goes_on_from(&self, other: &Self) -> bool {
        self.id != other.id && self.before == other.id && self.before_offset == other.offset + 1
    }
}

fn set(server: &Server, key: &str) {
    assert_eq!(ask(&mut connect(server), &["SET", key, "value"]).expect("a reply"), RespValue::Simple(b"OK".to_vec()));
}

fn copy_folder(from: &Path, to: &Path) {
    let _ = std::fs::remove_dir_all(to);
    std::fs::create_dir(to).expect("it can be made");
    for file in std::fs::read_dir(from).expect("it is there") {
        let file = file.expect("it is there");
        std::fs::copy(file.path(), to.join(file.file_name())).expect("it can be copied");
    }
}

/// A server of another folder's log.
fn started_with(program: &Program, log: &Path) -> Server {
    let mut server = Server::start(program, &LOG).expect("it starts");
    server.terminate().expect("it ends");
    copy_folder(log, &server.aof_folder());
    server.launch().expect("it loads the log");
    server
}

#[test]
fn id_and_offset_survive_an_orderly_restart() {
    for mode in ["always", "write", "everysec", "no"] {
        let options = [&LOG[..], &["--appendfsync", mode]].concat();
        let mut server = start(&options);
        for round in 0..3 {
            set(&server, &round.to_string());
            let before = StreamPosition::of(&server);
            assert!(before.offset > round * 20, "{before:?}");
            server.terminate().expect("it ends");
            server.launch().expect("it starts again");
            assert_eq!(StreamPosition::of(&server), before, "{mode}");
        }
        // A rewrite changes the files, not the stream, and one that is under way does not change what it is called.
        let before = StreamPosition::of(&server);
        ask(&mut connect(&server), &["BGREWRITEAOF"]).expect("it begins");
        server.shut_down().expect("it ends");
        server.launch().expect("it starts again");
        assert_eq!(StreamPosition::of(&server), before, "{mode}");
    }
}

#[test]
fn a_base_of_commands_keeps_the_offset() {
    let options = ["--aof-use-rdb-preamble", "no", "--no-appendfsync-on-rewrite", "yes", "--appendfsync", "no"];
    let mut server = start(&[&LOG[..], &options].concat());
    (0..10).for_each(|number| set(&server, &number.to_string()));
    run_background_job(&mut connect(&server), "BGREWRITEAOF");
    let before = StreamPosition::of(&server);
    server.kill();
    server.launch().expect("it starts again");
    let after = StreamPosition::of(&server);
    assert!(after.goes_on_from(&before), "{before:?}, {after:?}");
}

#[test]
fn a_crash_gives_another_id_and_no_offset_below_what_was_acknowledged() {
    for mode in ["always", "write"] {
        let options = [&LOG[..], &["--appendfsync", mode]].concat();
        let mut server = start(&options);
        let mut offset = 0;
        for round in 0..3 {
            for key in 0..50 {
                set(&server, &format!("{round}:{key}"));
            }
            let before = StreamPosition::of(&server);
            server.kill();
            server.launch().expect("it starts again");
            let after = StreamPosition::of(&server);
            assert!(after.offset >= before.offset && after.offset > offset, "{mode}: {before:?}, {after:?}");
            assert!(after.goes_on_from(&before), "{mode}: {before:?}, {after:?}");
            offset = after.offset;
        }
        // What it is called now is kept, and what came before it.
        let before = StreamPosition::of(&server);
        server.terminate().expect("it ends");
        server.launch().expect("it starts again");
        assert_eq!(StreamPosition::of(&server), before);
    }
}

#[test]
fn a_copy_is_a_stream_of_its_own() {
    let mut server = start(&LOG);
    set(&server, "key");
    let stream = StreamPosition::of(&server);
    server.terminate().expect("it ends");
    let target = server.folder().join("copy");
    let (good, text) = our_tool(&["backup", &server.aof_folder().to_string_lossy(), &target.to_string_lossy()]);
    assert!(good, "{text}");
    let copy = started_with(&Program::Ours, &target);
    assert!(StreamPosition::of(&copy).goes_on_from(&stream), "{stream:?}, {:?}", StreamPosition::of(&copy));
}

/// No replica may continue from an offset after changes that it did not count.
#[test]
fn changes_without_a_log_end_the_stream() {
    let server = start(&LOG);
    set(&server, "one");
    let before = StreamPosition::of(&server);
    ask(&mut connect(&server), &["CONFIG", "SET", "appendonly", "no"]).expect("it is taken");
    set(&server, "two");
    ask(&mut connect(&server), &["SAVE"]).expect("it saves");
    let dump = std::fs::read(server.folder().join("dump.rdb")).expect("it is there");
    assert!(!dump.windows(18).any(|window| window == b"simurgh-replicated"));
    ask(&mut connect(&server), &["CONFIG", "SET", "appendonly", "yes"]).expect("it is taken");
    let after = StreamPosition::of(&server);
    assert!(after.id != before.id && after.before != before.id, "{before:?}, {after:?}");
}

fn a_snapshot_says_where_in_the_stream_it_stands(name: &str) {
    let mut server = start(&LOG);
    set(&server, "key");
    ask(&mut connect(&server), &["SAVE"]).expect("it saves");
    let stream = StreamPosition::of(&server);
    server.terminate().expect("it ends");
    let dump = server.folder().join("dump.rdb");
    let program = Program::parse(name).expect("a name");
    let mut other = Server::start(&program, &["--appendonly", "no"]).expect("it starts");
    other.terminate().expect("it ends");
    std::fs::copy(&dump, other.folder().join("dump.rdb")).expect("it can be copied");
    other.launch().expect("it loads the snapshot");
    let found = StreamPosition::of(&other);
    assert!(found.goes_on_from(&stream) && found.offset == stream.offset, "{name}: {stream:?}, {found:?}");
    // A log that begins with it goes on from there, too.
    let mut other = start(&LOG);
    other.terminate().expect("it ends");
    std::fs::remove_dir_all(other.aof_folder()).expect("it was there");
    std::fs::copy(&dump, other.folder().join("dump.rdb")).expect("it can be copied");
    other.launch().expect("it loads the snapshot");
    assert!(StreamPosition::of(&other).goes_on_from(&stream));
}
test_ours_and!(["redis-8.2", "redis-7.0", "valkey-9.1"], a_snapshot_says_where_in_the_stream_it_stands);

/// Redis from 8.0 on counts in its manifest; other servers load ours all the same.
#[test]
#[ignore = "needs the oracles"]
fn offsets_in_files_are_exchanged_with_other_servers() {
    let mut server = start(&LOG);
    set(&server, "key");
    let stream = StreamPosition::of(&server);
    server.terminate().expect("it ends");
    for name in ["redis-8.2", "redis-7.0", "valkey-9.1"] {
        let program = Program::parse(name).expect("a name");
        let mut theirs = started_with(&program, &server.aof_folder());
        assert_eq!(ask(&mut connect(&theirs), &["GET", "key"]).expect("a reply"), RespValue::Bulk(b"value".to_vec()));
        if name == "redis-8.2" {
            // Redis takes the position in the files, which also counts seals.
            assert!(StreamPosition::of(&theirs).offset >= stream.offset);
        }
        // What they add is no part of our stream.
        set(&theirs, "other");
        let there = StreamPosition::of(&theirs);
        theirs.terminate().expect("it ends");
        let back = started_with(&Program::Ours, &theirs.aof_folder());
        let found = StreamPosition::of(&back);
        assert!(found.offset > stream.offset && found.offset >= there.offset, "{name}: {found:?}, {there:?}");
        // Redis 8 has written the manifest anew, without our id.
        assert!(found.id != stream.id, "{name}: {found:?}");
        assert!(name == "redis-8.2" || found.goes_on_from(&stream), "{name}: {stream:?}, {found:?}");
        assert_eq!(ask(&mut connect(&back), &["GET", "other"]).expect("a reply"), RespValue::Bulk(b"value".to_vec()));
    }
}

/// Where the manifest cannot be written, what follows must not pass for what was there before.
#[test]
fn an_id_that_cannot_be_stored_lasts_until_the_next_start() {
    let shim = shim().expect("a library");
    let mut server = Server::start_on_failing_disk(&Program::Ours, &LOG, &shim).expect("it starts");
    set(&server, "key");
    let first = StreamPosition::of(&server);
    server.terminate().expect("it ends");
    server.fail("rename 5").expect("it can be told");
    server.launch().expect("it starts all the same");
    let second = StreamPosition::of(&server);
    assert!(second.id != first.id && second.offset == first.offset, "{first:?}, {second:?}");
    set(&server, "other");
    server.terminate().expect("it ends");
    server.fail("").expect("it can be told");
    server.launch().expect("it starts");
    let third = StreamPosition::of(&server);
    assert!(third.id != first.id && third.id != second.id && third.offset > first.offset, "{third:?}");
}
