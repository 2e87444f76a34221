//! Filters on labels: any expressions are safe, and the index finds exactly the series that pass.
#![no_main]

use libfuzzer_sys::fuzz_target;
use simurgh_series::{Filter, LabelIndex, Labels};

const LABELS: [&[u8]; 3] =
    [b"\x01\0\0\0a\x01\0\0\0x", b"\x01\0\0\0a\x01\0\0\0y\x01\0\0\0b\x01\0\0\0x", b"\x01\0\0\0b\x01\0\0\0y"];

fuzz_target!(|text: &[u8]| {
    let Ok(filter) = Filter::parse(&mut text.split(|byte| *byte == b' ')) else { return };
    let mut index = LabelIndex::default();
    LABELS.iter().for_each(|bytes| index.set(bytes, &Labels::from_bytes(bytes).expect("they are well formed")));
    let passing = index.iter().filter(|(_, labels)| filter.matches(labels)).map(|(key, _)| key);
    assert!(passing.eq(index.matches(&filter).iter().map(|key| &**key)));
});
