//! The limits of filters, and where they accept more than Redis. `tests/cases/vsim-filter.case` has what both answer alike.

use super::*;
use proptest::prelude::*;

fn passes(expression: &str, attributes: &str) -> bool {
    let filter = Filter::parse(expression.as_bytes()).unwrap();
    FilterRun::new(&filter).accepts(Some(attributes.as_bytes()))
}

#[test]
fn operators_bind_in_their_order() {
    for expression in
        ["2 + 3 * 4 == 14", "2 ** 3 ** 2 == 512", "8 / 4 / 2 == 1", "1 or 0 and 0", "!0 + 1 == 2", "2 * 3 ** 2 == 18"]
    {
        assert!(passes(expression, "{}"), "{expression}");
    }
}

#[test]
fn booleans_exponents_and_double_negations_are_understood() {
    assert!(passes(".a == true and .b == false and !!.a and 1e-3 < 1 and 1e+3 == 1000", r#"{"a":true,"b":false}"#));
}

#[test]
fn escaped_characters_in_attributes_equal_their_plain_form() {
    assert!(passes(r#".city == "Zürich 🏔""#, r#"{"city":"Z\u00fcrich \ud83c\udfd4"}"#));
    assert!(!passes(".city or 1", r#"{"city":"\ud83c"}"#));
}

#[test]
fn operators_must_stand_between_their_operands() {
    for expression in ["1 1 +", "+ 1 1", "0 not", ".a not in [1]"] {
        assert_eq!(Filter::parse(expression.as_bytes()).err(), Some(FilterError::Syntax(expression.as_bytes())));
    }
}

#[test]
fn size_and_depth_are_bounded() {
    let nested = |depth: usize| format!("{}1{}", "(".repeat(depth), ")".repeat(depth));
    assert!(passes(&nested(128), "{}"));
    assert!(passes(&format!("{}1", "0 or ".repeat(10_000)), "{}"));
    for expression in [nested(129), "!".repeat(200) + "1", "1**".repeat(200) + "1"] {
        assert_eq!(Filter::parse(expression.as_bytes()).err(), Some(FilterError::TooDeep));
    }
    assert_eq!(Filter::parse(&vec![b' '; (1 << 20) + 1]).err(), Some(FilterError::TooLong));
    let deep = format!(r#"{{"a":{}{},"b":1}}"#, "[".repeat(50_000), "]".repeat(50_000));
    assert!(!passes(".a", &deep) && passes(".b", &deep));
}

#[test]
fn work_is_bounded_by_the_size_of_the_attributes() {
    let attributes = format!(r#"{{"a":1,"b":"{}"}}"#, "x".repeat(1 << 20));
    for (fields, outcome) in [(20, Ok(())), (100, Err(TooMuchWork))] {
        let expression = vec![".a"; fields].join("+");
        let filter = Filter::parse(expression.as_bytes()).unwrap();
        let mut run = FilterRun::new(&filter);
        let accepted = (0..100).filter(|_| run.accepts(Some(attributes.as_bytes()))).count();
        assert_eq!(accepted == 100, outcome.is_ok());
        assert_eq!(run.finish(), outcome);
    }
}

proptest! {
    #[test]
    fn no_text_causes_a_panic(
        expression in r#"(\.a|[-+*/%<>!()\[\],"'\\ 1e.]|==|in|not|and){0,12}"#,
        attributes in r#"\{"[ab]":([\[\]{}",:\\ 1u-]|"a"|true|d83c){0,12}"#,
    ) {
        for filter in [expression.as_bytes(), b"1 in .a"].map(Filter::parse).iter().flatten() {
            FilterRun::new(filter).accepts(Some(attributes.as_bytes()));
        }
    }
}
