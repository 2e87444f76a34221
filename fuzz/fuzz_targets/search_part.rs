//! A peer's part of an answer: one that is damaged is refused or merged, without a panic.
#![no_main]

use bincode::config::standard;
use libfuzzer_sys::fuzz_target;
use simurgh_fuzz::{SmallIndex, finish};
use simurgh_protocol::SlotSet;
use simurgh_search::{Merge, Part, Request, Scope};
use std::sync::LazyLock;

const REQUESTS: [&str; 10] = [
    "FT.SEARCH i world WITHSCORES EXPLAINSCORE HIGHLIGHT LIMIT 1 5",
    "FT.SEARCH i * SORTBY n WITHSORTKEYS RETURN 1 g",
    "FT.AGGREGATE i * LOAD 1 @g GROUPBY 1 @g REDUCE SUM 1 @n WITHCURSOR COUNT 1",
    "FT.AGGREGATE i * GROUPBY 0 REDUCE STDDEV 1 @n REDUCE TOLIST 1 @g REDUCE RANDOM_SAMPLE 2 @n 1 REDUCE FIRST_VALUE 3 @g BY @n",
    "FT.AGGREGATE i * LOAD 1 @n FILTER @n>0 LIMIT 1 5 WITHCURSOR COUNT 1",
    "FT.HYBRID i SEARCH world VSIM @v $v PARAMS 2 v AAAAAAAA",
    "FT.PROFILE i SEARCH QUERY hel*",
    "FT.SPELLCHECK i wurld",
    "FT.TAGVALS i g",
    "FT.INFO i",
];

static SAMPLES: LazyLock<[(Request, Part); 10]> = LazyLock::new(|| {
    let (index, slots) = (SmallIndex::default(), SlotSet::all());
    REQUESTS.map(|request| {
        let request = index.parse(&request.split(' ').collect::<Vec<_>>()).unwrap().in_portions(2, None);
        let part = index.part(&request, &Scope { now_ms: 0, slots: Some(&slots), merge: Merge::Disjoint }).unwrap();
        (request, part)
    })
});

// The input chooses a request and a sound part, and has the bytes that replace some of the part's at each place.
fuzz_target!(|input: (u8, u8, Vec<(u16, u8, &[u8])>)| {
    let (request, sound) = &SAMPLES[usize::from(input.0) % SAMPLES.len()];
    let mut bytes =
        bincode::serde::encode_to_vec(&SAMPLES[usize::from(input.1) % SAMPLES.len()].1, standard()).unwrap();
    for (place, count, others) in input.2 {
        let start = usize::from(place) % (bytes.len() + 1);
        bytes.splice(start..bytes.len().min(start + usize::from(count)), others.iter().copied());
    }
    let limited = standard().with_limit::<{ 1 << 24 }>();
    let Ok((part, _)) = bincode::serde::decode_from_slice::<Part, _>(&bytes, limited) else { return };
    let _ = finish(request, vec![part.clone()]);
    let _ = finish(request, vec![sound.clone(), part]);
});
