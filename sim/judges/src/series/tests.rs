//! Readings that the judge must accept, and readings that it must refuse.

use super::Outcome::{Acknowledged, Refused, Unknown};
use super::*;

const SOURCE: [(u64, f64); 5] = [(1, 7.0), (3, 4.0), (5, 9.0), (12, 2.0), (33, 5.0)];

fn fits(aggregator: Aggregator, is_latest: bool, samples: &[(u64, f64)]) -> bool {
    let rule = Rule { aggregator, duration: 10, alignment: 13 };
    let destinations = vec![Destination { rule, is_latest, samples: samples.to_vec() }];
    Reading { source: SOURCE.to_vec(), destinations }.judge_rules().is_none()
}

#[test]
fn a_destination_has_the_closed_buckets_and_latest_adds_the_open_one() {
    let (closed, all) = ([(0, 7.0), (3, 15.0)], [(0, 7.0), (3, 15.0), (33, 5.0)]);
    assert!(fits(Aggregator::Sum, false, &closed) && fits(Aggregator::Sum, true, &all));
    assert!(!fits(Aggregator::Sum, true, &closed) && !fits(Aggregator::Sum, false, &all));
    assert!(!fits(Aggregator::Sum, false, &[(0, 7.0), (3, 13.0)]));
    assert!(!fits(Aggregator::Sum, false, &[(0, 7.0), (4, 15.0)]));
}

#[test]
fn each_aggregator_has_its_value() {
    use Aggregator::{Avg, First, Last, Max, Min, Range};
    for (aggregator, value) in [(Avg, 5.0), (Min, 2.0), (Max, 9.0), (First, 4.0), (Last, 2.0)] {
        assert!(fits(aggregator, false, &[(0, 7.0), (3, value)]), "{aggregator:?}");
    }
    assert!(fits(Range, false, &[(0, 0.0), (3, 7.0)]));
    assert!(fits(Aggregator::Count, false, &[(0, 1.0), (3, 3.0)]));
}

/// The writes are sent at 10, 20 and so on.
fn history_of(writes: &[(Change, Outcome)]) -> SeriesHistory {
    let mut history = SeriesHistory::new(1, 2);
    for (&(change, outcome), sent_ns) in writes.iter().zip((10..).step_by(10)) {
        let number = history.begin(change, sent_ns);
        history.end(number, outcome);
    }
    history
}

/// Whether a request from 100 to 110 may show the samples, if nothing may be lost from `from_ns` on.
fn may_show(writes: &[(Change, Outcome)], from_ns: u64, samples: &[(u64, f64)]) -> bool {
    let mut history = history_of(writes);
    history.see(100, 110, Ok(samples.to_vec()));
    history.judge(&|ns, _| ns >= from_ns).is_none()
}

#[test]
fn an_acknowledged_write_shows_unless_it_may_be_lost() {
    let writes = [(Change::Put(5, 1.0), Acknowledged(11)), (Change::Put(5, 2.0), Acknowledged(21))];
    assert!(may_show(&writes, 0, &[(5, 2.0)]));
    assert!(!may_show(&writes, 0, &[(5, 1.0)]) && !may_show(&writes, 0, &[]));
    assert!(may_show(&writes, 50, &[(5, 1.0)]) && may_show(&writes, 50, &[]));
}

#[test]
fn a_removed_sample_stays_away() {
    let writes = [(Change::Increment(5), Acknowledged(11)), (Change::Remove(4, 6), Acknowledged(21))];
    assert!(may_show(&writes, 0, &[]) && !may_show(&writes, 0, &[(5, 1.0)]));
    assert!(may_show(&writes[..1], 0, &[(5, 1.0)]) && !may_show(&writes[..1], 0, &[]));
}

#[test]
fn a_write_without_a_reply_may_come_at_any_later_moment() {
    let writes = [(Change::Remove(4, 6), Unknown), (Change::Put(5, 2.0), Acknowledged(21))];
    assert!(may_show(&writes, 0, &[]) && may_show(&writes, 0, &[(5, 2.0)]));
    let concurrent = [(Change::Put(5, 2.0), Acknowledged(105))];
    assert!(may_show(&concurrent, 0, &[]) && may_show(&concurrent, 0, &[(5, 2.0)]));
}

#[test]
fn no_copy_has_a_sample_that_was_refused_or_never_written() {
    let history = history_of(&[(Change::Put(5, 1.0), Acknowledged(11)), (Change::Put(6, 2.0), Refused)]);
    assert_eq!([vec![], vec![(5, 1.0)]].map(|samples| history.judge_copy(&samples)), [None, None]);
    assert!([(5, 3.0), (6, 2.0), (7, 1.0)].iter().all(|sample| history.judge_copy(&vec![*sample]).is_some()));
}

#[test]
fn a_series_is_missing_only_after_a_permitted_loss() {
    let mut history = history_of(&[]);
    history.see(100, 110, Err("no such key".to_owned()));
    assert!(history.judge(&|_, _| true).is_some());
    assert_eq!(history.judge(&|ns, _| ns >= 50), None);
}
