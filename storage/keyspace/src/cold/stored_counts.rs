//! Reads the records that count a space's keys. The keys themselves stand in for one that is damaged.
//!
//! Damage that has taken counts has often taken heads too, and nobody can count those. So a checkpoint marks such a group of slots as
//! uncounted for good, and each start counts its sound keys.

use super::ScanPlace;
use simurgh_engines::{Error, KeyRange, View};
use simurgh_formats::engine::counts::{GROUP_SLOTS, GroupCounts, KeyCounts, Summary};
use simurgh_formats::engine::head::Head;
use simurgh_formats::engine::keys;
use simurgh_values::primitives::key_hash::{Key, slot_of};
use std::ops::RangeInclusive;

const SCAN_BYTES: usize = 1 << 20;

/// The counts of a group of slots. `None` if it is uncounted. This may block.
pub(super) fn read_group(view: &dyn View, space: u64, group: usize) -> Result<Option<GroupCounts>, Error> {
    match view.get(&keys::counts(space, group)) {
        Ok(Some(record)) if record == GroupCounts::UNCOUNTED => Ok(None),
        Err(Error::Damaged(_)) => Ok(None),
        found => GroupCounts::decode(&found?.unwrap_or_default()).map(Some),
    }
}

/// Counts the keys of a group that can be loaded, and says whether those are all. This may block.
pub(super) fn count_group(view: &dyn View, space: u64, group: usize) -> Result<(GroupCounts, bool), Error> {
    let (mut slots, first) = ([KeyCounts::default(); GROUP_SLOTS], group * GROUP_SLOTS);
    let hashes = ScanPlace::of_slot(first).hashes_until(first + GROUP_SLOTS - 1);
    let is_whole = each_sound_key(view, space, &hashes, &mut |hash, head| {
        let counts = &mut slots[slot_of(hash) % GROUP_SLOTS];
        counts.plus(KeyCounts::of_key(&head.facts)).map(|sum| *counts = sum)
    })?;
    Ok((GroupCounts(slots), is_whole))
}

/// This may block.
pub(super) fn read_summary(view: &dyn View, space: u64) -> Result<Summary, Error> {
    let found = view.get(&keys::summary(space));
    let Err(Error::Damaged(_)) = found else { return Summary::decode(found?.as_deref()) };
    let mut summary = Summary::default();
    each_sound_key(view, space, &(0..=u64::MAX), &mut |_, head| {
        summary.data_bytes += head.data_bytes();
        head.facts.bin.into_iter().for_each(|bin| *summary.bins.entry(bin).or_default() += 1);
        Ok(())
    })?;
    Ok(summary)
}

/// Takes the hash and the head of a key.
type HeadVisitor<'a> = dyn FnMut(u64, Head<'_>) -> Result<(), Error> + 'a;

/// Returns whether no head is damaged. A key whose head is can still be loaded if its value lies apart.
fn each_sound_key(
    view: &dyn View,
    space: u64,
    hashes: &RangeInclusive<u64>,
    with: &mut HeadVisitor<'_>,
) -> Result<bool, Error> {
    if each_sound_record(view, keys::heads(space, hashes), with)? {
        return Ok(true);
    }
    each_sound_record(view, keys::values(space, hashes), &mut |hash, head| match view
        .get(&keys::head(space, &Key { bytes: head.key, hash }))
    {
        Err(Error::Damaged(_)) => with(hash, head),
        other => other.map(drop),
    })?;
    Ok(false)
}

/// Returns whether no damage was passed.
fn each_sound_record(view: &dyn View, range: KeyRange, with: &mut HeadVisitor<'_>) -> Result<bool, Error> {
    let (mut rest, mut is_whole) = (Some(range), true);
    while let Some(range) = rest {
        let scanned = view.scan(&range, SCAN_BYTES);
        let is_damaged = matches!(scanned, Err(Error::Damaged(_)));
        let found = if is_damaged { view.salvage(&range, SCAN_BYTES) } else { scanned }?;
        found
            .records
            .iter()
            .try_for_each(|record| Head::of_record(record).and_then(|(hash, head)| with(hash, head)))?;
        (rest, is_whole) = (found.rest, is_whole && !is_damaged);
    }
    Ok(is_whole)
}
