//! A move of data is whole or refused. The start, a replica and the tools gather what they would lose in a [`Verdict`].

mod json_author;
mod module_settings;
mod ties;

pub use json_author::SnapshotAuthor;
pub use module_settings::{DefaultsFamily, ModuleSettings};
pub use ties::{Tie, Ties};

use simurgh_protocol::Args;
use simurgh_protocol::command::{Lookup, check_arity, each_key, lookup};
use simurgh_protocol::config::{ConfigKey, ConfigValues};
use simurgh_storage::rdb::missing::MissingKey;
use std::collections::BTreeSet;

/// A verdict names so many losses, and counts the rest.
const NAMED_MAX: usize = 1000;
/// The same for the single line of a refusal.
const REFUSAL_NAMED_MAX: usize = 20;
/// The longest part of a key or an error that is repeated.
const SHOWN_BYTES: usize = 200;

/// Redis records these commands also if it has refused them, or one of their items, with this error.
const RECORDED_REFUSALS: [(&str, &str); 6] = [
    ("BF.ADD", "ERR non scaling filter is full"),
    ("BF.MADD", "ERR non scaling filter is full"),
    ("BF.INSERT", "ERR non scaling filter is full"),
    ("CMS.INCRBY", "CMS: INCRBY overflow"),
    ("TOPK.INCRBY", "TopK: increment must be"),
    ("FT.SUGDEL", "WRONGTYPE"),
];

/// What a loss is about. Some options accept one kind.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum LossKind {
    /// A default of a module, which decides what its commands write.
    Setting,
    /// The keys, commands and other data of a module that this server lacks.
    MissingType,
    /// A search index, an alias or a dictionary.
    Index,
    /// A write, a value, a rule or a function.
    Data,
}

/// Which losses the operator has accepted.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Accepted {
    #[default]
    Nothing,
    Only(LossKind),
    All,
}

impl Accepted {
    /// By `accept-loss` and `skip-missing-types`.
    pub fn by(settings: &ConfigValues) -> Self {
        if settings.on(ConfigKey::AcceptLoss) {
            Self::All
        } else if settings.on(ConfigKey::SkipMissingTypes) {
            Self::Only(LossKind::MissingType)
        } else {
            Self::Nothing
        }
    }

    pub fn covers(self, kind: LossKind) -> bool {
        self == Self::All || self == Self::Only(kind)
    }
}

/// What a move would drop or change.
#[derive(Clone, Debug, Default)]
pub struct Verdict {
    named: BTreeSet<(LossKind, String)>,
    /// The further losses of each kind.
    unnamed: [u64; 4],
}

/// A move that has losses which nobody has accepted.
#[derive(Debug, thiserror::Error)]
#[error("the move would not be whole: {losses}")]
pub struct MoveRefused {
    losses: String,
    is_about_missing_types: bool,
}

impl MoveRefused {
    /// The narrowest directive with which a server goes on.
    pub fn directive(&self) -> &'static str {
        if self.is_about_missing_types { "skip-missing-types yes" } else { "accept-loss yes" }
    }
}

impl Verdict {
    /// `loss` is a clause that names what is lost, and why.
    pub fn add(&mut self, kind: LossKind, loss: &str) {
        // The first of each kind is named too, because the others may be accepted.
        let first_of_kind = self.named.range((kind, String::new())..).next().filter(|(found, _)| *found == kind);
        if self.named.len() < NAMED_MAX || first_of_kind.is_none() {
            self.named.insert((kind, loss.replace(char::is_control, " ")));
        } else {
            self.unnamed[kind as usize] += 1;
        }
    }

    pub fn add_missing_key(&mut self, database: u32, key: &MissingKey) {
        self.add(LossKind::MissingType, &format!("in database {database}, {key}"));
    }

    /// Adds what a module that this server lacks keeps beside the keys.
    pub fn add_module_data(&mut self, module: &str) {
        self.add(
            LossKind::MissingType,
            &format!("the module {module} has data beside the keys, which nothing reads here"),
        );
    }

    /// Adds a command of the source that has failed with the reply `error`.
    pub fn add_write(&mut self, database: u32, args: &Args<'_>, error: &[u8]) {
        let name = shown(args.at(0)).to_uppercase();
        let Lookup::Found(command) = lookup(args.at(0), args.get(1)) else {
            return self.add(LossKind::MissingType, &format!("the command {name} is unknown here"));
        };
        if let Some(key) = MissingKey::of_command(args) {
            return self.add_missing_key(database, &key);
        }
        let mut first_key = None;
        if check_arity(command.spec(), args.len()).is_ok() {
            let _ = each_key(command.spec(), args, |key| first_key = first_key.or(Some(key.index)));
        }
        let subject = shown(args.get(first_key.unwrap_or(1)).unwrap_or_default());
        let error = shown(error.strip_prefix(b"-").unwrap_or(error).trim_ascii_end());
        let kind = match command.spec() {
            spec if spec.docs.group == "search" => LossKind::Index,
            // RENAME finds no key if that was left out.
            spec if spec.docs.group == "generic" && error == "ERR no such key" => LossKind::MissingType,
            _ => LossKind::Data,
        };
        self.add(kind, &format!("the write {name} '{subject}' in database {database} fails here ('{error}')"));
    }

    pub fn merge(&mut self, other: &Self) {
        other.named.iter().for_each(|(kind, loss)| self.add(*kind, loss));
        self.unnamed.iter_mut().zip(other.unnamed).for_each(|(own, more)| *own += more);
    }

    pub fn is_whole(&self) -> bool {
        self.named.is_empty()
    }

    /// One clause for each loss.
    pub fn losses(&self) -> Vec<String> {
        self.listed(usize::MAX)
    }

    fn listed(&self, count_max: usize) -> Vec<String> {
        let mut listed: Vec<_> = self.named.iter().take(count_max).map(|(_, loss)| loss.clone()).collect();
        let rest = self.unnamed.iter().sum::<u64>() + (self.named.len() - listed.len()) as u64;
        listed.extend((rest > 0).then(|| format!("{rest} further losses")));
        listed
    }

    /// Whether the move may go on.
    pub fn check(&self, accepted: Accepted) -> Result<(), MoveRefused> {
        let mut open = Self::default();
        for (kind, loss) in self.named.iter().filter(|(kind, _)| !accepted.covers(*kind)) {
            open.named.insert((*kind, loss.clone()));
            open.unnamed[*kind as usize] = self.unnamed[*kind as usize];
        }
        if open.is_whole() {
            return Ok(());
        }
        let is_about_missing_types = open.named.iter().all(|(kind, _)| *kind == LossKind::MissingType);
        Err(MoveRefused { losses: open.listed(REFUSAL_NAMED_MAX).join("; "), is_about_missing_types })
    }
}

/// Whether a recorded command with this name and this error is a dropped write.
pub fn is_dropped(name: &[u8], error: &[u8]) -> bool {
    let error = error.strip_prefix(b"-").unwrap_or(error);
    let is_it = |(command, text): &(&str, &str)| {
        name.eq_ignore_ascii_case(command.as_bytes()) && error.starts_with(text.as_bytes())
    };
    !RECORDED_REFUSALS.iter().any(is_it)
}

fn shown(bytes: &[u8]) -> String {
    bytes[..bytes.len().min(SHOWN_BYTES)].escape_ascii().to_string()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn many_accepted_losses_hide_no_other() {
        let mut verdict = Verdict::default();
        (0..2 * NAMED_MAX).for_each(|number| verdict.add_module_data(&number.to_string()));
        let accepted = Accepted::Only(LossKind::MissingType);
        assert!(verdict.check(accepted).is_ok());
        verdict.add(LossKind::Data, "one");
        verdict.add(LossKind::Data, "another");
        assert_eq!(verdict.check(accepted).unwrap_err().losses, "one; 1 further losses");
        assert!(verdict.check(Accepted::All).is_ok());
    }
}
