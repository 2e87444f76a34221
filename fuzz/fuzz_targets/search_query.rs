//! FT.SEARCH, FT.AGGREGATE, FT.HYBRID and the other reads: a request is refused or answered, and the same again.
#![no_main]

use libfuzzer_sys::fuzz_target;
use simurgh_fuzz::{SmallIndex, words};
use std::sync::LazyLock;

static INDEX: LazyLock<SmallIndex> = LazyLock::new(SmallIndex::default);

fuzz_target!(|request: &[u8]| {
    let Ok(request) = INDEX.parse(&words(request)) else { return };
    assert_eq!(INDEX.answer(&request), INDEX.answer(&request));
});
