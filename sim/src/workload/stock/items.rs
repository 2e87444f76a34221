//! The items of a timeline: type × form × expiry × database × slot.

use simurgh_protocol::config::ConfigKey;

use super::kinds::{COMMON_CHANGES, KINDS, Kind};
use crate::options::TimelineOptions;
use crate::random::SeededRandom;

/// No other client erases these.
const DATABASES: [u64; 3] = [0, 0, 13];
/// The slots that migrations move.
const TAGS: [&str; 3] = ["{append}", "{a}", "{b}"];
/// A few elements stay packed, and many make a table. With an engine, knobs let either go over to pages.
const SIZES: [u64; 4] = [3, 24, 140, 140];
/// A time that no clock of a timeline reaches.
const FAR_MS: u64 = 9_000_000_000_123;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Expiry {
    None,
    KeyFar,
    KeySoon,
    FieldFar,
    FieldSoon,
}

#[derive(Debug)]
pub struct Item {
    pub kind: &'static Kind,
    pub key: String,
    pub database: u64,
    size: u64,
    expiry: Expiry,
    /// Nothing but the stock's client changes it. The others are there for the judges that compare nodes.
    pub is_judged: bool,
    pub is_made: bool,
}

impl Item {
    pub fn draw_all(options: &TimelineOptions) -> Vec<Self> {
        let mut random = SeededRandom::of(options.seed, "items of the stock");
        (0..random.between(6, 14)).map(|number| Self::draw(number, options, &mut random)).collect()
    }

    fn draw(number: u64, options: &TimelineOptions, random: &mut SeededRandom) -> Self {
        use Expiry::{FieldFar, FieldSoon, KeyFar, KeySoon, None};
        let kind = random.pick(KINDS);
        let expiry = match *random.pick(&[None, None, KeyFar, KeySoon]) {
            None if kind.name == "hash" => *random.pick(&[None, FieldFar, FieldSoon]),
            expiry => expiry,
        };
        let tag = if options.has_cluster_mode() { random.pick(&TAGS) } else { "" };
        let swarm = &options.swarm;
        let may_be_erased = swarm.may_flush || swarm.may_diverge() || swarm.has(ConfigKey::MaxMemory);
        let may_be_evicted = options.may_evict() && expiry == KeyFar;
        Self {
            kind,
            key: format!("stock:{tag}{}:{number}", kind.name),
            database: *random.pick(&DATABASES),
            // Linking vectors would take most of a timeline.
            size: (*random.pick(&SIZES)).min(if kind.name == "vectors" { 24 } else { u64::MAX }),
            expiry,
            is_judged: !(may_be_erased || may_be_evicted || matches!(expiry, KeySoon | FieldSoon)),
            is_made: false,
        }
    }

    pub fn state_key(&self) -> String {
        format!("{}:state", self.key)
    }

    /// The commands that show it. The last shows its expiry.
    pub fn shows(&self) -> Vec<String> {
        self.fill(&format!("DEBUG DIGEST-VALUE $;{};PEXPIRETIME $", self.kind.shows), 0, 0)
    }

    /// A few commands that read it.
    pub fn draw_reads(&self, random: &mut SeededRandom) -> Vec<String> {
        (0..6).flat_map(|_| self.draw_one(self.kind.reads, 0, random)).collect()
    }

    /// One command that reads or changes it.
    pub fn draw_single(&self, random: &mut SeededRandom) -> String {
        let alternatives = *random.pick(&[self.kind.reads, self.kind.changes]);
        self.draw_one(alternatives, 9000, random).remove(0)
    }

    fn draw_one(&self, alternatives: &str, state: usize, random: &mut SeededRandom) -> Vec<String> {
        let count_max = *random.pick(&[2, 8, self.size]);
        let (other, count) = (random.between(0, self.size).to_string(), random.between(1, count_max).to_string());
        let template =
            random.pick(&alternatives.split('|').collect::<Vec<_>>()).replace('!', &other).replace('%', &count);
        self.fill(&template, state, random.between(1, self.size))
    }

    /// The commands of a change, which makes the item anew unless it is known to be there.
    pub fn draw_change(&self, state: usize, random: &mut SeededRandom) -> Vec<String> {
        let mut commands = Vec::new();
        if self.is_made && self.expiry != Expiry::KeySoon && !random.chance(30) {
            for _ in 0..random.between(1, 3) {
                let changes = if random.chance(10) { COMMON_CHANGES } else { self.kind.changes };
                commands.extend(self.draw_one(changes, state, random));
            }
        } else {
            let (Kind { around: [first, last], adds: (command, words), .. }, elements) = (self.kind, 1..=self.size);
            commands.extend(self.fill(&format!("DEL $;{first}"), state, 0));
            if words.is_empty() {
                commands
                    .extend(elements.step_by(1 + self.size as usize / 40).flat_map(|it| self.fill(command, state, it)));
            } else {
                let all =
                    self.fill(command, state, 0).into_iter().chain(elements.flat_map(|it| self.fill(words, state, it)));
                commands.push(all.collect::<Vec<_>>().join(" "));
            }
            commands.extend(self.fill(last, state, 0));
        }
        let expiry = match self.expiry {
            Expiry::None => String::new(),
            Expiry::KeyFar => format!("PEXPIREAT $ {FAR_MS}"),
            Expiry::KeySoon => "PEXPIRE $ ?".to_owned(),
            Expiry::FieldFar => format!("HPEXPIREAT $ {FAR_MS} FIELDS 2 f1 f3"),
            Expiry::FieldSoon => format!("HPEXPIRE $ ? FIELDS 1 f{}", random.between(1, self.size)),
        };
        [commands, self.fill(&expiry, state, random.between(5, 900))].concat()
    }

    fn fill(&self, template: &str, state: usize, element: u64) -> Vec<String> {
        let text =
            template.replace('#', &(state + 1).to_string()).replace('?', &element.to_string()).replace('$', &self.key);
        text.split(';').filter(|command| !command.is_empty()).map(str::to_owned).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::options::Scenario;
    use crate::request;
    use simurgh_protocol::command::check_arity;

    #[test]
    fn every_change_consists_of_known_commands() {
        let mut random = SeededRandom::of(1, "changes");
        for mut item in (0..40).flat_map(|seed| Item::draw_all(&TimelineOptions::draw(seed, Scenario::Mixed))) {
            for state in 0..8 {
                for line in [item.draw_change(state, &mut random), item.draw_reads(&mut random), item.shows()].concat()
                {
                    let words = request::parse(&line);
                    assert!(request::spec(&words).is_some_and(|spec| check_arity(spec, words.len()).is_ok()), "{line}");
                }
                item.is_made = true;
            }
        }
    }
}
