//! What the command table says about a request that a simulated client sends.

use simurgh_protocol::Args;
use simurgh_protocol::command::{self, Command, CommandSpec, DataCommand, Lookup, check_arity};
use simurgh_protocol::resp::Range;
use simurgh_protocol::resp::decode::{Value, decode};

/// A command and its arguments.
pub type Request = Vec<Vec<u8>>;

/// The request whose words stand in a line, with spaces between them.
pub fn parse(line: &str) -> Request {
    line.split_whitespace().map(|word| word.as_bytes().to_vec()).collect()
}

/// The requests in a run of records.
pub fn records(mut bytes: &[u8]) -> Vec<Request> {
    let mut requests = Vec::new();
    while let Ok(Some((Value::Array(words), length))) = decode(bytes) {
        bytes = &bytes[length..];
        let text = |word| if let Value::Bulk(text) = word { Some(text) } else { None };
        requests.push(words.into_iter().filter_map(text).collect());
    }
    requests
}

/// The request's row in the command table.
pub fn spec(words: &[impl AsRef<[u8]>]) -> Option<&'static CommandSpec> {
    match command::lookup(words.first()?.as_ref(), words.get(1).map(AsRef::as_ref)) {
        Lookup::Found(command) => Some(command.spec()),
        Lookup::UnknownCommand | Lookup::UnknownSubcommand(_) | Lookup::MissingSubcommand(_) => None,
    }
}

/// Every row of the command table that can run.
pub fn rows() -> impl Iterator<Item = &'static CommandSpec> {
    (0..Command::COUNT).filter_map(Command::spec_at)
}

/// The keys that the request names.
pub fn keys<'a>(words: &[&'a [u8]]) -> Vec<&'a [u8]> {
    let Some(spec) = spec(words).filter(|spec| check_arity(spec, words.len()).is_ok()) else { return Vec::new() };
    let positions = with_args(words, |args| command::keys(spec, args)).unwrap_or_default();
    positions.iter().map(|position| words[position.index]).collect()
}

/// The same for a request that owns its words.
pub fn keys_of(request: &Request) -> Vec<&[u8]> {
    keys(&request.iter().map(Vec::as_slice).collect::<Vec<_>>())
}

/// Calls `with` for the request as a handler gets it.
pub fn with_args<R>(words: &[impl AsRef<[u8]>], with: impl FnOnce(&Args<'_>) -> R) -> R {
    let mut bytes = Vec::new();
    let mut ranges = Vec::new();
    for word in words.iter().map(AsRef::as_ref) {
        ranges.push(Range { start: bytes.len() as u32, length: word.len() as u32 });
        bytes.extend_from_slice(word);
    }
    with(&Args::new(&bytes, &ranges))
}

/// The data command that the request names, if it has enough arguments.
pub fn data_command(request: &Request) -> Option<DataCommand> {
    let spec = spec(request).filter(|spec| check_arity(spec, request.len()).is_ok())?;
    if let Some(Command::Data(command)) = spec.command { Some(command) } else { None }
}

/// The request as a line for a reader. Long words are cut.
pub fn text(words: &[impl AsRef<[u8]>]) -> String {
    const WORD_MAX: usize = 120;
    let word_text = |word: &[u8]| match word.len() {
        0 => "\"\"".to_owned(),
        1..=WORD_MAX => word.escape_ascii().to_string(),
        length => format!("{}..({length} bytes)", word[..WORD_MAX / 4].escape_ascii()),
    };
    words.iter().map(|word| word_text(word.as_ref())).collect::<Vec<_>>().join(" ")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn keys_come_from_the_command_table() {
        assert_eq!(keys(&[b"MSET", b"a", b"1", b"b", b"2"]), [b"a", b"b"]);
        assert_eq!(keys(&[b"EVAL", b"return 1", b"1", b"k", b"argument"]), [b"k"]);
        assert!(keys(&[b"GET"]).is_empty() && keys(&[b"UNKNOWN", b"k"]).is_empty());
    }
}
