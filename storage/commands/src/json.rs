//! The commands of JSON documents. Their handlers are in `storage/types/json`.

pub use simurgh_json::{Container, Json, Number, Value, shortened_forms};

crate::family_handlers!(
    simurgh_json::commands:
    arrappend, arrindex, arrinsert, arrlen, arrpop, arrtrim, clear, debug, del, get, merge, mget, mset, numincrby,
    nummultby, numpowby, objkeys, objlen, resp, set, strappend, strlen, toggle, type_of,
);
