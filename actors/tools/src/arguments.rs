//! Parses the command line by redis-server's grammar. `load.rs` interprets and checks the values.
//!
//! ```text
//! simurgh [FILE] [--NAME VALUE...]... [-]
//!
//! simurgh /etc/redis.conf --port 7000 --save 60 1 --save ""
//! simurgh --port=7000 "--bind 127.0.0.1 ::1" -        (the last "-" reads more configuration from standard input)
//! ```
//!
//! An option's value is all words up to the next `--`. A `--` word directly after a name is a value too, so a password
//! may begin with dashes. Only `--save` may lack a value, as in redis-server.

use std::ffi::OsString;
use std::os::unix::ffi::OsStringExt;

use crate::sources::{Sources, path_of};
use crate::subcommands::{self, RunTool, Subcommand, Work};
use crate::{help, program_names};

use clap::ArgMatches;
use simurgh_protocol::config::{ConfigLine, ConfigSource, VARIABLE_PREFIX};
use simurgh_protocol::quoted::{quote, split_quoted};

/// The action that the command line requests.
#[derive(Debug, Clone, PartialEq, Eq)]
#[allow(unpredictable_function_pointer_comparisons, reason = "only tests compare, and never two tools")]
pub enum Start {
    /// A running server.
    Serve(Sources),
    /// Every value and where it came from.
    PrintConfig(Sources),
    /// List the lines that have no effect or stop the start.
    CheckConfig(Sources),
    /// Check whether the server with this configuration answers.
    Health(Sources),
    /// A tool, with its arguments.
    Tool(RunTool, ArgMatches),
    /// Print help, a manual page or a completion script.
    Help(String),
    /// Print the version.
    Version,
}

/// What a subcommand or a flag does with the configuration on the command line.
pub type ConfiguredTask = fn(Sources) -> Start;

/// A command line that has no meaning.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum ArgumentsError {
    /// A word that belongs to no option.
    #[error("unexpected argument '{0}': options begin with --, and a file comes first (see --help)")]
    Unexpected(String),
    /// An option of redis-server that asks for another program.
    #[error("'{0}' is not an option of this server (see --help)")]
    Unsupported(&'static str),
    /// A quote was left open.
    #[error("unbalanced quotes in '{0}'")]
    Quotes(String),
    /// A subcommand is unknown, or its arguments are wrong.
    #[error("{0}")]
    Usage(String),
}

/// Reads the command line (with the program's name in front) and the environment.
pub fn parse(
    arguments: impl IntoIterator<Item = OsString>,
    variables: impl IntoIterator<Item = (OsString, OsString)>,
) -> Result<Start, ArgumentsError> {
    let command_line: Vec<Vec<u8>> = arguments.into_iter().map(OsStringExt::into_vec).collect();
    let translated = program_names::translate(&command_line);
    let is_called_as_redis = translated.is_some();
    let words = translated.unwrap_or_else(|| command_line.into_iter().skip(1).collect());
    let serve = |task: ConfiguredTask, words| {
        let (asked, sources) = parse_options(words, ours(variables))?;
        Ok(asked.unwrap_or(task)(Sources { is_called_as_redis, ..sources }))
    };
    let Some((first, rest)) = words.split_first() else { return serve(Start::Serve, &words) };
    // A configuration file may be called `help`.
    let subcommand = match Subcommand::named(first).filter(|found| found.name != "help" || !is_file(first)) {
        Some(subcommand) if subcommand.asks_for_help(rest) => return Ok(Start::Help(subcommand.help())),
        Some(subcommand) => subcommand,
        None if is_mistyped_subcommand(first) => {
            return Err(ArgumentsError::Usage(subcommands::explain_unknown(first)));
        }
        None => return serve(Start::Serve, &words),
    };
    let matches = || subcommand.parse(rest).map_err(ArgumentsError::Usage);
    match subcommand.work {
        Work::Configured(task) => serve(task, rest),
        Work::Text(_, text) => {
            text(&matches()?).map(Start::Help).ok_or_else(|| ArgumentsError::Usage(subcommand.help()))
        }
        Work::Tool(_, run) => Ok(Start::Tool(run, matches()?)),
    }
}

fn is_file(word: &[u8]) -> bool {
    path_of(word).metadata().is_ok_and(|found| !found.is_dir())
}

/// Whether the first word looks like a subcommand, and names no configuration file.
fn is_mistyped_subcommand(word: &[u8]) -> bool {
    word.first().is_some_and(u8::is_ascii_alphabetic) && !word.iter().any(|byte| b"./".contains(byte)) && !is_file(word)
}

fn flag(word: &[u8]) -> Result<Option<ConfiguredTask>, ArgumentsError> {
    match word {
        b"--help" | b"-h" => Ok(Some(|_| Start::Help(help::general()))),
        b"--version" | b"-v" => Ok(Some(|_| Start::Version)),
        b"--print-config" => Ok(Some(Start::PrintConfig)),
        b"--check-config" => Ok(Some(Start::CheckConfig)),
        b"--sentinel" => Err(ArgumentsError::Unsupported("--sentinel")),
        b"--test-memory" => Err(ArgumentsError::Unsupported("--test-memory")),
        b"--check-system" => Err(ArgumentsError::Unsupported("--check-system")),
        _ => Ok(None),
    }
}

fn ours(variables: impl IntoIterator<Item = (OsString, OsString)>) -> Vec<(String, Vec<u8>)> {
    let ours = variables.into_iter().filter_map(|(name, value)| {
        let name = name.into_string().ok().filter(|name| name.starts_with(VARIABLE_PREFIX))?;
        Some((name, value.into_vec()))
    });
    let mut ours: Vec<_> = ours.collect();
    ours.sort();
    ours
}

/// `[FILE] [OPTION]... [-]`.
fn parse_options(
    words: &[Vec<u8>],
    variables: Vec<(String, Vec<u8>)>,
) -> Result<(Option<ConfiguredTask>, Sources), ArgumentsError> {
    let mut sources = Sources { variables, ..Sources::default() };
    let mut asked = None;
    let mut words = words;
    if let [first, rest @ ..] = words
        && !first.starts_with(b"-")
    {
        sources.file = Some(OsString::from_vec(first.clone()).into());
        words = rest;
    }
    let dash = [b"-".to_vec()];
    if let Some(rest) = words.strip_suffix(&dash).or_else(|| words.strip_prefix(&dash)) {
        sources.stdin = true;
        words = rest;
    }
    let mut open: Option<OpenOption> = None;
    for word in words {
        if let Some(option) = open.as_mut().filter(|option| option.takes(word)) {
            option.add(word.clone());
            continue;
        }
        sources.options.extend(open.take().map(OpenOption::close));
        match flag(word)? {
            Some(flag) => asked = asked.or(Some(flag)),
            None => open = Some(OpenOption::new(word)?),
        }
    }
    sources.options.extend(open.map(OpenOption::close));
    Ok((asked, sources))
}

/// An option whose values are still being read.
struct OpenOption {
    words: Vec<Vec<u8>>,
    text: Vec<u8>,
}

impl OpenOption {
    fn new(word: &[u8]) -> Result<OpenOption, ArgumentsError> {
        let shown = || String::from_utf8_lossy(word).into_owned();
        let text = word.strip_prefix(b"--").filter(|text| !text.is_empty());
        let text = text.ok_or_else(|| ArgumentsError::Unexpected(shown()))?;
        let name = text.iter().take_while(|&&byte| byte.is_ascii_alphanumeric() || b"-_".contains(&byte)).count();
        if text.get(name) == Some(&b'=') {
            let mut option = OpenOption { words: vec![text[..name].to_vec()], text: text[..name].to_vec() };
            option.add(text[name + 1..].to_vec());
            return Ok(option);
        }
        let words = split_quoted(text).map_err(|_| ArgumentsError::Quotes(shown()))?;
        if words.is_empty() {
            return Err(ArgumentsError::Unexpected(shown()));
        }
        Ok(OpenOption { words, text: text.trim_ascii().to_vec() })
    }

    /// Whether `word` is one of this option's values and not the next option.
    fn takes(&self, word: &[u8]) -> bool {
        let without_value = self.words.len() == 1 && !self.words[0].eq_ignore_ascii_case(b"save");
        !word.starts_with(b"--") || (without_value && matches!(flag(word), Ok(None)))
    }

    fn add(&mut self, value: Vec<u8>) {
        self.text.push(b' ');
        self.text.extend(quote(&value));
        self.words.push(value);
    }

    fn close(self) -> ConfigLine {
        ConfigLine { origin: ConfigSource::CommandLine, text: self.text, words: self.words }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::argument_kinds::required_path;
    use crate::check_aof::Repair;

    fn start(words: &[&str]) -> Result<Start, ArgumentsError> {
        let words = std::iter::once("simurgh").chain(words.iter().copied()).map(OsString::from);
        parse(words, [("SIMURGH_PORT".into(), "1".into()), ("HOME".into(), "/".into())])
    }

    fn sources(words: &[&str]) -> Sources {
        match start(words).unwrap() {
            Start::Serve(sources) | Start::PrintConfig(sources) | Start::CheckConfig(sources) => sources,
            other @ (Start::Health(_) | Start::Tool(..) | Start::Help(_) | Start::Version) => panic!("{other:?}"),
        }
    }

    /// The options as redis-server prints them in its errors.
    fn options(words: &[&str]) -> Vec<String> {
        sources(words).options.iter().map(|line| String::from_utf8(line.text.clone()).unwrap()).collect()
    }

    #[test]
    fn the_grammar_of_redis_server() {
        assert_eq!(options(&["--port", "7000", "--Save", "60", "1"]), ["port \"7000\"", "Save \"60\" \"1\""]);
        assert_eq!(options(&["--timeout 5", "--maxclients", "x"]), ["timeout 5", "maxclients \"x\""]);
        assert_eq!(options(&["--timeout 5 --maxclients x"]), ["timeout 5 --maxclients x"]);
        assert_eq!(options(&["--timeout", "5 6"]), ["timeout \"5 6\""]);
        assert_eq!(options(&["--timeout", "5", "foo"]), ["timeout \"5\" \"foo\""]);
        assert_eq!(options(&["--timeout", "a\"b"]), ["timeout \"a\\\"b\""]);
        assert_eq!(options(&["--timeout"]), ["timeout"]);
        assert_eq!(options(&["--timeout", "--5"]), ["timeout \"--5\""]);
        assert_eq!(options(&["--save", "", "--timeout", "x"]), ["save \"\"", "timeout \"x\""]);
        assert_eq!(options(&["--save", "--timeout", "x"]), ["save", "timeout \"x\""]);
        assert_eq!(options(&["--requirepass", "--abc", "--timeout", "x"]), ["requirepass \"--abc\"", "timeout \"x\""]);
        assert_eq!(options(&["--port", "-1"]), ["port \"-1\""]);
        // A dash is standard input only before or after all options.
        assert_eq!(options(&["--timeout", "5", "-", "--hz", "1"]), ["timeout \"5\" \"-\"", "hz \"1\""]);
    }

    #[test]
    fn an_equals_sign_works_too() {
        assert_eq!(
            options(&["--port=7000", "--requirepass=a=b c", "--save="]),
            ["port \"7000\"", "requirepass \"a=b c\"", "save \"\""]
        );
        assert_eq!(options(&["--requirepass", "a=b"]), ["requirepass \"a=b\""]);
    }

    #[test]
    fn file_standard_input_and_variables() {
        let all = sources(&["a.conf", "--hz", "1", "-"]);
        assert_eq!(all.file, Some("a.conf".into()));
        assert!(all.stdin);
        assert_eq!(all.variables, [("SIMURGH_PORT".to_owned(), b"1".to_vec())]);
        assert_eq!(all.options.len(), 1);
        let only = sources(&["-"]);
        assert!(only.stdin && only.file.is_none() && only.options.is_empty());
    }

    #[test]
    fn flags_ask_for_something_else() {
        for flag in ["-h", "--help"] {
            assert_eq!(start(&[flag]), Ok(Start::Help(help::general())));
            assert_eq!(start(&[flag, "--port", "1"]), Ok(Start::Help(help::general())));
        }
        assert_eq!(start(&["--port", "1", "--help"]), Ok(Start::Help(help::general())));
        assert_eq!(start(&["-v"]), Ok(Start::Version));
        assert_eq!(start(&["a.conf", "--version"]), Ok(Start::Version));
        assert!(matches!(start(&["a.conf", "--port", "1", "--print-config"]), Ok(Start::PrintConfig(_))));
        assert!(
            matches!(start(&["--print-config", "--port", "1"]), Ok(Start::PrintConfig(sources)) if sources.options.len() == 1)
        );
        assert!(
            matches!(start(&["check-config", "a.conf", "--port", "1"]), Ok(Start::CheckConfig(sources)) if sources.file.is_some())
        );
        assert!(matches!(start(&["--check-config"]), Ok(Start::CheckConfig(_))));
    }

    #[test]
    fn check_aof_takes_one_file() {
        let repair = |words: &[&str]| {
            let Ok(Start::Tool(_, matches)) = start(words) else { panic!("not a tool") };
            assert_eq!(required_path(&matches, "FILE").to_str(), Some("a.manifest"));
            Repair::from_matches(&matches)
        };
        assert_eq!(repair(&["check-aof", "a.manifest"]), Repair::No);
        assert_eq!(repair(&["check-aof", "--fix", "a.manifest"]), Repair::AskAtDamage);
        assert_eq!(repair(&["check-aof", "a.manifest", "--fix"]), Repair::AskAtDamage);
        assert_eq!(start(&["check-aof", "--help"]), Ok(Start::Help(Subcommand::named(b"check-aof").unwrap().help())));
        for words in
            [&["check-aof"][..], &["check-aof", "a", "b"], &["check-aof", "--fox", "a"], &["check-aof", "--fix"]]
        {
            assert!(start(words).unwrap_err().to_string().contains("Usage: simurgh check-aof"), "{words:?}");
        }
    }

    #[test]
    fn what_is_no_option_is_refused() {
        for words in [&["a.conf", "foo"][..], &["-x"], &["--"], &["--port", "1", "--"], &["--  "]] {
            assert!(matches!(start(words), Err(ArgumentsError::Unexpected(_))), "{words:?}");
        }
        assert_eq!(start(&["--port \"1"]), Err(ArgumentsError::Quotes("--port \"1".to_owned())));
        assert_eq!(start(&["a.conf", "--sentinel"]), Err(ArgumentsError::Unsupported("--sentinel")));
    }
}
