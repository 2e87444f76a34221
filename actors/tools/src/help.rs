//! The tables that describe the server's command line. `--help`, the manual pages and the shell completions are made from them
//! and from `subcommands.rs`.

pub mod completions;
pub mod manual;

use crate::subcommands::SUBCOMMANDS;

const USAGES: [&str; 2] = ["[FILE] [--NAME VALUE...]... [-]", "COMMAND ..."];

const DESCRIPTION: &str = "\
FILE is a redis.conf. Every directive may also be an option, and every setting an environment variable that begins
with SIMURGH_. Options override variables, variables override standard input, and that overrides the file.
Called as redis-server, redis-cli, redis-check-aof or redis-check-rdb, or by Valkey's names, it is that program.";

const EXAMPLES: &[(&str, &str)] = &[
    ("simurgh", "port 6379, data in the working folder"),
    ("simurgh /etc/redis/redis.conf", "with a file"),
    ("simurgh --port 7000 --appendfsync always", "with options; --port=7000 means the same"),
    ("simurgh redis.conf --save \"\" --maxmemory 1gb", "options override the file"),
    ("echo 'maxmemory 128mb' | simurgh -", "with lines from standard input"),
    ("SIMURGH_MAXMEMORY_POLICY=allkeys-lru simurgh", "with a variable"),
];

/// The options that are not directives: short form, name and summary.
const FLAGS: &[(Option<char>, &str, &str)] = &[
    (None, "print-config", "Print every value and where it came from"),
    (None, "check-config", "The same as check-config"),
    (Some('h'), "help", "Print this help"),
    (Some('v'), "version", "Print the version"),
];

const EXIT_CODES: &[(&str, &str)] = &[
    ("0", "An orderly stop, or a command that succeeded"),
    (
        "1",
        "Wrong arguments or configuration, a failed start, data that could not be saved, or a check that found an error",
    ),
];

/// `simurgh --help`.
pub fn general() -> String {
    let usages = USAGES.join("\n       simurgh ");
    let mut text =
        format!("Simurgh, a Redis-compatible server.\n\nUsage: simurgh {usages}\n\n{DESCRIPTION}\n\nExamples:\n");
    text.extend(EXAMPLES.iter().map(|(line, meaning)| format!("  {line:<48} {meaning}\n")));
    text += "\nOptions:\n";
    text.extend(
        FLAGS.iter().map(|&(short, name, summary)| format!("  {:4}--{name:<14} {summary}\n", short_form(short))),
    );
    text += "\nCommands (simurgh help COMMAND has details):\n";
    text.extend(SUBCOMMANDS.iter().map(|one| format!("  {:<18} {}\n", one.name, one.summary)));
    text += "\nExit codes:\n";
    text.extend(EXIT_CODES.iter().map(|(code, meaning)| format!("  {code}   {meaning}\n")));
    text
}

fn short_form(letter: Option<char>) -> String {
    letter.map(|letter| format!("-{letter}, ")).unwrap_or_default()
}
