//! HIGHLIGHT and SUMMARIZE. They split a hit's text again, so the index keeps no offsets of bytes.

use crate::arguments::{Arguments, unsigned};
use crate::budget::Budget;
use crate::error::{Result, refuse, shown};
use crate::query::{Node, NodeKind};
use crate::schema::{Definition, Field};
use crate::text::{
    Language, Pattern, SOUND_MARK, STEM_MARK, StopWords, Tokens, Verdict, fold_into, is_ideograph, is_separator,
    phonetic, shown_term,
};
use simurgh_aggregation::Value;
use simurgh_protocol::meter::Meter;
use std::collections::BTreeSet;
use std::ops::Range;

/// Redis measures a fragment's surroundings in bytes, with this for a word.
const WORD_BYTES: usize = 6;
/// A match after more words than this begins a new fragment.
const GAP_MAX: usize = 7;
const WORD_STEPS: usize = 16;

#[derive(Debug)]
pub(super) struct Highlight {
    /// Empty for all text fields.
    fields: Vec<Vec<u8>>,
    open: Vec<u8>,
    close: Vec<u8>,
}

#[derive(Debug)]
pub(super) struct Summary {
    fields: Vec<Vec<u8>>,
    fragments: usize,
    words: usize,
    separator: Vec<u8>,
}

fn parse_fields(arguments: &mut Arguments<'_>) -> Result<Vec<Vec<u8>>> {
    let names = if arguments.accept("FIELDS") { arguments.list("FIELDS")? } else { &[] };
    Ok(names.iter().map(|name| name.to_vec()).collect())
}

fn is_among(field: &Field, names: &[Vec<u8>]) -> bool {
    field.text().is_some() && (names.is_empty() || names.contains(&field.name))
}

impl Highlight {
    pub fn parse(arguments: &mut Arguments<'_>) -> Result<Self> {
        let fields = parse_fields(arguments)?;
        let tags: &[&[u8]] = if arguments.accept("TAGS") { arguments.take(2, "TAGS")? } else { &[b"<b>", b"</b>"] };
        Ok(Self { fields, open: tags[0].to_vec(), close: tags[1].to_vec() })
    }
}

impl Summary {
    pub fn parse(arguments: &mut Arguments<'_>) -> Result<Self> {
        let mut summary =
            Self { fields: parse_fields(arguments)?, fragments: 3, words: 20, separator: b"... ".to_vec() };
        loop {
            if arguments.accept("FRAGS") {
                summary.fragments = arguments.converted("FRAGS", unsigned)?;
            } else if arguments.accept("LEN") {
                summary.words = arguments.converted("LEN", unsigned)?;
            } else if arguments.accept("SEPARATOR") {
                summary.separator = arguments.value("SEPARATOR")?.to_vec();
            } else {
                return Ok(summary);
            }
        }
    }

    /// The beginning of a text without matches.
    fn beginning<'t>(&self, text: &'t [u8]) -> &'t [u8] {
        let length = self.words.saturating_mul(self.fragments).saturating_add(1).saturating_mul(WORD_BYTES);
        if length >= text.len() { text } else { &text[..end_before(text, 0, length)] }
    }

    /// The places of the fragments with the most matches, in the text's order.
    fn fragments(&self, text: &[u8], matches: &[Match]) -> Vec<Range<usize>> {
        let groups: Vec<&[Match]> = matches.chunk_by(|a, b| b.word - a.word <= GAP_MAX + 1).collect();
        let mut best: Vec<usize> = (0..groups.len()).collect();
        best.sort_by_key(|group| std::cmp::Reverse(groups[*group].len()));
        best.truncate(self.fragments);
        best.sort_unstable();
        let span = |group: usize| groups[group][0].place.start..groups[group][groups[group].len() - 1].place.end;
        let surround = |(rank, &group): (usize, &usize)| {
            let (inner, members) = (span(group), groups[group]);
            let between = members[members.len() - 1].word - members[0].word + 1 - members.len();
            if between >= self.words || text.is_empty() {
                return inner;
            }
            let reach = ((self.words - between) / 2).saturating_mul(WORD_BYTES);
            let least = rank.checked_sub(1).map_or(0, |earlier| span(best[earlier]).end);
            let most = best.get(rank + 1).map_or(text.len() - 1, |later| span(*later).start);
            start_after(text, inner.start.saturating_sub(reach).max(least), inner.start)
                ..end_before(text, inner.end, inner.end.saturating_add(reach).min(most))
        };
        best.iter().enumerate().map(surround).collect()
    }
}

/// The beginning of the first word after the one at `from`, but at most `limit`.
fn start_after(text: &[u8], from: usize, limit: usize) -> usize {
    let word_end = (from..limit).find(|place| is_separator(text[*place])).unwrap_or(limit);
    (word_end..limit).find(|place| !is_separator(text[*place])).unwrap_or(limit)
}

/// The end of the last word before the one at `from`. If that is `limit`, the character after it is kept, as in Redis.
fn end_before(text: &[u8], limit: usize, from: usize) -> usize {
    let gap = (limit..=from).rev().find(|place| text.get(*place).is_some_and(|byte| is_separator(*byte)));
    let end = gap.and_then(|gap| (limit..gap).rev().find(|place| !is_separator(text[*place])));
    end.map_or_else(|| limit + usize::from(gap.is_some()), |last| last + 1)
}

struct Match {
    place: Range<usize>,
    /// How many words precede it.
    word: usize,
}

/// What differs between the hits of one query.
#[derive(Clone, Copy)]
pub(super) struct Reading<'a> {
    pub language: Language,
    /// The terms by which it has matched, if [they are needed](Highlighter::needs_matched_terms).
    pub matched: Option<&'a Value>,
}

#[derive(Debug)]
pub(super) struct Highlighter {
    highlight: Option<Highlight>,
    summary: Option<Summary>,
    terms: BTreeSet<Vec<u8>>,
    /// Chinese characters that are wanted only side by side.
    pairs: BTreeSet<Vec<u8>>,
    patterns: Vec<Pattern>,
    stop_words: StopWords,
}

impl Highlighter {
    pub fn new(highlight: Option<Highlight>, summary: Option<Summary>, root: &Node, stop_words: StopWords) -> Self {
        let (terms, pairs, patterns) = Default::default();
        let mut highlighter = Self { highlight, summary, terms, pairs, patterns, stop_words };
        highlighter.want(root);
        highlighter
    }

    /// Whether a hit may have words of an alternative that it does not meet, as `cat dog` in `(dog zebra)|cat`.
    pub fn needs_matched_terms(root: &Node) -> bool {
        let is_choice = |node: &Node| matches!(node.kind, NodeKind::Or(_) | NodeKind::Optional(_));
        let is_row = |node: &Node| matches!(node.kind, NodeKind::And(_) | NodeKind::Phrase(_));
        let mut is_needed = false;
        root.visit_positive(&mut |node| is_needed |= is_choice(node) && node.children().iter().any(is_row));
        is_needed
    }

    fn want(&mut self, node: &Node) {
        let ideograph = |node: &Node| {
            if let NodeKind::Term(term, _) = &node.kind { is_ideograph(term).then(|| term.clone()) } else { None }
        };
        if let NodeKind::Term(term, _) = &node.kind {
            self.terms.insert(term.clone());
        } else if let NodeKind::Synonyms(_, members) = &node.kind {
            self.terms.extend(members.iter().cloned());
        } else if let NodeKind::Pattern(pattern) = &node.kind {
            self.patterns.push(pattern.clone());
        } else if let NodeKind::Phrase(pieces) = &node.kind
            && node.slop.is_none()
            && let Some(characters) =
                pieces.iter().map(ideograph).collect::<Option<Vec<_>>>().filter(|all| all.len() > 1)
        {
            self.pairs.extend(characters.windows(2).map(<[_]>::concat));
        } else if !matches!(node.kind, NodeKind::Not(_)) {
            node.children().iter().for_each(|child| self.want(child));
        }
    }

    /// Refuses a name after FIELDS that neither the schema nor RETURN has.
    pub fn check_fields(&self, definition: &Definition, returned: &[Option<Vec<u8>>]) -> Result<()> {
        let highlighted = self.highlight.iter().flat_map(|highlight| &highlight.fields);
        let mut names = highlighted.chain(self.summary.iter().flat_map(|summary| &summary.fields));
        let is_known = |name| definition.field(name).is_some() || returned.iter().flatten().any(|other| other == name);
        match names.find(|name| !is_known(name)) {
            Some(name) => refuse!("No such property `{}`", shown(name)),
            None => Ok(()),
        }
    }

    pub fn apply(
        &self,
        field: &Field,
        text: &[u8],
        reading: Reading<'_>,
        budget: &mut Budget<'_>,
        mut memory: Meter,
    ) -> Result<Value> {
        let highlight = self.highlight.as_ref().filter(|highlight| is_among(field, &highlight.fields));
        let summary = self.summary.as_ref().filter(|summary| is_among(field, &summary.fields));
        let matches = if highlight.is_some() || summary.is_some() {
            self.matches(field, text, reading, budget)?
        } else {
            Vec::new()
        };
        let tag_bytes = highlight.map_or(0, |highlight| highlight.open.len() + highlight.close.len());
        memory.take(matches.len().saturating_mul(tag_bytes + summary.map_or(0, |summary| summary.separator.len())))?;
        let mut out = Vec::new();
        match summary {
            None => write(&mut out, text, 0..text.len(), &matches, highlight),
            Some(summary) if matches.is_empty() => out.extend_from_slice(summary.beginning(text)),
            Some(summary) => {
                for fragment in summary.fragments(text, &matches) {
                    write(&mut out, text, fragment, &matches, highlight);
                    out.extend_from_slice(&summary.separator);
                }
            }
        }
        Ok(Value::text(&out))
    }

    fn matches(
        &self,
        field: &Field,
        text: &[u8],
        Reading { language, matched }: Reading<'_>,
        budget: &mut Budget<'_>,
    ) -> Result<Vec<Match>> {
        if text.is_empty() && self.terms.contains(text) {
            return Ok(vec![Match { place: 0..0, word: 0 }]);
        }
        let (mut matches, mut term, mut word) = (Vec::<Match>::new(), Vec::new(), 0);
        let (mut previous, mut pair) = (0, Vec::new());
        let matched = matched.map(|terms| if let Value::Array(terms) = terms { &terms[..] } else { &[] });
        budget.spend(matched.map_or(0, <[_]>::len))?;
        let matched: Option<BTreeSet<&[u8]>> = matched.map(|terms| terms.iter().filter_map(Value::as_text).collect());
        let has_matched =
            |term: &[u8]| matched.as_ref().is_none_or(|terms| terms.contains(shown_term(term).as_bytes()));
        for place in Tokens::new(text, language) {
            term.clear();
            fold_into(&mut term, &text[place.clone()], language);
            budget.spend(WORD_STEPS + self.patterns.iter().map(|pattern| pattern.steps(&term)).sum::<usize>())?;
            if self.stop_words.contains(&term) {
                continue;
            }
            if !self.pairs.is_empty() {
                pair.clear();
                fold_into(&mut pair, &text[previous..place.end], language);
            }
            let start = if self.pairs.contains(&pair) && has_matched(&term) {
                Some(previous)
            } else {
                self.is_wanted(field, &term, language, &has_matched).then_some(place.start)
            };
            match (start, matches.last_mut()) {
                // Only Chinese characters touch, and those get one pair of tags.
                (Some(start), Some(last)) if last.place.end >= start => last.place.end = place.end,
                (Some(start), _) => matches.push(Match { place: start..place.end, word }),
                (None, _) => {}
            }
            previous = place.start;
            word += 1;
        }
        Ok(matches)
    }

    fn is_wanted(&self, field: &Field, term: &[u8], language: Language, has_matched: &dyn Fn(&[u8]) -> bool) -> bool {
        let Some(options) = field.text() else { return false };
        let has = |mark: u8, text: &[u8]| {
            let marked = [&[mark], text].concat();
            self.terms.contains(&marked) && has_matched(&marked)
        };
        let is_asked =
            self.terms.contains(term) || self.patterns.iter().any(|pattern| pattern.test(term) == Verdict::Match);
        (is_asked && has_matched(term))
            || (options.has_stems && language.stem(term).is_some_and(|stem| has(STEM_MARK, stem.as_bytes())))
            || (options.is_phonetic && phonetic::code(term).is_some_and(|code| has(SOUND_MARK, &code)))
    }
}

fn write(
    out: &mut Vec<u8>,
    text: &[u8],
    Range { mut start, end }: Range<usize>,
    matches: &[Match],
    highlight: Option<&Highlight>,
) {
    if let Some(Highlight { open, close, .. }) = highlight {
        let from_start = &matches[matches.partition_point(|found| found.place.start < start)..];
        for Match { place, .. } in from_start.iter().take_while(|found| found.place.end <= end) {
            [&text[start..place.start], open, &text[place.clone()], close]
                .iter()
                .for_each(|part| out.extend_from_slice(part));
            start = place.end;
        }
    }
    out.extend_from_slice(&text[start..end]);
}
