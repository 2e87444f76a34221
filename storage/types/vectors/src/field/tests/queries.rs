//! Changes and queries, against a model and against exact answers.

use super::*;
use std::collections::BTreeMap;

type Model = BTreeMap<u32, Vec<Vector>>;

/// Few different vectors, so that ties and unchanged vectors are common. Some have no finite distances.
fn common_vector(index: &FieldIndex, numbers: &mut Numbers) -> Vector {
    match numbers.next() % 16 {
        odd @ 0..3 => index.format().parse_numbers(&[[0.0, f64::NAN, f64::INFINITY][odd as usize]; DIMENSION]).unwrap(),
        seed => vector(index, seed as u32),
    }
}

fn change(index: &mut FieldIndex, model: &mut Model, numbers: &mut Numbers) {
    let [old, new] = [(); 2].map(|()| (numbers.next() % 30) as u32 * 143_000_000);
    match numbers.next() % 6 {
        0 => assert_eq!(index.remove(old), model.remove(&old).is_some()),
        1 => _ = index.link_some(1000),
        2 => {
            assert_eq!(index.renumber(old, new), model.contains_key(&old));
            model.remove(&old).map(|vectors| model.insert(new, vectors));
        }
        choice => {
            let new = if choice == 3 { new } else { old };
            let mut vectors = model.remove(&old).unwrap_or_default();
            vectors.truncate(numbers.next() as usize % 3);
            vectors.extend((0..numbers.next() % 3).map(|_| common_vector(index, numbers)));
            index.replace(old, new, &vectors, numbers.next());
            model.insert(new, vectors);
            model.retain(|_, vectors| !vectors.is_empty());
        }
    }
}

fn compare(index: &FieldIndex, model: &Model, query: &Vector) {
    assert_eq!((index.audit(), index.documents()), (Ok(()), model.len()));
    assert_eq!(index.vectors(), model.values().map(Vec::len).sum());
    let mut truth = Vec::new();
    for (document, vectors) in model.iter().filter(|(document, _)| **document % 3 != 0) {
        let rank = vectors.iter().map(|vector| rank_of(index.format().distance(query, vector))).min().unwrap();
        assert_eq!(index.distance_to(*document, query).map(rank_of), Some(rank));
        truth.push((rank, *document));
    }
    truth.sort_unstable();
    let up_to = |last: u64| truth.iter().copied().filter(|(rank, _)| *rank <= last).collect::<Vec<_>>();
    let ranked = |hits: Vec<Hit>| hits.iter().map(|hit| (rank_of(hit.distance), hit.document)).collect::<Vec<_>>();
    let filter = |document| document % 3 != 0;
    for k in [1, 4, 100] {
        let hits = index.nearest(query, k, None, &filter, &mut |_| true).unwrap();
        assert_eq!(ranked(hits), up_to(truth.get(k - 1).map_or(u64::MAX, |(rank, _)| *rank)));
    }
    for radius in [1.0, f64::INFINITY] {
        assert_eq!(ranked(index.within(query, radius, None, &filter, &mut |_| true).unwrap()), up_to(rank_of(radius)));
    }
}

#[test]
fn a_small_index_answers_as_a_model_and_leaves_its_clones_alone() {
    let mut numbers = Numbers(1);
    for (metric, algorithm) in
        Metric::ALL.into_iter().flat_map(|metric| [(metric, Algorithm::Flat), (metric, SMALL_GRAPH)])
    {
        let (mut index, mut model) = (empty(metric, algorithm), Model::new());
        for _ in 0..25 {
            let (clone, before) = (index.clone(), model.clone());
            (0..15).for_each(|_| change(&mut index, &mut model, &mut numbers));
            compare(&clone, &before, &common_vector(&index, &mut numbers));
        }
        model.keys().for_each(|document| assert!(index.remove(*document)));
        link_all(&mut index);
        assert_eq!(index.bytes(), 0);
    }
}

#[test]
fn recall_stays_high_and_memory_returns_after_half_are_replaced() {
    let mut index = empty(Metric::Cosine, SMALL_GRAPH);
    fill(&mut index, 0..800);
    link_all(&mut index);
    let full = index.bytes();
    assert!(recall(&index) >= 0.98);
    (0..800).step_by(2).for_each(|document| assert!(index.remove(document)));
    assert!(index.bytes() < full * 2 / 3);
    fill(&mut index, 800..1200);
    assert!(index.pending() == 400 && recall(&index) >= 0.98);
    link_all(&mut index);
    assert!(recall(&index) >= 0.98 && index.bytes() < full * 6 / 5);
}

#[test]
fn a_walk_finds_radii_filtered_documents_and_the_best_of_several_vectors() {
    let mut index = empty(Metric::InnerProduct, SMALL_GRAPH);
    for document in 0..400 {
        index.insert(document, &[vector(&index, document), vector(&index, document + 400)], document.into());
    }
    link_all(&mut index);
    assert!(recall(&index) >= 0.98);
    let query = vector(&index, 5000);
    let truth = nearest(&index, &query, 400, None);
    assert_eq!(index.within(&query, truth[9].distance, None, &|_| true, &mut |_| true).unwrap(), truth[..10]);
    for modulus in [2, 100] {
        let hits = index.nearest(&query, 4, None, &|document| document % modulus == 0, &mut |_| true).unwrap();
        assert!(hits.iter().eq(truth.iter().filter(|hit| hit.document % modulus == 0).take(4)));
    }
    let [walked, scanned] = [1, usize::MAX].map(|ef| {
        let mut steps = 0;
        let mut count = |more| {
            steps += more;
            true
        };
        index.nearest(&query, 1, Some(ef), &|_| true, &mut count).unwrap();
        steps
    });
    assert!(0 < walked && walked < scanned && scanned >= 800);
    assert_eq!(index.nearest(&query, 1, None, &|_| true, &mut |_| false), Err(Stopped));
}

#[test]
fn an_unchanged_vector_keeps_its_node_and_its_digest() {
    let mut index = empty(Metric::L2, SMALL_GRAPH);
    fill(&mut index, 0..20);
    assert!(index.link_some(1) && index.pending() == 19);
    let digest = index.digest(3);
    link_all(&mut index);
    index.replace(3, 30, &[vector(&index, 3)], 0);
    assert!(index.renumber(30, 31) && !index.needs_linking());
    assert_eq!([3, 30, 31].map(|document| index.digest(document)), [None, None, digest]);
    index.insert(31, &[vector(&index, 3), vector(&index, 99)], 0);
    assert!(index.pending() == 1 && index.digest(31) != digest);
}
