//! Checks the records of a space against each other, for tests and the simulator.

use super::batch::range_of_space;
use super::garbage::children_of;
use simurgh_engines::{Error, KeyRange, Record, View};
use simurgh_formats::engine::counts::{GROUP_SLOTS, GroupCounts, KeyCounts, Summary};
use simurgh_formats::engine::head::{Head, ValuePlace};
use simurgh_formats::engine::{damaged, keys};
use simurgh_values::paged::{PageHome, StoredRoot};
use simurgh_values::primitives::key_hash::Key;
use std::collections::{BTreeMap, BTreeSet};

fn read_all(view: &dyn View, range: &KeyRange) -> Result<Vec<Record>, Error> {
    Ok(view.scan(range, usize::MAX)?.records)
}

/// Fails unless the counts equal a walk over the heads, each head has its parts, its pages and its due record, and nothing else is there.
/// It reads the whole space into memory.
pub fn audit_space(view: &dyn View, space: u64) -> Result<(), Error> {
    let (mut expected, mut groups, mut summary) = (BTreeSet::new(), BTreeMap::new(), Summary::default());
    let mut pages = Vec::new();
    for note in read_all(view, &keys::all_garbage(space))? {
        pages.extend(keys::split_garbage(&note.key).map(|(value, subtree)| (PageHome { space, value }, subtree)));
        expected.insert(note.key.to_vec());
    }
    for record in read_all(view, &keys::heads(space, &(0..=u64::MAX)))? {
        let (hash, head) = Head::of_record(&record)?;
        let key = Key { bytes: head.key, hash };
        expected.insert(keys::head(space, &key));
        if head.type_name == simurgh_series::SERIES.row.name && view.get(&keys::labels(space, &key))?.is_some() {
            expected.insert(keys::labels(space, &key));
        }
        expected.extend(head.facts.due_at().map(|at| keys::due(space, at, &key)));
        expected.extend(
            head.parts.iter().flat_map(|parts| (0..parts.count).map(|it| keys::part(space, parts.id, it.into()))),
        );
        match head.place {
            ValuePlace::InHead => {}
            ValuePlace::Apart(_) => _ = expected.insert(keys::value(space, &key)),
            ValuePlace::Pages(_) => {
                let root = StoredRoot::decode(head.value).map_err(|_| damaged("the root of a value"))?;
                pages.extend(root.all_subtrees(space));
            }
        }
        let group = groups.entry(keys::counts(space, key.slot() / GROUP_SLOTS));
        let counts = &mut group.or_insert(GroupCounts([KeyCounts::default(); GROUP_SLOTS])).0[key.slot() % GROUP_SLOTS];
        *counts = counts.plus(KeyCounts::of_key(&head.facts))?;
        summary.data_bytes += head.data_bytes();
        head.facts.bin.into_iter().for_each(|bin| *summary.bins.entry(bin).or_default() += 1);
    }
    while let Some((home, subtree)) = pages.pop() {
        expected.extend(subtree.page.numbers().map(|number| keys::part(space, home.value, number)));
        pages.extend(children_of(view, home, subtree)?.into_iter().map(|child| (home, child)));
    }
    let mut sums: BTreeMap<_, _> = groups.into_iter().map(|(key, counts)| (key, counts.encode())).collect();
    sums.extend((summary.data_bytes > 0).then(|| (keys::summary(space), summary.encode())));
    let wrong = |what: &str, key: &[u8]| Err(Error::Damaged(format!("the record '{}' {what}", key.escape_ascii())));
    for Record { key, value } in read_all(view, &range_of_space(space))? {
        match sums.remove(&key[..]) {
            Some(sum) if sum != value => return wrong("has other counts than the heads", &key),
            None if !expected.remove(&key[..]) => return wrong("is left over", &key),
            Some(_) | None => {}
        }
    }
    expected.first().or(sums.keys().next()).map_or(Ok(()), |key| wrong("is missing", key))
}
