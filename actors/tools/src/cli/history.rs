//! The file of earlier lines. It keeps no line that may hold a password.

use super::catalog::Catalog;
use super::{is_command, request};
use rustyline::history::{FileHistory, History as _};
use simurgh_protocol::command::{Lookup, lookup};
use simurgh_store::stats::redaction::{REDACTED, shown};
use std::path::{Path, PathBuf};

/// Names that begin with `SIMURGH_` are settings of the server.
const VARIABLE: &str = "SIMURGHCLI_HISTFILE";
const NAME: &str = ".simurgh_history";

pub struct HistoryFile {
    path: PathBuf,
    /// The editor's own history also has the lines with passwords, until the client ends.
    kept: FileHistory,
}

impl HistoryFile {
    /// `None` if the user wants no file, or has no home folder.
    pub fn open(config: &rustyline::Config) -> Option<Self> {
        let in_home = || Some(std::env::home_dir()?.join(NAME));
        let path = std::env::var_os(VARIABLE).map(PathBuf::from).or_else(in_home)?;
        let is_unwanted = path.as_os_str().is_empty() || path.metadata().is_ok_and(|found| !found.is_file());
        (!is_unwanted).then(|| Self { path, kept: FileHistory::with_config(config) })
    }

    pub fn path(&self) -> &Path {
        &self.path
    }

    pub fn append(&mut self, line: &str) -> rustyline::Result<()> {
        self.kept.add(line)?;
        self.kept.append(&self.path)
    }
}

/// Whether the command hides an argument from MONITOR, or may be a misspelt one that does.
pub fn may_hold_secret(words: &[Vec<u8>], catalog: &Catalog) -> bool {
    let Some(name) = words.first() else { return false };
    // Real Sentinels take passwords in the first two. In the others, a forgotten argument shifts the password.
    let has_auth = words.iter().any(|word| word.to_ascii_lowercase().starts_with(b"auth"));
    let is_among = |names: [&str; 2]| names.iter().any(|name| is_command(words, name));
    if is_among(["sentinel set", "sentinel config"]) || (has_auth && is_among(["hello", "migrate"])) {
        return true;
    }
    let request = request::buffer_of(words);
    let args = request.args();
    match lookup(name, args.get(1)) {
        Lookup::Found(command) => (0..args.len()).any(|index| shown(command, &args, index) == REDACTED),
        Lookup::UnknownCommand => catalog.find(words).is_none(),
        Lookup::UnknownSubcommand(_) => true,
        Lookup::MissingSubcommand(_) => false,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use simurgh_protocol::quoted::split_quoted;

    #[test]
    fn lines_with_passwords_and_misspelt_lines_are_secret() {
        let catalog = Catalog::built_in();
        let is_secret = |line: &&str| may_hold_secret(&split_quoted(line.as_bytes()).unwrap(), &catalog);
        let secret = [
            "auth p",
            "auht p",
            "p",
            "hello 3 auth u p",
            "hello auth u p",
            "acl setuser u >p",
            "acl setusr u >p",
            "config set requirepass p",
            "config set group-secret p",
            "migrate h 1 k 0 5 auth p",
            "sentinel set m auth-pass p",
        ];
        assert_eq!(secret.iter().find(|line| !is_secret(line)), None);
        assert_eq!(["set auth p", "hello 3", "config set maxmemory 1gb", "acl list"].into_iter().find(is_secret), None);
    }
}
