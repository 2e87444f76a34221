//! `hide-user-data-from-log`. A message puts keys, values and the errors that may repeat them between single quotes, so that one
//! filter can hide them, also inside the text of an error that a client gets whole.

/// What Redis and Valkey write in place of hidden data.
const REDACTED: &[u8] = b"*redacted*";

/// The line without the text between its first opening quote and its last closing quote. `None` if it quotes nothing.
///
/// Quotes are not paired, because the text between them may have quotes of its own. In a JSON line, both ends lie inside strings, so
/// the rest is valid JSON.
pub(super) fn without_quoted(line: &[u8]) -> Option<Vec<u8>> {
    // An apostrophe, as in "the folder's space", has a letter on both sides.
    let is_letter = |at: Option<usize>| at.and_then(|at| line.get(at)).is_some_and(u8::is_ascii_alphanumeric);
    let mut quotes = (0..line.len()).filter(|at| line[*at] == b'\'');
    let opening = quotes.find(|at| !is_letter(at.checked_sub(1)))?;
    let closing = quotes.rfind(|at| !is_letter(Some(at + 1)))?;
    Some([&line[..=opening], REDACTED, &line[closing..]].concat())
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    fn hidden(line: &str) -> String {
        String::from_utf8(without_quoted(line.as_bytes()).unwrap_or_else(|| line.into())).unwrap()
    }

    #[test]
    fn apostrophes_hide_nothing() {
        assert_eq!(hidden("The group's log fills the folder's disk"), "The group's log fills the folder's disk");
        assert_eq!(
            hidden("A group's key 'k' fills a folder's disk"),
            "A group's key '*redacted*' fills a folder's disk"
        );
    }

    #[test]
    fn a_json_line_stays_valid() {
        let line = r#"{"fields":{"message":"the key 'a\\'' fails","error":"no 'b\"'"},"level":"WARN"}"#;
        assert_eq!(hidden(line), r#"{"fields":{"message":"the key '*redacted*'"},"level":"WARN"}"#);
    }

    proptest! {
        #[test]
        fn no_text_gets_out_of_its_quotes(key in "[a' \\\\\n\"]{0,12}", error in "[a' \\\\\n\"]{0,12}") {
            let line = format!("The node's key '{key}' fails: '{error}'. Check the folder's space");
            prop_assert_eq!(hidden(&line), "The node's key '*redacted*'. Check the folder's space");
        }
    }
}
