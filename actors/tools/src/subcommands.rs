//! The subcommands with their arguments and help. `clap` parses them; the server's own arguments are Redis's.

use crate::argument_kinds::{option, path_argument, path_option, seconds, switch};
use crate::sources::path_of;
use crate::{cli, connect_options, import};
use clap::builder::PossibleValuesParser;
use clap::error::ContextKind;
use clap::{Arg, ArgAction, ArgMatches, Command, value_parser};

const FOLDER: &str = "The data folder (dir), its appendonlydir, or the manifest in that";
const COPY: &str = "A new folder. The output ends with how to start a server on it";

/// A word that may follow `simurgh`.
pub struct Subcommand {
    pub name: &'static str,
    pub summary: &'static str,
    /// `None` if it takes the server's arguments.
    arguments: Option<fn() -> Vec<Arg>>,
    details: &'static [&'static str],
    example: &'static str,
}

pub const SUBCOMMANDS: &[Subcommand] = &[
    Subcommand {
        name: "cli",
        summary: "Send commands to a server, as redis-cli does",
        arguments: Some(cli::arguments),
        details: &[
            "Without COMMAND it reads commands line by line. On a terminal, Tab completes them and `help` describes them.",
            "In a group, commands on keys go to the primary. In a cluster, they go to the node that has the key.",
            "REDISCLI_AUTH may hold the password. The exit code is 1 if the connection fails, and with -e after an error reply.",
        ],
        example: "-p 7000 SET greeting hello",
    },
    Subcommand {
        name: "check-config",
        summary: "List the lines of a configuration that stop the start or have no effect",
        arguments: None,
        details: &[
            "It takes the server's arguments, runs the checks of a start and changes nothing. The exit code is 1 after an error.",
            "Run it as the server's user, on the server's machine: it reads the certificates, and looks at folders and addresses.",
            "It does not read the data, and a port that is in use is no error, because the server may be running.",
        ],
        example: "/etc/redis/redis.conf --daemonize no",
    },
    Subcommand {
        name: "check-aof",
        summary: "Check whether the append-only file would load",
        arguments: Some(check_aof_arguments),
        details: &["What is cut off is kept beside the file, under a name that ends in .cut-N."],
        example: "/var/lib/redis",
    },
    Subcommand {
        name: "check-rdb",
        summary: "Show what a snapshot holds and whether it would load",
        arguments: Some(|| vec![path_argument("FILE", "The snapshot")]),
        details: &["The file is not changed. The exit code is 1 if it would not load."],
        example: "/var/lib/redis/dump.rdb",
    },
    Subcommand {
        name: "check-engine",
        summary: "Read every key of a storage engine and name the damaged ones",
        arguments: Some(|| vec![path_argument("FOLDER", FOLDER)]),
        details: &["Stop the server first. The exit code is 1 if a key is damaged."],
        example: "/var/lib/redis",
    },
    Subcommand {
        name: "convert",
        summary: "Turn a snapshot into an append-only file, or the reverse",
        arguments: Some(convert_arguments),
        details: &[
            "If SOURCE is a snapshot, TARGET becomes an appendonlydir. If SOURCE is a folder, TARGET becomes a snapshot.",
        ],
        example: "/var/lib/redis/appendonlydir dump.rdb",
    },
    Subcommand {
        name: "backup",
        summary: "Copy the append-only file, also while the server runs",
        arguments: Some(backup_arguments),
        details: &[
            "The copy has the permissions of the original. An append-only file that is no longer in use is refused.",
        ],
        example: "/var/lib/redis /backups/monday",
    },
    Subcommand {
        name: "restore",
        summary: "Copy the append-only file as it was at an earlier moment",
        arguments: Some(restore_arguments),
        details: &[
            "MOMENT must lie after the last rewrite or checkpoint. For an earlier one use --from, which needs repl-log-retention.",
            "Times need aof-timestamp-enabled yes, which the stock redis.conf turns off.",
        ],
        example: "--to \"10 minutes ago\" /var/lib/redis /var/lib/redis-restored",
    },
    Subcommand {
        name: "seed",
        summary: "Put a backup into a data folder, if that is empty",
        arguments: Some(seed_arguments),
        details: &["A folder with files is left alone, and the exit code is 0. So this can run before every start."],
        example: "/backups/monday /var/lib/simurgh",
    },
    Subcommand {
        name: "import",
        summary: "Load a snapshot or a backup into a running node, group or cluster",
        arguments: Some(import::arguments),
        details: &[
            "It keeps databases, expiries, function libraries and search indexes. What exists is kept and reported, unless you add --replace.",
            "It checks the whole file, the user's rights and the target's room before the first write, and follows failovers.",
            "The exit code is 0 only if every chosen key was imported or existed. After a failure, run it again for the rest.",
            "ADDRESS is [redis[s]://][[USER]:PASSWORD@]HOST[:PORT] of any node. REDISCLI_AUTH may hold the password.",
        ],
        example: "dump.rdb db1:6379 --pattern 'user:*'",
    },
    Subcommand {
        name: "follow",
        summary: "Copy a running server or cluster into an empty one, and say when it is safe to switch",
        arguments: Some(follow_arguments),
        details: &[
            "Either server may be Simurgh, Redis or Valkey. TARGET must reach SOURCE under the same address.",
            "Each is [redis[s]://][[USER]:PASSWORD@]HOST[:PORT][/DB]. REDISCLI_AUTH may hold the password. All databases are copied.",
            "For a cluster, name any node. The command must then reach every node, and runs until the switch that it tells you to order.",
            "If Sentinels watch SOURCE, switch only with --switch-by. It holds the writes of SOURCE during the failover, so none is lost.",
            "It compares about 1000 random keys: type, size, whether they expire, and up to 1000 elements.",
            "It also compares memory limits, databases, users, functions, the commands in use, and settings that clients notice.",
            "The exit code is 1 if a switch would lose data or break clients. Run the command again to compare again.",
        ],
        example: "redis://old.example:6379 127.0.0.1:6379",
    },
    Subcommand {
        name: "group",
        summary: "Show a group's health, move its primary, restart it, remove a node, or recover it",
        arguments: Some(group_arguments),
        details: &[
            "status prints the group's health. The exit code is 1 unless its state is ok.",
            "switchover makes another node the primary, and waits until that is done.",
            "restart restarts the nodes one by one, the primary last and after a switchover. It must reach every node.",
            "It sends SHUTDOWN, so a supervisor must start the node again. Under the packaged systemd unit, use --command.",
            "remove takes NODE out of the group.",
            "recover is for a majority that is gone for good: the node at ADDRESS becomes the only member of a new group.",
            "Without --accept-loss it only prints what may be lost, and the exit code is 1.",
            "ADDRESS is [redis[s]://][[USER]:PASSWORD@]HOST[:PORT]. REDISCLI_AUTH may hold the password.",
        ],
        example: "restart db1:6379 --command 'ssh \"$NODE_HOST\" sudo systemctl restart simurgh'",
    },
    Subcommand {
        name: "cluster",
        summary: "Show a sharded cluster's health, or rebalance, restart, back up, restore or recover it",
        arguments: Some(cluster_arguments),
        details: &[
            "status ADDRESS prints groups, slots, keys, memory, load and migrations. The exit code is 1 unless all is whole.",
            "rebalance ADDRESS shows which slots should move, asks, and moves them. Ctrl-C cancels the running migration.",
            "Without a terminal and without --yes it only shows the plan, and the exit code is 1 if slots should move.",
            "restart ADDRESS restarts every node, group by group, as `simurgh group restart` does.",
            "backup ADDRESS FOLDER writes a snapshot of each group, and a manifest, into a new folder.",
            "restore FOLDER ADDRESS copies a backup into a running cluster that has no keys, with any number of groups.",
            "recover ADDRESS... shows how a cluster could serve all its keys again, and what may be lost. --accept-loss does it.",
            "ADDRESS is [redis[s]://][[USER]:PASSWORD@]HOST[:PORT] of any node. REDISCLI_AUTH may hold the password.",
        ],
        example: "rebalance db1:6379 --by memory",
    },
    Subcommand {
        name: "local-cluster",
        summary: "Run a group or a sharded cluster on this machine until Ctrl-C",
        arguments: Some(local_cluster_arguments),
        details: &[
            "The nodes listen on 127.0.0.1, each on its port and on that port + 10000. A node that ends is started again.",
            "Each has a subfolder with its data, simurgh.log and simurgh.conf. You may edit that file. Variables do not apply.",
            "A later run in the same folder resumes with the same numbers of nodes and groups, and the same ports.",
        ],
        example: "--nodes 6 --groups 3 --port 7000 --dir cluster",
    },
    Subcommand {
        name: "upgrade",
        summary: "Replace the binary of a running server, and go back if the new one fails",
        arguments: Some(upgrade_arguments),
        details: &[
            "Run this as the server's user or root. Without a storage engine, the server needs memory for its data twice.",
            "No file is installed: the next start runs the same path as the last one.",
        ],
        example: "--dir /var/lib/simurgh --signature simurgh.sig --key release.pem ./simurgh",
    },
    Subcommand {
        name: "rebuild-manifest",
        summary: "Write a new manifest for the append-only files in a folder",
        arguments: Some(|| vec![path_argument("FOLDER", FOLDER)]),
        details: &["Use it when the start is refused because the manifest is missing or older than the files."],
        example: "/var/lib/redis",
    },
    Subcommand {
        name: "health",
        summary: "Check whether the server on this machine answers",
        arguments: None,
        details: &[
            "It takes the server's arguments and variables, and sends PING to its unixsocket, or else to its port.",
            "The exit code is 1 after an error reply, as while data loads, or after 5 seconds without a reply.",
            "In a group it is also 1 while the node does not count there, or has a hindrance.",
            "The password is REDISCLI_AUTH, or else requirepass. Without either, a request for a password counts as healthy.",
        ],
        example: "/etc/simurgh/simurgh.conf",
    },
    Subcommand {
        name: "completions",
        summary: "Print the completion script for a shell",
        arguments: Some(|| vec![Arg::new("SHELL").required(true).value_parser(["bash", "zsh", "fish"])]),
        details: &["It completes commands, options and their values. The Debian package installs all three scripts."],
        example: "bash > ~/.local/share/bash-completion/completions/simurgh",
    },
    Subcommand {
        name: "manual",
        summary: "Print a manual page",
        arguments: Some(|| vec![Arg::new("PAGE").required(true).value_parser(["simurgh", "simurgh.conf"])]),
        details: &["simurgh describes the command line, and simurgh.conf every directive."],
        example: "simurgh.conf | man -l -",
    },
    Subcommand {
        name: "help",
        summary: "Print the help of the server or of a command",
        arguments: Some(help_arguments),
        details: &["Without COMMAND it is the same as simurgh --help."],
        example: "restore",
    },
];

fn check_aof_arguments() -> Vec<Arg> {
    vec![
        path_argument("FILE", "One append-only file, a manifest, an appendonlydir or a data folder"),
        switch("fix", "Cut off an unfinished last write. At damage, ask before cutting. Stop the server first"),
        switch("discard-after-damage", "With --fix: give up every write after the first damage, without asking")
            .requires("fix"),
    ]
}

fn convert_arguments() -> Vec<Arg> {
    vec![
        path_argument("SOURCE", "A snapshot, or the folder of an append-only file"),
        path_argument("TARGET", "The path to create"),
        option("rdb-version", "VERSION", "Write a snapshot that Redis 5 and 6 can load").value_parser(["9"]),
        switch("skip-damaged", "Leave out the damaged keys of a storage engine, and list them"),
    ]
}

fn backup_arguments() -> Vec<Arg> {
    vec![
        path_argument("FOLDER", FOLDER),
        path_argument("TARGET", COPY),
        switch("allow-outdated", "Copy the append-only file even if it is no longer in use"),
    ]
}

fn restore_arguments() -> Vec<Arg> {
    let forms = "A date and time, \"10 minutes ago\", seconds since 1970, or @POSITION in bytes";
    let from = path_option("from", "BACKUP", "Begin with this backup of FOLDER, and add the log that was kept since");
    [vec![option("to", "MOMENT", forms).required(true), from], backup_arguments()].concat()
}

fn seed_arguments() -> Vec<Arg> {
    vec![
        path_argument("BACKUP", "A folder that `backup` has made, or a snapshot"),
        path_argument("FOLDER", "The data folder of a server that is not running"),
        option(
            "only-node",
            "NAME",
            "Do nothing unless SIMURGH_GROUP_NODE_NAME is NAME. One node brings a group's data",
        ),
    ]
}

fn follow_arguments() -> Vec<Arg> {
    let own = vec![
        Arg::new("SOURCE").required(true).help("The primary that has the data"),
        Arg::new("TARGET").required(true).help("The empty server that becomes its replica"),
        option("switch-by", "SENTINEL", "Also switch, by a failover of the Sentinels. Name one of them, with its port"),
    ];
    [own, connect_options::login_arguments("Use TLS with both servers. rediss:// chooses it for one")].concat()
}

fn group_arguments() -> Vec<Arg> {
    let actions = ["status", "switchover", "restart", "remove", "recover"];
    let own = vec![
        Arg::new("ACTION").required(true).value_parser(actions).help("What to do"),
        Arg::new("ADDRESS").help("Any node of the group. Leave it out after -h, -p or -u"),
        Arg::new("NODE").help("With remove: the node's name, as status prints it"),
        option("to", "NODE", "With switchover: the name of the new primary. Default: the group chooses"),
        option("command", "COMMAND", "With restart: run this in sh, with NODE_NAME, NODE_HOST and NODE_PORT set"),
        switch("accept-loss", "With recover: do it, although acknowledged writes may be lost"),
        option("timeout", "SECONDS", "How long to wait for each step. Default: 300 with restart, else 30")
            .value_parser(|text: &str| seconds(text, 0.1)),
    ];
    [own, connect_options::arguments()].concat()
}

fn cluster_arguments() -> Vec<Arg> {
    let actions = ["status", "rebalance", "restart", "backup", "restore", "recover"];
    let own = vec![
        Arg::new("ACTION").required(true).value_parser(actions).help("What to do"),
        path_argument(
            "ADDRESS",
            "Any node of the cluster. Leave it out after -h, -p or -u. With restore, FOLDER comes first",
        )
        .required(false),
        path_argument("FOLDER", "With backup and restore: the backup's folder. With recover: further addresses")
            .required(false)
            .num_args(1..),
        option("by", "MEASURE", "With rebalance: what the groups share evenly. Default: slots")
            .value_parser(["slots", "memory", "load"]),
        option("drain", "NODE", "With rebalance: move all slots off this node's group. May be repeated")
            .action(ArgAction::Append),
        option("watch", "SECONDS", "With --by load: how long to measure. Default: 10")
            .value_parser(|text: &str| seconds(text, 0.1)),
        switch("yes", "With rebalance: move the slots without asking"),
        switch(
            "accept-loss",
            "With recover: carry the plan out. With rebalance: move slots that do not fit their target",
        ),
        option("slots", "RANGES", "With restore: only these slots, as in 0-99,105. Keys that exist stay"),
        option("group", "NODE", "With restore: only the slots of this node's group. Keys that exist stay")
            .conflicts_with("slots"),
        option("command", "COMMAND", "With restart: run this in sh, with NODE_NAME, NODE_HOST and NODE_PORT set"),
        option("timeout", "SECONDS", "How long to wait for each step. Default: 300 with restart, else 30")
            .value_parser(|text: &str| seconds(text, 0.1)),
    ];
    [own, connect_options::arguments()].concat()
}

fn local_cluster_arguments() -> Vec<Arg> {
    vec![
        path_option("dir", "FOLDER", "The folder for all nodes. It is created if it is missing").required(true),
        option("nodes", "COUNT", "The number of nodes, up to 7 for each group. Default: 3, or 2 for each of --groups")
            .value_parser(value_parser!(u16).range(1..=64)),
        option(
            "groups",
            "COUNT",
            "Share the slots of a cluster among this many groups. Default: one group, no cluster mode",
        )
        .value_parser(value_parser!(u16).range(1..=32)),
        option("port", "PORT", "The first node's port; the others follow. Default: 7000")
            .value_parser(value_parser!(u16).range(1..)),
    ]
}

fn upgrade_arguments() -> Vec<Arg> {
    vec![
        path_argument("FILE", "The new binary"),
        path_option("dir", "FOLDER", "The server's data folder").default_value("."),
        option("sha256", "SUM", "Check the binary's sum"),
        path_option("signature", "FILE", "Check an Ed25519 signature of the binary"),
        path_option("key", "FILE", "The public key for that, in PEM format"),
        switch("no-verify", "Take the binary without either check"),
        option("probation", "SECONDS", "How long the old process stays ready to serve again")
            .value_parser(|text: &str| seconds(text, 0.0))
            .default_value("10"),
        option("timeout", "SECONDS", "How long the new process may be silent or unhealthy")
            .value_parser(|text: &str| seconds(text, 0.1))
            .default_value("5"),
    ]
}

fn help_arguments() -> Vec<Arg> {
    let names = PossibleValuesParser::new(SUBCOMMANDS.iter().map(|subcommand| subcommand.name));
    vec![Arg::new("COMMAND").help("The command to describe").value_parser(names).hide_possible_values(true)]
}

impl Subcommand {
    pub fn named(name: &[u8]) -> Option<&'static Self> {
        SUBCOMMANDS.iter().find(|subcommand| subcommand.name.as_bytes() == name)
    }

    /// Whether it takes the server's arguments, which `arguments.rs` parses.
    pub fn takes_configuration(&self) -> bool {
        self.arguments.is_none()
    }

    /// Whether `-h` names a host, as it does for redis-cli.
    fn takes_host(&self) -> bool {
        self.arguments.is_some_and(|arguments| arguments().iter().any(|argument| argument.get_short() == Some('h')))
    }

    /// Whether the words after the name ask for help. In `cli -h db1 ECHO --help`, no word does.
    pub fn asks_for_help(&self, words: &[Vec<u8>]) -> bool {
        if !self.takes_host() {
            return words.iter().any(|word| word == b"--help" || word == b"-h");
        }
        let lacks_host = |index: usize| words.get(index + 1).is_none_or(|next| next.starts_with(b"-"));
        let is_help = |(index, word): (usize, &Vec<u8>)| word == b"--help" || (word == b"-h" && lacks_host(index));
        words.iter().enumerate().any(is_help) && self.parse(words).is_err()
    }

    pub fn command(&self) -> Command {
        let Self { name, summary, example, .. } = *self;
        let command = Command::new(name)
            .bin_name(format!("simurgh {name}"))
            .no_binary_name(true)
            .args_override_self(true)
            .about(summary)
            .after_help(format!("{}\n\nExample:\n  simurgh {name} {example}", self.details.join("\n")))
            .help_template("Usage: {usage}\n\n{about}.\n\n{all-args}{after-help}");
        match self.arguments {
            Some(arguments) if self.takes_host() => {
                let help = Arg::new("help").long("help").action(ArgAction::Help).help("Print help");
                command.args(arguments()).disable_help_flag(true).arg(help)
            }
            Some(arguments) => command.args(arguments()),
            None => command.override_usage(format!("simurgh {name} [FILE] [--NAME VALUE...]...")),
        }
    }

    /// `simurgh help NAME`.
    pub fn help(&self) -> String {
        self.command().render_help().to_string()
    }

    /// Reads what follows the name. The error is the text to print.
    pub fn parse(&self, words: &[Vec<u8>]) -> Result<ArgMatches, String> {
        let joined = if self.name == "restore" { join_moment(words) } else { None };
        let words = joined.as_deref().unwrap_or(words).iter().map(|word| path_of(word).as_os_str());
        self.command().try_get_matches_from(words).map_err(|error| error.to_string().trim_end().to_owned())
    }
}

/// Makes one word of a moment that was typed without quotes, before or after the folders: `--to today 9:30`.
fn join_moment(words: &[Vec<u8>]) -> Option<Vec<Vec<u8>>> {
    let mut follows_from = false;
    let is_other_option = |word: &Vec<u8>| {
        let is_backup = std::mem::replace(&mut follows_from, word == b"--from");
        is_backup || word.starts_with(b"--from") || word == b"--allow-outdated"
    };
    let (mut joined, words): (Vec<_>, Vec<_>) = words.iter().cloned().partition(is_other_option);
    let (option, source, target) = match words.as_slice() {
        [option @ .., source, target] if words[0].starts_with(b"--to") => (option, source, target),
        [source, target, option @ ..] => (option, source, target),
        _ => return None,
    };
    let option = option.join(&b' ');
    let moment = option.strip_prefix(b"--to ").or_else(|| option.strip_prefix(b"--to="))?;
    let moment = moment.strip_suffix(b" --").unwrap_or(moment);
    joined.extend([[&b"--to="[..], moment].concat(), b"--".to_vec(), source.clone(), target.clone()]);
    Some(joined)
}

/// The message for a first word that is no subcommand, with the subcommands that are similar to it.
pub fn explain_unknown(word: &[u8]) -> String {
    let all = Command::new("simurgh").no_binary_name(true).disable_help_subcommand(true);
    let all = all.subcommands(SUBCOMMANDS.iter().map(|subcommand| Command::new(subcommand.name)));
    let error = all.try_get_matches_from([path_of(word).as_os_str()]).err();
    let similar = error.as_ref().and_then(|error| error.get(ContextKind::SuggestedSubcommand));
    let tip = similar.map(|names| format!(" Similar: {names}.")).unwrap_or_default();
    format!("'{}' is neither a command nor a configuration file.{tip} See `simurgh help`", word.escape_ascii())
}
