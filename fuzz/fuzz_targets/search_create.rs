//! FT.CREATE and the other changes of a catalog: what is accepted reloads, and its index takes and drops any document.
#![no_main]

use libfuzzer_sys::fuzz_target;
use simurgh_fuzz::{SmallIndex, assert_reloads, words};
use simurgh_search::Catalog;

fuzz_target!(|requests: &[u8]| {
    let apply = |catalog: Catalog, request| catalog.apply(&words(request)).map_or(catalog, |change| change.catalog);
    let catalog = requests.split(|byte| *byte == 0).fold(Catalog::default(), apply);
    assert_reloads(&catalog);
    let Some(SmallIndex { mut index, .. }) = SmallIndex::of(catalog) else { return };
    index.maintain(100);
    index.remove(&[0]);
    assert_eq!(index.audit(), Ok(()));
});
