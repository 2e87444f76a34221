//! Right and wrong answers, and histories of them.

use std::sync::Arc;

use super::*;

const CLOCKS: Clocks = Clocks { earliest_ms: 100, latest_ms: 200 };

fn content(colour: &str, weight: u64) -> Content {
    Content { colour: Some(colour.to_owned()), text: "oak elm".to_owned(), weight, note: 1 }
}

/// Each document is named after its weight.
fn shelf(documents: &[(&str, u64)]) -> Shelf {
    let hash = |colour, weight| Document { format: Format::Hash, content: content(colour, weight), expiry: None };
    documents.iter().map(|(colour, weight)| (format!("doc:{weight}"), hash(colour, *weight))).collect()
}

fn hit(shelf: usize, colour: &str, weight: u64) -> Hit {
    Hit { shelf, key: format!("doc:{weight}"), content: Some(content(colour, weight)) }
}

fn search(filter: Filter, shape: Shape, answer: Answer) -> Search {
    Search { query: Query { prefix: "doc:", format: Format::Hash, filter, shape }, answer, clocks: CLOCKS }
}

fn reds(weights: &[u64]) -> Search {
    let hits = weights.iter().map(|weight| hit(0, "red", *weight)).collect();
    search(Filter::Colour("red"), Shape::List, Answer::Hits(weights.len(), hits))
}

#[test]
fn a_list_has_each_match_once_with_its_content() {
    let state = shelf(&[("red", 1), ("blue", 2), ("red", 3)]);
    assert!(reds(&[3, 1]).fits(0, &state));
    for wrong in [&[1][..], &[1, 2, 3], &[1, 3, 3]] {
        assert!(!reds(wrong).fits(0, &state), "{wrong:?}");
    }
    let newer = Answer::Hits(2, vec![hit(0, "red", 1), hit(0, "blue", 3)]);
    assert!(!Search { answer: newer, ..reds(&[]) }.fits(0, &state));
    let miscounted = Answer::Hits(3, vec![hit(0, "red", 1), hit(0, "red", 3)]);
    assert!(!Search { answer: miscounted, ..reds(&[]) }.fits(0, &state));
}

#[test]
fn filters_combine() {
    let light_and_not_red = Filter::And(Box::new([Filter::Weight(0, 2), Filter::Not(Box::new(Filter::Colour("red")))]));
    let filter = Filter::Or(Box::new([light_and_not_red, Filter::Word("oa")]));
    let state = shelf(&[("red", 1), ("blue", 2), ("blue", 3)]);
    assert!(search(filter, Shape::List, Answer::Hits(1, vec![hit(0, "blue", 2)])).fits(0, &state));
    assert!(!search(Filter::Prefix("oa"), Shape::List, Answer::Hits(0, Vec::new())).fits(0, &state));
}

#[test]
fn an_expiry_is_open_only_between_the_clocks() {
    for (at_ms, may_stay, may_go) in [(99, false, true), (100, true, true), (200, true, true), (201, true, false)] {
        for expiry in [Expiry::Key(at_ms), Expiry::Colour(at_ms)] {
            let mut state = shelf(&[("red", 1)]);
            state.values_mut().for_each(|document| document.expiry = Some(expiry));
            assert_eq!((reds(&[1]).fits(0, &state), reds(&[]).fits(0, &state)), (may_stay, may_go), "{expiry:?}");
        }
    }
}

#[test]
fn a_ranking_leaves_out_only_what_ranks_after_its_last_hit() {
    let state = shelf(&[("red", 1), ("red", 5)]);
    let first = |hits: Vec<Hit>| search(Filter::All, Shape::First(2, End::Light), Answer::Hits(hits.len(), hits));
    assert!(first(vec![hit(0, "red", 1), hit(1, "red", 4)]).fits(0, &state));
    assert!(!first(vec![hit(0, "red", 1), hit(1, "red", 6)]).fits(0, &state));
    assert!(!first(vec![hit(1, "red", 4), hit(0, "red", 1)]).fits(0, &state));
    assert!(!first(vec![hit(0, "red", 1)]).fits(0, &state));
}

#[test]
fn a_group_that_counts_twice_is_wrong() {
    let state = shelf(&[("red", 1), ("red", 5)]);
    let group = |count, sum| Answer::Groups(vec![Group { shelf: 0, colour: Some("red".to_owned()), count, sum }]);
    assert!(search(Filter::All, Shape::Groups(Summed::Weight), group(2, 6)).fits(0, &state));
    assert!(search(Filter::All, Shape::Groups(Summed::Note), group(2, 2)).fits(0, &state));
    assert!(!search(Filter::All, Shape::Groups(Summed::Weight), group(4, 12)).fits(0, &state));
}

/// State 1 has the red document 1, and is acknowledged at 20. State 2 has document 2 instead, and is sent at 30.
fn two_states() -> ShelfHistory {
    let mut history = ShelfHistory::new(0);
    history.begin(0, shelf(&[("red", 1)]), 10);
    history.see(10, 20, Seen::State(1));
    history.begin(1, shelf(&[("red", 2)]), 30);
    history
}

fn is_sound(mut history: ShelfHistory, searches: &[(u64, u64, &[u64])]) -> bool {
    for (invoked_ns, completed_ns, weights) in searches {
        history.see(*invoked_ns, *completed_ns, Seen::Search(Arc::new(reds(weights))));
    }
    history.judge(&|_, _| true).is_none()
}

#[test]
fn an_answer_shows_one_moment_of_its_request() {
    assert!(is_sound(two_states(), &[(15, 25, &[]), (21, 22, &[1]), (25, 35, &[2]), (34, 50, &[1])]));
    assert!(!is_sound(two_states(), &[(21, 25, &[])]), "it is stale");
    assert!(!is_sound(two_states(), &[(21, 25, &[2])]), "it is early");
    assert!(!is_sound(two_states(), &[(31, 35, &[1, 2])]), "it has half a transaction");
    assert!(!is_sound(two_states(), &[(31, 35, &[2]), (36, 40, &[1])]), "it goes back");
}

#[test]
fn an_answer_shows_nothing_that_is_lost_or_refused() {
    let mut lost = two_states();
    lost.begin(1, shelf(&[("red", 2), ("blue", 3)]), 50);
    lost.see(50, 60, Seen::State(3));
    assert!(!is_sound(lost, &[(31, 35, &[2])]));
    let mut refused = two_states();
    refused.end(2, 40, true);
    assert!(!refused.fits_any(&reds(&[2])));
    assert!(!is_sound(refused, &[(31, 35, &[2])]));
}

#[test]
fn a_replica_answers_from_between_two_readings_of_its_head() {
    let (history, seen) = (two_states(), |weights| Seen::Search(Arc::new(reds(weights))));
    assert!(history.fits_between(0, 2, &seen(&[1])) && history.fits_between(0, 1, &Seen::NoIndex));
    assert!(!history.fits_between(2, 2, &seen(&[1])) && !history.fits_between(1, 2, &Seen::NoIndex));
}

#[test]
fn pages_may_mix_states_but_neither_repeat_nor_invent_a_match() {
    let mut history = ShelfHistory::new(0);
    history.begin(0, shelf(&[("red", 1), ("blue", 2)]), 10);
    history.see(10, 20, Seen::State(1));
    assert!(history.has_rested_since(21) && !history.has_rested_since(20));
    history.begin(1, shelf(&[("red", 3)]), 30);
    assert!(!history.has_rested_since(99));
    assert!(history.fits_hit_by_hit(&reds(&[1, 3])));
    for wrong in [&[3, 1][..], &[1, 1], &[1, 2]] {
        assert!(!history.fits_hit_by_hit(&reds(wrong)), "{wrong:?}");
    }
}
