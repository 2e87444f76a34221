//! The command line of `simurgh cli`.

use super::Words;
use super::format::{Delimiters, Format};
use crate::argument_kinds::{bytes, bytes_option, option, path, path_option, seconds, switch};
use crate::connect_options::{self, ConnectOptions};
use anyhow::{Result, ensure};
use clap::{Arg, ArgMatches, value_parser};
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
    [vec![command], connect_options::arguments(), session_arguments(), output_arguments(), task_arguments()].concat()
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
        switch("follow", "Follow redirects, which is the default. With --scan, list the keys of the whole cluster")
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
        option("repeat", "COUNT", "Send the command this often, and with -1 without end")
            .short('r')
            .value_parser(value_parser!(i64).range(-1..)),
        option("interval", "SECONDS", "With -r or --scan: the pause between requests")
            .short('i')
            .value_parser(|text: &str| seconds(text, 0.0)),
        path_option("eval", "FILE", "Run a Lua script. In place of COMMAND, write KEY... , ARGUMENT..."),
        switch("scan", "List all keys, one on each line").conflicts_with_all(["COMMAND", "eval", "pipe"]),
        bytes_option("pattern", "PATTERN", "With --scan: list only the keys that match").requires("scan"),
        option("count", "COUNT", "With --scan: how many keys each request looks at. Default: 1000")
            .value_parser(value_parser!(u32).range(1..))
            .requires("scan"),
        switch("pipe", "Send standard input as it is, in RESP or one command on each line, and count the errors")
            .conflicts_with_all(["COMMAND", "eval"]),
        option("pipe-timeout", "SECONDS", "With --pipe: how long to wait for a reply. Default: 30. 0 has no limit")
            .value_parser(|text: &str| seconds(text, 0.0))
            .requires("pipe"),
    ]
}

/// Where the commands come from.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Task {
    /// From the command line.
    Command,
    /// From a person, or from a file with one on each line.
    Lines,
    Scan,
    Pipe,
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
    pub(super) reads_last_argument: bool,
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
            reads_last_argument: matches.get_flag("stdin"),
            repeats: matches.get_one::<i64>("repeat").map_or(Some(1), |&count| count.try_into().ok()),
            interval: matches.get_one("interval").copied().unwrap_or_default(),
            pattern: bytes(matches, "pattern"),
            count: matches.get_one("count").copied(),
            pipe_timeout: Some(pipe_timeout).filter(|timeout| !timeout.is_zero()),
        }
    }

    /// Fails if an option would have no effect on the task.
    pub(super) fn task(&self) -> Result<Task> {
        let has_command = self.task == Task::Command;
        ensure!(has_command || !self.reads_last_argument, "-x needs a command: simurgh cli -x SET key < FILE");
        ensure!(has_command || self.repeats == Some(1), "-r needs a command: simurgh cli -r 3 PING");
        ensure!(has_command || self.task == Task::Scan || self.interval.is_zero(), "-i needs a command, or --scan");
        Ok(self.task)
    }
}

fn task_of(matches: &ArgMatches) -> Task {
    if matches.get_flag("scan") {
        Task::Scan
    } else if matches.get_flag("pipe") {
        Task::Pipe
    } else if matches.contains_id("COMMAND") || matches.contains_id("eval") {
        Task::Command
    } else {
        Task::Lines
    }
}
