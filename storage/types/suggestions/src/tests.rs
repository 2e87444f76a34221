//! A dictionary against a plain model, the work of its searches, and its stored form.

use crate::completion::weighted;
use crate::entry::{Entry, Letter, compare, folded, text_of};
use crate::pattern::Pattern;
use crate::{Dictionary, SUGGESTIONS};
use simurgh_extension::{Extension, LoadError, ValueInput, ValueOutput};
use std::borrow::Cow;
use std::collections::BTreeMap;
use xxhash_rust::xxh3::xxh3_64;

/// Repeatable random numbers.
struct Numbers(u64);

impl Numbers {
    fn below(&mut self, bound: usize) -> usize {
        self.0 = xxh3_64(&self.0.to_le_bytes());
        self.0 as usize % bound
    }

    fn text(&mut self, letters: usize) -> Vec<u8> {
        const LETTERS: [&[u8]; 6] = [b"a", b"A", b"b", b"c", "É".as_bytes(), b"\xff"];
        (0..letters).flat_map(|_| LETTERS[self.below(6)]).copied().collect()
    }
}

fn dictionary_of(entries: &[(&[u8], f32, &[u8])]) -> Dictionary {
    let mut dictionary = Dictionary::default();
    entries.iter().for_each(|(text, score, payload)| dictionary.put(Entry::new(text, *score, payload).unwrap()));
    dictionary
}

fn edit_distance(a: &[Letter], b: &[Letter], most: u8) -> Option<u8> {
    match (a, b) {
        ([], []) => Some(0),
        ([x, a @ ..], [y, b @ ..]) if x == y => edit_distance(a, b, most),
        _ if most == 0 => None,
        _ => [(0, 1), (1, 0), (1, 1)]
            .iter()
            .any(|(x, y)| a.get(*x..).is_some() && a.get(*x..) == b.get(*y..))
            .then_some(1),
    }
}

fn complete_plainly(model: &BTreeMap<Vec<u8>, f32>, pattern: &Pattern) -> Vec<(Vec<u8>, f32)> {
    let mut found = Vec::new();
    for (text, score) in model {
        let letters: Vec<_> = folded(text).collect();
        let ends = usize::from(pattern.is_fuzzy)..=letters.len();
        let edits =
            ends.filter_map(|end| edit_distance(&letters[..end], &pattern.letters, pattern.is_fuzzy.into())).min();
        let score = if *text == text_of(&pattern.letters) { 2_147_483_648.0 } else { *score };
        found.extend(edits.map(|edits| (text.clone(), weighted(pattern, score, edits, letters.len()))));
    }
    found.sort_by(|a, b| b.1.total_cmp(&a.1).then_with(|| compare(&a.0, &b.0)));
    found
}

#[test]
fn completions_are_those_of_a_model_and_a_clone_ignores_changes() {
    let (mut dictionary, mut model, mut numbers) = (Dictionary::default(), BTreeMap::new(), Numbers(1));
    for step in 0..2000 {
        let text = numbers.text(1 + step % 6);
        let score = [-2.0, -1.0, 1.0, 3.0][numbers.below(if text[0] == b'b' { 2 } else { 4 })];
        dictionary.put(Entry::new(&text, score, b"").unwrap());
        model.insert(text, score);
    }
    let (clone, before) = (dictionary.clone(), model.clone());
    while !model.is_empty() {
        let text = model.keys().nth(numbers.below(model.len())).unwrap().clone();
        assert!(model.remove(&text).is_some() && dictionary.remove(&text) && !dictionary.remove(&text));
        if model.len() % 25 == 0 {
            let letters = numbers.below(5);
            let pattern = Pattern::new(&numbers.text(letters), numbers.below(2) == 0).unwrap();
            let found: Vec<_> =
                dictionary.complete(&pattern).map(|(entry, score)| (entry.text().into(), score)).collect();
            assert_eq!(found, complete_plainly(&model, &pattern));
        }
    }
    assert_eq!(dictionary.bytes(), Dictionary::default().bytes());
    assert!(clone.len() == before.len() && clone.entries_from(0).all(|entry| before[entry.text()] == entry.score));
}

#[test]
fn a_short_prefix_examines_few_entries_even_if_all_tie() {
    let mut dictionary = Dictionary::default();
    (0..10_000).for_each(|number| dictionary.put(Entry::new(format!("a{number:04}").as_bytes(), 1.0, b"").unwrap()));
    for (prefix, is_fuzzy, fifth) in [("", false, "a0004"), ("A7", false, "a7004"), ("b", true, "a0004")] {
        let pattern = Pattern::new(prefix.as_bytes(), is_fuzzy).unwrap();
        let mut completions = dictionary.complete(&pattern);
        assert_eq!(completions.nth(4).unwrap().0.text(), fifth.as_bytes());
        assert!(completions.examined < 200, "{}", completions.examined);
    }
}

/// Lengths as RDB writes them, in one byte or in nine.
struct Output(Vec<u8>);

impl ValueOutput for Output {
    fn length(&mut self, number: u64) {
        if number < 64 {
            return self.0.push(number as u8);
        }
        self.0.push(0x81);
        self.raw(&number.to_be_bytes());
    }

    fn string(&mut self, bytes: &[u8]) {
        self.length(bytes.len() as u64);
        self.raw(bytes);
    }

    fn raw(&mut self, bytes: &[u8]) {
        self.0.extend_from_slice(bytes);
    }
}

struct Input<'a>(&'a [u8]);

impl ValueInput for Input<'_> {
    fn length(&mut self) -> Result<u64, LoadError> {
        match self.raw(1)?[0] {
            0x81 => Ok(u64::from_be_bytes(self.raw(8)?.try_into().unwrap())),
            short => Ok(short.into()),
        }
    }

    fn string(&mut self) -> Result<Cow<'_, [u8]>, LoadError> {
        let length = self.length()?;
        self.raw(length as usize).map(Cow::Borrowed)
    }

    fn skip_string(&mut self) -> Result<(), LoadError> {
        self.string().map(drop)
    }

    fn raw(&mut self, count: usize) -> Result<&[u8], LoadError> {
        self.0.split_off(..count).ok_or(LoadError::Input)
    }

    fn remaining(&self) -> usize {
        self.0.len()
    }
}

fn save(dictionary: &Dictionary) -> Vec<u8> {
    let (mut frozen, mut out) = (dictionary.freeze(), Output(Vec::new()));
    loop {
        let before = out.0.len();
        let is_done = frozen.write_some(&mut out);
        assert!(out.0.len() - before <= 64 * 1024);
        if is_done {
            return out.0;
        }
    }
}

fn loaded_digest(stored: &[u8]) -> Result<Option<u128>, LoadError> {
    (SUGGESTIONS.load)(&mut Input(stored), 1).map(|dictionary| dictionary.digest())
}

/// Two entries as RediSearch 2.10.5 writes them.
const RECORDED: &[u8] =
    b"\x02\x02\x05\x04hel\0\x04\0\0\0\0\0\0\xf8?\x05\x01\0\x05\x06Hello\0\x04\0\0\0\0\0\0\0@\x05\x02p\0";

#[test]
fn the_stored_form_is_that_of_redis() {
    let dictionary = dictionary_of(&[(b"Hello", 2.0, b"p"), (b"hel", 1.5, b"")]);
    assert_eq!(save(&dictionary), RECORDED);
    assert_eq!(loaded_digest(RECORDED), Ok(dictionary.digest()));
    assert_ne!(dictionary.digest(), dictionary_of(&[(b"Hello", 2.0, b"q"), (b"hel", 1.5, b"")]).digest());
    assert_eq!(save(&Dictionary::default()), b"\x02\0");
}

#[test]
fn many_entries_and_long_payloads_are_written_in_steps() {
    let long: Vec<u8> = (0..200_000).map(|number| (number % 251) as u8).collect();
    let mut dictionary = dictionary_of(&[(b"1", 1.0, &long), (b"2", 0.0, &long[..60 * 1024]), (b"z", -1.0, &long)]);
    (10..500)
        .for_each(|number| dictionary.put(Entry::new(number.to_string().as_bytes(), 1.0, &long[..number]).unwrap()));
    assert_eq!(loaded_digest(&save(&dictionary)), Ok(dictionary.digest()));
}

#[test]
fn a_cut_or_malformed_value_is_refused() {
    for at in 0..RECORDED.len() {
        assert!(loaded_digest(&RECORDED[..at]).is_err());
    }
    // A text without its zero byte, and an empty one.
    for text in [&b"\x03hel"[..], b"\x01\0"] {
        assert_eq!(loaded_digest(&[&RECORDED[..3], text, &RECORDED[8..]].concat()), Err(LoadError::Invalid));
    }
    assert_eq!(loaded_digest(b"\x02\x81\xff\xff\xff\xff\xff\xff\xff\xff"), Err(LoadError::Input));
}
