//! What an operator does in these tests: sends commands, moves files, runs tools.

use simurgh_storage::aof::record::encode;
use simurgh_tests::client::Client;
use simurgh_tests::everything::ask;
use simurgh_tests::resp::Value;
use simurgh_tests::server::{Program, Server, our_tool};
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

pub const MANIFEST: &str = "appendonlydir/appendonly.aof.manifest";
pub const INCREMENT: &str = "appendonlydir/appendonly.aof.1.incr.aof";
pub const LOG_ON: [&str; 2] = ["--appendonly", "yes"];
pub const LOG_OFF: [&str; 2] = ["--appendonly", "no"];

/// The contents of files, by relative path.
pub type Files = BTreeMap<PathBuf, Vec<u8>>;

pub fn start(program: &str, options: &[&str]) -> Server {
    Server::start(&Program::parse(program).unwrap(), options).unwrap()
}

/// A stopped server with exactly these files.
pub fn prepared(program: &str, options: &[&str], files: &Files) -> Server {
    let mut server = start(program, options);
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
    wait_for(&server, "\nloading:0");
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
pub fn send(server: &Server, lines: &str) -> String {
    let mut client = Client::connect(server.address).unwrap();
    lines.lines().fold(String::new(), |_, line| text(&ask(&mut client, &words(line)).unwrap()))
}

fn text(value: &Value) -> String {
    match value {
        Value::Bulk(bytes) | Value::Simple(bytes) => String::from_utf8_lossy(bytes).into_owned(),
        Value::Integer(number) => number.to_string(),
        Value::Array(items) => items.iter().map(text).collect::<Vec<_>>().join(" "),
        other => format!("{other:?}"),
    }
}

fn wait_for(server: &Server, field: &str) {
    let begin = Instant::now();
    while !send(server, "INFO persistence").contains(field) {
        assert!(begin.elapsed() < Duration::from_secs(60), "no {field}");
        std::thread::sleep(Duration::from_millis(10));
    }
}

pub fn rewrite(server: &Server) {
    send(server, "BGREWRITEAOF");
    wait_for(server, "aof_rewrite_in_progress:0");
}

/// What a tool prints that must succeed.
#[track_caller]
pub fn tool(words: &[&str]) -> String {
    let (is_good, text) = our_tool(words);
    assert!(is_good, "{words:?}: {text}");
    text
}

/// What a tool prints that must fail.
#[track_caller]
pub fn failing_tool(words: &[&str]) -> String {
    let (is_good, text) = our_tool(words);
    assert!(!is_good, "{words:?}: {text}");
    text
}

#[track_caller]
pub fn assert_says(text: &str, parts: &[&str]) {
    for part in parts {
        assert!(text.contains(part), "no '{part}' in: {text}");
    }
}
