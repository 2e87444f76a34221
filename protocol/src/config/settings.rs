//! The values of all keys with where each came from, and the rules of `CONFIG GET` and `CONFIG SET`.

use std::collections::BTreeMap;
use std::fmt;
use std::sync::Arc;

use super::container::ContainerMemory;
use super::durability::DurabilityFacts;
use super::names::ConfigNames;
use super::password::FormerPassword;
use super::row::{ConfigKind, ConfigSupport, Mutability};
use super::shared_array::SharedArray;
use super::table::ConfigKey;
use super::value::{ConfigValue, ValueError, parse, split_single};
use crate::acl::AclUsers;
use crate::command::Renames;
use crate::glob;
use crate::secret::{SecretWords, wipe};

/// The value of every key and where it came from.
#[derive(Debug, Clone, PartialEq)]
pub struct ConfigValues {
    /// In the order of [`ConfigKey`].
    entries: SharedArray<ConfigEntry, { ConfigKey::ALL.len() }>,
    /// Made anew from `entries` whenever a text changes.
    pub(super) names: Arc<ConfigNames>,
    pub(super) renames: Renames,
    /// The users in force.
    pub users: AclUsers,
    /// The users of `user` lines, each with its file; `None` for the command line.
    pub(super) declared_users: Arc<BTreeMap<Vec<u8>, Option<Arc<str>>>>,
    /// The values of `requirepass` that clients have replaced.
    pub(super) former_passwords: Arc<Vec<FormerPassword>>,
    /// The line that has declared `default` withdraws `requirepass` by name.
    pub(super) is_password_withdrawn: bool,
    /// What the node has learned about the meaning of `group-durability`.
    pub durability_facts: DurabilityFacts,
    /// The container's limit of memory, if there is one. It bounds `maxmemory`.
    pub container: Option<ContainerMemory>,
    /// The largest `maxclients` that the limit of open files allows.
    clients_max: u32,
}

#[derive(Debug, Clone, PartialEq)]
struct ConfigEntry {
    value: ConfigValue,
    origin: ConfigSource,
}

impl Drop for ConfigEntry {
    /// Some texts are passwords.
    fn drop(&mut self) {
        if let ConfigValue::Text(text) = &mut self.value {
            wipe(text);
        }
    }
}

/// Where a value came from.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum ConfigSource {
    /// The built-in default.
    Default,
    /// A line of a file.
    File {
        /// The file's name as it was given.
        file: Arc<str>,
        /// The line, counted from 1.
        line: usize,
    },
    /// An environment variable of this name.
    Environment(String),
    /// An option on the command line.
    CommandLine,
    /// A client's `CONFIG SET`.
    Client,
}

impl fmt::Display for ConfigSource {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            ConfigSource::Default => out.write_str("default"),
            ConfigSource::File { file, line } => write!(out, "{file}:{line}"),
            ConfigSource::Environment(variable) => write!(out, "environment {variable}"),
            ConfigSource::CommandLine => out.write_str("command line"),
            ConfigSource::Client => out.write_str("CONFIG SET"),
        }
    }
}

impl ConfigSource {
    /// Whether both are lines of files, or both options, and so on: only then do several `save` lines add up.
    fn same_source(&self, other: &ConfigSource) -> bool {
        std::mem::discriminant(self) == std::mem::discriminant(other)
    }
}

/// A value as it was given.
#[derive(Debug, Clone, Copy)]
pub enum Given<'a> {
    /// The words after the name, in a file or on the command line.
    Words(&'a [Vec<u8>]),
    /// One text, from `CONFIG SET` or an environment variable: blanks in it separate words where the key takes several.
    Whole(&'a [u8]),
}

impl Given<'_> {
    fn words(self, kind: ConfigKind) -> Vec<Vec<u8>> {
        match self {
            // A list of arguments in YAML passes the quotes of `--save ""` themselves.
            Given::Words([only]) if kind.takes_words() && matches!(&only[..], b"\"\"" | b"''") => Vec::new(),
            Given::Words(words) if kind.takes_words() => split_single(words),
            Given::Words(words) => words.to_vec(),
            Given::Whole([]) if kind.takes_words() => Vec::new(),
            Given::Whole(text) if kind.takes_words() => text.split(|&byte| byte == b' ').map(<[u8]>::to_vec).collect(),
            Given::Whole(text) => vec![text.to_vec()],
        }
    }
}

/// Why `CONFIG SET` changed nothing; the text is the client's.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum SetError {
    /// A name without a value.
    Syntax,
    /// No such key.
    Unknown {
        /// The name as the client wrote it.
        name: Vec<u8>,
    },
    /// This key cannot be set, or not to this value.
    Failed {
        /// The name as the client wrote it.
        name: Vec<u8>,
        /// Why.
        reason: String,
    },
}

impl SetError {
    /// The error when a side effect of a change failed, such as listening on a new port.
    pub fn failed(key: ConfigKey, reason: impl Into<String>) -> SetError {
        SetError::Failed { name: key.row().name.into(), reason: reason.into() }
    }
}

impl fmt::Display for SetError {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            SetError::Syntax => out.write_str("ERR syntax error"),
            SetError::Unknown { name } => {
                let name = String::from_utf8_lossy(name);
                write!(out, "ERR Unknown option or number of arguments for CONFIG SET - '{name}'")
            }
            SetError::Failed { name, reason } => {
                let name = String::from_utf8_lossy(name);
                write!(out, "ERR CONFIG SET failed (possibly related to argument '{name}') - {reason}")
            }
        }
    }
}

impl std::error::Error for SetError {}

/// What `CONFIG SET` would change. The node performs the side effects, then takes `settings` as its own.
#[derive(Debug, Clone)]
pub struct ConfigChange {
    /// All settings, with the change made.
    pub settings: ConfigValues,
    /// The keys that have another value than before.
    pub changed: Vec<ConfigKey>,
    /// The keys of the request, in its order.
    pub named: Vec<ConfigKey>,
    /// Every value and its source are as before.
    pub is_empty: bool,
}

impl Default for ConfigValues {
    fn default() -> Self {
        let entry =
            |index: usize| ConfigEntry { value: default_value(ConfigKey::ALL[index]), origin: ConfigSource::Default };
        let mut settings = ConfigValues {
            entries: SharedArray::from_fn(entry),
            names: Arc::default(),
            renames: Renames::default(),
            users: AclUsers::new(b""),
            declared_users: Arc::default(),
            former_passwords: Arc::default(),
            is_password_withdrawn: false,
            durability_facts: DurabilityFacts::default(),
            container: None,
            clients_max: u32::MAX,
        };
        settings.names = Arc::new(ConfigNames::of(&settings));
        settings
    }
}

/// The default in the table's row, which is written as in redis.conf.
pub(super) fn default_value(key: ConfigKey) -> ConfigValue {
    let row = key.row();
    let words = Given::Words(&[row.default.as_bytes().to_vec()]).words(row.kind);
    parse(row.name, row.kind, &words, None).expect("a test reads the default of every row")
}

impl ConfigValues {
    #[inline]
    fn entry(&self, key: ConfigKey) -> &ConfigEntry {
        self.entries.get(key as usize)
    }

    fn set_entry(&mut self, key: ConfigKey, entry: ConfigEntry) {
        let is_text = matches!(entry.value, ConfigValue::Text(_) | ConfigValue::Words(_));
        self.entries.set(key as usize, entry);
        if key.row().secret {
            self.entries.merge();
        }
        if is_text {
            self.names = Arc::new(ConfigNames::of(self));
        }
    }

    pub(super) fn set_value(&mut self, key: ConfigKey, value: ConfigValue) {
        self.set_entry(key, ConfigEntry { value, origin: self.origin(key).clone() });
    }

    /// The value of `key`.
    #[inline]
    pub fn value(&self, key: ConfigKey) -> &ConfigValue {
        &self.entry(key).value
    }

    /// The value of `key` as text. The copy is not wiped: see [`Self::secret`].
    pub fn text(&self, key: ConfigKey) -> Vec<u8> {
        self.value(key).text(key.row().kind)
    }

    /// Where the value of `key` came from.
    pub fn origin(&self, key: ConfigKey) -> &ConfigSource {
        &self.entry(key).origin
    }

    /// Sets `key` as files, variables and flags do: also what may only be set before the start. A later line may take back a
    /// refused value, so [`ConfigValues::refusals`] judges those at the end.
    pub fn put(&mut self, key: ConfigKey, given: Given<'_>, origin: ConfigSource) -> Result<(), ValueError> {
        let row = key.row();
        let current = self.entry(key);
        let words = SecretWords::new(given.words(row.kind));
        let mut value = parse(row.name, row.kind, &words, Some(&current.value))?;
        if let ConfigSupport::Refused(reason) = row.state
            && origin == ConfigSource::Client
            && value != default_value(key)
        {
            return Err(ValueError::Refused(reason));
        }
        if let (ConfigValue::SavePoints(new), ConfigValue::SavePoints(old)) = (&mut value, &current.value)
            && !new.is_empty()
            && origin != ConfigSource::Client
            && origin.same_source(&current.origin)
        {
            new.splice(0..0, old.iter().copied());
        }
        // ACL SETUSER may have taken away the password that a client now sets again.
        let changes_password = key == ConfigKey::RequirePass && (value != current.value || self.is_password_outdated());
        let entry = ConfigEntry { value, origin };
        if entry != *current {
            if key == ConfigKey::RequirePass && entry.origin == ConfigSource::Client {
                self.remember_password();
            }
            self.set_entry(key, entry);
        }
        if changes_password {
            self.apply_password();
        }
        Ok(())
    }

    /// Puts the absolute path of the data folder in the place of the one that was given.
    pub fn resolve_dir(&mut self, absolute: impl Into<Vec<u8>>) {
        self.set_value(ConfigKey::Dir, ConfigValue::Text(absolute.into()));
    }

    /// Lowers `maxclients` to `most` if it is higher, and makes `CONFIG SET` refuse more.
    pub fn limit_clients(&mut self, most: u32) {
        self.clients_max = most;
        self.set_value(
            ConfigKey::MaxClients,
            ConfigValue::Integer(most.min(self.number(ConfigKey::MaxClients)).into()),
        );
    }

    /// The result of all `rename-command` lines.
    pub fn renames(&self) -> &Renames {
        &self.renames
    }

    /// Whether `name` is among the flags of `key`, as `nosave` in `shutdown-on-sigterm nosave now`.
    pub fn has_flag(&self, key: ConfigKey, name: &str) -> bool {
        self.text(key).split(|&byte| byte == b' ').any(|flag| flag == name.as_bytes())
    }

    /// The names that match one of `patterns`, with their values: `CONFIG GET`.
    ///
    /// A name without wildcards is answered as the client wrote it, an alias under its own name, each once; the matches
    /// of a pattern are sorted.
    pub fn get(&self, patterns: &[&[u8]]) -> Vec<(Vec<u8>, Vec<u8>)> {
        let mut found: Vec<(Vec<u8>, Vec<u8>)> = Vec::new();
        let mut add = |name: &[u8], key: ConfigKey| {
            if !found.iter().any(|(other, _)| other.eq_ignore_ascii_case(name)) {
                found.push((name.to_vec(), self.text_in_force(key)));
            }
        };
        for pattern in patterns {
            if !pattern.iter().any(|byte| b"[*?".contains(byte)) {
                if let Some(key) = ConfigKey::named(pattern) {
                    add(pattern, key);
                }
                continue;
            }
            let shown = ConfigKey::ALL.iter().filter(|key| !key.row().hidden);
            let names = shown.flat_map(|key| key.row().names().map(move |name| (name, *key)));
            let mut matched: Vec<(&str, ConfigKey)> =
                names.filter(|(name, _)| glob::matches_ignoring_case(pattern, name.as_bytes())).collect();
            matched.sort_unstable_by_key(|(name, _)| *name);
            matched.iter().for_each(|(name, key)| add(name.as_bytes(), *key));
        }
        found
    }

    /// Computes the change of a `CONFIG SET` with these name and value pairs. One invalid pair fails all.
    ///
    /// `local` says whether the client is on this machine, which `enable-protected-configs local` asks.
    pub fn change(&self, names_and_values: &[&[u8]], local: bool) -> Result<ConfigChange, SetError> {
        let (pairs, rest) = names_and_values.as_chunks::<2>();
        if pairs.is_empty() || !rest.is_empty() {
            return Err(SetError::Syntax);
        }
        // All names are checked before any value is, as Redis does.
        let mut keys = Vec::with_capacity(pairs.len());
        for (at, [name, value]) in pairs.iter().enumerate() {
            keys.push(self.settable(name, value, local)?);
            if pairs[..at].iter().any(|[earlier, _]| earlier.eq_ignore_ascii_case(name)) {
                return Err(failed(name, "duplicate parameter"));
            }
        }
        let mut settings = self.clone();
        for (key, [name, value]) in keys.iter().zip(pairs) {
            let put = settings.put(*key, Given::Whole(value), ConfigSource::Client);
            put.map_err(|error| failed(name, error.to_string()))?;
            if let Some(reason) = settings.packing_refusal(*key) {
                return Err(failed(name, reason));
            }
        }
        let is_changed = |key: &ConfigKey| {
            self.value(*key) != settings.value(*key) || (*key == ConfigKey::RequirePass && self.is_password_outdated())
        };
        let mut changed: Vec<_> = keys.iter().copied().filter(is_changed).collect();
        changed.sort_unstable();
        changed.dedup();
        if settings.number::<u32>(ConfigKey::MaxClients) > self.clients_max {
            let reason = "The operating system is not able to handle the specified number of clients, try with";
            return Err(SetError::failed(ConfigKey::MaxClients, format!("{reason} {}", self.clients_max)));
        }
        let is_empty = changed.is_empty() && keys.iter().all(|key| self.origin(*key) == settings.origin(*key));
        Ok(ConfigChange { is_empty, settings, named: keys, changed })
    }

    /// The key of this name, if a client may set it to this value.
    fn settable(&self, name: &[u8], value: &[u8], local: bool) -> Result<ConfigKey, SetError> {
        let key = ConfigKey::named(name).ok_or_else(|| SetError::Unknown { name: name.to_vec() })?;
        match key.row().mutability {
            Mutability::Runtime => Ok(key),
            Mutability::StartOnly if key.row().may_repeat && self.text(key) == value => Ok(key),
            Mutability::StartOnly => Err(failed(name, "can't set immutable config")),
            Mutability::Protected if self.config().enable_protected_configs.allows(local) => Ok(key),
            Mutability::Protected => Err(failed(name, "can't set protected config")),
        }
    }

    /// The keys that were set but have no effect, with the reason. They are logged once at the start.
    pub fn without_meaning(&self) -> impl Iterator<Item = (ConfigKey, &'static str)> {
        ConfigKey::ALL.iter().filter_map(|&key| match key.row().state {
            ConfigSupport::NoMeaning(reason)
                if *self.origin(key) != ConfigSource::Default && *self.value(key) != default_value(key) =>
            {
                Some((key, reason))
            }
            ConfigSupport::Works if key == ConfigKey::RequirePass && self.is_password_withdrawn => {
                Some((key, "a client has changed this password, and the line for the user default has the new one"))
            }
            ConfigSupport::Works
                if key == ConfigKey::ReplLogRetention && self.number::<u64>(key) > 0 && !self.config().append_only =>
            {
                Some((key, "with appendonly no there is no log, so no backup can be continued"))
            }
            ConfigSupport::NoMeaning(_) | ConfigSupport::Works | ConfigSupport::Refused(_) => None,
        })
    }
}

fn failed(name: &[u8], reason: impl Into<String>) -> SetError {
    SetError::Failed { name: name.to_vec(), reason: reason.into() }
}
