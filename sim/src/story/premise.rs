//! A story's *premise* is its command, its value and the way in which it is sent. Each scene tells one story for every other command of
//! the grammar. The other parts go round, so that [`Scene::COUNT`] seeds in a row have each pair of them.

use std::collections::BTreeMap;

use simurgh_grammar::{StoryGenerator, StorySubject};
use simurgh_protocol::command::CommandFlags;

use super::scene::Scene;
use crate::random::SeededRandom;
use crate::request::{self, Request};

/// So many requests of a family show its commands.
const SAMPLES: usize = 600;
/// The further stories of each blocking command.
const WAITERS_FORMS: [Form; 3] = [Form::Absent, Form::Small, Form::Small];

crate::named_enum! {
    /// What the keys hold before the commands. The scene decides whether that is cold or shrunk.
    Form, "form" {
        /// Nothing.
        Absent = "absent",
        /// A few elements.
        Small = "small",
        /// Too many to stay packed.
        Large = "large",
    }
}

crate::named_enum! {
    /// When the first key expires, or some of its fields.
    Expiry, "expiry" {
        /// Never.
        Never = "never",
        /// Long after the timeline.
        Late = "late",
        /// Just before the commands.
        Before = "before",
        /// Between two of them.
        Between = "between",
        /// Just after them, while their records are on their way.
        After = "after",
    }
}

crate::named_enum! {
    /// How the commands are sent.
    Framing, "framing" {
        /// In one pipeline.
        Pipeline = "pipeline",
        /// Between MULTI and EXEC.
        Transaction = "transaction",
        /// By one script, which may stand in a transaction.
        Script = "script",
        /// By two clients in turn. A command that waits does not hold up the next.
        Turns = "turns",
        /// By two clients at once.
        Race = "race",
        /// The last in a transaction, whose client has watched the keys from the beginning.
        Watched = "watched",
    }
}

impl Framing {
    /// Whether an event can come between the commands.
    pub fn has_turns(self) -> bool {
        matches!(self, Self::Transaction | Self::Turns | Self::Watched)
    }
}

/// What a story is about.
#[derive(Debug, Clone, Copy)]
pub struct Premise {
    /// The name of a command that the story has, unless it is drawn.
    pub command: Option<&'static str>,
    /// The family of that command, and the type of the value.
    pub subject: StorySubject,
    /// The size of the value.
    pub form: Form,
    /// Its end.
    pub expiry: Expiry,
    /// How the commands are sent.
    pub framing: Framing,
    /// Its command comes first, and should have to wait.
    pub waits: bool,
}

/// Whether a story may have this request: a data command that names some of the story's keys, and no other.
pub fn is_fit(request: &Request, keys: &[Vec<u8>]) -> bool {
    let named = request::keys_of(request);
    request::data_command(request).is_some()
        && !named.is_empty()
        && named.iter().all(|key| keys.iter().any(|it| it == key))
}

/// Each such command of the grammar, with the family that makes it most often.
fn commands() -> Vec<(&'static str, StorySubject)> {
    let mut best: BTreeMap<&'static str, (usize, StorySubject)> = BTreeMap::new();
    for subject in StorySubject::all() {
        let mut generator = StoryGenerator::new(0, subject, "key", 2);
        let mut counts: BTreeMap<&'static str, usize> = BTreeMap::new();
        for _ in 0..SAMPLES {
            let request = generator.of_family();
            if let Some(spec) = request::spec(&request).filter(|_| is_fit(&request, generator.keys())) {
                *counts.entry(spec.name).or_default() += 1;
            }
        }
        for (name, count) in counts {
            if best.get(name).is_none_or(|(most, _)| count > *most) {
                best.insert(name, (count, subject));
            }
        }
    }
    best.into_iter().map(|(name, (_, subject))| (name, subject)).collect()
}

impl Premise {
    /// One for half of the commands and a few that wait, in an order that the seed draws.
    pub fn all_of(seed: u64) -> Vec<Self> {
        Self::among(&commands(), seed)
    }

    fn among(commands: &[(&'static str, StorySubject)], seed: u64) -> Vec<Self> {
        let (scene, pass) = (seed as usize % Scene::COUNT, seed as usize / Scene::COUNT);
        let premise = |(place, (name, subject)): (usize, &(&'static str, StorySubject))| {
            let number = scene + 7 * place + 11 * pass;
            Self::numbered(Some(name), subject.with_type(scene + place + pass), number)
        };
        let mut premises: Vec<Self> = commands.iter().enumerate().map(premise).collect();
        let Scene { event, fault, .. } = Scene::of(seed);
        let mut turn = event as usize + fault as usize + pass;
        // Few requests of a blocking command wait, and only those meet an event in another way than all others.
        let blocks = |it: &&Self| {
            request::rows().any(|row| Some(row.name) == it.command && row.flags.contains(CommandFlags::BLOCKING))
        };
        let waiting = |it: &Self| {
            WAITERS_FORMS.map(|form| Self { form, expiry: Expiry::Never, framing: Framing::Turns, waits: true, ..*it })
        };
        let waiters: Vec<Self> = premises.iter().filter(blocks).flat_map(waiting).collect();
        premises.retain(|_| {
            turn += 1;
            turn.is_multiple_of(2)
        });
        premises.extend(waiters);
        let mut random = SeededRandom::of(seed, "order of the stories");
        premises.sort_by_cached_key(|_| random.bits());
        premises
    }

    /// Any premise.
    pub fn draw(random: &mut SeededRandom) -> Self {
        let subjects: Vec<_> = StorySubject::all().collect();
        Self::numbered(
            None,
            random.pick(&subjects).with_type(random.index(StorySubject::types())),
            random.index(1 << 20),
        )
    }

    fn numbered(command: Option<&'static str>, subject: StorySubject, number: usize) -> Self {
        let (forms, expiries) = (Form::ALL.len(), Expiry::ALL.len());
        Self {
            command,
            subject,
            form: Form::ALL[number % forms],
            expiry: Expiry::ALL[number / forms % expiries],
            framing: Framing::ALL[number / forms / expiries % Framing::ALL.len()],
            waits: false,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use simurgh_protocol::command::Command;
    use std::collections::BTreeSet;

    #[test]
    fn one_row_of_seeds_has_each_pair_of_parts() {
        let commands = commands();
        let mut rows = Vec::new();
        for seed in 500..500 + Scene::COUNT as u64 {
            let Scene { event, fault, .. } = Scene::of(seed);
            for Premise { command, form, expiry, framing, .. } in Premise::among(&commands, seed) {
                let place = commands.iter().position(|(name, _)| Some(*name) == command).unwrap();
                rows.push([place, form as usize, expiry as usize, framing as usize, event as usize, fault as usize]);
            }
        }
        let values = |part: usize| rows.iter().map(|row| row[part]).max().unwrap() + 1;
        for (one, other) in (0..6).flat_map(|one| (0..one).map(move |other| (one, other))) {
            let pairs: BTreeSet<_> = rows.iter().map(|row| (row[one], row[other])).collect();
            assert_eq!(pairs.len(), values(one) * values(other), "parts {one} and {other}");
        }
    }

    #[test]
    fn each_command_that_writes_a_key_has_its_story() {
        /// Only nodes send these.
        const INTERNAL: [&str; 2] = ["plugin.patch", "restore-asking"];
        let told: BTreeSet<_> = commands().into_iter().map(|(name, _)| name).collect();
        let writes = request::rows().filter(|spec| {
            matches!(spec.command, Some(Command::Data(_)))
                && spec.has_keys()
                && spec.flags.contains(CommandFlags::WRITE)
        });
        let missing: Vec<_> = writes.map(|spec| spec.name).filter(|name| !told.contains(name)).collect();
        assert_eq!(missing, INTERNAL);
    }
}
