//! What the words of a command mean to the client, by this binary's command table.

use super::is_command;
use crate::url::Login;
use simurgh_protocol::command::{CommandSpec, CommandTraits, Lookup, check_arity, keys, lookup};
use simurgh_protocol::resp::WordBuffer;

/// The words in the form that the server's functions take.
pub fn buffer_of(words: &[Vec<u8>]) -> WordBuffer {
    let mut buffer = WordBuffer::default();
    words.iter().for_each(|word| buffer.push(word));
    buffer
}

fn spec_of(words: &[Vec<u8>]) -> Option<&'static CommandSpec> {
    let Lookup::Found(command) = lookup(words.first()?, words.get(1).map(Vec::as_slice)) else { return None };
    Some(command.spec())
}

/// The keys of a command. Empty for one that is unknown or malformed.
pub fn keys_of(words: &[Vec<u8>]) -> Vec<&[u8]> {
    let spec = spec_of(words).filter(|spec| check_arity(spec, words.len()).is_ok());
    let positions = spec.and_then(|spec| keys(spec, &buffer_of(words).args()).ok()).unwrap_or_default();
    positions.iter().map(|key| words[key.index].as_slice()).collect()
}

pub fn runs_script(words: &[Vec<u8>]) -> bool {
    spec_of(words).is_some_and(|spec| spec.traits.contains(CommandTraits::RUNS_SCRIPT))
}

/// The database that SELECT names.
pub fn database_in(words: &[Vec<u8>]) -> Option<u32> {
    let [_, number] = words else { return None };
    std::str::from_utf8(number).ok()?.parse().ok().filter(|_| is_command(words, "select"))
}

/// The login of AUTH, or of HELLO with AUTH.
pub fn login_in(words: &[Vec<u8>]) -> Option<Login> {
    let login = |user: &[u8], password: &[u8]| Some(Login { user: user.into(), password: password.into() });
    match words {
        [_, password] if is_command(words, "auth") => login(b"", password),
        [_, user, password] if is_command(words, "auth") => login(user, password),
        [_, _, options @ ..] if is_command(words, "hello") => {
            let options = if is_command(options, "setname") { options.get(2..)? } else { options };
            let [_, user, password, ..] = options else { return None };
            login(user, password).filter(|_| is_command(options, "auth"))
        }
        _ => None,
    }
}
