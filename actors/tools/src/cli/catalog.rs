//! The commands that a server has, for completion, hints and `help`.

use super::screen::harmless;
use super::syntax::{self, Argument, ArgumentKind};
use crate::connection::Connection;
use crate::remote::text_of;
use crate::reply_fields::{entries, field, items_of, text_in};
use anyhow::Result;
use simurgh_protocol::Reply;
use simurgh_protocol::command::{Catalog as ServerCatalog, Renames, replies};
use simurgh_protocol::resp::decode::{Value, decode};
use simurgh_protocol::resp::{Protocol, WordBuffer};
use std::collections::BTreeMap;

/// The most arguments that are named for a command without documentation.
const GUESSED_ARGUMENTS_MAX: i64 = 16;

pub struct CommandHelp {
    pub summary: String,
    pub since: String,
    pub group: String,
    pub arguments: Vec<Argument>,
}

/// Each command and subcommand, under a name such as `CLIENT KILL`.
#[derive(Default)]
pub struct Catalog(BTreeMap<String, CommandHelp>);

impl Catalog {
    /// The commands of this binary, for a server that does not tell its own.
    pub fn built_in() -> Self {
        let mut request = WordBuffer::default();
        request.push(b"COMMAND");
        request.push(b"DOCS");
        let mut reply = Reply::new(Protocol::Resp3);
        replies::docs(ServerCatalog { renames: &Renames::default(), plugins: &[] }, &request.args(), &mut reply);
        decode(reply.bytes()).ok().flatten().map(|(docs, _)| Self::of(&docs)).unwrap_or_default()
    }

    /// The server's commands, with those of its plug-ins. `None` if it refuses COMMAND DOCS.
    pub async fn fetch(connection: &mut Connection) -> Result<Option<Self>> {
        let mut catalog = Self::of(&connection.ask(&["COMMAND", "DOCS"]).await?);
        // A plug-in declares no names for its arguments, but how many there are and which are keys.
        let undescribed = catalog.0.iter().filter(|(_, help)| help.group == "module" && help.arguments.is_empty());
        let names: Vec<String> = undescribed.map(|(name, _)| name.clone()).collect();
        if !names.is_empty() {
            let rows = connection.ask(&[vec!["COMMAND".into(), "INFO".into()], names.clone()].concat()).await?;
            for (name, row) in names.into_iter().zip(items_of(&rows)) {
                catalog.0.entry(name).and_modify(|help| help.arguments = guess_arguments(row));
            }
        }
        Ok(Some(catalog).filter(|catalog| !catalog.0.is_empty()))
    }

    fn of(docs: &Value) -> Self {
        let mut catalog = Self::default();
        catalog.add(docs);
        catalog
    }

    fn add(&mut self, docs: &Value) {
        for (name, docs) in entries(docs) {
            let help = CommandHelp {
                summary: one_line(&text_in(docs, "summary")),
                since: one_line(&text_in(docs, "since")),
                group: one_line(&text_in(docs, "group")),
                arguments: arguments_in(docs),
            };
            self.0.insert(one_line(&text_of(name).replace('|', " ").to_uppercase()), help);
            self.add(field(docs, "subcommands"));
        }
    }

    pub fn commands(&self) -> impl Iterator<Item = (&str, &CommandHelp)> {
        self.0.iter().map(|(name, help)| (name.as_str(), help))
    }

    /// The command with which `words` begin, and the words after its name.
    pub fn find<'a>(&self, words: &'a [Vec<u8>]) -> Option<(&CommandHelp, &'a [Vec<u8>])> {
        [2, 1].into_iter().find_map(|length| {
            let (name, rest) = words.split_at_checked(length)?;
            Some((self.0.get(&name_of(name))?, rest))
        })
    }

    /// The words that may come after `words`: commands, subcommands or tokens.
    pub fn next_words(&self, words: &[Vec<u8>]) -> Vec<&str> {
        let prefix = if words.is_empty() { String::new() } else { name_of(words) + " " };
        let names = self.0.keys().filter_map(|name| name.strip_prefix(&prefix)).filter(|rest| !rest.contains(' '));
        let tokens = self.find(words).map(|(help, _)| syntax::tokens(&help.arguments));
        let mut next: Vec<&str> = names.chain(tokens.into_iter().flatten()).collect();
        next.sort_unstable();
        next.dedup();
        next
    }

    /// The arguments that may follow `words`.
    pub fn hint(&self, words: &[Vec<u8>]) -> String {
        self.find(words).map(|(help, typed)| syntax::remaining(&help.arguments, typed)).unwrap_or_default()
    }
}

pub fn name_of(words: &[Vec<u8>]) -> String {
    String::from_utf8_lossy(&words.join(&b' ')).to_uppercase()
}

/// The line editor writes these texts to the terminal by itself.
fn one_line(text: &str) -> String {
    harmless(text.replace(['\r', '\n', '\t'], " ").as_bytes())
}

fn arguments_in(docs: &Value) -> Vec<Argument> {
    items_of(field(docs, "arguments")).iter().map(argument_of).collect()
}

fn argument_of(docs: &Value) -> Argument {
    let has_flag = |name: &str| items_of(field(docs, "flags")).iter().any(|flag| text_of(flag) == name);
    let text = |name| Some(one_line(&text_in(docs, name))).filter(|text| !text.is_empty());
    Argument {
        name: text("display_text").or_else(|| text("name")).unwrap_or_default(),
        token: text("token"),
        kind: match text_in(docs, "type").as_str() {
            "pure-token" => ArgumentKind::Token,
            "oneof" => ArgumentKind::OneOf(arguments_in(docs)),
            "block" => ArgumentKind::Block(arguments_in(docs)),
            _ => ArgumentKind::Value,
        },
        is_optional: has_flag("optional"),
        is_multiple: has_flag("multiple"),
        repeats_token: has_flag("multiple_token"),
    }
}

/// `key argument [argument [argument ...]]`, from a row of COMMAND INFO.
fn guess_arguments(row: &Value) -> Vec<Argument> {
    let [_, Value::Integer(arity), _, Value::Integer(first_key), Value::Integer(last_key), ..] = items_of(row) else {
        return Vec::new();
    };
    let named = |name: &str| Argument { name: name.into(), ..Argument::default() };
    let required = 1..arity.saturating_abs().min(GUESSED_ARGUMENTS_MAX);
    let is_key = |index| (*first_key..=*last_key).contains(&index);
    let mut arguments: Vec<_> = required.map(|index| named(if is_key(index) { "key" } else { "argument" })).collect();
    if *arity < 0 {
        arguments.push(Argument { is_optional: true, is_multiple: true, ..named("argument") });
    }
    arguments
}

#[cfg(test)]
mod tests {
    use super::*;
    use simurgh_protocol::quoted::split_quoted;

    #[test]
    fn a_hint_shows_what_may_follow() {
        let catalog = Catalog::built_in();
        for (line, expected) in [
            ("get", "key"),
            ("get k", ""),
            ("get k too many", ""),
            ("hset k", "field value [field value ...]"),
            ("hset k f v f2", "value [field value ...]"),
            ("expire k", "seconds [NX|XX|GT|LT]"),
            ("scan 0 count", "count [MATCH pattern] [TYPE type]"),
            ("scan 0 type hash match *", "[COUNT count]"),
            ("zadd k ch 1", "member [score member ...]"),
            ("client setname", "connection-name"),
            ("xread block 0 streams", "key [key ...] id [id ...]"),
            ("nothing", ""),
        ] {
            assert_eq!(catalog.hint(&split_quoted(line.as_bytes()).unwrap()), expected, "{line}");
        }
    }

    #[test]
    fn commands_subcommands_and_tokens_are_completed() {
        let catalog = Catalog::built_in();
        let offers = |line: &str, word| catalog.next_words(&split_quoted(line.as_bytes()).unwrap()).contains(&word);
        assert!(offers("", "CLIENT") && !offers("", "CLIENT KILL"));
        assert!(offers("client", "KILL") && offers("client kill", "LADDR"));
        assert!(offers("set k v", "KEEPTTL") && !offers("get k", "KEEPTTL"));
    }
}
