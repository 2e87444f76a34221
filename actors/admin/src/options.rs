//! The kinds of arguments that several commands take. Words are compared without regard to case.

use simurgh_protocol::number::parse_i64;
use simurgh_protocol::{Args, CommandError};

/// Refuses a subcommand of `container` that has more than `max` words.
pub(crate) fn at_most(args: &Args<'_>, max: usize, container: &str) -> Result<(), CommandError> {
    if args.len() > max { Err(crate::wrong_subcommand(args, container)) } else { Ok(()) }
}

/// The meaning of `word`, if it is one of the known words.
pub(crate) fn choice<T: Copy>(word: &[u8], known: &[(&str, T)]) -> Option<T> {
    known.iter().find(|(name, _)| word.eq_ignore_ascii_case(name.as_bytes())).map(|(_, meaning)| *meaning)
}

/// ON or OFF.
pub(crate) fn on_or_off(word: &[u8]) -> Result<bool, CommandError> {
    choice(word, &[("ON", true), ("OFF", false)]).ok_or(CommandError::Syntax)
}

/// For each name, whether it is among the words from `first` on. `None` if there is any other word.
pub(crate) fn switches<const N: usize>(args: &Args<'_>, first: usize, names: [&str; N]) -> Option<[bool; N]> {
    let mut given = [false; N];
    for index in first..args.len() {
        given[names.iter().position(|name| args.is(index, name))?] = true;
    }
    Some(given)
}

/// A timeout, which may be 0.
pub(crate) fn timeout_ms(word: &[u8]) -> Result<i64, CommandError> {
    let timeout = parse_i64(word).ok_or(CommandError::ArgumentNotAnInteger("timeout"))?;
    if timeout < 0 { Err(CommandError::Text("ERR timeout is negative")) } else { Ok(timeout) }
}
