//! The pages of a command that looks at all elements.

use super::PageRequest;
use crate::sort;
use simurgh_protocol::command::{Command, DataCommand, ValueNeed};
use simurgh_values::collection::{Collection, CollectionKind};
use simurgh_values::paged::PageTree;
use simurgh_values::sorted_set::SortedSet;

impl PageRequest<'_> {
    pub(super) fn touch_whole(&self, collection: &Collection, tree: &PageTree) {
        let may_pass = self.command.spec().needs != ValueNeed::AllPages;
        let is_sort = matches!(self.command, Command::Data(DataCommand::Sort | DataCommand::SortRo));
        if may_pass && tree.is_too_large_to_keep() {
            // A pass would end in a refusal. This one comes sooner, and before the first write of a transaction.
            if is_sort && sort::keeps_all(&self.args, collection.len()) {
                tree.touch(0..collection.len());
            }
        } else if !may_pass && SortedSet::of(collection).is_some_and(SortedSet::has_leftovers) {
            // A copy, a dump and a union read no record by name of such a set.
            tree.touch(0..collection.len());
        } else {
            tree.touch_all();
        }
    }
}
