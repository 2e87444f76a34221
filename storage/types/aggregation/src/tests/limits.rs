//! Limits of size, depth, memory and work, and what happens with many rows.

use super::{aggregate, pipeline, show_outcome};
use crate::{Error, Expression, Input, Value};

fn numbered(document: usize, _: &Input) -> Value {
    Value::Number(document as f64)
}

fn evaluate(text: &str, value: &Value) -> Result<Value, String> {
    let expression = Expression::parse(text.as_bytes(), &|_| None);
    expression.and_then(|expression| expression.evaluate(&|_| value.clone())).map_err(|error| error.to_string())
}

#[test]
fn expressions_are_limited_in_depth_but_chains_are_not() {
    for start in ["(", "!", "-", "abs(", "2^"] {
        assert!(evaluate(&start.repeat(5000), &Value::Null).unwrap_err().contains("nested"));
    }
    assert_eq!(evaluate(&format!("0{}", "+1".repeat(20_000)), &Value::Null), Ok(Value::Number(20_000.0)));
    assert!(evaluate(&"1".repeat(70_000), &Value::Null).unwrap_err().contains("longer"));
}

#[test]
fn one_evaluation_reads_and_makes_a_limited_amount() {
    let large = Value::text(&vec![b'a'; 4 << 20]);
    let copies = format!("format('{}'{})", "%s".repeat(20), ",@a".repeat(20));
    assert!(evaluate(&copies, &large).unwrap_err().contains("makes more"));
    assert!(evaluate(&format!("0{}", "+strlen(@a)".repeat(100)), &large).unwrap_err().contains("reads more"));
}

#[test]
fn what_steps_keep_counts_against_the_memory_limit() {
    let reducers =
        ["TOLIST 1 @n", "COUNT_DISTINCT 1 @n", "QUANTILE 2 @n 0.5"].map(|it| format!("GROUPBY 0 REDUCE {it}"));
    for request in reducers.iter().map(String::as_str).chain(["LOAD 1 n", "SORTBY 1 @n MAX 999999", "GROUPBY 1 @n"]) {
        let mut run = pipeline(request).unwrap().start(0, 10_000);
        let outcome = (0..2000).try_for_each(|number| run.push(&mut [Value::Number(number.into())], &mut |_| true));
        assert_eq!(outcome, Err(Error::Memory(10_000)), "{request}");
    }
}

#[test]
fn a_sort_keeps_only_its_window() {
    let mut run = pipeline("SORTBY 2 @n DESC").unwrap().start(0, 1000);
    (0..2000).try_for_each(|number| run.push(&mut [Value::Number(number.into())], &mut |_| true)).unwrap();
    let rows = run.finish(&mut |_| true).unwrap();
    assert_eq!((rows.len(), rows.total()), (10, 2000));
    assert_eq!(rows.fields(0).next().unwrap().1, &Value::Number(1999.0));
}

#[test]
fn the_caller_can_stop_the_combinations_of_one_row() {
    let list = Value::Array(vec![Value::Null; 1000].into());
    let mut run = pipeline("GROUPBY 5 @t @g @n @s @u").unwrap().start(0, 1 << 20);
    let mut spent = 0;
    let outcome = run.push(&mut vec![list; 5], &mut |units| {
        spent += units;
        spent < 10_000
    });
    assert_eq!(outcome, Err(Error::Stopped));
}

#[test]
fn a_limit_tells_when_rows_are_needless() {
    let rows_max = |request| pipeline(request).unwrap().input_rows_max();
    assert_eq!(rows_max("APPLY 1 AS x LIMIT 2 3 GROUPBY 0"), Some(5));
    assert_eq!([rows_max("FILTER 1 LIMIT 0 1"), rows_max("LIMIT 0 1 SORTBY 1 @n"), rows_max("LIMIT 0 0")], [None; 3]);
    let mut run = pipeline("FILTER @s LIMIT 0 1").unwrap().start(0, 1000);
    for (number, is_satisfied) in [(0.0, false), (1.0, true)] {
        run.push(&mut [Value::Number(number)], &mut |_| true).unwrap();
        assert_eq!(run.is_satisfied(), is_satisfied);
    }
}

#[test]
fn groups_come_in_the_order_of_their_first_rows() {
    let outcome = aggregate("GROUPBY 1 @n", 9, |document, _| Value::Number((document * 3 % 5) as f64));
    assert_eq!(show_outcome(outcome), "[:5 [n 0] [n 3] [n 1] [n 4] [n 2]]");
}

#[test]
fn estimates_and_samples_reflect_all_rows() {
    let request = "GROUPBY 0 REDUCE COUNT_DISTINCTISH 1 @n REDUCE RANDOM_SAMPLE 2 @n 400";
    let rows = aggregate(request, 20_000, numbered).unwrap();
    let values: Vec<&Value> = rows.fields(0).map(|(_, value)| value).collect();
    let [Value::Number(estimate), Value::Array(sample)] = values[..] else { panic!("{values:?}") };
    assert!((18_000.0..22_000.0).contains(estimate), "{estimate}");
    let mean = sample.iter().filter_map(Value::to_number).sum::<f64>() / 400.0;
    assert!((9000.0..11_000.0).contains(&mean), "{mean}");
}

#[test]
fn a_peer_cannot_send_a_value_of_any_depth() {
    let deep = (0..450).fold(Value::Null, |inner, _| Value::Array([inner].into()));
    let bytes = bincode::serde::encode_to_vec(&deep, bincode::config::standard()).unwrap();
    let error = bincode::serde::decode_from_slice::<Value, _>(&bytes, bincode::config::standard()).unwrap_err();
    assert!(error.to_string().contains("nested too deeply"));
}
