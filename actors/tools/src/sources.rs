//! The places that a configuration comes from, and the paths that it names.

use simurgh_protocol::config::ConfigLine;
use std::os::unix::ffi::OsStrExt;
use std::path::PathBuf;

/// Where the configuration comes from; later ones win: the file, standard input, variables, options.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Sources {
    /// redis.conf.
    pub file: Option<PathBuf>,
    /// Whether standard input has more lines.
    pub stdin: bool,
    /// The environment variables that begin with `SIMURGH_`.
    pub variables: Vec<(String, Vec<u8>)>,
    /// One line for each option.
    pub options: Vec<ConfigLine>,
    /// Whether the program was called `redis-server` or `valkey-server`.
    pub is_called_as_redis: bool,
}

/// A path from the configuration, byte for byte.
pub fn path_of(bytes: &[u8]) -> &std::path::Path {
    std::ffi::OsStr::from_bytes(bytes).as_ref()
}

/// The name of a file as it is shown in messages.
pub fn shown(path: &std::path::Path) -> String {
    String::from_utf8_lossy(path.as_os_str().as_bytes()).into_owned()
}
