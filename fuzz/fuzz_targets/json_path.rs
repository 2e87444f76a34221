//! Paths: any path is safe on any document, and it matches the same in a document that was written and read again.
//!
//! A zero byte separates the path from the document.
#![no_main]

use libfuzzer_sys::fuzz_target;
use simurgh_json::{Json, Path};

/// Only the first matches are compared, since a path may match a large value many times.
fn first_matches(document: &Json, path: &Path) -> Option<Vec<Vec<u8>>> {
    Some(document.select(path).ok()?.iter().take(100).map(|value| value.to_text()).collect())
}

fuzz_target!(|input: &[u8]| {
    let mut parts = input.splitn(2, |byte| *byte == 0);
    let Ok(path) = Path::parse(parts.next().unwrap_or_default()) else { return };
    let Ok(document) = Json::parse(parts.next().unwrap_or(br#"{"a":[1,"b",{"a":2.5}]}"#)) else { return };
    let copy = Json::parse(&document.root().to_text()).expect("our own text");
    if let (Some(first), Some(second)) = (first_matches(&document, &path), first_matches(&copy, &path)) {
        assert_eq!(first, second);
    }
});
