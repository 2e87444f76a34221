//! A dictionary as the value of a key.

use crate::commands::GetOptions;
use crate::completion::Completions;
use crate::entry::Entry;
use crate::pattern::Pattern;
use crate::stored::{FrozenDictionary, SUGGESTIONS};
use crate::tree::{Node, Tree};
use simurgh_extension::{Extension, ExtensionType, Frozen, size_class};
use simurgh_protocol::Args;
use simurgh_protocol::command::DataCommand;
use xxhash_rust::xxh3::Xxh3;

/// About how many entries and nodes a search examines for each completion, and a fuzzy one before its first.
const EXAMINED_PER_COMPLETION: usize = 64;
const EXAMINED_IF_FUZZY: usize = 8192;
/// Comparing one of them with the pattern, and queueing it.
const EXAMINATION_STEPS: usize = 4;
/// For texts and payloads that are copied.
const BYTES_PER_STEP: usize = 256;

/// Texts with scores and payloads. A clone takes no time, and later changes of the original leave it alone.
#[derive(Clone, Debug, Default)]
pub struct Dictionary {
    root: Option<Tree>,
}

impl Dictionary {
    pub(crate) fn len(&self) -> usize {
        self.root.as_ref().map_or(0, |root| root.summary.count)
    }

    pub(crate) fn get(&self, text: &[u8]) -> Option<&Entry> {
        self.root.as_ref()?.get(text)
    }

    /// Adds an entry, or replaces the one with its text.
    pub(crate) fn put(&mut self, entry: Entry) {
        match &mut self.root {
            Some(root) => root.put(entry),
            None => self.root = Some(Tree::of(Node::Leaf(vec![entry]))),
        }
    }

    /// Returns whether the text was there.
    pub(crate) fn remove(&mut self, text: &[u8]) -> bool {
        let Some(root) = self.root.as_mut().filter(|root| root.get(text).is_some()) else { return false };
        if root.summary.count == 1 {
            self.root = None;
        } else {
            root.remove(text);
        }
        true
    }

    /// The entries in their order, from a position on.
    pub(crate) fn entries_from(&self, mut position: usize) -> impl Iterator<Item = &Entry> {
        let runs = std::iter::from_fn(move || {
            let run = self.root.as_ref()?.run_from(position);
            position += run.len();
            (!run.is_empty()).then_some(run)
        });
        runs.flatten()
    }

    pub(crate) fn complete<'a>(&'a self, pattern: &'a Pattern) -> Completions<'a> {
        Completions::new(self.root.as_ref(), pattern)
    }
}

impl Extension for Dictionary {
    fn extension_type(&self) -> &'static ExtensionType {
        &SUGGESTIONS
    }

    fn bytes(&self) -> usize {
        size_class(size_of::<Self>()) + self.root.as_ref().map_or(0, |root| root.summary.bytes)
    }

    fn free_effort(&self) -> usize {
        self.len()
    }

    /// Only FT.SUGGET can take long.
    fn request_steps(&self, _command: DataCommand, args: &Args<'_>) -> usize {
        let Some(options) = args.is(0, "FT.SUGGET").then(|| GetOptions::parse(args).ok()).flatten() else { return 0 };
        let count = options.count.min(self.len());
        let examined = count * EXAMINED_PER_COMPLETION + if options.is_fuzzy { EXAMINED_IF_FUZZY } else { 0 };
        examined.min(self.len()) * EXAMINATION_STEPS + count * (self.bytes() / self.len().max(1)) / BYTES_PER_STEP
    }

    fn digest(&self) -> Option<u128> {
        let mut hash = Xxh3::new();
        for entry in self.entries_from(0) {
            for part in [entry.text(), entry.payload(), &entry.score.to_le_bytes()] {
                hash.update(&(part.len() as u64).to_le_bytes());
                hash.update(part);
            }
        }
        Some(hash.digest128())
    }

    fn duplicate(&self) -> Box<dyn Extension> {
        Box::new(self.clone())
    }

    fn freeze(&self) -> Box<dyn Frozen> {
        Box::new(FrozenDictionary::new(self.clone()))
    }
}
