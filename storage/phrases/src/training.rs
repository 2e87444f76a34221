//! Learns a codebook: chooses the phrases that save most, and counts how the sample is coded with them.
//!
//! All figures are integers, so a sample gives the same codebook on any machine.

use crate::codebook::Codebook;
use crate::codes::{Codes, FIRST_RANK, RANKS, Rank, SUCCESSOR, SYMBOLS, Sequel};
use crate::context::{CONTEXTS, Context};
use crate::dictionary::{Dictionary, NONE, PHRASE_BYTES_MIN};
use crate::long::{self, LongCoder};
use crate::repeats;
use crate::sample::{Piece, Sample};
use std::cmp::Reverse;

/// So many repeats are tried in one round. More would share the uses among them, until none seems to pay.
const CANDIDATES_MAX: usize = 3072;
const _: () = assert!(CANDIDATES_MAX + FIRST_RANK as usize <= RANKS);
/// A later round looks at what the phrases so far have left.
const ROUNDS: usize = 2;
/// What a use of a phrase must save beside its code: the symbol before that, and enough for the time of its search and its copy.
const SYMBOL_BITS: usize = 12;

/// A phrase where the sample uses it.
#[derive(Clone, Copy)]
struct Use {
    at: u32,
    number: u16,
    length: u8,
}

/// The sample as a dictionary splits it.
struct Parse<'a> {
    sample: &'a Sample,
    uses: Vec<Use>,
    /// For each piece, the end of its uses.
    ends: Vec<usize>,
}

/// A phrase with the single bytes behind it. A piece begins with one that has no phrase.
struct Stretch {
    phrase: u16,
    bytes: Piece,
    /// The phrase behind the bytes, if the piece goes on.
    next: u16,
}

impl<'a> Parse<'a> {
    fn new(sample: &'a Sample, dictionary: &Dictionary) -> Self {
        let mut parse = Self { sample, uses: Vec::new(), ends: Vec::with_capacity(sample.pieces.len()) };
        for piece in &sample.pieces {
            let text = &sample.bytes[..piece.range.end];
            let mut at = piece.range.start;
            while at < text.len() {
                at += text[at..].array_windows().take_while(|head| !dictionary.may_begin_with(head)).count();
                let Some((number, length)) = dictionary.longest(&text[at..], NONE) else {
                    at += 1;
                    continue;
                };
                parse.uses.push(Use { at: at as u32, number, length: length as u8 });
                at += length;
            }
            parse.ends.push(parse.uses.len());
        }
        parse
    }

    fn each_stretch(&self, mut with: impl FnMut(Stretch)) {
        let mut first = 0;
        for (piece, end) in self.sample.pieces.iter().zip(&self.ends) {
            let mut phrase = NONE;
            let mut start = piece.range.start;
            for used in &self.uses[first..*end] {
                with(Stretch { phrase, bytes: Piece { range: start..used.at as usize, ..*piece }, next: used.number });
                phrase = used.number;
                start = used.at as usize + usize::from(used.length);
            }
            with(Stretch { phrase, bytes: Piece { range: start..piece.range.end, ..*piece }, next: NONE });
            first = *end;
        }
    }

    /// The parts of the sample that no phrase covers, and in which one could stand.
    fn uncovered(&self) -> Vec<Piece> {
        let mut pieces = Vec::new();
        self.each_stretch(|stretch| {
            if stretch.bytes.range.len() >= PHRASE_BYTES_MIN {
                pieces.push(stretch.bytes);
            }
        });
        pieces
    }

    /// The texts that save more than they take, in their order. `texts` are those of the dictionary.
    fn best<'t>(&self, texts: &[&'t [u8]]) -> Vec<&'t [u8]> {
        let mut counts = vec![0_usize; texts.len()];
        for used in &self.uses {
            counts[usize::from(used.number)] += 1;
        }
        let if_saving = |(text, count): (&&'t [u8], usize)| {
            let code_bits = self.uses.len().checked_div(count)?.ilog2() as usize + SYMBOL_BITS;
            let saved_bits = count * estimated_bits(text).checked_sub(code_bits)?;
            // It takes room in the codebook, and some of its uses in the sample were chance.
            (saved_bits >= 3 * estimated_bits(text)).then_some(*text)
        };
        texts.iter().zip(counts).filter_map(if_saving).collect()
    }

    /// For each phrase, what mostly follows it.
    fn sequels(&self, dictionary: &Dictionary) -> Vec<Sequel> {
        let mut contexts = vec![[0_u32; CONTEXTS]; dictionary.len()];
        let mut pairs = Vec::with_capacity(self.uses.len());
        self.each_stretch(|Stretch { phrase, bytes, next }| {
            if phrase == NONE || (bytes.range.is_empty() && next == NONE) {
                return;
            }
            let suiting = Context::suiting(dictionary.text(phrase), &self.sample.bytes[bytes.range]);
            contexts[usize::from(phrase)][suiting as usize] += 1;
            pairs.push(pair_of(phrase, next));
        });
        let commonest = |votes: &[u32; CONTEXTS]| Context::ALL.into_iter().max_by_key(|it| votes[*it as usize]);
        let sequel_of = |(votes, successor)| Sequel { context: commonest(votes).unwrap_or(Context::Open), successor };
        contexts.iter().zip(successors_by(pairs, dictionary.len())).map(sequel_of).collect()
    }

    /// How the sample is coded in the form of long texts, where the bytes of short phrases are single ones.
    fn long_counts(&self, dictionary: &Dictionary) -> long::Counts {
        let uses = self.uses.iter().copied().filter(|used| usize::from(used.length) >= long::PHRASE_BYTES_MIN);
        let mut bytes = [0; 256];
        let mut start = 0;
        for (end, length) in
            uses.clone().map(|used| (used.at as usize, used.length)).chain([(self.sample.bytes.len(), 0)])
        {
            self.sample.bytes[start..end].iter().for_each(|byte| bytes[usize::from(*byte)] += 1);
            start = end + usize::from(length);
        }
        let numbers = Vec::from_iter(uses.map(|used| used.number));
        let pairs = numbers.array_windows().map(|[phrase, next]| pair_of(*phrase, *next));
        let successors = successors_by(pairs.collect(), dictionary.len());
        let mut uses = vec![0; dictionary.len()];
        numbers.iter().for_each(|number| uses[usize::from(*number)] += 1);
        long::Counts { bytes, uses, successors }
    }

    /// Calls `with` for each stretch, and for what its phrase expects behind it.
    fn each_sequel(&self, sequels: &[Sequel], mut with: impl FnMut(Stretch, Sequel)) {
        let first = Sequel { context: Context::Open, successor: NONE };
        self.each_stretch(|stretch| {
            let sequel = sequels.get(usize::from(stretch.phrase)).copied().unwrap_or(first);
            with(stretch, sequel);
        });
    }

    fn codes(&self, sequels: &[Sequel]) -> Codes {
        let mut named = vec![0; sequels.len()];
        self.each_sequel(sequels, |Stretch { next, .. }, sequel| {
            if next != NONE && next != sequel.successor {
                named[usize::from(next)] += 1;
            }
        });
        let ranks = Rank::by_counts(&named);
        let mut counts = [[0; SYMBOLS]; CONTEXTS];
        self.each_sequel(sequels, |Stretch { bytes, next, .. }, Sequel { mut context, successor }| {
            for byte in &self.sample.bytes[bytes.range] {
                counts[context as usize][usize::from(*byte)] += 1;
                context = context.after(*byte);
            }
            if let Some(rank) = ranks.get(usize::from(next)) {
                counts[context as usize][if next == successor { SUCCESSOR } else { rank.symbol() }] += 1;
            }
        });
        Codes::new(&counts, ranks)
    }
}

/// A phrase and the next one as one number, which sorts fastest.
fn pair_of(phrase: u16, next: u16) -> u32 {
    u32::from(phrase) << 16 | u32::from(next)
}

/// For each of so many phrases, the one that came next most often, if that was more than once.
fn successors_by(mut pairs: Vec<u32>, phrases: usize) -> Vec<u16> {
    let (mut successors, mut most) = (vec![NONE; phrases], vec![1; phrases]);
    pairs.sort_unstable();
    for equal in pairs.chunk_by(u32::eq) {
        let phrase = equal[0] as usize >> 16;
        if equal.len() > most[phrase] {
            (successors[phrase], most[phrase]) = (equal[0] as u16, equal.len());
        }
    }
    successors
}

/// About what a text takes as single bytes.
fn estimated_bits(text: &[u8]) -> usize {
    let half_bits = |byte: &u8| match byte {
        b'0'..=b'9' => 7,
        b'a'..=b'z' | b' ' => 8,
        _ => 11,
    };
    text.iter().map(half_bits).sum::<usize>() / 2
}

/// The `count` texts with the highest scores, sorted.
fn strongest(mut scored: Vec<(usize, &[u8])>, count: usize) -> Vec<&[u8]> {
    if scored.len() > count {
        scored.select_nth_unstable_by_key(count, |(score, text)| (Reverse(*score), *text));
    }
    let mut texts: Vec<&[u8]> = scored.into_iter().take(count).map(|(_, text)| text).collect();
    texts.sort_unstable();
    texts.dedup();
    texts
}

impl Codebook {
    /// Learns from a sample of less than 128 MiB. That takes about 40 ns for each byte.
    #[must_use]
    pub fn learn(sample: &Sample) -> Self {
        assert!(sample.text_bytes().max(sample.pieces.len()) < 1 << 27, "a place in the sample is a short number");
        let mut texts: Vec<&[u8]> = Vec::new();
        let mut dictionary = Dictionary::new(&texts);
        let mut parse = Parse::new(sample, &dictionary);
        for _ in 0..ROUNDS {
            let found = repeats::find(&sample.bytes, &parse.uncovered());
            let scored = found.into_iter().map(|repeat| (repeat.count * (repeat.text.len() - 2), repeat.text));
            let kept = texts.into_iter().map(|text| (usize::MAX, text));
            let candidates = strongest(scored.chain(kept).collect(), CANDIDATES_MAX);
            texts = Parse::new(sample, &Dictionary::new(&candidates)).best(&candidates);
            dictionary = Dictionary::new(&texts);
            parse = Parse::new(sample, &dictionary);
        }
        let sequels = parse.sequels(&dictionary);
        let has_long_text = sample.texts().any(|text| text.len() >= long::LENGTHS.start);
        let long = has_long_text.then(|| LongCoder::new(&dictionary, &parse.long_counts(&dictionary)));
        Self::new(dictionary, &sequels, &parse.codes(&sequels), long)
    }
}
