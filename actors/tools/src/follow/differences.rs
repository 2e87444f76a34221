//! Compares two servers in everything but their keys, and judges what a switch would change.

use super::profile::ServerProfile;
use super::users::UserRules;
use crate::remote::DataLimit;
use simurgh_store::verdict::{Accepted, DefaultsFamily, LossKind, ModuleSettings, Verdict};

pub const NOTES_HEADING: &str = "These differ, and may be meant to:";
pub const STEPS_HEADING: &str = "Still to do:";
/// A difference in one of these changes what clients see, but there are good reasons to choose it.
const NOTICED_SETTINGS: [&str; 13] = [
    "appendonly",
    "appendfsync",
    "busy-reply-threshold",
    "client-output-buffer-limit",
    "client-query-buffer-limit",
    "maxclients",
    "maxmemory-clients",
    "min-replicas-to-write",
    "proto-max-bulk-len",
    "save",
    "stop-writes-on-bgsave-error",
    "timeout",
    "tls-auth-clients",
];
/// What the flag `A` of `notify-keyspace-events` stands for.
const ALL_EVENTS: &str = "g$lshzxetd";

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Severity {
    /// The operator should know it.
    Note,
    /// The operator has something to do or to check before the switch.
    Step,
    /// A switch would lose data or break clients.
    Danger,
}

/// The findings, each a sentence for the operator.
#[derive(Default)]
pub struct Differences(Vec<(Severity, String)>);

/// The settings of modules with which the target would make other data of the source's commands.
pub fn differing_defaults(source: &ModuleSettings, target: &ModuleSettings) -> Verdict {
    let mut verdict = Verdict::default();
    DefaultsFamily::ALL.iter().for_each(|family| source.judge(target, family.prefix, &mut verdict));
    source.untranslated.keys().for_each(|module| source.judge_arguments(target, module, &mut verdict));
    verdict
}

impl Differences {
    /// Adds the findings about two servers.
    pub fn compare(&mut self, source: &ServerProfile, target: &ServerProfile, accepted: Accepted) {
        let mut verdict = differing_defaults(&source.modules, &target.modules);
        // Only Simurgh has the second count, which outlasts CONFIG RESETSTAT.
        let failed = target.info.number("unexpected_error_replies").max(target.info.number("replica_dropped_writes"));
        if failed > 0 {
            let loss = format!("{failed} commands of the source failed on the target. Its log names them");
            verdict.add(LossKind::Data, &loss);
        }
        if target.info.number("engine_disk_short") == 1 {
            let text = "The target's disk has less room than engine-disk-reserve. As a primary it would refuse writes.";
            self.add(Severity::Danger, text);
        }
        self.compare_memory(source, target);
        self.compare_settings(source, target);
        self.compare_users(source, target);
        self.compare_scripts(source, target);
        self.compare_indexes(source, target, &mut verdict);
        self.add_losses(&verdict, accepted);
    }

    /// A loss forbids the switch, unless it is accepted.
    pub fn add_losses(&mut self, verdict: &Verdict, accepted: Accepted) {
        let is_accepted = verdict.check(accepted).is_ok();
        for loss in verdict.losses() {
            if is_accepted {
                self.add(Severity::Step, format!("Check this accepted loss: {loss}."));
            } else {
                self.add(Severity::Danger, format!("{loss}. --accept-loss accepts that."));
            }
        }
    }

    /// The nodes of a cluster are mostly alike, so a finding is kept once.
    pub fn add(&mut self, severity: Severity, text: impl Into<String>) {
        let finding = (severity, text.into());
        if !self.0.contains(&finding) {
            self.0.push(finding);
        }
    }

    pub fn has(&self, severity: Severity) -> bool {
        self.0.iter().any(|(found, _)| *found == severity)
    }

    /// The findings of one severity under a heading, if there are any.
    pub fn list(&self, severity: Severity, heading: &str) -> Vec<String> {
        let findings = self.0.iter().filter(|(found, _)| *found == severity);
        let lines = findings.map(|(_, text)| format!("  * {}", text.replace(char::is_control, " ")));
        self.has(severity).then(|| heading.to_owned()).into_iter().chain(lines).collect()
    }

    /// All findings, with `mend` above the dangers. Without a danger, the last line announces how to switch.
    pub fn verdict(&self, mend: &str) -> Vec<String> {
        let mut lines = self.list(Severity::Note, NOTES_HEADING);
        if self.has(Severity::Danger) {
            lines.extend(self.list(Severity::Step, STEPS_HEADING));
            lines.extend(self.list(Severity::Danger, mend));
        } else {
            lines.extend(self.list(Severity::Step, "The data is copied. It is safe to switch only after these steps:"));
            lines.push(if self.has(Severity::Step) { "Then switch:" } else { "It is safe to switch:" }.to_owned());
        }
        lines
    }

    /// A replica ignores its limit, so one that is too small shows only after the switch.
    fn compare_memory(&mut self, source: &ServerProfile, target: &ServerProfile) {
        let DataLimit { setting: old_setting, bytes: old_limit, .. } = source.info.data_limit();
        let DataLimit { setting, bytes: limit, used } = target.info.data_limit();
        let (old_policy, policy) = (source.info.text("maxmemory_policy"), target.info.text("maxmemory_policy"));
        if limit == 0 {
            if old_limit > 0 {
                let severity = if old_policy == "noeviction" { Severity::Note } else { Severity::Danger };
                let text = format!(
                    "The source has {old_setting} {old_limit} with {old_policy}. Without {setting} the target would grow without a limit."
                );
                self.add(severity, text);
            }
            return;
        }
        // A full cache is always at its limit, and two servers never count exactly alike.
        let is_same_cache = old_policy == policy && policy != "noeviction" && (1..=limit).contains(&old_limit);
        if used > limit.saturating_add(if is_same_cache { limit / 20 } else { 0 }) {
            let effect = if policy == "noeviction" { "refuse writes" } else { "evict keys, and its replicas too" };
            self.add(
                Severity::Danger,
                format!("The target uses {used} bytes, and its {setting} is {limit}. As a primary it would {effect}."),
            );
        } else if old_limit == 0 || limit < old_limit {
            let old_limit = if old_limit == 0 { "no limit".to_owned() } else { old_limit.to_string() };
            self.add(
                Severity::Note,
                format!(
                    "The target has {setting} {limit} with {policy}, and uses {used} bytes. The source has {old_limit}."
                ),
            );
        }
        if old_limit > 0 && old_policy != policy {
            // The part before the dash says which keys may go.
            let is_same_kind = old_policy.split('-').next() == policy.split('-').next();
            let severity = if is_same_kind { Severity::Note } else { Severity::Danger };
            self.add(severity, format!("maxmemory-policy is {old_policy} on the source and {policy} on the target."));
        }
    }

    fn compare_settings(&mut self, source: &ServerProfile, target: &ServerProfile) {
        if let Some(silent) = [source, target].into_iter().find(|server| server.settings.is_none()) {
            let address = &silent.url.address;
            return self.add(Severity::Step, format!("Compare the settings yourself: {address} refuses CONFIG GET."));
        }
        for prefix in &source.modules.untold {
            self.add(Severity::Step, format!("Compare the {prefix}* settings yourself: the source hides them."));
        }
        let name = if target.info.is_in_cluster() { "cluster-databases" } else { "databases" };
        if let Some((old, new)) = source.number(name).zip(target.number(name))
            && new < old
        {
            self.add(
                Severity::Danger,
                format!("The source has {old} databases, the target only {new}. Raise `{name}`."),
            );
        }
        let clients = source.info.number("connected_clients");
        if let Some(limit) = target.number("maxclients").filter(|&limit| limit < clients) {
            self.add(
                Severity::Danger,
                format!("The source has {clients} clients, and the target's maxclients is {limit}."),
            );
        }
        if (source.persists(), target.persists()) == (Some(true), Some(false)) {
            self.add(Severity::Danger, "The target keeps nothing over a restart. Set appendonly or save.");
        }
        let events = |server: &ServerProfile| server.setting("notify-keyspace-events").unwrap_or_default().to_owned();
        let (old, new) = (events(source), events(target));
        let offered = new.replace('A', ALL_EVENTS);
        if old.contains(['K', 'E']) && old.replace('A', ALL_EVENTS).chars().any(|event| !offered.contains(event)) {
            self.add(
                Severity::Danger,
                format!("notify-keyspace-events is '{old}' on the source and '{new}' on the target."),
            );
        }
        for name in NOTICED_SETTINGS {
            // Versions differ in the name of this class of clients.
            let value = |server: &ServerProfile| Some(server.setting(name)?.replace("slave", "replica"));
            if let Some((old, new)) = value(source).zip(value(target)).filter(|(old, new)| old != new) {
                self.add(Severity::Note, format!("{name} is '{old}' on the source and '{new}' on the target."));
            }
        }
    }

    fn compare_users(&mut self, source: &ServerProfile, target: &ServerProfile) {
        let (Some(originals), Some(copies)) = (&source.users, &target.users) else {
            let address = if source.users.is_none() { &source.url.address } else { &target.url.address };
            return self.add(Severity::Step, format!("Compare the users yourself: {address} refuses ACL LIST."));
        };
        for (name, original) in originals.iter().filter(|(_, user)| user.is_enabled) {
            // The user of this tool may exist only for the move.
            let is_own = name.as_bytes() == source.url.login.user;
            let severity = if is_own { Severity::Step } else { Severity::Danger };
            match copies.get(name).filter(|user| user.is_enabled) {
                Some(copy) => self.compare_user(name, original, copy, severity),
                None => self.add(severity, format!("Create the user {name} on the target: it is missing or off.")),
            }
        }
        let is_open = |user: Option<&UserRules>| user.is_some_and(|user| user.is_enabled && user.takes_any_password);
        if is_open(copies.get("default")) {
            if !is_open(originals.get("default")) {
                self.add(
                    Severity::Step,
                    "Set requirepass on the target: it lets everyone in, and the source does not.",
                );
            } else if (source.setting("protected-mode"), target.setting("protected-mode")) == (Some("no"), Some("yes"))
            {
                self.add(
                    Severity::Step,
                    "Set a password or protected-mode no on the target: it refuses other machines.",
                );
            }
        }
    }

    /// `severity` is that of a login or a key that the target would refuse.
    fn compare_user(&mut self, name: &str, original: &UserRules, copy: &UserRules, severity: Severity) {
        if !copy.accepts_logins_of(original) {
            // This password usually comes to the clients together with the new address.
            let severity = if name == "default" { Severity::Step } else { severity };
            self.add(
                severity,
                format!("The user {name} has another password on the target. Change it, or the clients."),
            );
        } else if copy.takes_any_password && !original.takes_any_password && name != "default" {
            self.add(Severity::Step, format!("Give the user {name} a password on the target."));
        }
        let missing = copy.missing_patterns(original);
        if !missing.is_empty() {
            self.add(severity, format!("On the target, the user {name} lacks {}.", missing.join(" ")));
        }
        // Versions print the same rights in different words, so a difference proves nothing.
        if original.others != copy.others {
            let (old, new) = (original.others.join(" "), copy.others.join(" "));
            self.add(Severity::Step, format!("Check the user {name}: '{old}' on the source, '{new}' on the target."));
        }
    }

    fn compare_scripts(&mut self, source: &ServerProfile, target: &ServerProfile) {
        if let (Some(originals), Some(copies)) = (&source.libraries, &target.libraries) {
            for (name, _) in originals.iter().filter(|&(name, code)| copies.get(name) != Some(code)) {
                self.add(
                    Severity::Danger,
                    format!("The function library {name} is missing or different on the target."),
                );
            }
        } else {
            self.add(Severity::Step, "Compare the functions yourself: a server refuses FUNCTION LIST.");
        }
        let scripts = source.info.number("number_of_cached_scripts");
        if scripts > target.info.number("number_of_cached_scripts") {
            self.add(
                Severity::Note,
                format!("The source's {scripts} cached scripts are not copied: EVALSHA will get NOSCRIPT."),
            );
        }
    }

    fn compare_indexes(&mut self, source: &ServerProfile, target: &ServerProfile, verdict: &mut Verdict) {
        let (Some(originals), Some(copies)) = (&source.indexes, &target.indexes) else {
            return self.add(Severity::Step, "Compare the search indexes yourself: a server refuses FT._LIST.");
        };
        for name in originals.difference(copies) {
            let advice =
                "Drop it on the source, without DD. If you then create it there again, it is copied as a command";
            let loss = format!("The search index {} is missing on the target. {advice}", name.escape_ascii());
            verdict.add(LossKind::Index, &loss);
        }
        // The dialect and the scorer change what a query answers. The other settings are limits.
        for difference in source.modules.differences(&target.modules, "search-") {
            if difference.starts_with("search-default-") && !originals.is_empty() {
                verdict.add(LossKind::Setting, &difference);
            } else {
                self.add(Severity::Note, format!("{difference}."));
            }
        }
    }

    /// `unknown` lists the commands that have run on the source and that the target lacks, if the target tells.
    pub fn add_unknown_commands(&mut self, target: &ServerProfile, unknown: Option<&[String]>) {
        match unknown {
            Some([]) => {}
            Some(names) => self.add(
                Severity::Danger,
                format!(
                    "The target lacks commands that have run on the source: {}. If no client needs them, send CONFIG \
                     RESETSTAT to the source.",
                    names.join(" ")
                ),
            ),
            None => self
                .add(Severity::Step, format!("Compare the commands yourself: {} refuses COMMAND.", target.url.address)),
        }
    }

    /// In a failover the source connects to the target, as its replica.
    pub fn add_failover_needs(&mut self, source: &ServerProfile, target: &ServerProfile) {
        let (old, new) = (&source.url.address, &target.url.address);
        let password = String::from_utf8_lossy(&target.url.login.password);
        let stored = source.setting("masterauth").or_else(|| source.setting("primaryauth"));
        if !password.is_empty() && stored != Some(&password) {
            let user = if target.url.login.user.is_empty() { "" } else { "masteruser and " };
            self.add(Severity::Step, format!("Set {user}masterauth on {old}, so that it can log in to {new}."));
        }
        let wanted = if source.url.is_tls { "yes" } else { "no" };
        if source.setting("tls-replication").is_some_and(|value| value != wanted) {
            self.add(
                Severity::Step,
                format!("Set tls-replication {wanted} on {old}, so that it can connect to {new}."),
            );
        }
        let port = if source.url.is_tls { "tls-port" } else { "port" };
        if target.number(port) == Some(0) {
            self.add(
                Severity::Step,
                format!("Set {port} on {new}, so that {old} can connect to it, and run this again."),
            );
        }
    }
}
