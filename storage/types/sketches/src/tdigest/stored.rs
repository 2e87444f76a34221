//! A t-digest in files. The form counts buffered values but does not hold them, so that count is written as 0.

use super::{COMPRESSION_MAX, Centroid, TDigest, WEIGHT_MAX, sort};
use crate::stored::{Piece, frozen, narrow, require};
use simurgh_extension::{Extension, ExtensionType, Frozen, LoadError, PieceReader, StoredForm, ValueInput, data_types};
use std::sync::Arc;

/// The description of the type.
pub static TYPE: ExtensionType =
    ExtensionType { row: data_types::TDIGEST, encoding: "raw", form: StoredForm::module(0), load };

pub(super) fn freeze(digest: TDigest) -> Box<dyn Frozen> {
    let count = digest.centroids.len();
    let front = [
        Piece::Double(digest.compression.into()),
        Piece::Double(digest.min),
        Piece::Double(digest.max),
        Piece::Unsigned(digest.capacity() as u64),
        Piece::Unsigned(count as u64),
        Piece::Unsigned(0),
        Piece::Unsigned(digest.compressions),
        Piece::Double(digest.observations as f64),
        Piece::Double(0.0),
    ];
    let column = |field: fn(&Centroid) -> f64| {
        let centroids = Arc::clone(&digest.centroids);
        (0..count).map(move |index| Piece::Double(field(&centroids[index])))
    };
    frozen(front.into_iter().chain(column(|centroid| centroid.mean)).chain(column(|centroid| centroid.weight)))
}

fn load(input: &mut dyn ValueInput, _version: u16) -> Result<Box<dyn Extension>, LoadError> {
    let mut pieces = PieceReader(input);
    let mut digest = TDigest::new(narrow(whole(pieces.double()?, COMPRESSION_MAX.into())?)?);
    digest.min = pieces.double()?;
    digest.max = pieces.double()?;
    require(digest.min.is_finite() && digest.max.is_finite())?;
    require(pieces.unsigned()? == digest.capacity() as u64)?;
    let merged: usize = narrow(pieces.unsigned()?)?;
    let buffered = pieces.unsigned()?;
    digest.compressions = pieces.unsigned()?;
    let merged_weight = pieces.double()?;
    let buffered_weight = pieces.double()?;
    require(merged <= digest.capacity())?;

    let mut centroids = Vec::new();
    for _ in 0..merged {
        centroids.push(Centroid { mean: finite(pieces.double()?, &digest), weight: 0.0 });
    }
    for centroid in &mut centroids {
        centroid.weight = pieces.double()?;
        digest.observations += whole(centroid.weight, WEIGHT_MAX - digest.observations)?;
    }
    require(merged_weight == digest.observations as f64)?;
    if buffered != 0 {
        // Some versions of Redis leave a lone value in the buffer, and do not save it. It is also the minimum.
        require(merged == 0 && buffered == 1 && buffered_weight == 1.0)?;
        centroids.push(Centroid { mean: digest.min, weight: 1.0 });
        digest.observations = 1;
    }
    sort(&mut centroids);
    centroids.shrink_to_fit();
    digest.centroids = Arc::new(centroids);
    Ok(Box::new(digest))
}

/// A double that must be a whole number from 1 to `max`.
fn whole(number: f64, max: u64) -> Result<u64, LoadError> {
    let whole = number as u64;
    require(whole as f64 == number && (1..=max).contains(&whole))?;
    Ok(whole)
}

/// Redis's means overflow between values near both ends of a double's range. Such a digest loads, with an extreme in their place.
fn finite(mean: f64, digest: &TDigest) -> f64 {
    match mean {
        _ if mean.is_finite() => mean,
        f64::INFINITY => digest.max,
        _ => digest.min,
    }
}
