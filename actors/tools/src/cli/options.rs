//! The command line of `simurgh cli`.

use super::Words;
use super::big_keys::Measure;
use super::format::{Delimiters, Format};
use crate::argument_kinds::{bytes, bytes_option, option, path, path_option, seconds, switch};
use crate::connect_options::{self, ConnectOptions};
use anyhow::{Result, ensure};
use clap::{Arg, ArgAction, ArgMatches, value_parser};
use simurgh_protocol::resp::Protocol;
use std::ffi::OsString;
use std::os::unix::ffi::OsStringExt;
use std::path::PathBuf;
use std::time::Duration;

/// The option of each format. Of several, the last one counts.
const FORMATS: [(&str, Format, &str); 5] = [
    ("raw", Format::Raw, "Print values as they are. This is the default unless the output is a terminal"),
    ("no-raw", Format::Readable, "Print types, quotes and numbers, as on a terminal"),
    ("csv", Format::Csv, "Print each reply as one line of values with commas"),
    ("json", Format::Json, "Print each reply as JSON. This implies -3"),
    ("quoted-json", Format::QuotedJson, "The same, with bytes outside ASCII as escapes"),
];
const PIPE_TIMEOUT_DEFAULT: Duration = Duration::from_secs(30);

pub fn arguments() -> Vec<Arg> {
    let command = Arg::new("COMMAND").num_args(1..).trailing_var_arg(true).value_parser(value_parser!(OsString));
    let command = command.help("A command with its arguments. Options must come before it");
    [
        vec![command],
        connect_options::arguments(),
        session_arguments(),
        output_arguments(),
        task_arguments(),
        report_arguments(),
    ]
    .concat()
}

fn session_arguments() -> Vec<Arg> {
    vec![
        option("socket", "PATH", "The server's Unix socket, in place of host and port").short('s'),
        option("db", "NUMBER", "The database. Default: 0").short('n').value_parser(value_parser!(u32)),
        option("timeout", "SECONDS", "How long to wait for a connection and the server's greeting")
            .short('t')
            .value_parser(|text: &str| seconds(text, 0.0)),
        switch("resp2", "Speak RESP2, which is the default").short('2').overrides_with("resp3"),
        switch("resp3", "Speak RESP3").short('3'),
        switch("follow", "Follow redirects, which is the default. A scan then covers the whole cluster")
            .short('c')
            .overrides_with("no-follow"),
        switch("no-follow", "Talk only to the named node, and print its redirects as errors"),
        switch("no-auth-warning", "Do not warn of a password in -a or -u"),
    ]
}

fn output_arguments() -> Vec<Arg> {
    let names = FORMATS.map(|(name, ..)| name);
    let mut arguments = Vec::from(FORMATS.map(|(name, _, help)| switch(name, help).overrides_with_all(names)));
    arguments.extend([
        bytes_option("element-delimiter", "TEXT", "With --raw: what parts the elements of a reply").short('d'),
        bytes_option("reply-delimiter", "TEXT", "With --raw: what follows a reply").short('D'),
        switch("exit-on-error", "Stop at an error reply, with the exit code 1").short('e'),
    ]);
    arguments
}

fn task_arguments() -> Vec<Arg> {
    vec![
        switch("stdin", "Read the command's last argument from standard input").short('x'),
        bytes_option("stdin-as", "TAG", "Read the command's first argument that is TAG from standard input")
            .short('X')
            .conflicts_with("stdin"),
        option("repeat", "COUNT", "Send the command this often, and with -1 without end")
            .short('r')
            .value_parser(value_parser!(i64).range(-1..)),
        option("interval", "SECONDS", "With -r, --stat or a scan: the pause between requests")
            .short('i')
            .value_parser(|text: &str| seconds(text, 0.0)),
        path_option("eval", "FILE", "Run a Lua script. In place of COMMAND, write KEY... , ARGUMENT..."),
        bytes_option("pattern", "PATTERN", "With a scan: only the keys that match"),
        option("count", "COUNT", "With a scan: how many keys each request looks at. Default: 1000")
            .value_parser(value_parser!(u32).range(1..)),
        switch("pipe", "Send standard input as it is, in RESP or one command on each line, and count the errors")
            .conflicts_with_all(["COMMAND", "eval"]),
        option("pipe-timeout", "SECONDS", "With --pipe: how long to wait for a reply. Default: 30. 0 has no limit")
            .value_parser(|text: &str| seconds(text, 0.0))
            .requires("pipe"),
    ]
}

/// Each of these takes the place of a command.
fn report_arguments() -> Vec<Arg> {
    let reports = [
        switch("scan", "List all keys, one on each line"),
        switch("bigkeys", "Scan for the key of each type that has the most elements"),
        switch("memkeys", "Scan for the key of each type that takes the most memory"),
        switch("stat", "Print the numbers of keys, clients and requests each second"),
        path_option("rdb", "FILE", "Fetch a snapshot of the node. With -, write it to standard output"),
    ];
    let alone = |argument: Arg| argument.conflicts_with_all(["COMMAND", "eval", "pipe"]);
    let mut arguments = Vec::from(reports.map(|report| alone(report).group("report")));
    arguments.extend([
        alone(option("memkeys-samples", "COUNT", "As --memkeys, from this many elements of a key. 0 takes all"))
            .value_parser(value_parser!(u32))
            .conflicts_with_all(["scan", "bigkeys", "stat", "rdb"]),
        option("cluster", "ACTION", "Name what does the job of redis-cli --cluster ACTION")
            .action(ArgAction::Set)
            .num_args(0..),
        switch("version", "Print the version").short('v'),
    ]);
    arguments
}

/// The argument that standard input supplies.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum InputPlace {
    Last,
    Tag(Vec<u8>),
}

/// What the client does.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Task {
    /// Sends the command on the command line.
    Command,
    /// Reads commands from a person, or from a file with one on each line.
    Lines,
    Scan,
    Pipe,
    BigKeys(Measure),
    Statistics,
    Snapshot(PathBuf),
    Cluster(String),
    Version,
}

/// The arguments of the tool.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct CliOrder {
    pub(super) connect: ConnectOptions,
    pub(super) socket: Option<String>,
    pub(super) connect_timeout: Option<Duration>,
    pub(super) database: Option<u32>,
    pub(super) protocol: Protocol,
    pub(super) follows: bool,
    /// Whether `-c` was typed.
    pub(super) has_cluster_option: bool,
    pub(super) warns_of_password: bool,
    /// `None` leaves the choice to the kind of output.
    pub(super) format: Option<Format>,
    pub(super) delimiters: Delimiters,
    pub(super) stops_at_error: bool,
    task: Task,
    pub(super) words: Words,
    pub(super) script: Option<PathBuf>,
    pub(super) input_place: Option<InputPlace>,
    /// `None` repeats without end.
    pub(super) repeats: Option<u64>,
    pub(super) interval: Duration,
    pub(super) pattern: Option<Vec<u8>>,
    pub(super) count: Option<u32>,
    pub(super) pipe_timeout: Option<Duration>,
}

impl CliOrder {
    /// The order in the arguments of `cli`.
    pub fn from_matches(matches: &ArgMatches) -> Self {
        let format = FORMATS.iter().find(|(name, ..)| matches.get_flag(name)).map(|&(_, format, _)| format);
        let implies_resp3 = matches!(format, Some(Format::Json | Format::QuotedJson)) && !matches.get_flag("resp2");
        let words = matches.get_many::<OsString>("COMMAND").into_iter().flatten();
        let delimiter = |name| bytes(matches, name).unwrap_or_else(|| b"\n".to_vec());
        let pipe_timeout = matches.get_one("pipe-timeout").copied().unwrap_or(PIPE_TIMEOUT_DEFAULT);
        let tag = bytes(matches, "stdin-as").map(InputPlace::Tag);
        Self {
            connect: ConnectOptions::from_matches(matches),
            socket: matches.get_one("socket").cloned(),
            connect_timeout: matches.get_one::<Duration>("timeout").copied().filter(|timeout| !timeout.is_zero()),
            database: matches.get_one("db").copied(),
            protocol: if implies_resp3 || matches.get_flag("resp3") { Protocol::Resp3 } else { Protocol::Resp2 },
            follows: !matches.get_flag("no-follow"),
            has_cluster_option: matches.get_flag("follow"),
            warns_of_password: !matches.get_flag("no-auth-warning"),
            format,
            delimiters: Delimiters { element: delimiter("element-delimiter"), reply: delimiter("reply-delimiter") },
            stops_at_error: matches.get_flag("exit-on-error"),
            task: task_of(matches),
            words: words.cloned().map(OsString::into_vec).collect(),
            script: path(matches, "eval"),
            input_place: tag.or(matches.get_flag("stdin").then_some(InputPlace::Last)),
            repeats: matches.get_one::<i64>("repeat").map_or(Some(1), |&count| count.try_into().ok()),
            interval: matches.get_one("interval").copied().unwrap_or_default(),
            pattern: bytes(matches, "pattern"),
            count: matches.get_one("count").copied(),
            pipe_timeout: Some(pipe_timeout).filter(|timeout| !timeout.is_zero()),
        }
    }

    /// Fails if an option would have no effect on the task.
    pub(super) fn task(&self) -> Result<&Task> {
        let has_command = self.task == Task::Command;
        ensure!(has_command || self.input_place.is_none(), "-x or -X needs a command: simurgh cli -x SET key < FILE");
        ensure!(has_command || self.repeats == Some(1), "-r needs a command: simurgh cli -r 3 PING");
        let scans = matches!(self.task, Task::Scan | Task::BigKeys(_));
        let pauses = has_command || scans || self.task == Task::Statistics;
        ensure!(pauses || self.interval.is_zero(), "-i needs a command, --stat, --scan, --bigkeys or --memkeys");
        let shapes_scan = self.pattern.is_some() || self.count.is_some();
        ensure!(scans || !shapes_scan, "--pattern and --count need --scan, --bigkeys or --memkeys");
        Ok(&self.task)
    }
}

fn task_of(matches: &ArgMatches) -> Task {
    let samples = matches.get_one("memkeys-samples").copied();
    if matches.get_flag("version") {
        Task::Version
    } else if matches.contains_id("cluster") {
        Task::Cluster(matches.get_one("cluster").cloned().unwrap_or_default())
    } else if let Some(file) = path(matches, "rdb") {
        Task::Snapshot(file)
    } else if matches.get_flag("bigkeys") {
        Task::BigKeys(Measure::Elements)
    } else if matches.get_flag("memkeys") || samples.is_some() {
        Task::BigKeys(Measure::Memory { samples })
    } else if matches.get_flag("stat") {
        Task::Statistics
    } else if matches.get_flag("scan") {
        Task::Scan
    } else if matches.get_flag("pipe") {
        Task::Pipe
    } else if matches.contains_id("COMMAND") || matches.contains_id("eval") {
        Task::Command
    } else {
        Task::Lines
    }
}
