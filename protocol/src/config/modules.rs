//! The modules that packages of Redis and Valkey load: their `loadmodule` lines, and their settings that are no keys here.

use super::compaction::CompactionRule;
use super::redis_conf::Applied;
use super::settings::{ConfigSource, ConfigValues, Given};
use super::table::ConfigKey;
use crate::number::parse_f64;

/// The names of the `search-*` keys in FT.CONFIG and after `loadmodule`.
pub const SEARCH_ARGUMENTS: &[(&str, ConfigKey)] = &[
    ("TIMEOUT", ConfigKey::SearchTimeout),
    ("ON_TIMEOUT", ConfigKey::SearchOnTimeout),
    ("DEFAULT_DIALECT", ConfigKey::SearchDefaultDialect),
    ("DEFAULT_SCORER", ConfigKey::SearchDefaultScorer),
    ("MAXSEARCHRESULTS", ConfigKey::SearchMaxSearchResults),
    ("MAXAGGREGATERESULTS", ConfigKey::SearchMaxAggregateResults),
    ("MAXEXPANSIONS", ConfigKey::SearchMaxPrefixExpansions),
    ("MAXPREFIXEXPANSIONS", ConfigKey::SearchMaxPrefixExpansions),
    ("MINPREFIX", ConfigKey::SearchMinPrefix),
    ("CURSOR_MAX_IDLE", ConfigKey::SearchCursorMaxIdle),
];

const SERIES_ARGUMENTS: &[(&str, ConfigKey)] = &[
    ("COMPACTION_POLICY", ConfigKey::TsCompactionPolicy),
    ("RETENTION_POLICY", ConfigKey::TsRetentionPolicy),
    ("DUPLICATE_POLICY", ConfigKey::TsDuplicatePolicy),
    ("CHUNK_SIZE_BYTES", ConfigKey::TsChunkSizeBytes),
    ("ENCODING", ConfigKey::TsEncoding),
    ("CHUNK_TYPE", ConfigKey::TsEncoding),
    ("IGNORE_MAX_TIME_DIFF", ConfigKey::TsIgnoreMaxTimeDiff),
    ("IGNORE_MAX_VAL_DIFF", ConfigKey::TsIgnoreMaxValDiff),
];

const BLOOM_ARGUMENTS: &[(&str, ConfigKey)] = &[
    ("ERROR_RATE", ConfigKey::BfErrorRate),
    ("INITIAL_SIZE", ConfigKey::BfInitialSize),
    ("CF_MAX_EXPANSIONS", ConfigKey::CfMaxExpansions),
];

/// The directives that tune a module's threads, tables and garbage collector, and change no reply.
const TUNING_DIRECTIVES: &str = "search-bg-index-sleep-gap search-conn-per-shard search-cursor-reply-threshold \
    search-fork-gc-clean-threshold search-fork-gc-retry-interval search-fork-gc-run-interval search-fork-gc-sleep-before-exit \
    search-gc-scan-size search-io-threads search-max-doctablesize search-min-operation-workers search-no-gc search-no-mem-pools \
    search-partial-indexed-docs search-raw-docid-encoding search-threads search-tiered-hnsw-buffer-limit \
    search-topology-validation-timeout search-union-iterator-heap search-vss-max-resize search-workers \
    search-workers-priority-bias-threshold search-_numeric-ranges-parents search-_free-resource-on-thread \
    search-_prioritize-intersect-union-children search.reader-threads search.writer-threads ts-num-threads \
    ts-libmr-protocol ts-topology-events";

/// The same as arguments of the search modules.
const SEARCH_TUNING: &str = "BG_INDEX_SLEEP_GAP CONN_PER_SHARD CURSOR_REPLY_THRESHOLD FORK_GC_CLEAN_THRESHOLD \
    FORK_GC_RETRY_INTERVAL FORK_GC_RUN_INTERVAL FORKGC_SLEEP_BEFORE_EXIT GC_POLICY GCSCANSIZE INDEX_THREADS MAXDOCTABLESIZE \
    MIN_OPERATION_WORKERS MT_MODE OSS_GLOBAL_PASSWORD PARTIAL_INDEXED_DOCS PRIVILEGED_THREADS_NUM RAW_DOCID_ENCODING \
    SEARCH_IO_THREADS SEARCH_THREADS TIERED_HNSW_BUFFER_LIMIT TOPOLOGY_VALIDATION_TIMEOUT UNION_ITERATOR_HEAP VSS_MAX_RESIZE \
    WORKERS WORKER_THREADS WORKERS_PRIORITY_BIAS_THRESHOLD _NUMERIC_RANGES_PARENTS _FREE_RESOURCE_ON_THREAD \
    _PRIORITIZE_INTERSECT_UNION_CHILDREN --reader-threads --writer-threads";

/// A setting that changes replies, and always has Redis's default here.
struct FixedSetting {
    directive: &'static str,
    argument: &'static str,
    value: &'static str,
}

const SEARCH_FIXED: &[FixedSetting] = &[
    FixedSetting { directive: "search-index-cursor-limit", argument: "INDEX_CURSOR_LIMIT", value: "128" },
    FixedSetting { directive: "search-min-phonetic-term-len", argument: "MIN_PHONETIC_TERM_LEN", value: "3" },
    FixedSetting { directive: "search-min-stem-len", argument: "MINSTEMLEN", value: "4" },
    FixedSetting { directive: "search-multi-text-slop", argument: "MULTI_TEXT_SLOP", value: "100" },
    FixedSetting { directive: "search-ext-load", argument: "EXTLOAD", value: "" },
    FixedSetting { directive: "search-friso-ini", argument: "FRISOINI", value: "" },
    FixedSetting { directive: "search-_numeric-compress", argument: "_NUMERIC_COMPRESS", value: "no" },
    FixedSetting { directive: "search-_print-profile-clock", argument: "_PRINT_PROFILE_CLOCK", value: "yes" },
];

/// A module of Redis, Redis Stack or Valkey's bundle. Lists of names have spaces between them.
pub(super) struct BundledModule {
    /// Its names in MODULE LIST, and those of its files.
    names: &'static str,
    /// Why a line that sets no key has no effect.
    note: &'static str,
    keys: &'static [(&'static str, ConfigKey)],
    fixed: &'static [FixedSetting],
    /// Arguments that change neither data nor replies, with a value and without one.
    tuning: &'static str,
    tuning_flags: &'static str,
}

const BUILT_IN: BundledModule = BundledModule {
    names: "",
    note: "the commands of this module are built in; remove the line",
    keys: &[],
    fixed: &[],
    tuning: "",
    tuning_flags: "",
};

const MODULES: &[BundledModule] = &[
    BundledModule { names: "bf redisbloom.so libvalkey_bloom.so", keys: BLOOM_ARGUMENTS, ..BUILT_IN },
    BundledModule { names: "ReJSON json rejson.so librejson.so libjson.so", ..BUILT_IN },
    BundledModule {
        names: "search redisearch.so libsearch.so",
        keys: SEARCH_ARGUMENTS,
        fixed: SEARCH_FIXED,
        tuning: SEARCH_TUNING,
        tuning_flags: "NOGC NO_MEM_POOLS SAFEMODE CONCURRENT_WRITE_MODE FORK_GC_CLEAN_NUMERIC_EMPTY_NODES --use-coordinator",
        ..BUILT_IN
    },
    BundledModule {
        names: "timeseries redistimeseries.so",
        keys: SERIES_ARGUMENTS,
        tuning: "NUM_THREADS ts-num-threads OSS_GLOBAL_PASSWORD DONT_ASSERT_ON_FAILIURE",
        ..BUILT_IN
    },
    BundledModule {
        names: "RedisCompat rediscompat.so",
        note: "this server does not need the module; remove the line",
        ..BUILT_IN
    },
    BundledModule {
        names: "redisgears_2 redisgears.so",
        note: "this server has no triggers or functions in JavaScript; remove the line",
        tuning: "v8-plugin-path",
        ..BUILT_IN
    },
    BundledModule {
        names: "ldap libvalkey_ldap.so",
        note: "this server has no login by LDAP; remove the line",
        ..BUILT_IN
    },
];

fn is_same(word: &[u8], name: &str) -> bool {
    word.eq_ignore_ascii_case(name.as_bytes())
}

fn is_among(word: &[u8], names: &str) -> bool {
    names.split_whitespace().any(|name| is_same(word, name))
}

/// Whether the key belongs to a module in Redis.
pub fn is_module_key(key: ConfigKey) -> bool {
    ["bf-", "cf-", "search-", "ts-"].iter().any(|prefix| key.row().name.starts_with(prefix))
}

/// Whether two texts are the same value of a module's key. Redis shows `2` as `2.000000`, and `avg:60s:0` as `avg:1M:0d`.
pub fn is_same_module_value(key: ConfigKey, one: &[u8], other: &[u8]) -> bool {
    if key == ConfigKey::TsCompactionPolicy {
        return CompactionRule::parse_all(one) == CompactionRule::parse_all(other);
    }
    one.eq_ignore_ascii_case(other) || parse_f64(one).is_some_and(|number| parse_f64(other) == Some(number))
}

/// The keys that a module's arguments stand for, with their values as CONFIG GET shows them.
///
/// `module` is a name in MODULE LIST, or a path. The error names an argument that this server cannot follow.
pub fn module_settings(module: &[u8], arguments: &[Vec<u8>]) -> Result<Vec<(ConfigKey, Vec<u8>)>, String> {
    BundledModule::named(module).unwrap_or(&BUILT_IN).translate(arguments)
}

impl BundledModule {
    pub(super) fn named(path: &[u8]) -> Option<&'static Self> {
        let name = path.rsplit(|&byte| byte == b'/').next()?;
        MODULES.iter().find(|module| is_among(name, module.names))
    }

    /// Applies the arguments of a `loadmodule` line. As in Redis, a directive overrides them wherever it stands.
    pub(super) fn load(
        &self,
        values: &mut ConfigValues,
        arguments: &[Vec<u8>],
        origin: &ConfigSource,
    ) -> Result<Applied, String> {
        let settings = self.translate(arguments)?;
        for (key, value) in &settings {
            if *values.origin(*key) == ConfigSource::Default {
                values.put(*key, Given::Whole(value), origin.clone()).map_err(|error| error.to_string())?;
            }
        }
        Ok(if settings.is_empty() { Applied::WithoutMeaning(self.note) } else { Applied::Done })
    }

    fn translate(&self, arguments: &[Vec<u8>]) -> Result<Vec<(ConfigKey, Vec<u8>)>, String> {
        let mut settings = Vec::new();
        // A start script with an empty variable gives this, and Redis then has no policy.
        if matches!(arguments, [name] if is_same(name, "COMPACTION_POLICY")) {
            return Ok(settings);
        }
        let mut words = arguments.iter();
        while let Some(name) = words.find(|word| !is_among(word, self.tuning_flags)) {
            let refusal = |reason: String| format!("the module's argument {} {reason}", name.escape_ascii());
            if let Some((key, value)) = self.translate_one(name, words.next()).map_err(refusal)? {
                // Some modules take the first value, and others the last.
                if settings.iter().any(|(known, earlier)| *known == key && *earlier != value) {
                    return Err(refusal("is given with two values".into()));
                }
                settings.push((key, value));
            }
        }
        Ok(settings)
    }

    /// Returns `None` for an argument that makes no difference here.
    fn translate_one(&self, name: &[u8], value: Option<&Vec<u8>>) -> Result<Option<(ConfigKey, Vec<u8>)>, String> {
        let value = value.ok_or("lacks its value");
        if let Some(&(_, key)) = self.keys.iter().find(|(known, _)| is_same(name, known)) {
            return Ok(Some((key, checked_text(key, value?)?)));
        }
        let is_in_force =
            |it: &FixedSetting| is_same(name, it.argument) && value.is_ok_and(|word| is_same(word, it.value));
        if !is_among(name, self.tuning) && !self.fixed.iter().any(is_in_force) {
            return Err("has no directive in this server (docs/operators/configuration.md)".into());
        }
        Ok(value.map(|_| None)?)
    }
}

fn checked_text(key: ConfigKey, value: &[u8]) -> Result<Vec<u8>, String> {
    let is_limit = matches!(key, ConfigKey::SearchMaxSearchResults | ConfigKey::SearchMaxAggregateResults);
    let value: &[u8] = if is_limit && value == b"-1" { b"2147483648" } else { value };
    let mut values = ConfigValues::default();
    let put = values.put(key, Given::Whole(value), ConfigSource::CommandLine);
    put.map_err(|error| format!("is no valid {}: {error}", key.row().name))?;
    Ok(values.text(key))
}

/// Judges a line whose name is neither a key nor a directive. Returns `None` unless it belongs to a module.
pub(super) fn follow_module_setting(name: &[u8], values: &[Vec<u8>]) -> Option<Result<Applied, &'static str>> {
    let is_in_force =
        |it: &FixedSetting| is_same(name, it.directive) && matches!(values, [word] if is_same(word, it.value));
    if is_among(name, TUNING_DIRECTIVES) {
        Some(Ok(Applied::WithoutMeaning("it tunes a part of Redis's module that this server does not have")))
    } else if SEARCH_FIXED.iter().any(is_in_force) {
        Some(Ok(Applied::WithoutMeaning("this server always works with that value")))
    } else {
        (name.starts_with(b"search-") || name.starts_with(b"ts-")).then_some(Err(
            "search and time series are built in, but have no such setting (docs/operators/configuration.md); remove this line",
        ))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::config::{read_lines, rewrite};

    fn load(text: &str) -> Result<ConfigValues, String> {
        let mut values = ConfigValues::default();
        for line in read_lines("a.conf", text.as_bytes(), &mut |_| Err(String::new())) {
            values.apply(&line.unwrap()).map_err(|error| error.to_string())?;
        }
        Ok(values)
    }

    #[test]
    fn the_stock_lines_of_redis_stack_and_valkey_are_accepted() {
        let text = "loadmodule lib/rediscompat.so\nloadmodule lib/redisgears.so v8-plugin-path lib/v8.so\n\
            loadmodule lib/redisearch.so NOGC MAXSEARCHRESULTS 10000 MAXAGGREGATERESULTS -1 WORKERS 2 MINSTEMLEN 4\n\
            loadmodule libjson.so\nloadmodule libvalkey_ldap.so\nsearch-ext-load \"\"\nsearch-multi-text-slop 100";
        assert_eq!(load(text).unwrap().text(ConfigKey::SearchMaxSearchResults), b"10000");
    }

    #[test]
    fn an_argument_that_cannot_be_followed_is_refused_by_name() {
        for (line, reason) in [
            ("redisearch.so MINSTEMLEN 2", "MINSTEMLEN has no directive"),
            ("rejson.so TIMEOUT 1", "TIMEOUT has no directive"),
            ("redisbloom.so ERROR_RATE", "ERROR_RATE lacks its value"),
            ("redisbloom.so INITIAL_SIZE 1 INITIAL_SIZE 2", "two values"),
            (
                "redistimeseries.so OSS_GLOBAL_PASSWORD secret COMPACTION_POLICY avg:0s:0",
                "no valid ts-compaction-policy",
            ),
        ] {
            let error = load(&format!("loadmodule {line}")).unwrap_err();
            assert!(error.contains(reason) && !error.contains("secret"), "{error}");
        }
    }

    #[test]
    fn a_directive_overrides_an_argument_also_after_a_rewrite() {
        let line = "loadmodule redistimeseries.so retention_policy 5 DUPLICATE_POLICY LAST";
        let values = load(&format!("ts-retention-policy 0\n{line}")).unwrap();
        let values = load(str::from_utf8(&rewrite(line.as_bytes(), &values)).unwrap()).unwrap();
        assert_eq!(values.text(ConfigKey::TsRetentionPolicy), b"0");
        assert_eq!(values.text(ConfigKey::TsDuplicatePolicy), b"last");
    }
}
