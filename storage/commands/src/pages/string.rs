//! The pages of a string.

use super::request::PageRequest;
use crate::bitmap::range::picked_bytes;
use crate::bitmap::used_bytes;
use crate::effort::request::{count_at, integer_at};
use crate::string::{FLOAT_BYTES, range};
use simurgh_protocol::command::{Command, DataCommand, ValueNeed};
use simurgh_values::paged::PageTree;
use simurgh_values::paged_string::PagedString;
use std::ops::Range;

#[expect(clippy::wildcard_enum_match_arm, reason = "the rows tell the other commands apart")]
impl PageRequest<'_> {
    pub(super) fn touch_string(&self, string: &PagedString, tree: &PageTree) {
        if !self.takes_string() {
            return;
        }
        let scanned = match self.command {
            Command::Data(DataCommand::Bitcount) => picked_bytes(&self.args, 2, string.text_length()),
            Command::Data(DataCommand::Bitpos) => picked_bytes(&self.args, 3, string.text_length()),
            _ => self.command.spec().needs.is_one_pass(&self.args).then(|| 0..string.text_length()),
        };
        // These read the other pages of a long range by themselves, and keep none.
        let kept = scanned.filter(|range| !tree.should_not_keep(range.len() as u64));
        for range in self.copied_ranges(string.text_length()).into_iter().chain(kept) {
            string.touch(range);
        }
    }

    /// How much of a string the handler copies.
    #[must_use]
    pub fn copied_bytes(&self, string: &PagedString) -> usize {
        let length = string.text_length();
        self.copied_ranges(length).iter().map(|range| range.end.min(length).saturating_sub(range.start)).sum()
    }

    /// The other commands answer WRONGTYPE.
    fn takes_string(&self) -> bool {
        matches!(self.command.spec().docs.group, "string" | "bitmap" | "generic")
    }

    fn copied_ranges(&self, length: usize) -> Vec<Range<usize>> {
        let (spec, args) = (self.command.spec(), &self.args);
        let reads_all = matches!(spec.needs, ValueNeed::AllPages | ValueNeed::ValueByOption) && !self.overwrites_key();
        let from = |first: Option<usize>, bytes: usize| first.map(|first| first..first.saturating_add(bytes));
        let only = match self.command {
            _ if !self.takes_string() || spec.needs.is_one_pass(args) => None,
            _ if spec.needs == ValueNeed::Number => Some(0..length.min(FLOAT_BYTES)),
            _ if reads_all => Some(0..length),
            Command::Data(DataCommand::Bitfield | DataCommand::BitfieldRo) => return used_bytes(args),
            Command::Data(DataCommand::Getbit | DataCommand::Setbit) => from(count_at(args, 2).map(|bit| bit / 8), 1),
            Command::Data(DataCommand::Setrange) => from(count_at(args, 2), args.at(3).len()),
            Command::Data(DataCommand::Append) => from(Some(length), args.at(2).len()),
            Command::Data(DataCommand::Getrange | DataCommand::Substr) => {
                integer_at(args, 2).zip(integer_at(args, 3)).map(|(start, end)| range(length, start, end))
            }
            _ => None,
        };
        Vec::from_iter(only)
    }
}
