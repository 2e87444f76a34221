//! Completion scripts for bash, zsh and fish.

use super::FLAGS;
use crate::subcommands::{SUBCOMMANDS, Subcommand};
use simurgh_protocol::config::{ConfigKind, ConfigSupport, DIRECTIVES, TABLE, TextRule};

/// The script for `shell`, if that shell is supported.
pub fn script(shell: &[u8]) -> Option<String> {
    match shell {
        b"bash" => Some(bash()),
        b"zsh" => Some(zsh()),
        b"fish" => Some(fish()),
        _ => None,
    }
}

/// What may follow an option.
enum OptionValue {
    Absent,
    /// Free text, which is often a path.
    Text,
    /// Words with blanks between them. Empty if the values cannot be listed.
    OneOf(String),
}

impl OptionValue {
    fn of(kind: ConfigKind) -> Self {
        if let ConfigKind::Choice(names) | ConfigKind::Flags(names) = kind {
            Self::OneOf(names.join(" "))
        } else if kind == ConfigKind::Text(TextRule::Any) {
            Self::Text
        } else {
            Self::OneOf(if kind == ConfigKind::Bool { "yes no" } else { "" }.into())
        }
    }
}

/// The name, summary and value of each option of the server that has an effect.
fn server_options() -> impl Iterator<Item = (&'static str, &'static str, OptionValue)> {
    let flags = FLAGS.iter().map(|&(_, name, summary)| (name, summary, OptionValue::Absent));
    let keys = TABLE.iter().filter(|row| row.state == ConfigSupport::Works);
    let others = DIRECTIVES.iter().filter(|other| other.state == ConfigSupport::Works);
    flags
        .chain(keys.map(|row| (row.name, row.summary.trim(), OptionValue::of(row.kind))))
        .chain(others.map(|other| (other.name, other.summary, OptionValue::Text)))
}

/// The subcommands that do not take the server's options, each with the words that may follow it.
fn tools() -> impl Iterator<Item = (&'static str, Vec<String>)> {
    SUBCOMMANDS.iter().filter(|one| !one.takes_configuration()).map(|one| (one.name, literal_words(one)))
}

/// The options of a subcommand, and the values that its arguments list.
fn literal_words(subcommand: &Subcommand) -> Vec<String> {
    let mut words = Vec::new();
    for argument in subcommand.command().get_arguments() {
        match argument.get_long() {
            Some(name) => words.push(format!("--{name}")),
            None => words.extend(argument.get_possible_values().iter().map(|value| value.get_name().to_owned())),
        }
    }
    words.push("--help".to_owned());
    words
}

/// The first sentence of `text` as one word, quoted so that zsh and fish read it alike.
fn quoted(text: &str) -> String {
    let sentence = text.split(". ").next().unwrap_or(text).trim_end_matches('.');
    format!("'{}'", sentence.replace(['`', '\\'], "").replace('\'', r"'\''"))
}

fn bash() -> String {
    let tools: String =
        tools().map(|(name, words)| format!("    {name}:*) words='{}' ;;\n", words.join(" "))).collect();
    let (mut options, mut values) = (String::new(), String::new());
    for (name, _, value) in server_options() {
        options += &format!(" --{name}");
        if let OptionValue::OneOf(words) = value {
            values += &format!("    *:--{name}) words='{words}'; compopt +o default ;;\n");
        }
    }
    let commands: String = SUBCOMMANDS.iter().map(|one| format!(" {}", one.name)).collect();
    format!(
        r#"# bash completion for simurgh
_simurgh() {{
  local current=$2 previous=$3 command=${{COMP_WORDS[1]}} words
  ((COMP_CWORD > 1)) || command=
  [[ $previous != = ]] || previous=${{COMP_WORDS[COMP_CWORD-2]}}
  case $command:$previous in
{tools}{values}    *) words='{options}' ;;
  esac
  [[ $command ]] || words+='{commands}'
  # Options would hide the file names, so they are offered only after a dash.
  local hidden='-*'
  [[ $current != -* ]] || hidden=
  mapfile -t COMPREPLY < <(compgen -W "$words" -X "$hidden" -- "$current"; [[ $command ]] || compgen -f -- "$current")
}}
complete -o default -o filenames -F _simurgh simurgh
"#
    )
}

fn zsh() -> String {
    let described = |name: &str, summary| format!("  {name}:{}\n", quoted(summary));
    let tool = |(name, words): (_, Vec<String>)| format!("  {name}:*) compadd -- {}; _files ;;\n", words.join(" "));
    let tools: String = tools().map(tool).collect();
    let (mut options, mut values) = (String::new(), String::new());
    for (name, summary, value) in server_options() {
        options += &described(&format!("--{name}"), summary);
        if let OptionValue::OneOf(words) = value {
            values += &format!("  *:--{name}) compadd -- {words} ;;\n");
        }
    }
    let commands: String = SUBCOMMANDS.iter().map(|one| described(one.name, one.summary)).collect();
    format!(
        "#compdef simurgh
local -a subcommands=(\n{commands})
local -a settings=(\n{options})
local subcommand=$words[2] previous=$words[CURRENT-1] before=$compstate[nmatches]
((CURRENT > 2)) || subcommand=
compset -P 1 '--*=' && previous=${{IPREFIX%=}}
case $subcommand:$previous in
{tools}{values}  *)
    [[ $PREFIX != -* ]] || _describe option settings
    [[ -n $subcommand$IPREFIX ]] || _describe command subcommands
    _files ;;
esac
((compstate[nmatches] > before))
"
    )
}

fn fish() -> String {
    let mut script = String::from("# fish completion for simurgh\n");
    let mut add = |condition: &str, rule: String| script += &format!("complete -c simurgh -n '{condition}' {rule}\n");
    for command in SUBCOMMANDS {
        add("__fish_is_first_arg", format!("-a {} -d {}", command.name, quoted(command.summary)));
    }
    let mut is_server = String::from("not __fish_seen_subcommand_from");
    for (name, words) in tools() {
        is_server += &format!(" {name}");
        for word in words {
            let rule = word.strip_prefix("--").map_or_else(|| format!("-f -a {word}"), |name| format!("-l {name}"));
            add(&format!("__fish_seen_subcommand_from {name}"), rule);
        }
    }
    for (name, summary, value) in server_options() {
        let value = match value {
            OptionValue::Absent => String::new(),
            OptionValue::Text => " -r".into(),
            OptionValue::OneOf(words) => format!(" -x -a '{words}'"),
        };
        add(&is_server, format!("-l {name}{value} -d {}", quoted(summary)));
    }
    script
}
