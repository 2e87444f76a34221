//! What holds for all inputs.

use proptest::prelude::*;
use proptest::sample::select;

use super::{aggregate, show_outcome};
use crate::{Expression, Input, Value};

const FUNCTIONS: &str = "abs log minute hour day month year dayofweek dayofyear timefmt parsetime upper startswith \
    contains strlen substr format split to_number to_str exists matched_terms geodistance case";

const CLAUSES: &str = "LOAD *|LOAD 2 n @t|APPLY @n+1 AS n|APPLY split(@t) AS t|APPLY matched_terms() AS g|FILTER @n|\
    FILTER exists(@t)|SORTBY 2 @n DESC|SORTBY 2 @t @n MAX 2|SORTBY 0|LIMIT 1 2|LIMIT 0 0|GROUPBY 0|GROUPBY 2 @n @t|\
    GROUPBY 1 @t REDUCE TOLIST 1 @n AS n|GROUPBY 1 @n REDUCE FIRST_VALUE 3 @t BY @n AS t|REDUCE QUANTILE 2 @n 1|\
    REDUCE RANDOM_SAMPLE 2 @t 1|REDUCE STDDEV 1 @n|REDUCE|AS|1|LOAD|SORTBY 18446744073709551615";

pub(super) fn value() -> impl Strategy<Value = Value> {
    let numbers = vec![0.0, -0.0, 1.0, -2.5, 1.7e9, 253_402_207_200.0, 1e19, -1e19, f64::INFINITY, f64::NAN];
    let parts =
        select(vec!["%", "%Y", "%s", "%j", "%255", "%b", "%:z", "Z", "1", "99", ",", "a", "é", "long and alike"]);
    let scalar = prop_oneof![
        select(vec![Value::Missing, Value::Null]),
        select(numbers).prop_map(Value::Number),
        prop::collection::vec(parts, 0..4).prop_map(|parts| Value::text(parts.concat().as_bytes())),
    ];
    scalar.prop_recursive(2, 4, 2, |inner| {
        prop_oneof![
            prop::collection::vec(inner.clone(), 0..3).prop_map(|elements| Value::Array(elements.into())),
            inner.clone().prop_map(|member| Value::Map([("name".into(), member)].into())),
            inner.prop_map(|first| Value::matches(first, Value::text(b"[]"))),
        ]
    })
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(200))]

    #[test]
    fn no_expression_panics(text in r#"(@a|\$p|[-+*/%^!<>=&|(),.'"\\ 0-9e]|abs\(|é){0,12}"#, value in value()) {
        if let Ok(expression) = Expression::parse(text.as_bytes(), &|_| Some("1".into())) {
            drop(expression.evaluate(&|_| value.clone()));
        }
    }

    #[test]
    fn no_function_panics(values in prop::collection::vec(value(), 0..5)) {
        let arguments = ["@a", "@b", "@c", "@d"][..values.len()].join(",");
        for name in FUNCTIONS.split(' ') {
            if let Ok(expression) = Expression::parse(format!("{name}({arguments})").as_bytes(), &|_| None) {
                drop(expression.evaluate(&|position| values.get(position).cloned().unwrap_or_default()));
            }
        }
    }

    #[test]
    fn any_pipeline_repeats_its_result(
        clauses in prop::collection::vec(select(CLAUSES.split('|').collect::<Vec<_>>()), 1..5),
        values in prop::collection::vec(value(), 0..8),
    ) {
        let run = || show_outcome(aggregate(&clauses.join(" "), values.len(), |row, _| values[row].clone()));
        prop_assert_eq!(run(), run());
    }

    #[test]
    fn the_heap_agrees_with_a_stable_sort(
        values in prop::collection::vec(value(), 0..20),
        (offset, count, descending) in (0..4usize, 1..20usize, any::<bool>()),
    ) {
        let request = format!("LOAD 1 n SORTBY 2 @t {} LIMIT {offset} {count}", if descending { "DESC" } else { "ASC" });
        let number = Input::Property("n".into());
        let load = |row: usize, input: &Input| if *input == number { Value::Number(row as f64) } else { values[row].clone() };
        let rows = aggregate(&request, values.len(), load).unwrap();
        let found = (0..rows.len()).map(|row| rows.fields(row).next().unwrap().1.to_number().unwrap() as usize);

        let mut expected: Vec<usize> = (0..values.len()).collect();
        expected.sort_by(|&a, &b| values[a].sort_order(&values[b], descending));
        prop_assert!(found.eq(expected.into_iter().skip(offset).take(count)));
    }

    #[test]
    fn values_travel_unchanged(value in value(), noise in prop::collection::vec(0..8u8, 0..12)) {
        let format = bincode::config::standard();
        let bytes = bincode::serde::encode_to_vec(&value, format).unwrap();
        let (arrived, _): (Value, _) = bincode::serde::decode_from_slice(&bytes, format).unwrap();
        prop_assert_eq!(format!("{arrived:?}"), format!("{value:?}"));
        drop(bincode::serde::decode_from_slice::<Value, _>(&noise, format));
    }
}
