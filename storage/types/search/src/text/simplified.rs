//! The simplified forms of traditional Chinese characters.
//!
//! `simplified.txt` is an extract of `kSimplifiedVariant` in Unicode 15's Unihan database: see `NOTICE` in this crate. It has the first
//! other form of each character from U+3400 to U+9FFF, if that is in the range too. A form that has a simpler one is replaced by that.

/// Sorted lines of a traditional character and its simplified one.
static LINES: &[[u8; 7]] = include_bytes!("simplified.txt").as_chunks().0;

/// `None` if the character has no simpler form.
pub(super) fn simplified(character: &[u8]) -> Option<&'static [u8]> {
    let place = LINES.binary_search_by(|line| line[..3].cmp(character)).ok()?;
    Some(&LINES[place][3..6])
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_line_is_found_and_its_form_is_final() {
        for line in LINES {
            assert_eq!((simplified(&line[..3]), line[6]), (Some(&line[3..6]), b'\n'));
            assert_eq!(simplified(&line[3..6]), None);
        }
    }
}
