//! The value of one key: read from words by its kind, and written back as `CONFIG GET` and redis.conf show it.

use super::memory::{MemoryError, format_memory, parse_memory};
use super::row::{Bounds, ConfigKind, TextRule};
use crate::number::parse_i64;
use crate::quoted::{quote, split_quoted};

/// The value of a key, in the shape that its [`ConfigKind`] names.
#[derive(Debug, Clone, PartialEq)]
pub enum ConfigValue {
    /// `yes` or `no`.
    Bool(bool),
    /// A number, a number of bytes or a file mode.
    Integer(i64),
    /// A number of bytes or a percentage.
    Share(BytesOrPercent),
    /// The position among the names of the kind.
    Choice(usize),
    /// A bit for each name of the kind.
    Flags(u32),
    /// A text.
    Text(Vec<u8>),
    /// Words.
    Words(Vec<Vec<u8>>),
    /// When a snapshot is due.
    SavePoints(Vec<SavePoint>),
    /// Output limits by client class.
    OutputLimits(OutputLimits),
    /// Scores for the kernel's out-of-memory killer.
    OomScores([i64; 3]),
    /// Percentiles.
    Percentiles(Vec<f64>),
}

/// A number of bytes, or a percentage of another.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum BytesOrPercent {
    /// So many bytes; 0 means no limit.
    Bytes(u64),
    /// So many percent of `maxmemory`, from 1 to 100.
    Percent(u8),
}

/// A snapshot is due after `seconds` when at least `changes` keys changed.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct SavePoint {
    /// Seconds since the last snapshot.
    pub seconds: i64,
    /// Changes since the last snapshot.
    pub changes: i64,
}

/// How much may wait in the output of a client before it is cut.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct OutputLimit {
    /// Cut at once above this many bytes; 0 means never.
    pub hard_bytes: u64,
    /// Cut when above this many bytes for `soft_seconds`; 0 means never.
    pub soft_bytes: u64,
    /// How long the soft limit may be exceeded.
    pub soft_seconds: u64,
}

/// The output limit of each class of clients.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct OutputLimits {
    /// Ordinary clients.
    pub normal: OutputLimit,
    /// Replicas.
    pub replica: OutputLimit,
    /// Clients with subscriptions.
    pub pubsub: OutputLimit,
}

/// Why a value was not accepted; the text is the client's.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[expect(missing_docs, reason = "each text says what the variant means")]
pub enum ValueError {
    #[error("wrong number of arguments")]
    WordCount,
    #[error("argument must be 'yes' or 'no'")]
    NotYesOrNo,
    #[error("argument couldn't be parsed into an integer")]
    NotAnInteger,
    #[error("argument couldn't be parsed as an octal number")]
    NotOctal,
    #[error("argument must be a memory value")]
    NotMemory,
    #[error("argument must be a memory or percent value")]
    NotMemoryOrPercent,
    #[error("percentage argument must be less or equal to 100")]
    PercentTooLarge,
    #[error("argument must be greater or equal to 0")]
    Negative,
    #[error("argument must be between {0} and {1} inclusive")]
    OutOfBounds(i64, i64),
    #[error("argument must be between 0 and {0:o} inclusive")]
    OctalOutOfBounds(i64),
    #[error("argument(s) must be one of the following: {}", .0.join(", "))]
    NotOneOf(&'static [&'static str]),
    #[error("{0}")]
    Other(&'static str),
    #[error("{name} can't be empty")]
    EmptyName { name: &'static str },
    #[error("{name} can't be a path, just a {noun}")]
    PathNotName { name: &'static str, noun: &'static str },
    #[error("{0}")]
    Refused(&'static str),
}

const INVALID_SAVE: ValueError = ValueError::Other("Invalid save parameters");

/// Reads `words` as a value of `kind`. `current` is the value until now: output limits name only the classes they change.
pub(super) fn parse(
    name: &'static str,
    kind: ConfigKind,
    words: &[Vec<u8>],
    current: Option<&ConfigValue>,
) -> Result<ConfigValue, ValueError> {
    if kind.takes_words() {
        return parse_words(kind, words, current);
    }
    let [word] = words else { return Err(ValueError::WordCount) };
    match kind {
        ConfigKind::Bool => parse_bool(word),
        ConfigKind::Integer(bounds) => parse_integer(word, bounds),
        ConfigKind::Octal(largest) => parse_octal(word, largest),
        ConfigKind::Memory(bounds) => parse_bytes(word, bounds).map(ConfigValue::Integer),
        ConfigKind::Share => parse_share(word).map(ConfigValue::Share),
        ConfigKind::Choice(names) => position(names, word).map(ConfigValue::Choice).ok_or(ValueError::NotOneOf(names)),
        ConfigKind::Text(TextRule::EventClasses) => {
            super::events::canonical(word).map(ConfigValue::Text).ok_or(ValueError::Other(UNKNOWN_EVENT_CLASS))
        }
        ConfigKind::Text(rule) => check_text(name, rule, word).map(|()| ConfigValue::Text(word.clone())),
        ConfigKind::Flags(_)
        | ConfigKind::Words(_)
        | ConfigKind::Master
        | ConfigKind::SavePoints
        | ConfigKind::OutputLimits
        | ConfigKind::OomScores
        | ConfigKind::Percentiles => Err(ValueError::WordCount),
    }
}

/// The words of a value that takes several and was given as one: `CONFIG SET save "60 1"`, `save "60 1"` in a file.
pub(super) fn split_single(words: &[Vec<u8>]) -> Vec<Vec<u8>> {
    match words {
        [only] => split_quoted(only).unwrap_or_else(|_| words.to_vec()),
        _ => words.to_vec(),
    }
}

/// The most addresses of `group-peers`. While a cluster forms, each of them talks to all others.
pub(super) const PEERS_MAX: usize = 100;

fn parse_words(kind: ConfigKind, words: &[Vec<u8>], current: Option<&ConfigValue>) -> Result<ConfigValue, ValueError> {
    match kind {
        ConfigKind::Flags(names) => parse_flags(words, names),
        ConfigKind::Words(PEERS_MAX) if words.len() > PEERS_MAX => {
            Err(ValueError::Other("at most 100 nodes can be listed. Add further ones with CLUSTER MEET"))
        }
        ConfigKind::Words(most) if words.len() > most => Err(ValueError::Other("Too many bind addresses specified.")),
        ConfigKind::Words(_) => parse_addresses(words),
        ConfigKind::Master => parse_master(words),
        ConfigKind::SavePoints => parse_save_points(words),
        ConfigKind::OutputLimits => parse_output_limits(words, current),
        ConfigKind::OomScores => parse_oom_scores(words),
        ConfigKind::Percentiles => parse_percentiles(words),
        ConfigKind::Bool
        | ConfigKind::Integer(_)
        | ConfigKind::Octal(_)
        | ConfigKind::Memory(_)
        | ConfigKind::Share
        | ConfigKind::Choice(_)
        | ConfigKind::Text(_) => Err(ValueError::WordCount),
    }
}

fn parse_bool(word: &[u8]) -> Result<ConfigValue, ValueError> {
    if word.eq_ignore_ascii_case(b"yes") {
        Ok(ConfigValue::Bool(true))
    } else if word.eq_ignore_ascii_case(b"no") {
        Ok(ConfigValue::Bool(false))
    } else {
        Err(ValueError::NotYesOrNo)
    }
}

fn parse_integer(word: &[u8], bounds: Bounds) -> Result<ConfigValue, ValueError> {
    let number = parse_i64(word).ok_or(ValueError::NotAnInteger)?;
    within(number, bounds).map(ConfigValue::Integer)
}

fn within(number: i64, bounds: Bounds) -> Result<i64, ValueError> {
    if bounds.unsigned && number < 0 {
        return Err(ValueError::Negative);
    }
    if number < bounds.least || number > bounds.largest {
        return Err(ValueError::OutOfBounds(bounds.least, bounds.largest));
    }
    Ok(bounds.clamp.map_or(number, |(least, largest)| number.clamp(least, largest)))
}

fn parse_octal(word: &[u8], largest: i64) -> Result<ConfigValue, ValueError> {
    if word.is_empty() || !word.iter().all(|digit| (b'0'..=b'7').contains(digit)) {
        return Err(ValueError::NotOctal);
    }
    let text = std::str::from_utf8(word).map_err(|_| ValueError::NotOctal)?;
    match i64::from_str_radix(text, 8) {
        Ok(mode) if mode <= largest => Ok(ConfigValue::Integer(mode)),
        Ok(_) | Err(_) => Err(ValueError::OctalOutOfBounds(largest)),
    }
}

fn parse_bytes(word: &[u8], bounds: Bounds) -> Result<i64, ValueError> {
    match parse_memory(word) {
        Ok(bytes) => within(bytes, bounds),
        Err(MemoryError::Malformed) => Err(ValueError::NotMemory),
        Err(MemoryError::TooLarge) if bounds.unsigned => Err(ValueError::Negative),
        Err(MemoryError::TooLarge) => Err(ValueError::OutOfBounds(bounds.least, bounds.largest)),
    }
}

fn parse_share(word: &[u8]) -> Result<BytesOrPercent, ValueError> {
    if let Some(number) = word.strip_suffix(b"%") {
        let percent = parse_i64(number).filter(|&percent| percent >= 0).ok_or(ValueError::NotMemoryOrPercent)?;
        return match u8::try_from(percent) {
            Ok(0) => Ok(BytesOrPercent::Bytes(0)),
            Ok(percent @ 1..=100) => Ok(BytesOrPercent::Percent(percent)),
            Ok(_) | Err(_) => Err(ValueError::PercentTooLarge),
        };
    }
    let bytes = parse_memory(word).map_err(|_| ValueError::NotMemoryOrPercent)?;
    Ok(BytesOrPercent::Bytes(bytes.unsigned_abs()))
}

fn position(names: &[&str], word: &[u8]) -> Option<usize> {
    names.iter().position(|name| name.as_bytes().eq_ignore_ascii_case(word))
}

/// Redis's words, though there are more letters since.
const UNKNOWN_EVENT_CLASS: &str = "Invalid event class character. Use 'Ag$lshzxeKEtmdn'.";

fn check_text(name: &'static str, rule: TextRule, word: &[u8]) -> Result<(), ValueError> {
    match rule {
        TextRule::Any | TextRule::EventClasses => Ok(()),
        TextRule::Rate if crate::number::parse_f64(word).is_some_and(|rate| rate > 0.0 && rate < 1.0) => Ok(()),
        TextRule::Rate => Err(ValueError::Other("argument must be a number above 0 and below 1")),
        TextRule::Distance if crate::number::parse_f64(word).is_some_and(|it| it.is_finite() && it >= 0.0) => Ok(()),
        TextRule::Distance => Err(ValueError::Other("argument must be a number that is not negative")),
        TextRule::ChunkBytes if parse_i64(word).is_some_and(|it| (48..=1 << 20).contains(&it) && it % 8 == 0) => Ok(()),
        TextRule::ChunkBytes => Err(ValueError::Other("argument must be a multiple of 8 between 48 and 1048576")),
        TextRule::OptionalFileName if word.is_empty() => Ok(()),
        TextRule::CompactionPolicy if super::CompactionRule::parse_all(word).is_some() => Ok(()),
        TextRule::CompactionPolicy => Err(ValueError::Other("Invalid compaction policy; try max:1M:1h;avg:1h:0")),
        TextRule::FileName | TextRule::OptionalFileName => check_name(name, "filename", word),
        TextRule::FolderName => check_name(name, "dirname", word),
        TextRule::HostName if word.iter().all(|byte| byte.is_ascii_alphanumeric() || b"-.".contains(byte)) => Ok(()),
        TextRule::HostName => {
            Err(ValueError::Other("Hostnames may only contain alphanumeric characters, hyphens or dots"))
        }
    }
}

fn check_name(name: &'static str, noun: &'static str, word: &[u8]) -> Result<(), ValueError> {
    if word.is_empty() {
        Err(ValueError::EmptyName { name })
    } else if word.contains(&b'/') {
        Err(ValueError::PathNotName { name, noun })
    } else {
        Ok(())
    }
}

fn parse_flags(words: &[Vec<u8>], names: &'static [&'static str]) -> Result<ConfigValue, ValueError> {
    let mut flags = 0_u32;
    if words.is_empty() {
        return Err(ValueError::NotOneOf(names));
    }
    for word in words {
        // The first name stands for no flag at all.
        let bit = position(names, word).ok_or(ValueError::NotOneOf(names))?;
        flags |= (1 << bit) >> 1;
    }
    let has = |name: &str| position(names, name.as_bytes()).is_some_and(|bit| flags & ((1 << bit) >> 1) != 0);
    if has("save") && has("nosave") {
        return Err(ValueError::Other("shutdown options SAVE and NOSAVE can't be used simultaneously"));
    }
    Ok(ConfigValue::Flags(flags))
}

/// No address has blanks or quotes, so a list of them never needs quoting.
fn parse_addresses(words: &[Vec<u8>]) -> Result<ConfigValue, ValueError> {
    let odd = |byte: &u8| !byte.is_ascii_graphic() || b"\"'\\#".contains(byte);
    if words.iter().flatten().any(odd) {
        return Err(ValueError::Other("Failed to bind to specified addresses."));
    }
    Ok(ConfigValue::Words(words.iter().filter(|word| !word.is_empty()).cloned().collect()))
}

fn parse_master(words: &[Vec<u8>]) -> Result<ConfigValue, ValueError> {
    let [host, port] = words else { return Err(ValueError::WordCount) };
    if host.eq_ignore_ascii_case(b"no") && port.eq_ignore_ascii_case(b"one") {
        return Ok(ConfigValue::Words(Vec::new()));
    }
    match parse_i64(port) {
        Some(0..=65535) => Ok(ConfigValue::Words(words.to_vec())),
        Some(_) | None => Err(ValueError::Other("Invalid master port")),
    }
}

fn parse_save_points(words: &[Vec<u8>]) -> Result<ConfigValue, ValueError> {
    let (pairs, []) = words.as_chunks() else { return Err(INVALID_SAVE) };
    let points = pairs.iter().map(|[seconds, changes]| {
        let seconds = parse_i64(seconds).filter(|&seconds| seconds >= 1)?;
        let changes = parse_i64(changes).filter(|&changes| changes >= 0)?;
        Some(SavePoint { seconds, changes })
    });
    points.collect::<Option<Vec<_>>>().map(ConfigValue::SavePoints).ok_or(INVALID_SAVE)
}

fn parse_output_limits(words: &[Vec<u8>], current: Option<&ConfigValue>) -> Result<ConfigValue, ValueError> {
    const NONE: OutputLimit = OutputLimit { hard_bytes: 0, soft_bytes: 0, soft_seconds: 0 };
    let mut limits = match current {
        Some(ConfigValue::OutputLimits(limits)) => *limits,
        _ => OutputLimits { normal: NONE, replica: NONE, pubsub: NONE },
    };
    let (groups, []) = words.as_chunks::<4>() else {
        return Err(ValueError::Other("Wrong number of arguments in buffer limit configuration."));
    };
    for group in groups {
        let limit = match group[0].to_ascii_lowercase().as_slice() {
            b"normal" => &mut limits.normal,
            b"slave" | b"replica" => &mut limits.replica,
            b"pubsub" => &mut limits.pubsub,
            _ => return Err(ValueError::Other("Invalid client class specified in buffer limit configuration.")),
        };
        *limit = parse_output_limit(&group[1..])
            .ok_or(ValueError::Other("Error in hard, soft or soft_seconds setting in buffer limit configuration."))?;
    }
    Ok(ConfigValue::OutputLimits(limits))
}

fn parse_output_limit(words: &[Vec<u8>]) -> Option<OutputLimit> {
    let [hard, soft, seconds] = words else { return None };
    Some(OutputLimit {
        hard_bytes: parse_memory(hard).ok()?.unsigned_abs(),
        soft_bytes: parse_memory(soft).ok()?.unsigned_abs(),
        soft_seconds: u64::from(u32::try_from(parse_i64(seconds)?).ok()?),
    })
}

fn parse_oom_scores(words: &[Vec<u8>]) -> Result<ConfigValue, ValueError> {
    let [master, replica, child] = words else { return Err(ValueError::WordCount) };
    let score = |word: &[u8]| {
        parse_i64(word)
            .filter(|score| (-2000..=2000).contains(score))
            .ok_or(ValueError::Other("Invalid oom-score-adj-values, elements must be between -2000 and 2000."))
    };
    Ok(ConfigValue::OomScores([score(master)?, score(replica)?, score(child)?]))
}

fn parse_percentiles(words: &[Vec<u8>]) -> Result<ConfigValue, ValueError> {
    let percentile = |word: &Vec<u8>| {
        let number = std::str::from_utf8(word)
            .ok()
            .and_then(|text| text.parse::<f64>().ok())
            .filter(|number| number.is_finite())
            .ok_or(ValueError::Other("Invalid latency-tracking-info-percentiles parameters"))?;
        if !(0.0..=100.0).contains(&number) {
            return Err(ValueError::Other(
                "latency-tracking-info-percentiles parameters should sit between [0.0,100.0]",
            ));
        }
        Ok(number)
    };
    words.iter().map(percentile).collect::<Result<Vec<_>, _>>().map(ConfigValue::Percentiles)
}

impl ConfigValue {
    /// The value as `CONFIG GET` answers it.
    pub fn text(&self, kind: ConfigKind) -> Vec<u8> {
        match self {
            ConfigValue::Bool(on) => yes_or_no(*on).into(),
            ConfigValue::Integer(mode) if matches!(kind, ConfigKind::Octal(_)) => format!("{mode:o}").into(),
            ConfigValue::Integer(number) => number.to_string().into(),
            ConfigValue::Share(BytesOrPercent::Bytes(bytes)) => bytes.to_string().into(),
            ConfigValue::Share(BytesOrPercent::Percent(percent)) => format!("{percent}%").into(),
            ConfigValue::Choice(at) => names(kind).get(*at).copied().unwrap_or_default().into(),
            ConfigValue::Flags(flags) => flag_names(*flags, names(kind)).into(),
            ConfigValue::Text(text) if matches!(kind, ConfigKind::Text(TextRule::EventClasses)) => {
                super::events::shown(text)
            }
            ConfigValue::Text(text) => text.clone(),
            ConfigValue::Words(words) => words.join(&b' '),
            ConfigValue::SavePoints(points) => points.iter().map(SavePoint::text).collect::<Vec<_>>().join(" ").into(),
            ConfigValue::OutputLimits(limits) => {
                limits.by_class().map(|(class, limit)| limit.text(class)).join(" ").into()
            }
            ConfigValue::OomScores(scores) => scores.map(|score| score.to_string()).join(" ").into(),
            ConfigValue::Percentiles(all) => {
                all.iter().map(|one| percentile_text(*one)).collect::<Vec<_>>().join(" ").into()
            }
        }
    }

    /// The values of the key's lines in redis.conf.
    pub(super) fn line_values(&self, kind: ConfigKind) -> Vec<Vec<u8>> {
        match self {
            ConfigValue::Integer(bytes) if matches!(kind, ConfigKind::Memory(_)) => vec![format_memory(*bytes).into()],
            ConfigValue::Share(BytesOrPercent::Bytes(bytes)) => {
                vec![i64::try_from(*bytes).map_or_else(|_| bytes.to_string(), format_memory).into()]
            }
            ConfigValue::Text(text) => vec![quote(text)],
            ConfigValue::SavePoints(points) if !points.is_empty() => {
                points.iter().map(|point| point.text().into()).collect()
            }
            ConfigValue::OutputLimits(limits) => {
                limits.by_class().map(|(class, limit)| limit.line(class).into()).to_vec()
            }
            ConfigValue::Words(_) | ConfigValue::SavePoints(_) | ConfigValue::Percentiles(_)
                if self.text(kind).is_empty() =>
            {
                vec![b"\"\"".to_vec()]
            }
            ConfigValue::Bool(_)
            | ConfigValue::Integer(_)
            | ConfigValue::Share(_)
            | ConfigValue::Choice(_)
            | ConfigValue::Flags(_)
            | ConfigValue::Words(_)
            | ConfigValue::SavePoints(_)
            | ConfigValue::OomScores(_)
            | ConfigValue::Percentiles(_) => vec![self.text(kind)],
        }
    }
}

fn yes_or_no(on: bool) -> &'static str {
    if on { "yes" } else { "no" }
}

fn names(kind: ConfigKind) -> &'static [&'static str] {
    match kind {
        ConfigKind::Choice(names) | ConfigKind::Flags(names) => names,
        ConfigKind::Bool
        | ConfigKind::Integer(_)
        | ConfigKind::Octal(_)
        | ConfigKind::Memory(_)
        | ConfigKind::Share
        | ConfigKind::Text(_)
        | ConfigKind::Words(_)
        | ConfigKind::Master
        | ConfigKind::SavePoints
        | ConfigKind::OutputLimits
        | ConfigKind::OomScores
        | ConfigKind::Percentiles => &[],
    }
}

fn flag_names(flags: u32, names: &[&str]) -> String {
    let set = names.iter().enumerate().skip(1).filter(|(bit, _)| flags & ((1 << bit) >> 1) != 0);
    let set = set.map(|(_, name)| *name).collect::<Vec<_>>();
    if set.is_empty() { names.first().copied().unwrap_or_default().to_owned() } else { set.join(" ") }
}

/// At most six decimals, none at the end that are zero.
fn percentile_text(percentile: f64) -> String {
    let text = format!("{percentile:.6}");
    text.trim_end_matches('0').trim_end_matches('.').to_owned()
}

impl SavePoint {
    fn text(&self) -> String {
        format!("{} {}", self.seconds, self.changes)
    }
}

impl OutputLimits {
    /// The classes under the names that Redis gives them in replies.
    fn by_class(&self) -> [(&'static str, OutputLimit); 3] {
        [("normal", self.normal), ("slave", self.replica), ("pubsub", self.pubsub)]
    }
}

impl OutputLimit {
    fn text(&self, class: &str) -> String {
        format!("{class} {} {} {}", self.hard_bytes, self.soft_bytes, self.soft_seconds)
    }

    fn line(&self, class: &str) -> String {
        let class = if class == "slave" { "replica" } else { class };
        let memory = |bytes: u64| i64::try_from(bytes).map_or_else(|_| bytes.to_string(), format_memory);
        format!("{class} {} {} {}", memory(self.hard_bytes), memory(self.soft_bytes), self.soft_seconds)
    }
}
