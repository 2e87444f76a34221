//! The scorers, and the texts of EXPLAINSCORE.

use super::condition::Condition;
use super::proximity::least_distance;
use super::synonyms::SynonymGroup;
use super::terms::{Expansion, TermCursor};
use super::{Context, Intersection, Kind, Matcher, Step};
use crate::collections::Doc;
use crate::error::shown;
use crate::index::{Document, Section};
use crate::settings::Scorer;
use crate::tape::{Piece, Tape};
use crate::text::shown_term;

/// The constants of BM25, with the rounding that Redis's scores show.
const K1: f32 = 1.2;
const B: f64 = 0.75;
/// That of the older scorer BM25.
const OLD_B: f64 = 0.5;

/// The inverse document frequency of a term that `count` documents have.
pub(super) fn rarity(scorer: Scorer, count: u64, documents: u64) -> f64 {
    let count = count.clamp(1, documents.max(1)) as f64;
    if is_standard(scorer) {
        let odds = ((documents as f64 - count).max(0.0) as f32 + 0.5) / (count as f32 + 0.5);
        libm::log(f64::from(1.0 + odds))
    } else {
        libm::floor(libm::log2(1.0 + (documents as f64 + 1.0) / count))
    }
}

/// What a document's length adds to its norm in BM25STD.
#[inline]
pub(super) fn relative_length(length: u32, average: f64) -> f64 {
    if average > 0.0 { B * f64::from(length) / average } else { B }
}

/// What one term adds in BM25STD.
#[inline]
pub(super) fn standard(frequency: f64, rarity: f64, weight: f64, relative_length: f64) -> f64 {
    weight * rarity * frequency * f64::from(K1 + 1.0) / (frequency + f64::from(K1) * (1.0 - B + relative_length))
}

fn is_standard(scorer: Scorer) -> bool {
    matches!(scorer, Scorer::Bm25Std | Scorer::Bm25StdNorm | Scorer::Bm25StdTanh)
}

/// The scoring of one document.
pub(super) struct Scoring<'s> {
    pub scorer: Scorer,
    pub average_length: f64,
    pub tanh_factor: f64,
    pub payload: &'s [u8],
    pub doc: Doc,
    pub document: &'s Document,
    pub explanation: Option<Tape>,
}

/// What one matcher without children adds.
enum Leaf<'l, 'a> {
    Term(&'l TermCursor<'a>),
    /// With its frequency.
    Synonyms(&'l SynonymGroup<'a>, u32),
    Everything,
    /// A condition that is met or not, with a frequency of 1 or 0.
    Plain(u32),
}

impl<'a> Scoring<'_> {
    pub fn score(&mut self, root: &mut Matcher<'a>, cx: &mut Context<'a, '_, '_>) -> Step<f64> {
        let own = f64::from(self.document.score);
        let score = match self.scorer {
            Scorer::DocScore => {
                self.say(|| format!("Document's score is {own:.2}"));
                own
            }
            Scorer::Hamming => self.hamming(),
            Scorer::DisMax => self.sum(root, cx)?,
            Scorer::Bm25StdTanh => {
                let (place, factor) = (self.open(), self.tanh_factor);
                let plain = self.weighted(root, cx)?;
                self.close(place, 1, || {
                    format!("Final Normalized BM25 : tanh(stretch factor 1/{factor} * Final BM25 {plain:.2})")
                });
                libm::tanh(plain / factor)
            }
            Scorer::Bm25Std | Scorer::Bm25StdNorm | Scorer::Bm25 | Scorer::TfIdf | Scorer::TfIdfDocNorm => {
                self.weighted(root, cx)?
            }
        };
        Ok(if score.is_nan() { 0.0 } else { score })
    }

    /// The sum, times the document's own score, divided by its norm and by the distance between the words.
    fn weighted(&mut self, root: &mut Matcher<'a>, cx: &mut Context<'a, '_, '_>) -> Step<f64> {
        let (own, place) = (f64::from(self.document.score), self.open());
        let sum = self.sum(root, cx)?;
        if is_standard(self.scorer) {
            self.close(place, 1, || format!("Final BM25 : words BM25 {sum:.2} * document score {own:.2}"));
            return Ok(own * sum);
        }
        let slop = self.slop(root, cx)?;
        if self.scorer == Scorer::Bm25 {
            self.close(place, 1, || {
                format!("Final BM25 : words BM25 {sum:.2} * document score {own:.2} / slop {slop}")
            });
            return Ok(own * sum / slop);
        }
        let norm = if self.scorer == Scorer::TfIdf { self.document.frequency_max } else { self.document.length };
        self.close(place, 1, || {
            format!("Final TFIDF : words TFIDF {sum:.2} * document score {own:.2} / norm {norm} / slop {slop}")
        });
        Ok(if norm == 0 { 0.0 } else { own * sum / f64::from(norm) / slop })
    }

    fn sum(&mut self, matcher: &mut Matcher<'a>, cx: &mut Context<'a, '_, '_>) -> Step<f64> {
        let weight = matcher.weight;
        Ok(match &mut matcher.kind {
            Kind::Term(term) => self.leaf(&Leaf::Term(term), weight),
            Kind::Synonyms(group) => {
                let frequency = group.frequency(self.doc, cx)?;
                self.leaf(&Leaf::Synonyms(group, frequency), weight)
            }
            Kind::Everything => self.leaf(&Leaf::Everything, weight),
            Kind::Nothing | Kind::Not(_) => self.leaf(&Leaf::Plain(0), weight),
            Kind::Scan(scan) => {
                let counts = !matches!(scan.condition, Condition::Near(..) | Condition::Listed | Condition::Missing);
                self.leaf(&Leaf::Plain(counts.into()), weight)
            }
            Kind::Optional(child) => match child.test(self.doc, cx)? {
                true => weight * self.sum(child, cx)?,
                false => self.leaf(&Leaf::Plain(1), 0.0),
            },
            Kind::Expansion(expansion) => {
                let mut group = self.group(true);
                // A pattern is one word of the query, so only its best term counts.
                group.takes_greatest |= expansion.pattern.is_some();
                expansion.current().for_each(|term| group.add(self.leaf(&Leaf::Term(term), 1.0)));
                self.finish(group, weight)
            }
            Kind::And(Intersection { children, .. }) => self.children(children, false, weight, cx)?,
            Kind::Or(children) => self.children(children, true, weight, cx)?,
        })
    }

    fn children(
        &mut self,
        children: &mut [Matcher<'a>],
        is_union: bool,
        weight: f64,
        cx: &mut Context<'a, '_, '_>,
    ) -> Step<f64> {
        let mut group = self.group(is_union);
        cx.budget.spend(children.len())?;
        for child in children {
            if child.test(self.doc, cx)? {
                group.add(self.sum(child, cx)?);
            }
        }
        Ok(self.finish(group, weight))
    }

    fn group(&mut self, is_union: bool) -> Group {
        Group { place: self.open(), takes_greatest: is_union && self.scorer == Scorer::DisMax, count: 0, sum: 0.0 }
    }

    fn finish(&mut self, Group { place, count, sum, .. }: Group, weight: f64) -> f64 {
        let scorer = self.scorer;
        self.close(place, count, || match scorer {
            Scorer::DisMax => format!("{:.2} = Weight {weight:.2} * children DISMAX {sum:.2}", weight * sum),
            Scorer::TfIdf | Scorer::TfIdfDocNorm => format!("(Weight {weight:.2} * total children TFIDF {sum:.2})"),
            Scorer::Bm25
            | Scorer::Bm25Std
            | Scorer::Bm25StdNorm
            | Scorer::Bm25StdTanh
            | Scorer::DocScore
            | Scorer::Hamming => {
                format!("(Weight {weight:.2} * children BM25 {sum:.2})")
            }
        });
        weight * sum
    }

    #[inline]
    fn leaf(&mut self, leaf: &Leaf<'_, 'a>, weight: f64) -> f64 {
        let (frequency, rarity) = match leaf {
            Leaf::Term(term) => (term.frequency(), Some(term.rarity)),
            Leaf::Synonyms(group, frequency) => (*frequency, Some(group.rarity)),
            Leaf::Everything => (1, None),
            Leaf::Plain(frequency) => (*frequency, None),
        };
        let frequency = f64::from(frequency);
        match self.scorer {
            Scorer::Bm25Std | Scorer::Bm25StdNorm | Scorer::Bm25StdTanh => {
                self.standard(leaf, frequency, rarity.unwrap_or(1.0), weight)
            }
            Scorer::Bm25 => self.bm25(frequency, rarity, weight),
            Scorer::TfIdf | Scorer::TfIdfDocNorm => self.tf_idf(frequency, rarity, weight),
            Scorer::DisMax | Scorer::DocScore | Scorer::Hamming => {
                self.say(|| format!("DISMAX {:.2} = Weight {weight:.2} * Frequency {frequency}", weight * frequency));
                weight * frequency
            }
        }
    }

    #[inline]
    fn standard(&mut self, leaf: &Leaf<'_, 'a>, frequency: f64, rarity: f64, weight: f64) -> f64 {
        if matches!(leaf, Leaf::Plain(_)) {
            self.say(|| "Irrelevant token -> score is 0".into());
            return 0.0;
        }
        let (length, average) = (self.document.length, self.average_length);
        let score = standard(frequency, rarity, weight, relative_length(length, average));
        self.say(|| {
            let word = match leaf {
                Leaf::Term(term) => shown_term(&term.term.word),
                Leaf::Synonyms(group, _) => format!("~{}", shown(group.name)),
                Leaf::Everything | Leaf::Plain(_) => "*".into(),
            };
            format!(
                "{word}: ({score:.2} = Weight {weight:.2} * IDF {rarity:.2} * (F {frequency:.2} * (k1 {K1} + 1)) / (F {frequency:.2} + k1 {K1} * \
                 (1 - b {B} + b {B} * Doc Len {length} / Average Doc Len {average:.2})))"
            )
        });
        score
    }

    fn bm25(&mut self, frequency: f64, rarity: Option<f64>, weight: f64) -> f64 {
        let average = self.average_length;
        let score =
            weight * rarity.unwrap_or(1.0) * frequency / (frequency + f64::from(K1) * (1.0 - OLD_B + OLD_B * average));
        self.say(|| {
            let factor = rarity.map_or_else(
                || format!("Weight {weight:.2}"),
                |rarity| format!("Weight {weight:.2} * IDF {rarity:.2}"),
            );
            let share = format!(
                "F {frequency} / (F {frequency} + k1 {K1} * (1 - b {OLD_B} + b {OLD_B} * Average Len {average:.2}))"
            );
            if frequency == 0.0 {
                "Frequency 0 -> value 0".into()
            } else {
                format!("({score:.2} = {factor} * {share})")
            }
        });
        score
    }

    fn tf_idf(&mut self, frequency: f64, rarity: Option<f64>, weight: f64) -> f64 {
        let score = weight * frequency * rarity.unwrap_or(1.0);
        self.say(|| match rarity {
            Some(rarity) => format!("(TFIDF {score:.2} = Weight {weight:.2} * TF {frequency} * IDF {rarity:.2})"),
            None => format!("(TFIDF {score:.2} = Weight {weight:.2} * Frequency {frequency})"),
        });
        score
    }

    fn hamming(&mut self) -> f64 {
        let (own, wanted) = (self.document.section(Section::Payload).unwrap_or_default(), self.payload);
        if own.is_empty() || own.len() != wanted.len() {
            self.say(|| "Payloads provided to scorer vary in length".into());
            return 0.0;
        }
        let bits: u64 = own.iter().zip(wanted).map(|(a, b)| u64::from((a ^ b).count_ones())).sum();
        let score = 1.0 / (bits + 1) as f64;
        self.say(|| {
            format!("String length is {}. Bit count is {bits}. Result is (1 / count + 1) = {score:.2}", own.len())
        });
        score
    }

    /// How far apart the operands of the outermost node are: the root of the summed squares of the distances between neighbours.
    fn slop(&self, root: &mut Matcher<'a>, cx: &mut Context<'a, '_, '_>) -> Step<f64> {
        let mut spread = Spread::default();
        if let Kind::Expansion(tags @ Expansion { pattern: None, .. }) = &root.kind {
            tags.current().for_each(|_| spread.advance());
        } else if let Kind::And(Intersection { children, .. }) | Kind::Or(children) = &mut root.kind {
            for child in children {
                if child.test(self.doc, cx)? {
                    child.positions(self.doc, cx, &mut spread.next)?;
                    spread.advance();
                }
            }
        }
        Ok(if spread.squares > 0.0 { spread.squares.sqrt().floor() } else { (spread.operands - 1.0).max(1.0) })
    }

    #[inline]
    fn say(&mut self, text: impl FnOnce() -> String) {
        if let Some(tape) = &mut self.explanation {
            tape.status(text());
        }
    }

    /// Leaves room for a text, and for the number of the explanations that follow it.
    fn open(&mut self) -> usize {
        let Some(tape) = &mut self.explanation else { return 0 };
        tape.0.extend([Piece::Array(2), Piece::Array(0), Piece::Array(0)]);
        tape.0.len() - 2
    }

    #[inline]
    fn close(&mut self, place: usize, children: u32, text: impl FnOnce() -> String) {
        if let Some(tape) = &mut self.explanation {
            (tape.0[place], tape.0[place + 1]) = (Piece::Status(text()), Piece::Array(children));
        }
    }
}

/// The scores of a node's children so far.
struct Group {
    place: usize,
    takes_greatest: bool,
    count: u32,
    sum: f64,
}

impl Group {
    fn add(&mut self, score: f64) {
        self.count += 1;
        self.sum = if self.takes_greatest { self.sum.max(score) } else { self.sum + score };
    }
}

#[derive(Default)]
struct Spread {
    operands: f64,
    squares: f64,
    previous: Vec<u32>,
    next: Vec<u32>,
}

impl Spread {
    /// Takes `next` as the positions of one more operand.
    fn advance(&mut self) {
        self.operands += 1.0;
        if self.next.is_empty() {
            return;
        }
        if !self.previous.is_empty() {
            self.squares += f64::from(least_distance(&self.previous, &self.next)).powi(2);
        }
        std::mem::swap(&mut self.previous, &mut self.next);
        self.next.clear();
    }
}
