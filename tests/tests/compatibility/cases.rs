//! Our server gives the replies that `tests/cases` has recorded from real servers.

use simurgh_tests::case_suite::check_files;
use simurgh_tests::server::repository;

/// The files are checked in so many parts, side by side.
const PARTS: usize = 3;

#[test]
fn every_recorded_reply_is_given() {
    let entries = std::fs::read_dir(repository().join("tests/cases")).unwrap();
    let paths: Vec<String> = entries.map(|entry| entry.unwrap().path().display().to_string()).collect();
    let mut files: Vec<&str> = paths.iter().map(String::as_str).filter(|path| path.ends_with(".case")).collect();
    files.sort_unstable();
    assert!(files.len() > 100, "{files:?}");
    std::thread::scope(|scope| {
        for part in files.chunks(files.len().div_ceil(PARTS)) {
            scope.spawn(|| {
                let (passed, failed) = check_files("ours", part).unwrap();
                assert!(passed > 0 && failed == 0, "{passed} cases have passed, and {failed} have failed");
            });
        }
    });
}
