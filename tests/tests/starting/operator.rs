//! What an operator does in these tests: sends commands, moves files, runs tools.

use simurgh_storage::aof::record::encode;
use simurgh_tests::kit::{ask_ok, assert_has, connect, run_background_job, start_program, wait_for_info};
use simurgh_tests::server::Server;
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

pub const MANIFEST: &str = "appendonlydir/appendonly.aof.manifest";
pub const INCREMENT: &str = "appendonlydir/appendonly.aof.1.incr.aof";
pub const LOG_ON: [&str; 2] = ["--appendonly", "yes"];
pub const LOG_OFF: [&str; 2] = ["--appendonly", "no"];

/// The contents of files, by relative path.
pub type Files = BTreeMap<PathBuf, Vec<u8>>;

/// A stopped server with exactly these files.
pub fn prepared(program: &str, options: &[&str], files: &Files) -> Server {
    let mut server = start_program(program, options);
    server.kill();
    std::fs::remove_dir_all(server.folder()).unwrap();
    std::fs::create_dir(server.folder()).unwrap();
    put(&server, files);
    server
}

pub fn started_on(program: &str, options: &[&str], files: &Files) -> Server {
    let mut server = prepared(program, options, files);
    server.launch().unwrap();
    // Redis 6.2 answers PING while it loads.
    wait_for_info(&mut connect(&server), "loading", "0");
    server
}

pub fn restart(server: &mut Server) {
    server.terminate().unwrap();
    server.launch().unwrap();
}

/// The last line of a start that must be refused and must change no file.
pub fn refusal(server: &mut Server) -> String {
    let before = files_in(server.folder());
    server.launch().expect_err("the start is refused");
    assert!(files_in(server.folder()) == before, "a refused start changed files: {}", server.log());
    server.log().lines().last().unwrap().to_owned()
}

pub fn one_file(name: &str, bytes: &[u8]) -> Files {
    [(name.into(), bytes.to_vec())].into()
}

/// All files but the text log.
pub fn files_in(folder: &Path) -> Files {
    let mut files = Files::new();
    for entry in std::fs::read_dir(folder).unwrap().map(Result::unwrap) {
        let name = PathBuf::from(entry.file_name());
        if entry.path().is_dir() {
            files.extend(files_in(&entry.path()).into_iter().map(|(inner, bytes)| (name.join(inner), bytes)));
        } else if entry.file_name() != "server.log" {
            files.insert(name, std::fs::read(entry.path()).unwrap());
        }
    }
    files
}

pub fn put(server: &Server, files: &Files) {
    for (name, bytes) in files {
        let path = server.folder().join(name);
        std::fs::create_dir_all(path.parent().unwrap()).unwrap();
        std::fs::write(path, bytes).unwrap();
    }
}

pub fn at(server: &Server, name: &str) -> String {
    server.folder().join(name).to_string_lossy().into_owned()
}

fn words(line: &str) -> Vec<Vec<u8>> {
    simurgh_protocol::quoted::split_quoted(line.as_bytes()).unwrap()
}

/// Commands, one a line, as an append-only file has them.
pub fn records(lines: &str) -> Vec<u8> {
    let mut out = Vec::new();
    lines.lines().for_each(|line| encode(&mut out, words(line).iter().map(Vec::as_slice)));
    out
}

/// Sends commands, one a line; the last reply as words.
pub fn run(server: &Server, lines: &str) -> String {
    let mut client = connect(server);
    lines.lines().fold(String::new(), |_, line| ask_ok(&mut client, &words(line)))
}

pub fn rewrite(server: &Server) {
    run_background_job(&mut connect(server), "BGREWRITEAOF");
}

#[track_caller]
pub fn assert_says(text: &str, parts: &[&str]) {
    for part in parts {
        assert_has(text, part);
    }
}
