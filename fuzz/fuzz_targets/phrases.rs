//! The codec of shrunk values: any text decodes to itself, and a codebook holds only what many records share.
#![no_main]

use libfuzzer_sys::fuzz_target;
use simurgh_phrases::{Codebook, SHARERS_MIN, SLACK, Sample};

fuzz_target!(|input: (Vec<&[u8]>, Vec<Vec<u8>>, &[u8])| {
    let (parts, recipes, text) = input;
    // Records are made of common parts, because random ones would share nothing.
    let part_of = |number: &u8| parts.get(usize::from(*number) % parts.len().max(1)).copied().unwrap_or_default();
    let mut records: Vec<Vec<u8>> =
        recipes.iter().map(|recipe| recipe.iter().take(64).flat_map(part_of).copied().collect()).collect();
    // Only a codebook whose sample has a long text has the form for those.
    records.push(vec![0; text.len() % 2 * 1024]);
    let mut sample = Sample::default();
    for record in &records {
        sample.add(&[record]);
    }
    let codebook = Codebook::learn(&sample);
    for phrase in codebook.phrases() {
        let has_phrase = |record: &&Vec<u8>| record.windows(phrase.len()).any(|window| window == phrase);
        assert!(records.iter().filter(has_phrase).count() >= SHARERS_MIN);
    }
    let long = [&records.concat(), text].concat();
    for text in records.iter().map(Vec::as_slice).chain([text, &long[..long.len().min(20_000)]]) {
        let mut coded = Vec::new();
        assert!(codebook.encode(text, 3 * text.len(), &mut coded));
        let mut decoded = vec![0; text.len() + SLACK];
        codebook.decode(&coded, &mut decoded);
        assert_eq!(&decoded[..text.len()], text);
    }
});
