//! `cases record FILE...` asks the oracle and writes its replies into the files; `cases check SERVER FILE...` runs
//! them against a server: `ours`, `oracle` (each file's own), or one by name.
//!
//! With `SIMURGH_STORAGE_ENGINE`, our server is not asked the cases in `tests/cases/not-on-engines.txt`.

use simurgh_tests::case_suite::{check_files, record_files};
use simurgh_tests::outcome::report;
use std::process::ExitCode;

fn main() -> ExitCode {
    let arguments: Vec<String> = std::env::args().skip(1).collect();
    let words: Vec<&str> = arguments.iter().map(String::as_str).collect();
    report(match words.as_slice() {
        ["record", files @ ..] if !files.is_empty() => record_files(files),
        ["check", server, files @ ..] if !files.is_empty() => check_files(server, files),
        _ => Err(anyhow::anyhow!("usage: cases record FILE... | cases check ours|oracle|SERVER FILE...")),
    })
}
