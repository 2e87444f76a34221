//! RDB files of Redis 7.0, 8.2, 8.8 and Valkey 9.1, with every type in every encoding, load here.

use simurgh_tests::everything::{Abilities, VARIANTS, ask, fill, same};
use simurgh_tests::kit::{connect, start};
use simurgh_tests::server::{Program, Server, our_tool};
use std::path::Path;

const ORACLES: [&str; 4] = ["redis-7.0", "redis-8.2", "redis-8.8", "valkey-9.1"];
const MANIFEST: &str = "file appendonly.aof.1.base.rdb seq 1 type b\nfile appendonly.aof.1.incr.aof seq 1 type i\n";

/// A folder that holds `rdb` as the base of a log.
fn make_base_of(rdb: &Path, folder: &Path) {
    let log = folder.join("appendonlydir");
    let _ = std::fs::remove_dir_all(&log);
    std::fs::create_dir_all(&log).expect("a folder");
    std::fs::copy(rdb, log.join("appendonly.aof.1.base.rdb")).expect("the file is there");
    std::fs::write(log.join("appendonly.aof.1.incr.aof"), "").expect("a file");
    std::fs::write(log.join("appendonly.aof.manifest"), MANIFEST).expect("a file");
}

fn filled(oracle: &str, variant: &[&str]) -> Server {
    let options = [&["--enable-debug-command", "yes"], variant].concat();
    let server = Server::start(&Program::parse(oracle).expect("a name"), &options).expect("it starts");
    let mut client = connect(&server);
    fill(&mut client, Abilities::of(oracle)).expect("it takes everything");
    ask(&mut client, &["SAVE"]).expect("it saves");
    server
}

fn ours_with(rdb: &Path) -> Server {
    let options = ["--appendonly", "yes", "--enable-debug-command", "yes"];
    let mut server = start(&options);
    server.kill();
    make_base_of(rdb, server.folder());
    server.launch().expect("it loads the file");
    server
}

fn from(oracle: &str) {
    for variant in VARIANTS {
        let theirs = filled(oracle, variant);
        let file = theirs.folder().join("dump.rdb");
        let (good, text) = our_tool(&["check-rdb", &file.to_string_lossy()]);
        assert!(good && text.contains("result: good"), "{oracle} {variant:?}: {text}");
        let ours = ours_with(&file);
        same(&mut connect(&ours), &mut connect(&theirs), Abilities::of(oracle))
            .unwrap_or_else(|error| panic!("{oracle} {variant:?}: {error}"));
    }
}

#[test]
#[ignore = "needs the oracles"]
fn files_of_redis_7_0_load_here() {
    from(ORACLES[0]);
}

#[test]
#[ignore = "needs the oracles"]
fn files_of_redis_8_2_load_here() {
    from(ORACLES[1]);
}

#[test]
#[ignore = "needs the oracles"]
fn files_of_redis_8_8_load_here() {
    from(ORACLES[2]);
}

#[test]
#[ignore = "needs Redis 8.10"]
fn files_of_redis_8_10_load_here() {
    from("redis-8.10");
}

#[test]
#[ignore = "needs the oracles"]
fn files_of_valkey_9_1_load_here() {
    from(ORACLES[3]);
}
