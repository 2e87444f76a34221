//! A top-k sketch in files.
//!
//! Redis stores its heap as it lies in memory, and the names after it, each with a zero byte at its end:
//!
//! ```text
//! fingerprint (4)   length of the name (4)   pointer (8)   count (4)   padding (4)
//! ```
//!
//! The pointer means nothing in a file. Redis ignores the padding, so that of the first record holds our count of collisions.

use super::{Heap, Leader, TopK, TopKSettings, fingerprint};
use crate::murmur::little_endian;
use crate::stored::{Piece, frozen, narrow, require};
use simurgh_extension::{
    Extension, ExtensionType, Frozen, LoadError, Pages, PieceReader, StoredForm, ValueInput, data_types,
};
use std::ops::Range;

/// The description of the type.
pub static TYPE: ExtensionType =
    ExtensionType { row: data_types::TOP_K, encoding: "raw", form: StoredForm::module(0), load };

const RECORD_BYTES: usize = 24;
const FINGERPRINT: Range<usize> = 0..4;
const NAME_LENGTH: Range<usize> = 4..8;
const COUNT: Range<usize> = 16..20;
const PADDING: Range<usize> = 20..24;

pub(super) fn freeze(sketch: TopK) -> Box<dyn Frozen> {
    let TopK { settings, buckets, heap, collisions } = sketch;
    let dimensions = [settings.k, settings.width, settings.depth].map(|number| Piece::Unsigned(number.into()));
    let front = dimensions.into_iter().chain([Piece::Double(settings.decay), Piece::String(buckets)]);
    let names = (0..settings.k as usize).map({
        let heap = heap.clone();
        move |index| [heap.leaders()[index].name.as_deref().unwrap_or_default(), &[0]].concat()
    });
    let strings = std::iter::once_with(move || records(&heap, collisions)).chain(names);
    frozen(front.chain(strings.map(|bytes| Piece::String(Pages::from(&bytes[..])))))
}

fn records(heap: &Heap, collisions: u32) -> Vec<u8> {
    let mut bytes = vec![0; heap.leaders().len() * RECORD_BYTES];
    for (record, leader) in bytes.as_chunks_mut::<RECORD_BYTES>().0.iter_mut().zip(heap.leaders()) {
        let length = leader.name.as_ref().map_or(0, |name| name.len() as u32);
        record[FINGERPRINT].copy_from_slice(&leader.fingerprint.to_le_bytes());
        record[NAME_LENGTH].copy_from_slice(&length.to_le_bytes());
        record[COUNT].copy_from_slice(&leader.count.to_le_bytes());
    }
    bytes[PADDING].copy_from_slice(&collisions.to_le_bytes());
    bytes
}

fn load(input: &mut dyn ValueInput, _version: u16) -> Result<Box<dyn Extension>, LoadError> {
    let mut pieces = PieceReader(input);
    let settings = TopKSettings {
        k: narrow(pieces.unsigned()?)?,
        width: narrow(pieces.unsigned()?)?,
        depth: narrow(pieces.unsigned()?)?,
        decay: pieces.double()?,
    };
    require(settings.is_valid())?;
    let buckets = pieces.pages()?;
    require(settings.bucket_bytes(usize::MAX) == Ok(buckets.len()))?;
    let records = pieces.string()?.into_owned();
    require(records.len() as u64 == u64::from(settings.k) * RECORD_BYTES as u64)?;
    let leaders = records.as_chunks::<RECORD_BYTES>().0.iter().map(|record| load_leader(record, &pieces.string()?));
    let heap = Heap::new(leaders.collect::<Result<_, _>>()?);
    Ok(Box::new(TopK { settings, buckets, heap, collisions: little_endian(&records[PADDING]) as u32 }))
}

/// The record's length of the name is not used, because Redis saves a name only up to its first zero byte.
fn load_leader(record: &[u8], name: &[u8]) -> Result<Leader, LoadError> {
    let name = name.strip_suffix(&[0]).ok_or(LoadError::Invalid)?;
    let stored_fingerprint = little_endian(&record[FINGERPRINT]) as u32;
    let is_vacant = name.is_empty() && stored_fingerprint != fingerprint(name);
    let count = little_endian(&record[COUNT]) as u32;
    Ok(Leader { fingerprint: stored_fingerprint, count, name: (!is_vacant).then(|| name.into()) })
}
