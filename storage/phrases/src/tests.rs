//! Any text comes back whole, a similar one is short, and a codebook holds only what many records share.

use crate::dictionary::{Dictionary, NONE};
use crate::{Codebook, SHARERS_MIN, SLACK, Sample, huffman};
use proptest::prelude::*;

fn learned(records: &[Vec<u8>]) -> Codebook {
    let mut sample = Sample::default();
    for record in records {
        sample.add(&[record]);
    }
    Codebook::learn(&sample)
}

/// A codebook has the form for long texts only if its sample has one.
fn learned_with_long_text(records: &[Vec<u8>]) -> Codebook {
    learned(&[records, &[vec![b'-'; 1024]]].concat())
}

/// Returns the coded length.
fn assert_comes_back(codebook: &Codebook, text: &[u8]) -> usize {
    let mut coded = vec![7];
    assert!(codebook.encode(text, 3 * text.len(), &mut coded));
    let mut decoded = vec![0; text.len() + SLACK];
    codebook.decode(&coded[1..], &mut decoded);
    assert_eq!(&decoded[..text.len()], text);
    let length = coded.len() - 1;
    assert!(codebook.encode(text, length, &mut Vec::new()));
    assert!(length == 0 || !codebook.encode(text, length - 1, &mut coded));
    assert_eq!(coded.len(), length + 1, "a failure appends nothing");
    length
}

fn secret(number: u64) -> String {
    let mixed = (number + 1).wrapping_mul(0x9e37_79b9_7f4a_7c15);
    format!("{:016x}", (mixed ^ mixed >> 29).wrapping_mul(0xbf58_476d_1ce4_e5b9))
}

fn session(number: u64) -> Vec<u8> {
    let token = secret(number);
    format!(
        r#"{{"cookie":{{"secure":true,"path":"/"}},"user":{number},"token":"{token}","again":"{}"}}"#,
        token.repeat(9)
    )
    .into()
}

#[test]
fn a_similar_text_takes_little_more_than_what_is_new_in_it() {
    let codebook = learned(&Vec::from_iter((0..1000).map(session)));
    // Ten times sixteen hexadecimal digits have 80 bytes.
    let length = assert_comes_back(&codebook, &session(5000));
    assert!((80..100).contains(&length), "{length} bytes");
}

#[test]
fn no_part_of_a_secret_becomes_a_phrase_however_often_its_records_repeat_it() {
    let sharers = SHARERS_MIN as u64 - 1;
    let codebook = learned(&Vec::from_iter((0..1000).map(|number| session(number / sharers))));
    let phrases = codebook.phrases().map(String::from_utf8_lossy).collect::<Vec<_>>().join(" ");
    assert!(phrases.contains(r#""secure":true"#));
    for number in 0..1000 / sharers {
        assert!((0..8).all(|start| !phrases.contains(&secret(number)[start..start + 8])), "secret {number}");
    }
}

#[test]
fn a_long_common_text_is_learned_whole_and_survives_a_change_at_its_start() {
    let common: String = (0..200).map(secret).collect();
    let codebook = learned(&vec![format!("first {common}").into(); 20]);
    assert!(assert_comes_back(&codebook, format!("other {common}").as_bytes()) < 150);
}

#[test]
fn runs_and_periods_are_learned() {
    for period in [&b"x"[..], b"\0", b"ab", b"0123456789"] {
        let codebook = learned(&vec![period.repeat(300); 100]);
        let text = period.repeat(2000);
        assert!(assert_comes_back(&codebook, &text) < text.len() / 7);
    }
}

#[test]
fn a_text_comes_back_at_each_length_where_its_form_changes() {
    let codebook = learned_with_long_text(&Vec::from_iter((0..100).map(session)));
    let text = Vec::from_iter((0..400).flat_map(session));
    for length in (1020..1070).chain(65_533..65_538) {
        assert_comes_back(&codebook, &text[..length]);
    }
}

#[test]
fn a_long_text_comes_back_without_single_bytes_and_without_phrases() {
    let codebook = learned(&vec![b"0123456789abcdef".repeat(100); 20]);
    assert!(assert_comes_back(&codebook, &b"0123456789abcdef".repeat(100)) < 100);
    assert_comes_back(&codebook, &Vec::from_iter((0..=u8::MAX).cycle().step_by(7).take(65_535)));
}

#[test]
fn a_long_text_comes_back_with_more_phrases_than_tokens_can_name() {
    let word = |draw: u64| secret(u64::from_str_radix(&secret(draw), 16).unwrap() % 2500).into_bytes();
    let records =
        Vec::from_iter((0..400).map(|record| (0..100).flat_map(|place| word(record * 100 + place)).collect()));
    let codebook = learned(&records);
    assert!(codebook.phrases().count() > 2000);
    records.iter().for_each(|record| _ = assert_comes_back(&codebook, record));
}

/// Texts of few letters, so that they share much.
fn texts(count: std::ops::Range<usize>) -> impl Strategy<Value = Vec<Vec<u8>>> {
    let part = prop::sample::select(vec![&b"\0"[..], b"\0\0\0\0", b"a", b"\xff", b"abcdefghijk", b"Z9 ", &[b'q'; 130]]);
    prop::collection::vec(prop::collection::vec(part, 0..12).prop_map(|parts| parts.concat()), count)
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(64))]

    #[test]
    fn any_text_comes_back(records in texts(0..80), similar in texts(1..10), other in any::<Vec<u8>>()) {
        let codebook = learned(&records);
        for text in similar.iter().chain([&other]) {
            assert_comes_back(&codebook, text);
        }
        for phrase in codebook.phrases() {
            let sharers = records.iter().filter(|record| record.windows(phrase.len()).any(|it| it == phrase));
            prop_assert!(sharers.count() >= SHARERS_MIN);
        }
    }

    #[test]
    fn a_long_text_comes_back(
        records in texts(0..80),
        similar in texts(8..40),
        other in prop::collection::vec(any::<u8>(), 0..1500),
    ) {
        let codebook = learned_with_long_text(&records);
        let text = [similar.concat(), other].concat();
        assert_comes_back(&codebook, &text);
        assert_comes_back(&codebook, &Vec::from_iter(text.iter().rev().copied()));
    }

    #[test]
    fn the_longest_phrase_is_found(phrases in texts(0..60), texts in texts(1..30), likely in 0..60_u16) {
        let mut phrases: Vec<&[u8]> = phrases.iter().map(Vec::as_slice).filter(|it| (4..256).contains(&it.len())).collect();
        phrases.sort_unstable();
        phrases.dedup();
        let dictionary = Dictionary::new(&phrases);
        for text in texts.iter().map(Vec::as_slice).chain(phrases.iter().map(|phrase| &phrase[..phrase.len() - 1])) {
            let fitting = (0_u16..).zip(&phrases).filter(|(_, phrase)| text.starts_with(phrase));
            let longest = fitting.map(|(number, phrase)| (number, phrase.len())).last();
            prop_assert_eq!([NONE, likely].map(|likely| dictionary.longest(text, likely)), [longest; 2]);
        }
    }

    #[test]
    fn codes_fill_their_table_once(powers in prop::collection::vec(0..30_u32, 2..300)) {
        let counts: Vec<u32> = powers.iter().map(|power| 1 << power).collect();
        let mut places: Vec<usize> = huffman::codes(&counts, 9).into_iter().flat_map(|code| code.places(9)).collect();
        places.sort_unstable();
        prop_assert_eq!(places, Vec::from_iter(0..512));
    }
}
