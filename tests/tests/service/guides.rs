//! Runs the examples that begin the pages of data types, and compares their output.

use simurgh_tests::kit::start;
use simurgh_tests::server::{Program, repository};
use std::process::Command;

#[test]
fn the_example_of_vector_sets_runs_as_it_is_written() {
    run_example("vectors.md");
}

#[test]
fn the_example_of_json_runs_as_it_is_written() {
    run_example("json.md");
}

#[test]
fn the_example_of_time_series_runs_as_it_is_written() {
    run_example("time-series.md");
}

/// Runs the first `console` block of a page in `docs/applications`. A line of output that ends in `...` gives only its beginning.
fn run_example(page: &str) {
    let guide = std::fs::read_to_string(repository().join("docs/applications").join(page)).unwrap();
    let session = guide.split("```").find_map(|block| block.strip_prefix("console")).expect("it has an example");
    let steps: Vec<&str> = session.split("\n$ simurgh cli ").skip(1).collect();
    assert!(steps.len() >= 5, "only {} commands were found", steps.len());
    let (server, binary) = (start(&[]), Program::Ours.path().unwrap());
    for step in steps {
        let (request, expected) = step.split_once('\n').expect("a command has output");
        // `--no-raw` gives the output of a terminal.
        let script = format!("'{}' cli --no-raw -p {} {request}", binary.display(), server.address.port());
        let printed = String::from_utf8(Command::new("bash").args(["-c", &script]).output().unwrap().stdout).unwrap();
        let matches = |(line, wanted): (&str, &str)| {
            wanted.strip_suffix("...").map_or(line == wanted, |front| line.starts_with(front))
        };
        let is_same = printed.lines().count() == expected.lines().count();
        assert!(is_same && printed.lines().zip(expected.lines()).all(matches), "{request}:\n{printed}");
    }
}
