//! SORT in a [`Pass`]: reads the elements in batches, and keeps only those that LIMIT can still pick.

use super::options::SortOptions;
use super::order::Weighed;
use crate::context::Context;
use crate::pass::Pass;
use simurgh_keyspace::cold::{LoadError, Need};
use simurgh_protocol::CommandError;
use simurgh_values::paged::{ElementType, PageReader, PageTree};
use std::ops::Range;

/// A batch ends at either limit. The keys that BY names for it are in memory together.
const BATCH_ELEMENTS: usize = 32;
const BATCH_BYTES: usize = 256 << 10;

/// Copies the elements with these ranks.
pub(super) fn copy(
    pass: &Pass<'_>,
    reader: &mut PageReader<'_, LoadError>,
    ranks: Range<usize>,
) -> Result<Vec<Vec<u8>>, LoadError> {
    let mut elements = Vec::new();
    pass.gather(&mut |size| {
        elements.clear();
        reader.each_ranked(ranks.clone(), &mut |element, _| {
            elements.extend(size.add(size_of::<Vec<u8>>() + element.len())?.then(|| element.to_vec()));
            Ok(true)
        })
    })?;
    Ok(elements)
}

/// The elements that LIMIT picks among all `length`, in their order.
pub(super) fn sort(
    cx: &mut Context<'_>,
    pass: &Pass<'_>,
    of: ElementType,
    tree: &PageTree,
    length: usize,
    options: &SortOptions<'_>,
) -> Result<Vec<Vec<u8>>, CommandError> {
    // The ranks count only the elements that have not been dropped.
    let mut picked = Some(options.range(length)).filter(|picked| !picked.is_empty()).unwrap_or_default();
    let mut best = Weighed::default();
    let mut kept_bytes = 0;
    let mut added_bytes = 0;
    let mut next = 0;
    // Without a limit, the pages tell the size of the result. A sorted set has further records by name.
    let all_bytes = tree.stored_bytes() as usize / tree.len().max(1) * length;
    let mut outcome = if picked.len() == length { pass.check_kept(all_bytes) } else { Ok(()) };
    let mut reader = pass.reader(of, tree);
    // After a refusal the pass goes on only to find a weight that is no number, because Redis answers with that error.
    while next < length && (outcome.is_ok() || options.is_numeric()) {
        let batch = read_batch(&mut reader, next..length).map_err(|error| cx.fail_to_load(error))?;
        next += batch.len();
        let batch = weigh(cx, batch, options)?;
        if outcome.is_err() {
            continue;
        }
        added_bytes += batch.bytes();
        best.append(batch);
        // An element stays before the picked ones if all unread elements cannot push it among them.
        let ranks = picked.start.saturating_sub(length - next)..picked.end.min(best.elements.len());
        if next == length || (ranks.len() < best.elements.len() && added_bytes > kept_bytes / 4) {
            picked = picked.start - ranks.start..picked.end - ranks.start;
            best.keep(ranks, options);
            kept_bytes = best.bytes();
            added_bytes = 0;
        } else if ranks.len() == best.elements.len() {
            kept_bytes += std::mem::take(&mut added_bytes);
        }
        outcome = pass.check_kept(kept_bytes);
    }
    outcome?;
    // `weigh` may have forgotten that the destination is absent.
    options.store.iter().try_for_each(|destination| cx.load(&cx.key(destination), Need::Head))?;
    Ok(best.elements)
}

/// The first elements with these ranks.
fn read_batch(reader: &mut PageReader<'_, LoadError>, ranks: Range<usize>) -> Result<Vec<Vec<u8>>, LoadError> {
    let mut batch = Vec::new();
    let mut bytes = 0;
    reader.each_ranked(ranks, &mut |element, _| {
        batch.push(element.to_vec());
        bytes += element.len();
        Ok(batch.len() < BATCH_ELEMENTS && bytes < BATCH_BYTES)
    })?;
    Ok(batch)
}

/// The keys that BY loads leave memory again, because there is one for each element.
fn weigh(cx: &mut Context<'_>, batch: Vec<Vec<u8>>, options: &SortOptions<'_>) -> Result<Weighed, CommandError> {
    let new_keys = options.by.as_ref().map(|pattern| pattern.load(cx, &batch)).transpose()?;
    let weighed = Weighed::new(cx, batch, options);
    for name in new_keys.iter().flatten() {
        let shard = cx.shards.shard(cx.layout.shard_of(&cx.key(name)));
        shard.drop_keys(cx.database, std::iter::once(&name[..]), cx.discarded);
        shard.database_mut(cx.database).trim_absent_keys();
    }
    weighed
}
