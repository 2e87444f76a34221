//! A swarm's scripts and functions. They run the swarm's own commands, which come as arguments.

use super::families::Subject;
use super::{SwarmGenerator, dump, is_among};
use crate::scope::KeyKind;
use crate::script::{CALL, LIBRARY, LOOKS, PCALL, SUMS, orders_by_address};
use crate::{RequestWords, words};

/// Runs several commands, each behind the number of its words.
const SEVERAL: &str = "local at, reply = 1 while at <= #ARGV do local last = at + ARGV[at] \
    reply = redis.pcall(unpack(ARGV, at + 1, last)) at = last + 1 end return reply";

impl SwarmGenerator {
    pub(super) fn script(&mut self) -> RequestWords {
        let rules = &mut self.rules;
        let eval = rules.from(&["EVAL", "EVAL", "EVAL", "EVAL", "EVAL_RO"]);
        let head = match rules.random.below(24) {
            0..5 => words(&[&eval, &rules.from(&[CALL, PCALL])]),
            5..7 => words(&[&eval, &rules.from(LOOKS)]),
            7..12 => return self.several(),
            12..14 => words(&[&rules.from(&["EVALSHA", "EVALSHA", "EVALSHA_RO"]), &rules.from(&SUMS[..3])]),
            14..17 => words(&[b"FCALL", b"call"]),
            17 => words(&[&rules.from(&["FCALL", "FCALL_RO"]), b"read"]),
            18 => {
                rules.choose_subject(Subject::Kind(KeyKind::String));
                let mut all = rules.values();
                // The rule sometimes miscounts, which would make a key of the value.
                all[2] = b"1".to_vec();
                return all;
            }
            _ => return self.script_administration(),
        };
        let mut arguments = self.data_command();
        // A seed must give the same trace each time.
        while orders_by_address(&head[1], &arguments) {
            arguments = self.data_command();
        }
        self.with_keys(head, arguments)
    }

    fn several(&mut self) -> RequestWords {
        let mut arguments = Vec::new();
        for _ in 0..2 + self.rules.random.below(3) {
            let command = self.data_command();
            arguments.push(command.len().to_string().into_bytes());
            arguments.extend(command);
        }
        self.with_keys(words(&[b"EVAL", SEVERAL.as_bytes()]), arguments)
    }

    /// Joins a call and its arguments. It mostly declares the keys that the arguments name, and always one at least.
    fn with_keys(&mut self, mut all: RequestWords, arguments: RequestWords) -> RequestWords {
        let mut declared: RequestWords = self.keys().iter().filter(|key| arguments.contains(key)).cloned().collect();
        if declared.is_empty() || self.rules.random.one_in(5) {
            declared = vec![self.rules.key()];
        }
        all.push(declared.len().to_string().into_bytes());
        all.extend(declared);
        all.extend(arguments);
        all
    }

    fn script_administration(&mut self) -> RequestWords {
        let rules = &mut self.rules;
        loop {
            let all = match rules.random.below(16) {
                0..3 => words(&[b"FUNCTION", b"LOAD", b"REPLACE", LIBRARY.as_bytes()]),
                3 => words(&[b"SCRIPT", b"LOAD", &rules.from(&[CALL, PCALL])]),
                4 => {
                    let policy = rules.from(&["APPEND", "REPLACE", "FLUSH"]);
                    words(&[b"FUNCTION", b"RESTORE", &dump::library(LIBRARY), &policy])
                }
                5 => words(&[b"FUNCTION", &rules.from(&["DUMP", "DUMP", "LIST", "HELP"])]),
                6 if rules.random.one_in(3) => words(&[b"SCRIPT", b"HELP"]),
                6 => words(&[b"SCRIPT", b"SHOW", &rules.from(SUMS)]),
                7..11 => rules.script_kept(),
                _ => rules.function_kept(),
            };
            // These act on another client's script, or on the connection.
            if !is_among(&all[1], &["KILL", "DEBUG"]) {
                return all;
            }
        }
    }
}
