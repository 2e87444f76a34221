//! Merged parts give the result of one run, and sums do not round before their end.

use proptest::prelude::*;
use proptest::sample::select;

use super::properties::value;
use super::{aggregate, pipeline, show_outcome};
use crate::{Input, Partial, Result, Rows, Value};

const CLAUSES: &str = "APPLY @n+1 AS n|APPLY split(@t) AS t|FILTER @n|FILTER exists(@t)|SORTBY 2 @n DESC|SORTBY 1 @t LIMIT 1 2|\
    LIMIT 1 2|LIMIT 0 1|LIMIT 0 0|GROUPBY 2 @n @t|GROUPBY 1 @t REDUCE TOLIST 1 @n AS n REDUCE COUNT_DISTINCT 1 @n|\
    GROUPBY 0 REDUCE FIRST_VALUE 3 @t BY @n AS t REDUCE FIRST_VALUE 1 @n AS n REDUCE FIRST_VALUE 4 @n BY @t DESC|\
    GROUPBY 0 REDUCE SUM 1 @n AS n REDUCE AVG 1 @n REDUCE STDDEV 1 @n REDUCE MIN 1 @n REDUCE MAX 1 @n REDUCE COUNT 0|\
    GROUPBY 1 @n REDUCE QUANTILE 2 @t 0.5 REDUCE RANDOM_SAMPLE 2 @t 99 AS t REDUCE COUNT_DISTINCTISH 1 @t";

/// The values of `n` and `t`, and the document's part.
type Document = (Value, Value, u64);

fn load(document: &Document, input: &Input) -> Value {
    if *input == Input::Property("n".into()) { document.0.clone() } else { document.1.clone() }
}

/// The key of a document is its number.
fn in_parts(request: &str, documents: &[Document]) -> Result<Rows> {
    let (pipeline, format) = (pipeline(request)?, bincode::config::standard());
    let mut parts: Vec<Partial> = Vec::new();
    for part in 0..3 {
        let mut run = pipeline.start_part(part, 1 << 20);
        for (number, document) in documents.iter().enumerate().filter(|(_, document)| document.2 == part) {
            let mut row: Vec<Value> = pipeline.inputs().iter().map(|input| load(document, input)).collect();
            if !run.is_satisfied() {
                run.push(number.to_string().as_bytes(), &mut row, &mut |_| true)?;
            }
        }
        let bytes = bincode::serde::encode_to_vec(run.finish(), format).unwrap();
        parts.push(bincode::serde::decode_from_slice(&bytes, format).unwrap().0);
    }
    let mut run = pipeline.start(9, 1 << 20);
    run.merge(parts, None, &mut |_| true)?;
    let last = run.miscount().map(|key| str::from_utf8(key.unwrap()).unwrap().parse::<usize>().unwrap());
    let mut rows = run.finish(&mut |_| true)?;
    last.into_iter().for_each(|last| rows.set_total(last + 1));
    Ok(rows)
}

fn reduced(reducer: &str, numbers: &[f64]) -> f64 {
    let request = format!("GROUPBY 0 REDUCE {reducer} 1 @n");
    let rows = aggregate(&request, numbers.len(), |row, _| Value::Number(numbers[row])).unwrap();
    rows.fields(0).next().unwrap().1.to_number().unwrap()
}

#[test]
fn a_sum_is_rounded_once() {
    assert_eq!(reduced("SUM", &[1e100, 1.0, -1e100, -3.5]), -2.5);
    assert_eq!(reduced("SUM", &[f64::MAX, f64::MAX, -f64::MAX]), f64::MAX);
    assert_eq!(reduced("SUM", &[0.1; 10]), 1.0);
    assert_eq!(reduced("SUM", &[-1.0, -f64::EPSILON / 2.0, -1e-300]), -1.0 - f64::EPSILON);
    assert_eq!(reduced("SUM", &[5e-324, 5e-324]), 1e-323);
    assert_eq!(reduced("STDDEV", &[-1e15 - 1.0, -1e15 - 2.0, -1e15 - 3.0]), 1.0);
}

#[test]
fn a_sample_favours_no_part() {
    let documents: Vec<Document> =
        (0..4000).map(|n| (Value::Number(n.into()), Value::Null, (n < 400).into())).collect();
    let rows = in_parts("GROUPBY 0 REDUCE RANDOM_SAMPLE 2 @n 500", &documents).unwrap();
    let Some((_, Value::Array(sample))) = rows.fields(0).next() else { panic!("a sample is an array") };
    let of_small_part = sample.iter().filter(|value| value.to_number() < Some(400.0)).count();
    assert!(sample.len() == 500 && (30..70).contains(&of_small_part), "{of_small_part}");
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(1000))]

    #[test]
    fn parts_give_the_result_of_one_run(
        clauses in prop::collection::vec(select(CLAUSES.split('|').collect::<Vec<_>>()), 0..4),
        documents in prop::collection::vec((value(), value(), 0..3u64), 0..14),
    ) {
        let request = format!("LOAD 2 n t {}", clauses.join(" "));
        let whole = aggregate(&request, documents.len(), |row, input| load(&documents[row], input));
        prop_assert_eq!(show_outcome(in_parts(&request, &documents)), show_outcome(whole));
    }

    #[test]
    fn the_sum_of_two_numbers_is_that_of_the_processor(a in any::<f64>(), scale in -1e20..1e20) {
        prop_assert_eq!(reduced("SUM", &[a, a * scale]), a + a * scale);
    }
}
