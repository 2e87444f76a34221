//! Finds the pages that a request needs of a collection in pages, from the `needs` of its row.
//!
//! These functions run within a plan (`PageTree::plan`), where a lookup notes a missing page and finds nothing. So they only make the
//! lookups that the handler will make, and run again when the pages have arrived. They may use more pages than the handler, but never
//! fewer. The arguments may be invalid: a function returns `None` for a request that its handler will refuse.

mod draws;
mod hash;
mod list;
pub(crate) mod probes;
mod request;
mod sorted_set;
mod stream;
mod string;
mod whole;

pub use request::{PageRequest, PageTerms};

use crate::effort::request::count_after;
use crate::scan::found::STEPS_PER_ELEMENT;
use crate::scan::options::COUNT;
use crate::scan::parse_cursor;
use simurgh_protocol::command::{Command, DataCommand, ValueNeed};
use simurgh_series::Series;
use simurgh_values::collection::{Collection, CollectionKind};
use simurgh_values::paged::PageTree;
use simurgh_values::paged_string::PagedString;
use simurgh_values::set::Set;
use simurgh_values::sorted_set::SortedSet;

impl PageRequest<'_> {
    /// Uses the pages that the request needs of its key's value.
    pub fn touch(&self, collection: &Collection) {
        if let Some((string, tree)) = PagedString::of(collection).zip(collection.pages()) {
            return self.touch_string(string, tree);
        }
        if let (Some(series), Command::Data(command)) = (Series::of(collection), self.command) {
            series.touch_request(command, &self.args, self.word);
        }
        // A command of another type answers WRONGTYPE.
        if let Some(tree) = collection.pages().filter(|_| is_for(self.command.spec().docs.group, collection)) {
            self.touch_by_need(collection, tree);
        }
    }

    fn touch_by_need(&self, collection: &Collection, tree: &PageTree) -> Option<()> {
        let (needs, args) = (self.command.spec().needs, &self.args);
        if needs == ValueNeed::AllPages || needs.is_one_pass(args) {
            return (!self.overwrites_key()).then(|| self.touch_whole(collection, tree));
        }
        let Command::Data(command) = self.command else { return None };
        match (needs, collection) {
            (ValueNeed::Cursor, _) => {
                let (cursor, count) =
                    (parse_cursor(args.at(2))?, count_after(args, 3, "COUNT").unwrap_or(COUNT as usize));
                match SortedSet::of(collection) {
                    Some(set) => set.touch_scan(cursor, count, count.saturating_mul(STEPS_PER_ELEMENT as usize)),
                    None => tree.touch_scan(cursor, count),
                }
            }
            (ValueNeed::Draws, _) => draws::touch(self, command, collection, tree)?,
            (ValueNeed::NamedElements, Collection::Set(set)) => self.touch_members(command, set),
            (_, Collection::List(list)) => list::touch(self, command, list, tree)?,
            (_, Collection::Hash(hash)) => hash::touch(self, command, hash)?,
            (_, Collection::SortedSet(set)) => sorted_set::touch(self, command, set, tree)?,
            (_, Collection::Stream(stream)) => stream::touch(self, command, stream, tree)?,
            (_, Collection::Set(_) | Collection::Extension(_)) => {}
        }
        Some(())
    }

    fn touch_members(&self, command: DataCommand, set: &Set) {
        let first = if command == DataCommand::Smove { 3 } else { 2 };
        self.args.from(first).for_each(|member| _ = set.contains(&member.into()));
    }
}

/// Whether the commands of a group take a value of this type.
fn is_for(group: &str, collection: &Collection) -> bool {
    match collection {
        _ if group == "generic" => true,
        Collection::List(_) => group == "list",
        Collection::Hash(_) => group == "hash",
        Collection::Set(_) => matches!(group, "set" | "sorted-set"),
        Collection::SortedSet(_) => matches!(group, "sorted-set" | "geo"),
        Collection::Stream(_) => group == "stream",
        Collection::Extension(_) => false,
    }
}
