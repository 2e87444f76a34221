//! The pages of an intersection or a difference. Its handler walks one key, and looks each member up in the others.
//!
//! Which pages those are depends on a second key, so they are read with the shards held. Only a key beyond memory is left for that.
//! A few pages are loaded here, so that the next such request finds them in memory. The handler's pass reads all others.

use super::PageRequest;
use crate::context::Context;
use simurgh_keyspace::cold::LoadError;
use simurgh_protocol::Args;
use simurgh_protocol::command::{Command, ValueNeed, each_key};
use simurgh_values::collection::Collection;
use simurgh_values::paged::{PageSizes, PageTree};

pub(crate) fn is_probing(needs: ValueNeed) -> bool {
    matches!(needs, ValueNeed::Intersection | ValueNeed::Difference)
}

/// The keys of the request are resident.
#[cold]
pub(crate) fn load(cx: &mut Context<'_>, command: Command, args: &Args<'_>) -> Result<(), LoadError> {
    let (mut sources, terms) = (Vec::new(), cx.page_terms());
    // The handler reports a request whose keys cannot be found.
    let _ = each_key(command.spec(), args, |key| {
        let is_source = !PageRequest { command, args: *args, word: key.index, terms }.overwrites_key();
        sources.extend(is_source.then(|| cx.key(args.at(key.index))));
    });
    if !sources.iter().any(|key| cx.database_of(key).with_pages(key, |_, tree| tree.is_whole()) == Some(false)) {
        return Ok(());
    }
    let candidates = if command.spec().needs == ValueNeed::Difference { &sources[..1] } else { &sources[..] };
    let length =
        |key| cx.database_of(key).get_plain(key).and_then(|entry| Some(entry.collection()?.len())).unwrap_or(0);
    let counted = candidates.iter().zip(candidates.iter().map(length));
    let Some((walked, count)) = counted.min_by_key(|(_, count)| *count) else { return Ok(()) };
    let bytes = (count as u64).saturating_mul(PageSizes::USUAL.leaf_bytes as u64);
    for key in &sources {
        let is_costly =
            |tree: &PageTree| tree.should_not_keep(bytes) || (key.bytes == walked.bytes && !tree.is_whole());
        if cx.database_of(key).with_pages(key, |_, tree| is_costly(tree)) == Some(true) {
            return Ok(());
        }
    }
    let members = cx.database_of(walked).get_plain(walked).and_then(|entry| members_of(&*entry.collection()?));
    let look = |value: &Collection| members.iter().flatten().for_each(|member| look_up(value, member));
    sources.iter().try_for_each(|key| match cx.database_of(key).load_pages(key, false, &look) {
        Err(LoadError::TooLarge { .. }) => Ok(()),
        loaded => loaded,
    })
}

/// `None` for a type that the handler refuses.
fn members_of(value: &Collection) -> Option<Vec<Vec<u8>>> {
    match value {
        Collection::Set(set) => Some(set.iter().map(|member| member.to_vec()).collect()),
        Collection::SortedSet(set) => Some(set.members(0..set.len()).map(|(member, _)| member.to_vec()).collect()),
        Collection::List(_) | Collection::Hash(_) | Collection::Stream(_) | Collection::Extension(_) => None,
    }
}

fn look_up(value: &Collection, member: &[u8]) {
    match value {
        Collection::Set(set) => _ = set.contains(&member.into()),
        Collection::SortedSet(set) => _ = set.score_of(member),
        Collection::List(_) | Collection::Hash(_) | Collection::Stream(_) | Collection::Extension(_) => {}
    }
}
