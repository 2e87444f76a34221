//! The records of a change as words, for unit tests.

use crate::effects::Effects;

/// The records as text, words separated by blanks.
pub fn records(effects: &Effects) -> Vec<String> {
    record_words(effects).iter().map(|words| String::from_utf8_lossy(&words.join(&b' ')).into_owned()).collect()
}

/// The records, each as its words, without the MULTI and EXEC around those that belong together (tested in `effects.rs`).
pub fn record_words(effects: &Effects) -> Vec<Vec<Vec<u8>>> {
    use simurgh_protocol::resp::decode::{Value, decode};
    let mut records = Vec::new();
    for (_, mut bytes) in effects.runs() {
        while let Ok(Some((Value::Array(words), length))) = decode(bytes) {
            let words = words.into_iter().map(|word| {
                let Value::Bulk(bytes) = word else { panic!("a record is made of strings, not {word:?}") };
                bytes.to_vec()
            });
            records.push(words.collect());
            bytes = &bytes[length..];
        }
    }
    records.retain(|words: &Vec<Vec<u8>>| !(words.len() == 1 && (words[0] == b"MULTI" || words[0] == b"EXEC")));
    records
}
