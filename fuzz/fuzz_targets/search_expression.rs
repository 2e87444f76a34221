//! The expressions of APPLY and FILTER: one is refused or evaluated on any kind of value, and its result can be sent.
#![no_main]

use libfuzzer_sys::fuzz_target;
use simurgh_aggregation::{Expression, Format, Value};
use simurgh_protocol::Reply;

fuzz_target!(|input: &[u8]| {
    let mut parts = input.splitn(2, |byte| *byte == 0);
    let (text, field) = (parts.next().unwrap_or_default(), Value::text(parts.next().unwrap_or_default()));
    let Ok(expression) = Expression::parse(text, &|_| Some(field.to_text())) else { return };
    let lookup = |position: usize| match &*expression.properties()[position] {
        b"t" => field.clone(),
        b"n" => Value::Number(field.to_number().unwrap_or(f64::NAN)),
        b"a" => Value::Array([field.clone(), Value::Number(1.5)].into()),
        b"z" => Value::Null,
        _ => Value::Missing,
    };
    if let Ok(value) = expression.evaluate(&lookup) {
        value.write(&mut Reply::default(), Format::String);
    }
});
