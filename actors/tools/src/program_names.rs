//! The programs of Redis and Valkey whose place the binary takes when it is called by their name.

use crate::sources::path_of;
use std::os::unix::fs::PermissionsExt;

/// What follows `redis-` or `valkey-` in a program's name, and the words that make `simurgh` that program.
const PROGRAMS: [(&str, &[&str]); 4] = [
    ("server", &[]),
    // redis-cli follows redirects only with `-c`, which overrides this.
    ("cli", &["cli", "--no-follow"]),
    ("check-aof", &["check-aof"]),
    ("check-rdb", &["check-rdb"]),
];

/// The arguments for `simurgh` that mean the same, if the command line calls such a program. The name may also be the
/// first argument, as when a container's command follows its entry point.
pub fn translate(command_line: &[Vec<u8>]) -> Option<Vec<Vec<u8>>> {
    let after_program = command_line.get(1..).filter(|words| words.first().is_some_and(|word| !is_plain_file(word)));
    translate_call(command_line).or_else(|| translate_call(after_program?))
}

fn translate_call(words: &[Vec<u8>]) -> Option<Vec<Vec<u8>>> {
    let (program, arguments) = words.split_first().filter(|(program, _)| !program.starts_with(b"-"))?;
    let name = path_of(program).file_name()?.to_str()?;
    let name = name.strip_prefix("redis-").or_else(|| name.strip_prefix("valkey-"))?;
    let (_, front) = PROGRAMS.iter().find(|(known, _)| *known == name)?;
    Some(front.iter().map(|word| word.as_bytes().to_vec()).chain(arguments.iter().cloned()).collect())
}

/// A configuration file may be called `redis-server`.
fn is_plain_file(word: &[u8]) -> bool {
    path_of(word).metadata().is_ok_and(|found| found.is_file() && found.permissions().mode() & 0o111 == 0)
}
