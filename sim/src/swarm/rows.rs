//! Requests made from the grammar in a row of the command table. So a new command joins the swarm by its row.

use std::sync::LazyLock;

use simurgh_protocol::command::{Argument, CommandFlags, CommandSpec};

use crate::random::SeededRandom;
use crate::request::{self, Request};

/// Commands that need chosen arguments or a chosen sender. With arbitrary ones they would end the timeline, wait for
/// long, or change how many replies come. Templates, marks, the grammar and the director send them.
const CHOSEN: &[&str] = &[
    "shutdown",
    "replicaof",
    "slaveof",
    "failover",
    "group|create",
    "sync",
    "psync",
    "replconf",
    "debug",
    "quit",
    "reset",
    "monitor",
    "multi",
    "migrate",
    "wait",
    "waitaof",
    "client|await",
    "client|reply",
    "client|kill",
    "script|debug",
    "subscribe",
    "psubscribe",
    "ssubscribe",
    "unsubscribe",
    "punsubscribe",
    "sunsubscribe",
];

const WORDS: [&str; 6] = ["a", "b", "1", "app0", "maxmemory", "get"];

static ROWS: LazyLock<Vec<&'static CommandSpec>> = LazyLock::new(|| {
    let is_free = |spec: &&CommandSpec| !CHOSEN.contains(&spec.name) && !spec.flags.contains(CommandFlags::BLOCKING);
    request::rows().filter(is_free).collect()
});

/// Draws a row, and a request that follows its grammar.
pub fn draw(keys: &[String], random: &mut SeededRandom) -> Request {
    let spec = *random.pick(&ROWS);
    let mut words: Vec<String> = spec.name.split('|').map(str::to_owned).collect();
    for argument in spec.docs.arguments {
        add(argument, keys, random, &mut words);
    }
    words.into_iter().map(String::into_bytes).collect()
}

fn add(argument: &Argument, keys: &[String], random: &mut SeededRandom, words: &mut Vec<String>) {
    if argument.optional && random.chance(2) {
        return;
    }
    for repetition in 0..if argument.multiple { random.between(1, 2) } else { 1 } {
        if repetition == 0 || argument.multiple_token {
            words.extend(argument.token.map(str::to_owned));
        }
        match argument.kind {
            "pure-token" => {}
            "oneof" => add(random.pick(argument.of), keys, random, words),
            "block" => argument.of.iter().for_each(|part| add(part, keys, random, words)),
            "key" => words.push(random.pick(keys).clone()),
            "integer" | "double" | "unix-time" => words.push(random.below(3).to_string()),
            "pattern" => words.push("*".to_owned()),
            _ => words.push((*random.pick(&WORDS)).to_owned()),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_chosen_commands_exist_and_every_other_row_is_drawn() {
        for name in CHOSEN {
            assert!(request::rows().any(|spec| spec.name == *name), "{name}");
        }
        let mut random = SeededRandom::of(1, "rows");
        let requests = (0..20_000).map(|_| draw(&["k".to_owned()], &mut random));
        let drawn: std::collections::BTreeSet<_> = requests.filter_map(|one| Some(request::spec(&one)?.name)).collect();
        assert_eq!(drawn.len(), ROWS.len());
    }
}
