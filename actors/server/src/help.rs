//! What `--help` prints, for the server and for each subcommand.

use crate::tool::Tool;

const SERVER: &str = "\
Simurgh, a Redis-compatible server.

Usage: simurgh [FILE] [--NAME VALUE...]... [-]
       simurgh COMMAND ...

FILE is a redis.conf. Every directive may also be an option, and every setting an environment variable that begins
with SIMURGH_. Options override variables, variables override standard input, and that overrides the file.

Examples:
  simurgh                                          port 6379, data in the working folder
  simurgh /etc/redis/redis.conf                    with a file
  simurgh --port 7000 --appendfsync always         with options; --port=7000 means the same
  simurgh redis.conf --save \"\" --maxmemory 1gb     options override the file
  echo 'maxmemory 128mb' | simurgh -               with lines from standard input
  SIMURGH_MAXMEMORY_POLICY=allkeys-lru simurgh     with a variable

Options:
      --print-config   Print every value and where it came from
      --check-config   The same as check-config
  -h, --help           Print this help
  -v, --version        Print the version

Commands (simurgh COMMAND --help has details):
";

const EXIT_CODES: &str = "
Exit codes:
  0   An orderly stop, or a command that succeeded
  1   Wrong arguments or configuration, a failed start, data that could not be saved, or a check that found an error
";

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
        name: "rebuild-manifest",
        summary: "Write a new manifest for the append-only files in a folder",
        details: &["Use it when the start is refused because the manifest is missing or older than the files.", FOLDER],
        example: "/var/lib/redis",
    },
];

/// `simurgh --help`.
pub fn general() -> String {
    let list: String = SUBCOMMANDS.iter().map(|one| format!("  {:<18} {}\n", one.name, one.summary)).collect();
    [SERVER, &list, EXIT_CODES].concat()
}

/// `simurgh NAME --help`, if `name` is a subcommand.
pub fn of_subcommand(name: &[u8]) -> Option<String> {
    let usage = if name == b"check-config" { "check-config [FILE] [--NAME VALUE...]..." } else { Tool::usage(name)? };
    let Subcommand { name, summary, details, example } = SUBCOMMANDS.iter().find(|one| one.name.as_bytes() == name)?;
    let details = details.join("\n");
    Some(format!("Usage: simurgh {usage}\n\n{summary}.\n\n{details}\n\nExample:\n  simurgh {name} {example}\n"))
}
