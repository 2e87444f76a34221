//! Recall on vectors that are not evenly spread.

use super::*;

const COUNT: u32 = 700;

/// The share of the hits that are as near as the true fifth, with the least `EF_RUNTIME`.
fn narrow_recall(metric: Metric, point: fn(u32) -> Vec<f32>) -> f64 {
    let mut index = empty(metric, SMALL_GRAPH);
    for document in 0..COUNT {
        let numbers: Vec<f64> = point(document).into_iter().map(f64::from).collect();
        index.insert(document, &[index.format().parse_numbers(&numbers).unwrap()], document.into());
    }
    link_all(&mut index);
    let found = (1_000_000..1_000_060).map(|seed| {
        let query = vector(&index, seed);
        let [found, truth] = [5, usize::MAX].map(|ef| nearest(&index, &query, 5, Some(ef)));
        found[..5].iter().filter(|hit| hit.distance <= truth[4].distance).count()
    });
    found.sum::<usize>() as f64 / 300.0
}

fn even(seed: u32) -> Vec<f32> {
    Numbers(seed.into()).vector(DIMENSION)
}

/// A few are fifty times as long as others, and some have no length.
fn unequal(seed: u32) -> Vec<f32> {
    let length = if seed.is_multiple_of(100) { 0.0 } else { (2.0 * even(COUNT + seed)[0].powi(3)).exp() };
    even(seed).into_iter().map(|number| number * length).collect()
}

fn clustered(seed: u32) -> Vec<f32> {
    even(seed % 20).into_iter().zip(even(COUNT + seed)).map(|(centre, offset)| centre + offset / 10.0).collect()
}

fn repeated(seed: u32) -> Vec<f32> {
    even(seed % 140)
}

#[test]
fn each_metric_finds_unequal_clustered_and_repeated_vectors() {
    let recalls = Metric::ALL.map(|metric| [unequal, clustered, repeated].map(|point| narrow_recall(metric, point)));
    // For L2, IP and COSINE. Nothing is random, and each is 0.02 below what the graph finds.
    let floors = [[0.85, 0.65, 0.80], [0.98, 0.96, 0.98], [0.92, 0.84, 0.83]];
    let mut pairs = recalls.as_flattened().iter().zip(floors.as_flattened());
    assert!(pairs.all(|(recall, floor)| recall >= floor), "{recalls:.2?}");
}
