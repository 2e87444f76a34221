//! A row of the config table: a key's name, values, default, mutability and support.
//!
//! Rows are built by `const` functions, so that a row of the table reads as a sentence:
//! `integer("timeout", "0", COUNT)` or `choice("supervised", "no", &["upstart", "systemd"]).start_only()`.

/// One row of the config table.
#[derive(Debug, Clone, Copy)]
pub struct ConfigRow {
    /// The directive's name as `CONFIG GET` and `CONFIG REWRITE` print it.
    pub name: &'static str,
    /// Older names, and those of Valkey, that mean the same.
    pub aliases: &'static [&'static str],
    /// One sentence for the documentation.
    pub summary: &'static str,
    /// The values that the key accepts.
    pub kind: ConfigKind,
    /// The default, in redis.conf syntax.
    pub default: &'static str,
    /// When the key may be set.
    pub mutability: Mutability,
    /// Whether the key works here.
    pub state: ConfigSupport,
    /// Passwords: never printed by `--print-config`.
    pub secret: bool,
    /// `CONFIG GET` gives it by its name alone, not by patterns.
    pub hidden: bool,
    /// For a start-only key: `CONFIG SET` accepts its current value.
    pub may_repeat: bool,
    /// What `CONFIG SET` has to do for a new value. Most keys need nothing: their readers find the value by themselves.
    pub effect: Option<ConfigEffect>,
}

/// The work that a changed key causes. Several effects of one `CONFIG SET` happen in this order.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum ConfigEffect {
    /// The data files would have to move, so the change is refused.
    MoveData,
    /// Sockets are bound anew. That cannot be undone, so this is the last effect that may fail.
    Listen,
    /// The append-only file begins or ends.
    SwitchAof,
    /// Replies wait for another promise.
    SetFsync,
    /// Timestamps in the append-only file begin or end.
    SetTimestamps,
    /// New keys shrink, or no longer do.
    SetShrinking,
    /// Clients and replicas beyond the new limit are closed, and the replication backlog is trimmed.
    LimitClients,
    /// The log shows more or less.
    ConfigureLog,
}

/// When a key may be set.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Mutability {
    /// At any time, by `CONFIG SET`.
    Runtime,
    /// Only before the start: `CONFIG SET` refuses it.
    StartOnly,
    /// By `CONFIG SET` only as far as `enable-protected-configs` permits.
    Protected,
}

/// Whether a key does anything here.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ConfigSupport {
    /// The key works as documented.
    Works,
    /// The value is checked and stored but has no effect, for this reason.
    NoMeaning(&'static str),
    /// Only the default is accepted, for this reason. Ignoring another value would mislead the user.
    Refused(&'static str),
}

/// Which values a key takes.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ConfigKind {
    /// `yes` or `no`.
    Bool,
    /// A decimal number.
    Integer(Bounds),
    /// A file mode in octal, at most this.
    Octal(i64),
    /// A number of bytes with an optional unit: `1k` is 1000 and `1kb` is 1024.
    Memory(Bounds),
    /// A number of bytes as above, or a percentage of `maxmemory`.
    Share,
    /// One of these names.
    Choice(&'static [&'static str]),
    /// One or more of these names; the first stands for none.
    Flags(&'static [&'static str]),
    /// Any text that keeps the rule.
    Text(TextRule),
    /// Up to this many words.
    Words(usize),
    /// A host and a port, or `no one`.
    Master,
    /// Pairs of seconds and changes, or nothing.
    SavePoints,
    /// Groups of class, hard limit, soft limit and seconds.
    OutputLimits,
    /// Three numbers from -2000 to 2000.
    OomScores,
    /// Numbers from 0 to 100, or nothing.
    Percentiles,
}

impl ConfigKind {
    /// The values in words, for documentation. Literal values stand between backticks.
    pub fn describe(self) -> String {
        match self {
            ConfigKind::Bool => "`yes`, `no`".to_owned(),
            ConfigKind::Integer(bounds) => format!("{} to {}", bound(bounds.least), bound(bounds.largest)),
            ConfigKind::Octal(largest) => format!("octal, to {largest:o}"),
            ConfigKind::Memory(_) => "bytes".to_owned(),
            ConfigKind::Share => "bytes or percent".to_owned(),
            ConfigKind::Choice(names) | ConfigKind::Flags(names) => {
                names.iter().map(|name| format!("`{name}`")).collect::<Vec<_>>().join(", ")
            }
            ConfigKind::Text(_) => "text".to_owned(),
            ConfigKind::Words(most) => format!("up to {most} words"),
            ConfigKind::Master => "host and port".to_owned(),
            ConfigKind::SavePoints => "pairs of seconds and changes".to_owned(),
            ConfigKind::OutputLimits => "class, hard, soft, seconds".to_owned(),
            ConfigKind::OomScores => "three numbers".to_owned(),
            ConfigKind::Percentiles => "numbers".to_owned(),
        }
    }

    /// Whether a line may give several words for this kind.
    pub const fn takes_words(self) -> bool {
        match self {
            ConfigKind::Flags(_)
            | ConfigKind::Words(_)
            | ConfigKind::SavePoints
            | ConfigKind::OutputLimits
            | ConfigKind::OomScores
            | ConfigKind::Percentiles
            | ConfigKind::Master => true,
            ConfigKind::Bool
            | ConfigKind::Integer(_)
            | ConfigKind::Octal(_)
            | ConfigKind::Memory(_)
            | ConfigKind::Share
            | ConfigKind::Choice(_)
            | ConfigKind::Text(_) => false,
        }
    }
}

fn bound(number: i64) -> String {
    if number == i64::MAX { "2^63-1".to_owned() } else { number.to_string() }
}

/// The constraint on a text value.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum TextRule {
    /// Anything.
    Any,
    /// The name of a file, without a path.
    FileName,
    /// The same, or nothing.
    OptionalFileName,
    /// The name of a folder, without a path.
    FolderName,
    /// Letters that stand for keyspace events.
    EventClasses,
    /// Letters, digits, hyphens and dots.
    HostName,
    /// A number above 0 and below 1.
    Rate,
    /// A finite number that is not negative.
    Distance,
    /// A multiple of 8 from 48 to 1048576.
    ChunkBytes,
    /// Rules for new time series.
    CompactionPolicy,
}

/// The least and the largest value, both included.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Bounds {
    /// The least value.
    pub least: i64,
    /// The largest value.
    pub largest: i64,
    /// Redis keeps it in an unsigned number and words the error for a negative value differently.
    pub unsigned: bool,
    /// A value inside the bounds is silently brought into this narrower range.
    pub clamp: Option<(i64, i64)>,
}

impl Bounds {
    /// From `least` to `largest`.
    pub const fn new(least: i64, largest: i64) -> Bounds {
        Bounds { least, largest, unsigned: false, clamp: None }
    }

    /// Bounds for a number that is unsigned in Redis.
    pub const fn unsigned(least: i64, largest: i64) -> Bounds {
        Bounds { least, largest, unsigned: true, clamp: None }
    }

    /// Silently clamps values to `least..=largest`.
    pub const fn clamped(mut self, least: i64, largest: i64) -> Bounds {
        self.clamp = Some((least, largest));
        self
    }
}

const fn row(name: &'static str, kind: ConfigKind, default: &'static str) -> ConfigRow {
    ConfigRow {
        name,
        aliases: &[],
        summary: "",
        kind,
        default,
        mutability: Mutability::Runtime,
        state: ConfigSupport::Works,
        secret: false,
        hidden: false,
        may_repeat: false,
        effect: None,
    }
}

/// A key that is `yes` or `no`.
pub(super) const fn switch(name: &'static str, default: &'static str) -> ConfigRow {
    row(name, ConfigKind::Bool, default)
}

/// A key that is a number.
pub(super) const fn integer(name: &'static str, default: &'static str, bounds: Bounds) -> ConfigRow {
    row(name, ConfigKind::Integer(bounds), default)
}

/// A key that is a number of bytes.
pub(super) const fn memory(name: &'static str, default: &'static str, bounds: Bounds) -> ConfigRow {
    row(name, ConfigKind::Memory(bounds), default)
}

/// A key that is one of several names.
pub(super) const fn choice(name: &'static str, default: &'static str, names: &'static [&'static str]) -> ConfigRow {
    row(name, ConfigKind::Choice(names), default)
}

/// A key that is any text.
pub(super) const fn text(name: &'static str, default: &'static str) -> ConfigRow {
    row(name, ConfigKind::Text(TextRule::Any), default)
}

/// A key of any other kind.
pub(super) const fn special(name: &'static str, default: &'static str, kind: ConfigKind) -> ConfigRow {
    row(name, kind, default)
}

impl ConfigRow {
    pub(super) const fn aliases(mut self, aliases: &'static [&'static str]) -> ConfigRow {
        self.aliases = aliases;
        self
    }

    pub(super) const fn summary(mut self, summary: &'static str) -> ConfigRow {
        self.summary = summary;
        self
    }

    pub(super) const fn start_only(mut self) -> ConfigRow {
        self.mutability = Mutability::StartOnly;
        self
    }

    /// Marks a start-only key that Redis lacks. CONFIG SET accepts its current value, because some tools write back the
    /// result of `CONFIG GET *`.
    pub(super) const fn own_start_only(mut self) -> ConfigRow {
        self.may_repeat = true;
        self.start_only()
    }

    pub(super) const fn protected(mut self) -> ConfigRow {
        self.mutability = Mutability::Protected;
        self
    }

    pub(super) const fn secret(mut self) -> ConfigRow {
        self.secret = true;
        self
    }

    pub(super) const fn effect(mut self, effect: ConfigEffect) -> ConfigRow {
        self.effect = Some(effect);
        self
    }

    pub(super) const fn hidden(mut self) -> ConfigRow {
        self.hidden = true;
        self
    }

    pub(super) const fn no_meaning(mut self, reason: &'static str) -> ConfigRow {
        self.state = ConfigSupport::NoMeaning(reason);
        self
    }

    pub(super) const fn refused(mut self, reason: &'static str) -> ConfigRow {
        self.state = ConfigSupport::Refused(reason);
        self
    }

    /// The name and the aliases.
    pub fn names(&self) -> impl Iterator<Item = &'static str> {
        std::iter::once(self.name).chain(self.aliases.iter().copied())
    }
}
