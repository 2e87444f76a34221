//! Compares a series, its queries and the destinations of its rules with a map of samples.

use crate::keyspace::Keyspace;
use crate::stored::{load, save};
use proptest::prelude::*;
use proptest::test_runner::RngSeed;
use std::collections::BTreeMap;

const AGGREGATORS: [&str; 9] = ["sum", "min", "max", "avg", "count", "first", "last", "range", "countall"];
const DURATION: u64 = 10;
const ALIGNMENT: u64 = 3;

#[derive(Clone, Debug)]
enum Step {
    Add(u64, f64),
    /// So long after the last sample.
    Append(u64, f64),
    Delete(u64, u64),
    Reload,
}

fn step() -> impl Strategy<Value = Step> {
    let value = || prop_oneof![9 => (-400..400).prop_map(|quarters| f64::from(quarters) / 4.0), 1 => Just(f64::NAN)];
    prop_oneof![
        4 => (0..120_u64, value()).prop_map(|(time, value)| Step::Add(time, value)),
        6 => (0..14_u64, value()).prop_map(|(distance, value)| Step::Append(distance, value)),
        1 => (0..150_u64, 0..60_u64).prop_map(|(from, length)| Step::Delete(from, from + length)),
        1 => Just(Step::Reload),
    ]
}

fn aggregate(aggregator: &str, all: &[f64]) -> Option<f64> {
    let numbers = || all.iter().copied().filter(|value| !value.is_nan());
    let (min, max, count) = (numbers().reduce(f64::min), numbers().reduce(f64::max), numbers().count() as f64);
    match aggregator {
        "countall" => Some(all.len() as f64),
        _ if count == 0.0 => None,
        "sum" => Some(numbers().sum()),
        "min" => min,
        "max" => max,
        "avg" => Some(numbers().sum::<f64>() / count),
        "count" => Some(count),
        "first" => numbers().next(),
        "last" => numbers().next_back(),
        _ => Some(max? - min?),
    }
}

fn bucket_of(time: u64) -> u64 {
    (0..=time).rev().find(|start| start % DURATION == ALIGNMENT).unwrap_or(0)
}

fn aggregated(model: &BTreeMap<u64, f64>, aggregator: &str) -> Vec<(u64, f64)> {
    let mut buckets = BTreeMap::<u64, Vec<f64>>::new();
    model.iter().for_each(|(time, value)| buckets.entry(bucket_of(*time)).or_default().push(*value));
    buckets.iter().filter_map(|(start, values)| Some((*start, aggregate(aggregator, values)?))).collect()
}

#[track_caller]
fn assert_rows(keyspace: &mut Keyspace, request: &str, expected: impl IntoIterator<Item = (u64, f64)>) {
    let found = Vec::from_iter(keyspace.ask(request).split_whitespace().map(|word| word.parse::<f64>().unwrap()));
    let expected = Vec::from_iter(expected.into_iter().flat_map(|(time, value)| [time as f64, value]));
    assert_eq!(format!("{found:?}"), format!("{expected:?}"), "{request}");
}

fn apply(keyspace: &mut Keyspace, model: &mut BTreeMap<u64, f64>, step: &Step) {
    match *step {
        Step::Add(time, value) => {
            model.insert(time, value);
            assert_eq!(keyspace.ask(&format!("TS.ADD k {time} {value}")), time.to_string());
        }
        Step::Append(distance, value) => {
            let time = model.keys().next_back().unwrap_or(&0) + distance;
            apply(keyspace, model, &Step::Add(time, value));
        }
        Step::Delete(from, to) => {
            let count = model.extract_if(from..=to, |_, _| true).count();
            assert_eq!(keyspace.ask(&format!("TS.DEL k {from} {to}")), count.to_string());
        }
        Step::Reload => keyspace.values.values_mut().for_each(|value| *value = load(&save(value.freeze())).unwrap()),
    }
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 300, rng_seed: RngSeed::Fixed(1), failure_persistence: None, ..Default::default() })]

    #[test]
    fn rules_and_queries_equal_the_model(steps in prop::collection::vec(step(), 1..50), is_compressed: bool) {
        let encoding = if is_compressed { "COMPRESSED" } else { "UNCOMPRESSED" };
        let rules = AGGREGATORS.map(|it| format!("TS.CREATE {it};TS.CREATERULE k {it} AGGREGATION {it} {DURATION} {ALIGNMENT}"));
        let create = format!("TS.CREATE k CHUNK_SIZE 48 DUPLICATE_POLICY LAST ENCODING {encoding}");
        let (mut keyspace, mut model) = (Keyspace::with(&format!("{create};{}", rules.join(";"))), BTreeMap::new());
        steps.iter().for_each(|step| apply(&mut keyspace, &mut model, step));
        assert_rows(&mut keyspace, "TS.RANGE k - +", model.clone());
        assert_rows(&mut keyspace, "TS.REVRANGE k 20 90", model.range(20..=90).rev().map(|(time, value)| (*time, *value)));
        let open = model.keys().next_back().map(|time| bucket_of(*time));
        for aggregator in AGGREGATORS {
            let (all, query) = (aggregated(&model, aggregator), format!("ALIGN {ALIGNMENT} AGGREGATION {aggregator} {DURATION}"));
            let closed = all.iter().copied().filter(|(start, _)| Some(*start) != open);
            assert_rows(&mut keyspace, &format!("TS.RANGE {aggregator} - +"), closed);
            let is_zero = matches!(aggregator, "sum" | "count") && all.last().map(|row| row.0) != open;
            let latest = all.iter().copied().chain(open.filter(|_| is_zero).map(|start| (start, 0.0)));
            assert_rows(&mut keyspace, &format!("TS.RANGE {aggregator} - + LATEST"), latest);
            assert_rows(&mut keyspace, &format!("TS.RANGE k - + {query}"), all.clone());
            assert_rows(&mut keyspace, &format!("TS.REVRANGE k - + COUNT 4 {query}"), all.into_iter().rev().take(4));
        }
    }
}
