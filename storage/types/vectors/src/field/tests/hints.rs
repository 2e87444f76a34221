//! Hints that are fresh, stale, damaged and forged.

use super::*;
use xxhash_rust::xxh3::xxh3_64;

fn linked(count: u32) -> FieldIndex {
    let mut index = rebuilt(0..count);
    link_all(&mut index);
    index
}

fn rebuilt(documents: impl Iterator<Item = u32>) -> FieldIndex {
    let mut index = empty(Metric::L2, SMALL_GRAPH);
    fill(&mut index, documents);
    index
}

fn hint_of(index: &FieldIndex) -> Vec<u8> {
    let (mut writer, mut hint) = (HintWriter::new(index).unwrap(), Vec::new());
    while writer.write_some(100, &|document| Some(document.to_le_bytes().into()), &mut hint) {}
    hint
}

fn document_of(name: &[u8]) -> Option<u32> {
    name.try_into().ok().map(u32::from_le_bytes)
}

/// Returns the number of adopted vectors.
fn adopt(index: &mut FieldIndex, hint: &[u8]) -> Result<usize, HintError> {
    let mut adoption = Adoption::begin(index, hint.to_vec())?;
    while adoption.adopt_some(index, 500, &document_of)? {}
    assert_eq!(index.audit(), Ok(()));
    Ok(adoption.adopted())
}

#[test]
fn unchanged_vectors_keep_their_links_and_a_stale_hint_costs_no_recall() {
    let original = linked(600);
    let hint = hint_of(&original);
    let mut index = rebuilt((0..600).rev());
    assert_eq!((adopt(&mut index, &hint), index.pending()), (Ok(600), 0));
    assert_eq!(index.bytes(), original.bytes());
    assert!(recall(&index) >= 0.98);

    for (period, adopted_min) in [(20, 500), (6, 100)] {
        let mut index = rebuilt((0..600).filter(|document| document % period != 0));
        (1..600).step_by(period as usize).for_each(|document| index.insert(document, &[vector(&index, !document)], 1));
        let adopted = adopt(&mut index, &hint).unwrap();
        assert!(adopted >= adopted_min && adopted + index.pending() == index.vectors(), "{adopted}");
        assert!(recall(&index) >= 0.98);
        link_all(&mut index);
        assert!(recall(&index) >= 0.98);
    }
}

#[test]
fn documents_may_change_during_an_adoption_and_it_may_be_dropped() {
    let hint = hint_of(&linked(200));
    for is_dropped in [false, true] {
        let mut index = rebuilt(0..200);
        let mut adoption = Adoption::begin(&mut index, hint.clone()).unwrap();
        for document in 0.. {
            if !adoption.adopt_some(&mut index, 1000, &document_of).unwrap() || (is_dropped && adoption.adopted() > 140)
            {
                break;
            }
            index.insert(document, &[vector(&index, !document)], 1);
            assert!(!index.link_some(1) && HintWriter::new(&index).is_none());
        }
        assert!(adoption.adopted() > 140 && recall(&index) >= 0.98);
        drop(adoption);
        link_all(&mut index);
        assert_eq!(index.documents(), 200);
    }
}

#[test]
fn a_wrong_hint_is_refused_and_leaves_all_pending() {
    let mut original = linked(8);
    let (hint, fresh) = (hint_of(&original), rebuilt(0..8));
    assert_eq!(adopt(&mut original, &hint), Err(HintError::TooLate));
    assert_eq!(adopt(&mut empty(Metric::Cosine, SMALL_GRAPH), &hint), Err(HintError::OtherIndex));
    assert_eq!(adopt(&mut fresh.clone(), &[b"SGVH\x02", &hint[5..]].concat()), Err(HintError::Version));
    for at in 0..hint.len() {
        let (mut damaged, mut index) = (hint.clone(), fresh.clone());
        damaged[at] ^= 1;
        assert!(adopt(&mut index, &damaged).is_err() && adopt(&mut index, &hint[..at]).is_err());
        assert!(index.pending() == 8 && index.needs_linking());
    }
}

#[test]
fn a_forged_hint_with_a_right_checksum_breaks_no_rule() {
    let (hint, fresh, mut numbers) = (hint_of(&linked(8)), rebuilt(0..8), Numbers(1));
    let end = hint.len() - 8;
    for at in 0..end {
        let (mut forged, mut index) = (hint[..end].to_vec(), fresh.clone());
        forged[at] = numbers.next() as u8 % 9;
        forged.extend(xxh3_64(&forged).to_le_bytes());
        let adopted = adopt(&mut index, &forged).unwrap_or(0);
        assert_eq!(adopted + index.pending(), 8);
    }
}
