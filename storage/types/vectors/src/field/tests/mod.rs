//! What the tests of a field share.

mod distances;
mod estimates;
mod hints;
mod queries;
mod recall;

use super::*;
use crate::tests::Numbers;

const DIMENSION: usize = 8;
const SMALL_GRAPH: Algorithm = Algorithm::Hnsw(Hnsw { m: 6, ef_construction: 24, ef_runtime: 24, epsilon: 0.01 });

fn empty(metric: Metric, algorithm: Algorithm) -> FieldIndex {
    FieldIndex::new(Format::new(ElementType::Float32, metric, DIMENSION).unwrap(), algorithm).unwrap()
}

fn vector(index: &FieldIndex, seed: u32) -> Vector {
    let numbers: Vec<f64> = Numbers(seed.into()).vector(DIMENSION).into_iter().map(f64::from).collect();
    index.format().parse_numbers(&numbers).unwrap()
}

/// Gives each document the vector of its number.
fn fill(index: &mut FieldIndex, documents: impl Iterator<Item = u32>) {
    documents.for_each(|document| index.insert(document, &[vector(index, document)], document.into()));
}

fn link_all(index: &mut FieldIndex) {
    assert!(!index.link_some(usize::MAX));
    assert_eq!((index.pending(), index.audit()), (0, Ok(())));
}

fn nearest(index: &FieldIndex, query: &Vector, k: usize, ef: Option<usize>) -> Vec<Hit> {
    index.nearest(query, k, ef, &|_| true, &mut |_| true).unwrap()
}

/// The share of the five nearest documents that are found.
fn recall(index: &FieldIndex) -> f64 {
    let found = (1_000_000..1_000_030).map(|seed| {
        let query = vector(index, seed);
        let [found, truth] = [None, Some(usize::MAX)].map(|ef| nearest(index, &query, 5, ef));
        truth.iter().filter(|hit| found.contains(hit)).count()
    });
    found.sum::<usize>() as f64 / 150.0
}
