//! Finds the arguments of a container's server, which the engine does not pass to the health check.
//!
//! Process 1 of a container is the server, or an init such as `docker-init -- simurgh --port 7000`. Outside a container, its
//! command line names no server.

use crate::arguments::{Start, parse};
use crate::load::load_all;
use crate::other_server::is_server_name;
use crate::sources::{Sources, path_of};
use simurgh_protocol::config::{ConfigKey, ConfigLine, ConfigSource, ConfigValues};
use std::ffi::OsString;
use std::os::unix::ffi::OsStringExt;

/// The settings of the container's server. `None` if process 1 runs no server.
///
/// `own` has the caller's variables, and `own_settings` were loaded from it.
pub fn server_settings(own: &Sources, own_settings: &ConfigValues) -> Option<ConfigValues> {
    let Ok(Start::Serve(mut server)) = parse(server_command()?, []) else { return None };
    server.options.retain(|option| is_usable(option, own_settings));
    let sources = Sources { stdin: false, variables: own.variables.clone(), ..server };
    // Errors are expected, because the server has overwritten the rules of `--user`.
    Some(load_all(&sources).0.settings)
}

/// The server's program and arguments, from the command line of process 1.
fn server_command() -> Option<Vec<OsString>> {
    #[expect(clippy::disallowed_methods, reason = "a tool that looks at a real process, not a part of the node")]
    let line = std::fs::read("/proc/1/cmdline").ok()?;
    let words: Vec<&[u8]> = line.strip_suffix(b"\0")?.split(|&byte| byte == 0).collect();
    let after_init = words.iter().position(|word| *word == b"--").map(|dashes| dashes + 1);
    let start = [0].into_iter().chain(after_init).find(|&at| words.get(at).is_some_and(|word| is_server(word)))?;
    Some(words[start..].iter().map(|word| OsString::from_vec(word.to_vec())).collect())
}

fn is_server(program: &[u8]) -> bool {
    let name = path_of(program).file_name().and_then(|name| name.to_str());
    name.is_some_and(|name| name == "simurgh" || is_server_name(name))
}

/// False for a secret that the server has overwritten, and for a key that the caller has chosen with a variable.
fn is_usable(option: &ConfigLine, own_settings: &ConfigValues) -> bool {
    let Some((name, values)) = option.words.split_first() else { return false };
    let Some(key) = ConfigKey::named(name) else { return true };
    let is_overwritten = key.row().secret && values.iter().flatten().all(|&byte| byte == b'*');
    !is_overwritten && !matches!(own_settings.origin(key), ConfigSource::Environment(_))
}
