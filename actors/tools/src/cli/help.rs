//! What `help` prints.

use super::catalog::{Catalog, CommandHelp, name_of};
use super::syntax;
use std::collections::BTreeSet;

const OVERVIEW: &str = "\
Type a command, such as SET greeting hello. Tab completes it, and the grey text names its arguments.
  help COMMAND        describes a command
  help @GROUP         describes the commands of a group
  connect HOST PORT   goes on with another server
  3 COMMAND           sends a command three times
  clear               clears the screen
  quit                ends the client, as Ctrl-D does
";

/// The help on `topic`, which is a command, `@` and a group, or empty.
pub fn text(topic: &[Vec<u8>], catalog: &Catalog) -> String {
    if topic.is_empty() {
        let groups: BTreeSet<&str> = catalog.commands().map(|(_, help)| help.group.as_str()).collect();
        return format!("{OVERVIEW}The groups: {}\n", Vec::from_iter(groups).join(", "));
    }
    let topic = name_of(topic);
    let is_meant = |&(name, help): &(&str, &CommandHelp)| match topic.strip_prefix('@') {
        Some(group) => help.group.eq_ignore_ascii_case(group),
        None => name.strip_prefix(&topic).is_some_and(|rest| rest.is_empty() || rest.starts_with(' ')),
    };
    let text: String = catalog.commands().filter(is_meant).map(describe).collect();
    if text.is_empty() { format!("There is no command or group {topic}. Try: help\n") } else { text + "\n" }
}

fn describe((name, help): (&str, &CommandHelp)) -> String {
    let usage = format!("{name} {}", syntax::joined(&help.arguments, " "));
    let facts = [("summary", &help.summary), ("since", &help.since), ("group", &help.group)];
    let facts = facts.iter().filter(|(_, text)| !text.is_empty()).map(|(label, text)| format!("  {label}: {text}\n"));
    format!("\n  {}\n{}", usage.trim_end(), facts.collect::<String>())
}
