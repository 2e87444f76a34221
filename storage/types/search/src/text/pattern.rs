//! Patterns that stand for many terms.

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum PatternKind {
    Prefix,
    Suffix,
    Infix,
    /// `?` is one character, and `*` any number.
    Wildcard,
    /// Within this Levenshtein distance.
    Fuzzy(usize),
}

#[derive(Clone, Debug)]
pub(crate) struct Pattern {
    pub kind: PatternKind,
    pub text: Vec<u8>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Verdict {
    Match,
    Miss,
    /// No term that begins with so many bytes of this one matches.
    MissWithPrefix(usize),
}

impl Pattern {
    /// The longest wildcard or fuzzy term. The work for each term grows with it.
    pub const LENGTH_MAX: usize = 1024;

    /// What every match begins with.
    pub fn prefix(&self) -> &[u8] {
        match self.kind {
            PatternKind::Prefix => &self.text,
            PatternKind::Wildcard => self.text.split(is_special).next().unwrap_or_default(),
            PatternKind::Suffix | PatternKind::Infix | PatternKind::Fuzzy(_) => &[],
        }
    }

    /// The longest known part of every match.
    pub fn fragment(&self) -> &[u8] {
        match self.kind {
            PatternKind::Prefix | PatternKind::Suffix | PatternKind::Infix => &self.text,
            PatternKind::Wildcard => self.text.split(is_special).max_by_key(|part| part.len()).unwrap_or_default(),
            PatternKind::Fuzzy(_) => &[],
        }
    }

    /// The most steps that a test takes.
    pub fn steps(&self, term: &[u8]) -> usize {
        match self.kind {
            PatternKind::Prefix | PatternKind::Suffix | PatternKind::Infix => 1 + term.len() / 64,
            PatternKind::Wildcard => 1 + term.len() * self.text.len() / 64,
            PatternKind::Fuzzy(_) => 8 + term.len().min(self.text.len()) * self.text.len() / 16,
        }
    }

    pub fn test(&self, term: &[u8]) -> Verdict {
        let is_match = match self.kind {
            PatternKind::Prefix => term.starts_with(&self.text),
            PatternKind::Suffix => term.ends_with(&self.text),
            PatternKind::Infix => memchr::memmem::find(term, &self.text).is_some(),
            PatternKind::Wildcard => matches_wildcard(&self.text, term),
            PatternKind::Fuzzy(distance) => return test_distance(&self.text, term, distance),
        };
        if is_match { Verdict::Match } else { Verdict::Miss }
    }
}

fn is_special(byte: &u8) -> bool {
    matches!(byte, b'*' | b'?' | b'\\')
}

/// The bytes of the first character of a text that is not empty.
fn character_length(text: &[u8]) -> usize {
    1 + text[1..].iter().take(3).take_while(|byte| **byte & 0xc0 == 0x80).count()
}

fn characters(mut text: &[u8]) -> impl Iterator<Item = &[u8]> {
    std::iter::from_fn(move || if text.is_empty() { None } else { text.split_off(..character_length(text)) })
}

fn matches_wildcard(mut pattern: &[u8], mut term: &[u8]) -> bool {
    let mut after_star = None;
    loop {
        match (pattern, term) {
            ([b'*', rest @ ..], _) => {
                after_star = Some((rest, term));
                pattern = rest;
            }
            (_, []) => return pattern.is_empty(),
            ([b'?', rest @ ..], _) => (pattern, term) = (rest, &term[character_length(term)..]),
            ([b'\\', wanted, rest @ ..], [byte, tail @ ..]) if wanted == byte => (pattern, term) = (rest, tail),
            ([wanted, rest @ ..], [byte, tail @ ..]) if wanted == byte && *wanted != b'\\' => {
                (pattern, term) = (rest, tail);
            }
            _ => {
                let Some((rest, tried)) = after_star else { return false };
                (pattern, term) = (rest, &tried[character_length(tried)..]);
                after_star = Some((pattern, term));
            }
        }
    }
}

fn test_distance(wanted: &[u8], term: &[u8], distance_max: usize) -> Verdict {
    let mut row: Vec<usize> = (0..=characters(wanted).count()).collect();
    let mut bytes_read = 0;
    for character in characters(term) {
        let mut diagonal = row[0];
        row[0] += 1;
        for (column, other) in characters(wanted).enumerate() {
            let best = (diagonal + usize::from(character != other)).min(row[column] + 1).min(row[column + 1] + 1);
            diagonal = std::mem::replace(&mut row[column + 1], best);
        }
        bytes_read += character.len();
        if row.iter().all(|distance| *distance > distance_max) {
            return Verdict::MissWithPrefix(bytes_read);
        }
    }
    if row[row.len() - 1] <= distance_max { Verdict::Match } else { Verdict::Miss }
}
