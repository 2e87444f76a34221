//! Reads the records that count a space's keys. The heads stand in for one that is damaged, until a checkpoint writes it anew.

use super::ScanPlace;
use simurgh_engines::{Error, View};
use simurgh_formats::engine::counts::{GROUP_SLOTS, GroupCounts, KeyCounts, Summary};
use simurgh_formats::engine::head::Head;
use simurgh_formats::engine::keys;
use std::ops::RangeInclusive;

const SCAN_BYTES: usize = 1 << 20;

/// The counts of a group of slots. `None` if it has no key. This may block.
pub(super) fn read_group(view: &dyn View, space: u64, group: usize) -> Result<Option<GroupCounts>, Error> {
    match view.get(&keys::counts(space, group)) {
        Err(Error::Damaged(_)) => count_group(view, space, group).map(Some),
        found => found?.as_deref().map(GroupCounts::decode).transpose(),
    }
}

fn count_group(view: &dyn View, space: u64, group: usize) -> Result<GroupCounts, Error> {
    let mut slots = [KeyCounts::default(); GROUP_SLOTS];
    for (slot, counts) in (group * GROUP_SLOTS..).zip(&mut slots) {
        let add = |head: Head<'_>| counts.plus(KeyCounts::of_key(&head.facts)).map(|sum| *counts = sum);
        let is_whole = each_sound_head(view, space, &ScanPlace::of_slot(slot).hashes_until(slot), add)?;
        // In a slot that counts no key, a key with a lost head would be taken for absent.
        counts.keys += usize::from(!is_whole);
    }
    Ok(GroupCounts(slots))
}

/// This may block.
pub(super) fn read_summary(view: &dyn View, space: u64) -> Result<Summary, Error> {
    let found = view.get(&keys::summary(space));
    let Err(Error::Damaged(_)) = found else { return Summary::decode(found?.as_deref()) };
    let mut summary = Summary::default();
    each_sound_head(view, space, &(0..=u64::MAX), |head| {
        summary.data_bytes += head.data_bytes();
        head.facts.bin.into_iter().for_each(|bin| *summary.bins.entry(bin).or_default() += 1);
        Ok(())
    })?;
    Ok(summary)
}

/// Returns whether no damage was passed.
fn each_sound_head(
    view: &dyn View,
    space: u64,
    hashes: &RangeInclusive<u64>,
    mut with: impl FnMut(Head<'_>) -> Result<(), Error>,
) -> Result<bool, Error> {
    let (mut rest, mut is_whole) = (Some(keys::heads(space, hashes)), true);
    while let Some(range) = rest {
        let scanned = view.scan(&range, SCAN_BYTES);
        let is_damaged = matches!(scanned, Err(Error::Damaged(_)));
        let found = if is_damaged { view.salvage(&range, SCAN_BYTES) } else { scanned }?;
        found.records.iter().try_for_each(|record| with(Head::of_record(record)?.1))?;
        (rest, is_whole) = (found.rest, is_whole && !is_damaged);
    }
    Ok(is_whole)
}
