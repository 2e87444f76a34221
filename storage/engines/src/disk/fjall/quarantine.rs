//! Sets a damaged block aside, so that merges go on and the block's keys stay an error.
//!
//! The block leaves its run, and counts as older than all runs from then on. Its table's filter still tells which keys it may have had.
//! Where an older run has such a key, a record of the kind [`LOST`] takes the block's place, and hides the outdated value.

use super::cursor::{Merged, Reading};
use super::table::{RunSize, Table, filter_hash};
use super::tree::Tree;
use super::version::{Piece, Run};
use crate::error::{Error, Result};
use crate::range::KeyRange;
use lsm_tree::{InternalValue, ValueType};

/// The library has this kind for values in other files, which this engine does not use.
pub(super) const LOST: ValueType = ValueType::Indirection;

pub(super) fn lost() -> Error {
    Error::Damaged("the record was in a block that is lost".to_owned())
}

/// The keys between the sound records around the first damage in `range`.
fn find_gap(table: &Table, range: &KeyRange) -> Result<Option<KeyRange>> {
    let (mut last_sound, mut is_in_gap) = (None, false);
    let mut end = range.end().clone();
    for record in table.records_in(range) {
        match record.map_err(|error| table.explain(error)) {
            Ok(record) if is_in_gap && Some(&record.key.user_key) != last_sound.as_ref() => {
                end = record.key.user_key.to_vec().into();
                break;
            }
            Ok(record) => last_sound = Some(record.key.user_key),
            Err(Error::Damaged(_)) => is_in_gap = true,
            Err(error) => return Err(error),
        }
    }
    let start = last_sound.map_or_else(|| range.start().clone(), |key| [key.as_slice(), &[0]].concat().into());
    Ok(Some(KeyRange::new(start, end)).filter(|gap| is_in_gap && !gap.is_empty()))
}

fn mark_lost_keys(tree: &Tree, damaged: &Piece, older: &[Run]) -> Result<Vec<Piece>> {
    let (mut writer, mut pieces) = (tree.writer(RunSize::default()), Vec::new());
    let mut merged = Merged::new(older, &damaged.range, Reading::PastDamage);
    while let Some(record) = merged.next_record()? {
        let key = record.key.user_key;
        if !damaged.table.get(&key, filter_hash(&key)).is_ok_and(|found| found.is_none()) {
            pieces.extend(writer.write(InternalValue::from_components(key, [], 0, LOST))?);
        }
    }
    pieces.extend(writer.finish()?);
    Ok(pieces)
}

/// Sets the first damage of a piece aside. Returns false if a second reading finds none.
pub(super) fn set_aside(tree: &Tree, run: u64, piece: &Piece) -> Result<bool> {
    let Some(gap) = find_gap(&tree.tables.open_uncached(&piece.table)?, &piece.range)? else { return Ok(false) };
    let (version, damaged) = (tree.version(), Piece { table: piece.table.clone(), range: gap });
    let older = version.runs.iter().take_while(|other| other.id != run).count() + 1;
    let marks = mark_lost_keys(tree, &damaged, version.runs.get(older..).unwrap_or_default())?;
    tree.change(|next| {
        let run = next.runs.iter_mut().find(|other| other.id == run);
        if let Some(run) = run.filter(|_| next.last_removal == version.last_removal) {
            run.replace(&damaged.range, marks);
            next.quarantine.push(damaged);
        }
        true
    })
}
