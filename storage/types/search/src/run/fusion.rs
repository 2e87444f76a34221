//! Fuses the two lists of FT.HYBRID.

use super::answer::Contents;
use super::finish::Feeder;
use super::part::{List, Row};
use super::ranking::Order;
use crate::budget::Budget;
use crate::collections::Key;
use crate::error::Result;
use crate::request::{Flow, Fusion, Hybrid, Request};
use simurgh_aggregation::Rows;
use simurgh_protocol::meter::Meter;
use std::collections::BTreeMap;

/// The scores that each key has in the two searches.
type Scores = BTreeMap<Key, [Option<f64>; 2]>;

pub(super) fn fuse(
    request: &Request,
    hybrid: &Hybrid,
    [mut text, mut vectors]: [List; 2],
    budget: &mut Budget<'_>,
) -> Result<Contents> {
    text.arrange(&hybrid.text, Order::Score, budget)?;
    text.rows.truncate(hybrid.window);
    vectors.arrange(&hybrid.vectors, Order::Distance, budget)?;
    vectors.rows.truncate(hybrid.vector_window());
    vectors.rows.iter_mut().for_each(|row| row.hit.score = hybrid.similarity(row.hit.distance));
    let mut scores = Scores::new();
    for (search, list) in [&text, &vectors].into_iter().enumerate() {
        list.rows.iter().for_each(|row| scores.entry(row.hit.key.clone()).or_default()[search] = Some(row.hit.score));
    }
    if request.cursor.is_some() {
        let text = run(request, &hybrid.flow, text.rows, &scores, budget)?;
        return Ok(Contents::TwoCursors(Box::new([text, run(request, &hybrid.flow, vectors.rows, &scores, budget)?])));
    }
    let mut fused = List { rows: add_up(hybrid.fusion, [text.rows, vectors.rows]), ..List::default() };
    if hybrid.is_sorted {
        fused.sort_rows(Order::Score, budget)?;
    }
    let total = match &hybrid.counted_flow {
        Some(flow) => run(request, flow, fused.rows.clone(), &scores, budget)?.len(),
        None => fused.rows.len(),
    };
    Ok(Contents::Fused { total, rows: run(request, &hybrid.flow, fused.rows, &scores, budget)? })
}

/// One row for each key, with its fused score, in the order of the keys.
fn add_up(fusion: Fusion, searches: [Vec<Row>; 2]) -> Vec<Row> {
    let mut fused: BTreeMap<Key, Row> = BTreeMap::new();
    for (search, rows) in searches.into_iter().enumerate() {
        for (rank, mut row) in rows.into_iter().enumerate() {
            let share = match fusion {
                Fusion::Ranks(constant) => 1.0 / (constant + rank as f64 + 1.0),
                Fusion::Linear(alpha, beta) => [alpha, beta][search] * row.hit.score,
            };
            row.hit.score = 0.0;
            fused.entry(row.hit.key.clone()).or_insert(row).hit.score += if share.is_nan() { 0.0 } else { share };
        }
    }
    fused.into_values().collect()
}

fn run(request: &Request, flow: &Flow, rows: Vec<Row>, scores: &Scores, budget: &mut Budget<'_>) -> Result<Rows> {
    let mut feeder = Feeder::new(flow, request.seed, Meter::new(request.bytes_max));
    for Row { hit, mut values } in rows {
        let [of_text, of_vector] = scores[&hit.key];
        feeder.push(&mut values, &[of_text, of_vector, Some(hit.score), Some(hit.score)], budget)?;
    }
    feeder.finish(budget)
}
