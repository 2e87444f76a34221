//! The check that a campaign has used every row of the command table and every working directive.
//!
//! A command counts once a node's `INFO commandstats` shows a call, so a request that is always refused does not count.

use std::collections::BTreeMap;

use super::directives;
use crate::request;

/// Commands that no timeline can show in `INFO commandstats`, with the reason.
pub const EXCUSES: &[(&str, &str)] =
    &[("group|create", "a swarm's nodes must stay free to follow each other; `group/procedures.rs` uses it")];

/// The commands of the example plug-ins, which have no rows.
const PLUGIN_COMMANDS: [&str; 4] = ["limit.take", "hist.add", "hist.merge", "hist.percentile"];

/// The commands that the text of `INFO commandstats` shows as called.
pub fn called(info: &str) -> impl Iterator<Item = &str> {
    let lines = info.lines().filter_map(|line| line.strip_prefix("cmdstat_")?.split_once(":calls="));
    lines.filter(|(_, counts)| !counts.starts_with("0,")).map(|(name, _)| name)
}

/// The name under which a directive is counted.
pub fn directive_name(name: &str) -> String {
    format!("directive:{name}")
}

/// The commands and directives that are not among `used` and have no excuse.
pub fn missing(used: &BTreeMap<String, u64>) -> Vec<String> {
    let is_excused = |name: &str| EXCUSES.iter().any(|(excused, _)| *excused == name);
    let commands = request::rows().filter(|spec| !is_excused(spec.name)).map(|spec| spec.name.to_owned());
    let directives = directives::wanted().map(|key| directive_name(key.row().name));
    commands
        .chain(PLUGIN_COMMANDS.map(str::to_owned))
        .chain(directives)
        .filter(|name| !used.contains_key(name))
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_command_that_was_only_refused_is_missing() {
        let info = "# Commandstats\r\ncmdstat_get:calls=2,usec=1\r\ncmdstat_set:calls=0,usec=0,rejected_calls=4\r\n";
        let used = called(info).map(|name| (name.to_owned(), 1)).collect();
        let missing = missing(&used);
        assert!(!missing.contains(&"get".to_owned()));
        assert!(missing.contains(&"set".to_owned()) && missing.contains(&directive_name("maxmemory")));
    }
}
