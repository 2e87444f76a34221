//! The settings of a server's modules. Redis records a command such as TS.ADD as its client sent it, so a server with other
//! defaults makes other data of it.

use super::{LossKind, Verdict};
use simurgh_protocol::command::Categories;
use simurgh_protocol::config::{ConfigKey, ConfigSource, ConfigSupport, ConfigValues, Given};
use simurgh_protocol::config::{SEARCH_ARGUMENTS, is_module_key, is_same_module_value, module_settings};
use simurgh_protocol::data_types::MODULES;
use simurgh_protocol::resp::decode::Value;
use simurgh_storage::Author;
use std::collections::BTreeMap;

/// From this version on a module shows its settings in CONFIG GET, and they may have changed since it was loaded.
const CONFIGURABLE_VERSION: i64 = 80000;

/// Directives that decide what some commands write.
pub struct DefaultsFamily {
    module: &'static str,
    /// What the names of the directives begin with.
    pub prefix: &'static str,
    pub commands: Categories,
}

impl DefaultsFamily {
    pub const ALL: [Self; 3] = [
        Self { module: "timeseries", prefix: "ts-", commands: Categories::TIMESERIES },
        Self { module: "bf", prefix: "bf-", commands: Categories::BLOOM },
        Self { module: "bf", prefix: "cf-", commands: Categories::CUCKOO },
    ];
}

/// What is known of one server, by the names of our directives.
#[derive(Debug, Default)]
pub struct ModuleSettings {
    values: BTreeMap<&'static str, String>,
    /// For each module, why one of its arguments has no directive.
    pub untranslated: BTreeMap<&'static str, String>,
    /// The prefixes of the directives that it has, but does not tell.
    pub untold: Vec<&'static str>,
    /// Whose rules its JSON commands follow.
    pub json_author: Author,
}

impl ModuleSettings {
    pub fn of(settings: &ConfigValues) -> Self {
        let mut own = Self::default();
        ConfigKey::ALL.iter().for_each(|&key| own.note(key, || settings.text(key)));
        own
    }

    /// Reads the replies to HELLO and CONFIG GET. HELLO has the list of modules, and unlike MODULE LIST needs no right.
    pub fn from_replies(hello: &Value, config: &Value) -> Self {
        let mut found = Self::default();
        let modules = items(field(hello, "modules"));
        let listed = |name: &str| modules.iter().find(|module| bytes(field(module, "name")) == name.as_bytes());
        found.json_author = match listed("ReJSON").map(|module| (field(module, "ver"), bytes(field(module, "path")))) {
            Some((Value::Integer(..CONFIGURABLE_VERSION), _)) => Author::RedisStack,
            Some((Value::Integer(..80100 | 80200), [_, ..])) => Author::EarlyRedis8,
            Some((_, [_, ..])) => Author::Redis8,
            None if listed("json").is_some() => Author::Valkey,
            None if ["bf", "timeseries"].into_iter().filter_map(listed).any(is_of_redis_8) => Author::Redis8,
            None if listed("timeseries").is_some() => Author::RedisStack,
            _ => Author::Simurgh,
        };
        for known in MODULES {
            listed(known.name).into_iter().for_each(|module| found.note_arguments(known.name, module));
        }
        for [name, value] in items(config).as_chunks().0 {
            let Some(key) = ConfigKey::named(bytes(name)) else { continue };
            found.note(key, || bytes(value).to_vec());
        }
        let is_ours = listed("ReJSON").is_some() && found.json_author == Author::Simurgh;
        for family in DefaultsFamily::ALL.iter().filter(|family| listed(family.module).is_some() && !is_ours) {
            if !found.values.keys().any(|name| name.starts_with(family.prefix)) {
                found.untold.push(family.prefix);
            }
        }
        found
    }

    /// Whether this reply to HELLO lists a module of search that shows its settings only by FT.CONFIG.
    pub fn has_old_search(hello: &Value) -> bool {
        let is_old = |module: &Value| matches!(field(module, "ver"), Value::Integer(..CONFIGURABLE_VERSION));
        items(field(hello, "modules")).iter().any(|module| bytes(field(module, "name")) == b"search" && is_old(module))
    }

    /// Reads the reply to `FT.CONFIG GET *`. Its limits are left out, because their defaults differ from ours.
    pub fn note_search_settings(&mut self, reply: &Value) {
        for pair in items(reply) {
            if let [Value::Simple(name) | Value::Bulk(name), Value::Simple(value) | Value::Bulk(value)] = items(pair)
                && let Some((_, key)) = SEARCH_ARGUMENTS.iter().find(|(known, _)| known.as_bytes() == name)
                && matches!(key, ConfigKey::SearchDefaultDialect | ConfigKey::SearchMinPrefix)
            {
                self.note(*key, || value.clone());
            }
        }
    }

    fn note(&mut self, key: ConfigKey, value: impl FnOnce() -> Vec<u8>) {
        if is_module_key(key) && !matches!(key.row().state, ConfigSupport::NoMeaning(_)) {
            self.values.insert(key.row().name, String::from_utf8_lossy(&value()).into_owned());
        }
    }

    fn note_arguments(&mut self, name: &'static str, module: &Value) {
        // A built-in module has no arguments, and Redis 6 lists neither path nor arguments.
        if bytes(field(module, "path")).is_empty() {
            return;
        }
        if matches!(field(module, "ver"), Value::Integer(..CONFIGURABLE_VERSION)) {
            for family in DefaultsFamily::ALL.iter().filter(|family| family.module == name) {
                let defaults = Self::of(&ConfigValues::default()).values.into_iter();
                self.values.extend(defaults.filter(|(name, _)| name.starts_with(family.prefix)));
            }
        }
        let arguments: Vec<_> = items(field(module, "args")).iter().map(|word| bytes(word).to_vec()).collect();
        match module_settings(name.as_bytes(), &arguments) {
            Ok(settings) => settings.into_iter().for_each(|(key, value)| self.note(key, || value)),
            Err(reason) => drop(self.untranslated.insert(name, reason)),
        }
    }

    /// A clause for each setting with this prefix in which `target` is known to differ.
    pub fn differences(&self, target: &Self, prefix: &str) -> Vec<String> {
        let differing = self.values.iter().filter(|(name, _)| name.starts_with(prefix)).filter_map(|(name, old)| {
            let key = ConfigKey::named(name.as_bytes())?;
            let new =
                target.values.get(name).filter(|new| !is_same_module_value(key, old.as_bytes(), new.as_bytes()))?;
            Some(format!("{name} is '{old}' on the source and '{new}' on the target"))
        });
        differing.collect()
    }

    /// Adds the differences as losses, with the arguments of their module that have no directive.
    pub fn judge(&self, target: &Self, prefix: &str, verdict: &mut Verdict) {
        self.differences(target, prefix).iter().for_each(|difference| verdict.add(LossKind::Setting, difference));
        for DefaultsFamily { module, .. } in
            DefaultsFamily::ALL.iter().filter(|family| prefix.starts_with(family.prefix))
        {
            self.judge_arguments(target, module, verdict);
        }
    }

    /// Adds defaults with this prefix that it does not tell. An operator who has set one of them in `target` has compared them.
    pub fn judge_untold(&self, target: &ConfigValues, prefix: &str, verdict: &mut Verdict) {
        let is_given =
            |key: &ConfigKey| key.row().name.starts_with(prefix) && *target.origin(*key) != ConfigSource::Default;
        if self.untold.contains(&prefix) && !ConfigKey::ALL.iter().any(is_given) {
            let advice = "permit CONFIG GET there, or set at least one of them here";
            verdict.add(LossKind::Setting, &format!("the source does not tell its {prefix}* settings ({advice})"));
        }
    }

    /// Adds an argument of this module that has no directive, unless the target has it too.
    pub fn judge_arguments(&self, target: &Self, module: &str, verdict: &mut Verdict) {
        if let Some(reason) = self.untranslated.get(module).filter(|&own| target.untranslated.get(module) != Some(own))
        {
            verdict.add(LossKind::Setting, &format!("an argument of the source's module {module} is lost: {reason}"));
        }
    }

    /// Gives `settings` these values. Fails with the name of one that this server does not take.
    pub fn apply(&self, settings: &mut ConfigValues, prefix: &str) -> Result<(), &'static str> {
        for (&name, value) in self.values.iter().filter(|(name, _)| name.starts_with(prefix)) {
            let key = ConfigKey::named(name.as_bytes()).ok_or(name)?;
            settings.put(key, Given::Whole(value.as_bytes()), ConfigSource::Default).map_err(|_| name)?;
        }
        Ok(())
    }
}

fn is_of_redis_8(module: &Value) -> bool {
    matches!(field(module, "ver"), Value::Integer(CONFIGURABLE_VERSION..)) && !bytes(field(module, "path")).is_empty()
}

fn items(reply: &Value) -> &[Value] {
    if let Value::Array(items) = reply { items } else { &[] }
}

fn bytes(reply: &Value) -> &[u8] {
    if let Value::Bulk(bytes) = reply { bytes } else { b"" }
}

fn field<'a>(map: &'a Value, name: &str) -> &'a Value {
    let found = items(map).as_chunks().0.iter().find(|[key, _]| bytes(key) == name.as_bytes());
    found.map_or(&Value::Null, |[_, value]| value)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn defaults_that_are_not_told_are_a_loss_until_one_is_given() {
        let word = |text: &str| Value::Bulk(text.into());
        let module =
            vec![word("name"), word("timeseries"), word("ver"), Value::Integer(80200), word("path"), word("ts.so")];
        let hello = Value::Array(vec![word("modules"), Value::Array(vec![Value::Array(module)])]);
        let theirs = ModuleSettings::from_replies(&hello, &Value::Error(b"NOPERM".into()));
        let is_whole = |own: &ConfigValues, prefix| {
            let mut verdict = Verdict::default();
            theirs.judge_untold(own, prefix, &mut verdict);
            verdict.is_whole()
        };
        let mut own = ConfigValues::default();
        assert!(!is_whole(&own, "ts-") && is_whole(&own, "bf-"));
        assert!(own.apply_variable("SIMURGH_TS_DUPLICATE_POLICY", b"block").is_ok());
        assert!(is_whole(&own, "ts-"));
    }
}
