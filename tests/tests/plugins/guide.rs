//! Runs the sessions of docs/applications/plugins.md from top to bottom, and compares their output.

use simurgh_tests::kit::start;
use simurgh_tests::server::{HARNESS_VARIABLES, Program, repository};
use std::process::Command;

/// Each command of the `console` blocks, with the lines that follow it.
fn steps(guide: &str) -> Vec<(String, Vec<&str>)> {
    let mut steps: Vec<(String, Vec<&str>)> = Vec::new();
    for block in guide.split("```console\n").skip(1) {
        let mut lines = block.lines().take_while(|line| *line != "```");
        while let Some(line) = lines.next() {
            let Some(command) = line.strip_prefix("$ ") else {
                steps.last_mut().expect("a block begins with a command").1.push(line);
                continue;
            };
            let mut command = command.to_owned();
            if command.ends_with("<<'END'") {
                lines.by_ref().take_while(|line| *line != "END").for_each(|line| command += &format!("\n{line}"));
                command += "\nEND";
            }
            steps.push((command, Vec::new()));
        }
    }
    steps
}

#[test]
#[cfg_attr(not(feature = "wasm"), ignore = "needs WebAssembly")]
fn the_guide_runs_as_it_is_written() {
    let guide = std::fs::read_to_string(repository().join("docs/applications/plugins.md")).unwrap();
    let steps = steps(&guide);
    assert!(steps.len() > 15, "only {} commands were found", steps.len());
    let options = steps[0].0.strip_circumfix("simurgh ", " &").expect("it starts a server");
    let server = start(&options.split(' ').collect::<Vec<_>>());
    std::os::unix::fs::symlink(repository().join("plugins"), server.folder().join("plugins")).unwrap();
    // A shell function sends `simurgh cli` to this test's server. `--no-raw` gives the output of a terminal.
    let binary = Program::Ours.path().unwrap();
    let port = server.address.port();
    let function = format!("simurgh() {{ '{}' \"$1\" --no-raw -p {port} \"${{@:2}}\"; }}", binary.display());
    let prelude = format!("set -eo pipefail; {function}");

    for (command, expected) in &steps[1..] {
        let script = format!("{prelude}\n{command}");
        let mut shell = Command::new("bash");
        for variable in HARNESS_VARIABLES {
            shell.env_remove(variable);
        }
        let output = shell.args(["-c", &script]).current_dir(server.folder()).output().unwrap();
        assert!(output.status.success(), "{command}: {}", String::from_utf8_lossy(&output.stderr));
        let printed = String::from_utf8(output.stdout).unwrap();
        let matches = |(line, wanted): (&str, &&str)| {
            wanted.strip_suffix("...").map_or(line == *wanted, |front| line.starts_with(front))
        };
        assert!(
            printed.lines().count() == expected.len() && printed.lines().zip(expected).all(matches),
            "{command}:\n{printed}"
        );
    }
}
