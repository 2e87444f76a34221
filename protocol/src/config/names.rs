//! The settings that are texts and rarely empty. Versions of the configuration share them, so that `CONFIG SET` of
//! another setting copies no text.

use super::settings::ConfigValues;
use super::table::ConfigKey;

/// The names of a node's addresses, files and version.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct ConfigNames {
    /// The addresses to listen on, each perhaps after a `-`, which lets it be missing.
    pub bind: Vec<String>,
    /// The folder of the data files.
    pub dir: Vec<u8>,
    /// The base of the names of the log's files.
    pub append_file_name: String,
    /// The folder of the log's files, below `dir`.
    pub append_dir_name: String,
    /// The name of the snapshot's file, in `dir`.
    pub db_file_name: String,
    /// The version of Redis that INFO and HELLO name.
    pub advertised_version: String,
}

impl ConfigNames {
    pub(super) fn of(settings: &ConfigValues) -> Self {
        Self {
            bind: settings.words(ConfigKey::Bind),
            dir: settings.bytes(ConfigKey::Dir),
            append_file_name: settings.string(ConfigKey::AppendFileName),
            append_dir_name: settings.string(ConfigKey::AppendDirName),
            db_file_name: settings.string(ConfigKey::DbFileName),
            advertised_version: settings.string(ConfigKey::AdvertisedVersion),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::sync::Arc;

    #[test]
    fn names_follow_a_changed_text_and_are_shared_otherwise() {
        let before = ConfigValues::default();
        let changed = |name: &[u8], value: &[u8]| before.change(&[name, value], true).unwrap().settings.config().names;
        assert_eq!(changed(b"bind", b"127.0.0.1 ::1").bind, ["127.0.0.1", "::1"]);
        assert!(Arc::ptr_eq(&changed(b"hz", b"20"), &before.config().names));

        let mut resolved = before.clone();
        resolved.resolve_dir("/data");
        assert_eq!(resolved.config().names.dir, b"/data");
    }
}
