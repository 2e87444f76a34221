//! `--rdb`, `--bigkeys`, `--memkeys` and `--stat`.

use super::options::{ours, run};
use simurgh_tests::kit::{ask, assert_has, connect, start, start_program};
use simurgh_tests::server::Server;
use simurgh_tests::terminal::redis_cli;

const AT_ONCE: [&str; 2] = ["--repl-diskless-sync-delay", "0"];
const KEYS: &str = "mset a 1 \"b\\n\\xff\" the-longest-of-all-these-strings empty ''\nrpush l 1 2\nhset h a b\n\
                    zadd z 1 a\nxadd x * a b\nvadd v values 1 1 a\n";

fn fill(server: &Server) {
    assert_eq!(ours(server, "CLI -e", KEYS).code, Some(0));
}

#[test]
#[ignore = "needs the oracles"]
fn reports_have_the_lines_of_redis_cli() {
    for name in ["ours", "redis-8.8"] {
        let server = start_program(name, &[]);
        fill(&server);
        // redis-cli lists the types in a random order.
        let scans =
            ["--bigkeys", "--bigkeys -n 1", "--memkeys", "--memkeys-samples 0 -i 0.01", "--bigkeys --pattern '[al]'"];
        let scans = scans.map(|options| format!("CLI {options} --count 1000 | grep -v '^#' | sort"));
        // The first letter of each figure shows where its column begins.
        let columns = "stdbuf -oL CLI --stat -i 0.01 | head -25 | cut -c1,11,12,20,21,28,29,36,37,56,57,66- | tr 1-9 0";
        for line in scans.iter().map(String::as_str).chain([columns]) {
            assert_eq!(ours(&server, line, ""), run(&redis_cli(), &server, line, ""), "{line} on {name}");
        }
    }
}

#[test]
fn the_largest_keys_are_found_or_the_report_fails() {
    let server = start(&["--user", "app", "on", ">secret", "~*", "+@all", "-llen"]);
    fill(&server);
    let report = ours(&server, "CLI --bigkeys --count 1", "").output;
    for line in ["Sampled 8 keys", "Biggest   list found \"l\" has 2 items", "3 strings with 33 bytes (37.50% of keys"]
    {
        assert_has(&report, line);
    }
    let bytes = ask(&mut connect(&server), "MEMORY USAGE v");
    assert_has(&ours(&server, "CLI -3 --memkeys", "").output, &format!("found \"v\" has {bytes} bytes"));
    let refused = ours(&server, "CLI --user app -a secret --bigkeys", "");
    assert_eq!(refused.code, Some(1));
    assert_has(&refused.errors, "NOPERM");
    for options in ["--bigkeys --scan", "--stat ping", "--pattern a ping", "--rdb file -i 1"] {
        assert_eq!(ours(&server, &format!("CLI {options}"), "").code, Some(1), "{options}");
    }
}

#[test]
fn statistics_count_the_keys_of_all_databases() {
    let server = start(&[]);
    let output = ours(&server, "CLI; CLI --stat -i 0.01 | head -4", "set a 1\nselect 3\nset a 1\n").output;
    let row: Vec<&str> = output.lines().last().unwrap().split_whitespace().collect();
    assert_eq!((row[0], row[5]), ("2", "(+1)"), "{output}");
}

/// Fetches a snapshot in each way, and starts `target` on it.
fn assert_snapshot_moves(source: &Server, target: &str) {
    fill(source);
    let mut target = start_program(target, &["--appendonly", "no"]);
    for line in ["--rdb copy", "-3 --rdb - > copy", "--rdb /dev/stdout | cat > copy"] {
        let done = ours(source, &format!("CLI {line}"), "");
        assert_has(&done.errors, "Transfer finished with success");
        target.kill();
        std::fs::rename(source.folder().join("copy"), target.folder().join("dump.rdb")).unwrap();
        target.launch().unwrap();
        assert_eq!(ours(&target, "CLI dbsize; CLI lrange l 0 -1", "").output, "8\n1\n2\n");
    }
}

#[test]
fn a_fetched_snapshot_has_the_data() {
    assert_snapshot_moves(&start(&AT_ONCE), "ours");
}

#[test]
#[ignore = "needs the oracles"]
fn fetched_snapshots_go_to_and_from_redis() {
    assert_snapshot_moves(&start(&AT_ONCE), "redis-8.8");
    assert_snapshot_moves(&start_program("redis-8.8", &AT_ONCE), "ours");
    assert_snapshot_moves(&start_program("redis-8.8", &["--repl-diskless-sync", "no"]), "ours");
}

#[test]
fn a_failed_fetch_keeps_the_earlier_file() {
    let server = start(&["--rename-command", "sync", ""]);
    let done = ours(&server, "echo earlier > copy; CLI --rdb copy; echo $? copy*; cat copy", "");
    assert_eq!(done.output, "1 copy\nearlier\n");
    assert_has(&done.errors, "refused SYNC");
}
