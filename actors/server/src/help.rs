//! The tables that describe the command line. `--help`, the manual pages and the shell completions are made from them.

pub mod completions;
pub mod manual;

use crate::tool::Tool;

const USAGES: [&str; 2] = ["[FILE] [--NAME VALUE...]... [-]", "COMMAND ..."];

const DESCRIPTION: &str = "\
FILE is a redis.conf. Every directive may also be an option, and every setting an environment variable that begins
with SIMURGH_. Options override variables, variables override standard input, and that overrides the file.";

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

const FOLDER: &str = "FOLDER is the data folder (dir), its appendonlydir, or the manifest in that.";

struct Subcommand {
    name: &'static str,
    summary: &'static str,
    details: &'static [&'static str],
    example: &'static str,
}

const SUBCOMMANDS: &[Subcommand] = &[
    Subcommand {
        name: "check-config",
        summary: "List the lines of a configuration that stop the start or have no effect",
        details: &["It takes the server's arguments and changes nothing. The exit code is 1 if a line is refused."],
        example: "/etc/redis/redis.conf --daemonize no",
    },
    Subcommand {
        name: "check-aof",
        summary: "Check whether the append-only file would load",
        details: &[
            "FILE is one append-only file, a manifest, an appendonlydir or a data folder.",
            "--fix cuts off an incomplete end. Stop the server first, and keep a copy.",
        ],
        example: "/var/lib/redis",
    },
    Subcommand {
        name: "check-rdb",
        summary: "Show what a snapshot holds and whether it would load",
        details: &["The file is not changed. The exit code is 1 if it would not load."],
        example: "/var/lib/redis/dump.rdb",
    },
    Subcommand {
        name: "convert",
        summary: "Turn a snapshot into an append-only file, or the reverse",
        details: &[
            "If SOURCE is a snapshot, TARGET becomes an appendonlydir. If SOURCE is a folder, TARGET becomes a snapshot.",
            "--rdb-version 9 writes a snapshot that Redis 5 and 6 can load.",
        ],
        example: "/var/lib/redis/appendonlydir dump.rdb",
    },
    Subcommand {
        name: "backup",
        summary: "Copy the append-only file, also while the server runs",
        details: &[FOLDER, "TARGET is a new folder. The output ends with how to start a server on it."],
        example: "/var/lib/redis /backups/monday",
    },
    Subcommand {
        name: "restore",
        summary: "Copy the append-only file as it was at an earlier moment",
        details: &[
            "MOMENT is a date and time, \"10 minutes ago\", seconds since 1970, or @POSITION in bytes.",
            "It must lie after the last rewrite. Times need aof-timestamp-enabled yes, which the stock redis.conf turns off.",
            FOLDER,
            "TARGET is a new folder. The output ends with how to start a server on it.",
        ],
        example: "--to \"10 minutes ago\" /var/lib/redis /var/lib/redis-restored",
    },
    Subcommand {
        name: "follow",
        summary: "Copy a running server into an empty one, and say when it is safe to switch",
        details: &[
            "TARGET becomes a replica of SOURCE. Either may be Simurgh, Redis or Valkey.",
            "Each is [redis://][[USER]:PASSWORD@]HOST[:PORT], without percent-encoding. REDISCLI_AUTH may hold the password.",
            "TARGET must reach SOURCE under the same address. Run the command again to compare again.",
            "It compares about 1000 random keys: type, size, whether they expire, and up to 1000 elements.",
        ],
        example: "redis://old.example:6379 127.0.0.1:6379",
    },
    Subcommand {
        name: "upgrade",
        summary: "Replace the binary of a running server, and go back if the new one fails",
        details: &[
            "FILE is the new binary. Run this as the server's user or root. The server needs memory for its data twice.",
            "--dir names the server's data folder (default: the working folder).",
            "--sha256 checks the binary's sum.",
            "--signature checks an Ed25519 signature of the binary.",
            "--key names the public key for that, in PEM format.",
            "--no-verify takes the binary without either check.",
            "--probation sets how long the old process stays ready to serve again (default: 10).",
            "--timeout sets how long the new process may be silent or unhealthy (default: 5).",
            "No file is installed: the next start runs the same path as the last one.",
        ],
        example: "--dir /var/lib/simurgh --signature simurgh.sig --key release.pem ./simurgh",
    },
    Subcommand {
        name: "rebuild-manifest",
        summary: "Write a new manifest for the append-only files in a folder",
        details: &["Use it when the start is refused because the manifest is missing or older than the files.", FOLDER],
        example: "/var/lib/redis",
    },
    Subcommand {
        name: "health",
        summary: "Check whether the server on this machine answers",
        details: &[
            "It takes the server's arguments and variables, and sends PING to its unixsocket, or else to its port.",
            "The exit code is 1 after an error reply, as while data loads, or after 5 seconds without a reply.",
            "The password is REDISCLI_AUTH, or else requirepass. Without either, a request for a password counts as healthy.",
        ],
        example: "/etc/simurgh/simurgh.conf",
    },
    Subcommand {
        name: "completions",
        summary: "Print the completion script for a shell",
        details: &["It completes commands, options and their values. The Debian package installs all three scripts."],
        example: "bash > ~/.local/share/bash-completion/completions/simurgh",
    },
    Subcommand {
        name: "manual",
        summary: "Print a manual page",
        details: &["simurgh describes the command line, and simurgh.conf every directive."],
        example: "simurgh.conf | man -l -",
    },
];

/// How the subcommand `name` is called, if there is one.
pub fn usage(name: &[u8]) -> Option<&'static str> {
    match name {
        b"check-config" => Some("check-config [FILE] [--NAME VALUE...]..."),
        b"health" => Some("health [FILE] [--NAME VALUE...]..."),
        b"completions" => Some("completions bash|zsh|fish"),
        b"manual" => Some("manual simurgh|simurgh.conf"),
        _ => Tool::usage(name),
    }
}

impl Subcommand {
    fn usage(&self) -> &'static str {
        usage(self.name.as_bytes()).unwrap_or(self.name)
    }
}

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
    text += "\nCommands (simurgh COMMAND --help has details):\n";
    text.extend(SUBCOMMANDS.iter().map(|one| format!("  {:<18} {}\n", one.name, one.summary)));
    text += "\nExit codes:\n";
    text.extend(EXIT_CODES.iter().map(|(code, meaning)| format!("  {code}   {meaning}\n")));
    text
}

fn short_form(letter: Option<char>) -> String {
    letter.map(|letter| format!("-{letter}, ")).unwrap_or_default()
}

/// `simurgh NAME --help`, if `name` is a subcommand.
pub fn of_subcommand(name: &[u8]) -> Option<String> {
    let usage = usage(name)?;
    let Subcommand { name, summary, details, example } = SUBCOMMANDS.iter().find(|one| one.name.as_bytes() == name)?;
    let details = details.join("\n");
    Some(format!("Usage: simurgh {usage}\n\n{summary}.\n\n{details}\n\nExample:\n  simurgh {name} {example}\n"))
}
