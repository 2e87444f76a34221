//! The parser of JSON text: any bytes are safe, and what it accepts is written to a text that reads the same.
#![no_main]

use libfuzzer_sys::fuzz_target;
use simurgh_json::Json;

fuzz_target!(|text: &[u8]| {
    let Ok(document) = Json::parse(text) else { return };
    let written = document.root().to_text();
    assert_eq!(Json::parse(&written).expect("our own text").root().to_text(), written);
});
