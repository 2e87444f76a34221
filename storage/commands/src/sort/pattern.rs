//! The patterns of BY and GET: `#` is the element itself, `weight_*` a string, `object_*->field` a field of a hash; the element takes
//! the place of the first asterisk.

use crate::context::Context;
use simurgh_keyspace::cold::Need;
use simurgh_protocol::CommandError;
use simurgh_values::collection::{Collection, CollectionKind};
use simurgh_values::hash::Hash;

/// A pattern, taken apart.
pub(super) enum SortPattern<'a> {
    /// `#`: the element.
    Element,
    /// Without an asterisk: no key at all.
    Nothing,
    /// A key, and the field if it is a hash's.
    Key { before: &'a [u8], after: &'a [u8], field: Option<&'a [u8]> },
}

impl<'a> SortPattern<'a> {
    pub fn new(text: &'a [u8]) -> Self {
        if text == b"#" {
            return Self::Element;
        }
        // Redis looks for both marks as C does, up to the first zero byte.
        let visible = text.split(|byte| *byte == 0).next().unwrap_or(text);
        let Some(place) = visible.iter().position(|byte| *byte == b'*') else { return Self::Nothing };
        let (before, after) = (&text[..place], &text[place + 1..]);
        let arrow = visible[place + 1..].windows(2).position(|pair| pair == b"->");
        match arrow.filter(|arrow| place + arrow + 3 < visible.len()) {
            Some(arrow) => Self::Key { before, after: &after[..arrow], field: Some(&after[arrow + 2..]) },
            None => Self::Key { before, after, field: None },
        }
    }

    /// Whether there is a place for the element.
    pub fn has_place(&self) -> bool {
        matches!(self, Self::Key { .. })
    }

    /// Whether it names a field of a hash.
    pub fn is_of_field(&self) -> bool {
        matches!(self, Self::Key { field: Some(_), .. })
    }

    /// With a storage engine, loads the keys that the pattern names for these elements. Returns those that had no entry before.
    pub fn load(&self, cx: &mut Context<'_>, elements: &[Vec<u8>]) -> Result<Vec<Vec<u8>>, CommandError> {
        let (Self::Key { before, after, field }, Some(_)) = (self, &cx.layout.tier) else { return Ok(Vec::new()) };
        let mut new_keys = Vec::new();
        for element in elements {
            let name = [before, &element[..], after].concat();
            let key = cx.key(&name);
            let is_new = cx.database_of(&key).get(&key).is_none();
            if let Some(field) = field {
                let need = if cx.takes_any_size() { Need::ValueAtAnySize } else { Need::Value };
                let look = |value: &Collection| _ = Hash::of(value).map(|hash| hash.find(field));
                let database = cx.database_of(&key);
                let loaded =
                    database.load_without_pages(&key, need).and_then(|()| database.load_pages(&key, true, &look));
                loaded.map_err(|error| cx.fail_to_load(error))?;
            } else {
                cx.load(&key, Need::Value)?;
            }
            new_keys.extend(is_new.then_some(name));
        }
        Ok(new_keys)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The prefix, suffix and field of a pattern.
    fn parts(text: &'static str) -> Option<(&'static str, &'static str, Option<&'static str>)> {
        let text_of = |bytes| std::str::from_utf8(bytes).unwrap();
        match SortPattern::new(text.as_bytes()) {
            SortPattern::Key { before, after, field } => Some((text_of(before), text_of(after), field.map(text_of))),
            SortPattern::Element | SortPattern::Nothing => None,
        }
    }

    /// As the keys were that Redis 8.2.3 looked at.
    #[test]
    fn patterns_are_taken_apart_as_redis_does() {
        assert!(matches!(SortPattern::new(b"#"), SortPattern::Element));
        assert!(
            matches!(SortPattern::new(b"##"), SortPattern::Nothing)
                && matches!(SortPattern::new(b"a\0*"), SortPattern::Nothing)
        );
        assert_eq!(parts("w_*"), Some(("w_", "", None)));
        assert_eq!(parts("w_*_x*"), Some(("w_", "_x*", None)));
        assert_eq!(parts("h_*->f"), Some(("h_", "", Some("f"))));
        assert_eq!(parts("h_*_x->f->g"), Some(("h_", "_x", Some("f->g"))));
        assert_eq!(parts("h_*->"), Some(("h_", "->", None)));
        assert_eq!(parts("a->*"), Some(("a->", "", None)));
    }
}
