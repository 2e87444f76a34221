//! The filters of vector sets: any expression is safe on any attributes, and parentheses around it change nothing.
//!
//! A zero byte separates the expression from the attributes.
#![no_main]

use libfuzzer_sys::fuzz_target;
use simurgh_vectors::filter::{Filter, FilterError, FilterRun};

fuzz_target!(|input: &[u8]| {
    let mut parts = input.splitn(2, |byte| *byte == 0);
    let (expression, attributes) = (parts.next().unwrap_or_default(), parts.next());
    let Ok(filter) = Filter::parse(expression) else { return };
    let passes = FilterRun::new(&filter).accepts(attributes);
    let wrapped = [b"(", expression, b")"].concat();
    match Filter::parse(&wrapped) {
        Ok(wrapped) => assert_eq!(FilterRun::new(&wrapped).accepts(attributes), passes),
        Err(error) => assert!(matches!(error, FilterError::TooDeep | FilterError::TooLong)),
    }
});
