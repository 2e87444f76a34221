//! The pages of a stream, each of which is a node.

use super::PageRequest;
use crate::effort::request::{all_if_zero, count_after};
use crate::stream::{
    References, StreamReadCommand, Surplus, TrimBound, TrimCommand, TrimOptions, XautoclaimOptions, XreadArguments,
    first_kept_rank,
};
use simurgh_protocol::command::{DataCommand, ValueNeed};
use simurgh_values::paged::PageTree;
use simurgh_values::stream::{ConsumerGroup, Entries, Stream, StreamId};

/// The pages of a longer read are asked for at once, so that one beyond memory is refused before it loads any.
const WALKED_MAX: usize = 1024;
/// The entries that XINFO STREAM FULL shows without COUNT.
const SHOWN: usize = 10;

/// The entries of a stream within a plan.
#[derive(Clone, Copy)]
struct PlannedEntries<'a> {
    entries: &'a Entries,
    tree: &'a PageTree,
}

#[expect(clippy::wildcard_enum_match_arm, reason = "the rows tell the other commands apart")]
pub(super) fn touch(request: &PageRequest<'_>, command: DataCommand, stream: &Stream, tree: &PageTree) -> Option<()> {
    let (args, planned) = (&request.args, PlannedEntries { entries: &stream.entries, tree });
    match command {
        DataCommand::Xadd => {
            tree.touch_last();
            planned.touch_trim(request, stream, TrimCommand::RepeatedXadd)?;
        }
        DataCommand::Xtrim => planned.touch_trim(request, stream, TrimCommand::Xtrim)?,
        DataCommand::Xsetid => tree.touch_last(),
        DataCommand::XinfoStream => {
            let full = args.is(3, "FULL").then(|| count_after(args, 4, "COUNT").map_or(SHOWN, all_if_zero));
            tree.touch_last();
            tree.touch(0..full.unwrap_or(1));
        }
        DataCommand::Xrange | DataCommand::Xrevrange => {
            let is_reversed = command == DataCommand::Xrevrange;
            let (start, end) = if is_reversed { (3, 2) } else { (2, 3) };
            let ids = (StreamId::parse_start(args.at(start)).ok()?, StreamId::parse_end(args.at(end)).ok()?);
            planned.touch_range(ids, count_after(args, 4, "COUNT").unwrap_or(usize::MAX), is_reversed)?;
        }
        DataCommand::Xread => planned.touch_read(request, stream, StreamReadCommand::Xread)?,
        DataCommand::Xreadgroup => planned.touch_read(request, stream, StreamReadCommand::Xreadgroup)?,
        DataCommand::Xautoclaim => planned.touch_auto_claim(request, stream.groups.get(args.at(2))?)?,
        _ if command.spec().needs == ValueNeed::NamedElements => {
            let deletes = matches!(command, DataCommand::Xdel | DataCommand::Xdelex | DataCommand::Xackdel);
            let nodes = args.from(2).filter_map(|word| stream.entries.ranks_of_node(StreamId::parse(word, 0).ok()?));
            // Once a node is deleted, the one behind it may be the first, and its further ids lead to the one before it.
            let margin = usize::from(deletes);
            nodes.for_each(|ranks| tree.touch(ranks.start.saturating_sub(margin)..ranks.end + margin));
        }
        _ => {}
    }
    Some(())
}

impl PlannedEntries<'_> {
    /// An entry whose page is missing counts as being there.
    fn may_have(self, id: StreamId) -> bool {
        self.entries.get(id).is_some() || self.tree.is_blocked()
    }

    fn touch_range(self, (from, to): (StreamId, StreamId), count: usize, is_reversed: bool) -> Option<()> {
        if count > WALKED_MAX && from <= to {
            let (start, end) = (self.entries.ranks_of_node(from)?.start, self.entries.ranks_of_node(to)?.end);
            let length = count.min(end - start);
            self.tree.touch(if is_reversed { end - length..end } else { start..start + length });
            // Only the nodes at the two ends have entries that do not count.
            if length == end - start || self.tree.is_blocked() {
                return None;
            }
        }
        let range = self.entries.range(from, to);
        if is_reversed {
            range.rev().take(count).for_each(drop)
        } else {
            range.take(count).for_each(drop)
        }
        Some(())
    }

    fn touch_trim(self, request: &PageRequest<'_>, stream: &Stream, command: TrimCommand) -> Option<()> {
        let options = TrimOptions::read(&request.args, command).ok()?;
        let mut trim = options.trim_with(request.terms.is_repeating, request.terms.node_entries).ok()??;
        if let (TrimBound::Length(length), TrimCommand::RepeatedXadd) = (trim.bound, command) {
            trim.bound = TrimBound::Length(length.saturating_sub(1));
        }
        let last_removed = match trim.references {
            References::Keep => self.entries.ranks_of_node_at(first_kept_rank(self.entries, &trim)?)?,
            References::Delete | References::Spare => {
                let end = Surplus::find(stream, &trim).end;
                if self.tree.is_blocked() {
                    self.touch_pending(stream, first_kept_rank(self.entries, &trim)?);
                }
                end..end
            }
        };
        self.tree.touch(last_removed.start..last_removed.end + 1);
        Some(())
    }

    /// Asks at once for the nodes below a rank that have pending entries. A trim would find them one in each round.
    fn touch_pending(self, stream: &Stream, end: usize) {
        for (_, group) in stream.groups.iter() {
            let nodes =
                group.pending_in(StreamId::MIN..=StreamId::MAX).filter_map(|(id, _)| self.entries.ranks_of_node(id));
            nodes.take_while(|ranks| ranks.start < end).for_each(|ranks| self.tree.touch(ranks));
        }
    }

    fn touch_read(self, request: &PageRequest<'_>, stream: &Stream, command: StreamReadCommand) -> Option<()> {
        let (args, now_ms) = (&request.args, request.terms.now_ms);
        let options = XreadArguments::read(args, command, now_ms).ok()?;
        let words = options.streams.clone()?;
        let keys = Some(words.start..words.start + words.len() / 2).filter(|keys| keys.contains(&request.word))?;
        let id = args.at(request.word + keys.len());
        // A stream that is named twice is read on where the first read has ended.
        let times = keys.filter(|at| args.at(*at) == args.at(request.word)).count();
        let limit = options.limits.entries_max().saturating_mul(times);
        // The handler finds one entry more than it has room for.
        let after = |id: StreamId| self.touch_range((id.next()?, StreamId::MAX), limit.saturating_add(1), false);
        self.tree.touch_last();
        let Some((group, consumer)) = options.group else { return after(StreamId::parse(id, 0).ok()?) };
        let group = stream.groups.get(group)?;
        if let Some(first) = StreamId::parse(id, 0).ok().and_then(StreamId::next) {
            let held = group.held_in(group.consumer_named(consumer)?, first..=StreamId::MAX);
            held.take(limit).for_each(|(id, _)| _ = self.entries.get(id));
            return Some(());
        }
        if let Some(min_idle) = options.min_idle {
            let is_idle = |id| group.pending_in(id..=id).any(|(_, pending)| pending.is_idle_for(min_idle, now_ms));
            // A read that waits also looks at the first entry that is not idle yet.
            group
                .ids_in_claim_order()
                .filter(|id| self.may_have(*id))
                .take(limit)
                .take_while(|id| is_idle(*id))
                .for_each(drop);
        }
        after(group.last_id)
    }

    fn touch_auto_claim(self, request: &PageRequest<'_>, group: &ConsumerGroup) -> Option<()> {
        let options = XautoclaimOptions::read(&request.args).ok()?;
        let looked_at = group.pending_in(options.start..=StreamId::MAX).take(usize::try_from(options.looks()).ok()?);
        let counted = looked_at
            .filter(|(id, pending)| !self.may_have(*id) || pending.is_idle_for(options.min_idle, request.terms.now_ms));
        counted.take(usize::try_from(options.count).ok()?).for_each(drop);
        Some(())
    }
}
