//! The handlers of the `FT.SUG*` commands. Each checks the number of its arguments. As in Redis, none sends a keyspace event.

use crate::dictionary::Dictionary;
use crate::entry::Entry;
use crate::pattern::{LETTERS_MAX, Pattern};
use simurgh_extension::FamilyContext;
use simurgh_protocol::number::{parse_f64, parse_i64};
use simurgh_protocol::{Args, CommandError, Reply};
use std::ops::RangeInclusive;

type Outcome<T = ()> = Result<T, CommandError>;

/// The completions that are returned without MAX.
const USUAL_COUNT: usize = 5;
/// Redis has its own error for a prefix with more bytes.
const PREFIX_BYTES_MAX: usize = 2 * LETTERS_MAX + 1;

fn check_arity(args: &Args<'_>, counts: RangeInclusive<usize>, command: &'static str) -> Outcome {
    if counts.contains(&args.len()) { Ok(()) } else { Err(CommandError::WrongArity(command)) }
}

/// The arguments of FT.SUGADD.
struct Addition<'a> {
    text: &'a [u8],
    score: &'a [u8],
    is_increment: bool,
    payload: &'a [u8],
}

impl<'a> Addition<'a> {
    fn parse(args: &Args<'a>) -> Outcome<Self> {
        let mut addition = Self { text: args.at(2), score: args.at(3), is_increment: false, payload: b"" };
        let mut words = args.from(4);
        while let Some(word) = words.next() {
            if word.eq_ignore_ascii_case(b"INCR") {
                addition.is_increment = true;
            } else if word.eq_ignore_ascii_case(b"PAYLOAD") {
                let missing = CommandError::Text("Invalid payload: Expected an argument, but none provided");
                addition.payload = words.next().ok_or(missing)?;
            } else {
                return Err(CommandError::repeats("Unknown argument `", word, "`"));
            }
        }
        Ok(addition)
    }

    /// Returns whether it has changed the dictionary. As in Redis, a score of 0 and an empty or overlong text change nothing.
    fn apply(&self, dictionary: &mut Dictionary) -> Outcome<bool> {
        let given = parse_f64(self.score).ok_or(CommandError::Text("ERR invalid score"))? as f32;
        let old = dictionary.get(self.text);
        let score = old.filter(|_| self.is_increment).map_or(given, |old| old.score + given);
        if score.is_nan() {
            return Err(CommandError::Text("ERR resulting score is not a number (NaN)"));
        }
        let entry = match old {
            Some(old) if self.payload.is_empty() => Some(old.with_score(score)),
            Some(_) | None => Entry::new(self.text, score, self.payload),
        };
        let Some(entry) = entry.filter(|_| given != 0.0) else { return Ok(false) };
        dictionary.put(entry);
        Ok(true)
    }
}

/// `FT.SUGADD key text score [INCR] [PAYLOAD payload]`: answers the size of the dictionary. Without a payload the old one stays.
pub fn sugadd(cx: &mut dyn FamilyContext, args: &Args<'_>) -> Outcome {
    check_arity(args, 4..=7, "FT.SUGADD")?;
    let (key, addition) = (args.at(1), Addition::parse(args)?);
    let add = |dictionary: &mut Dictionary, reply: &mut Reply| {
        let has_changed = addition.apply(dictionary)?;
        reply.count(dictionary.len());
        Ok(has_changed)
    };
    match cx.edit(key, |dictionary, reply| dictionary.map(|dictionary| add(dictionary, reply)).transpose())? {
        Some(true) => cx.changed(key),
        Some(false) => {}
        None => {
            let mut dictionary = Dictionary::default();
            add(&mut dictionary, cx.reply())?;
            cx.store(key, Box::new(dictionary));
        }
    }
    Ok(())
}

/// The options of FT.SUGGET.
pub(crate) struct GetOptions {
    pub count: usize,
    pub is_fuzzy: bool,
    with_scores: bool,
    with_payloads: bool,
}

impl GetOptions {
    pub fn parse(args: &Args<'_>) -> Outcome<Self> {
        check_arity(args, 3..=10, "FT.SUGGET")?;
        if args.at(2).len() > PREFIX_BYTES_MAX {
            return Err(CommandError::Text("Invalid query length"));
        }
        let mut options = Self { count: USUAL_COUNT, is_fuzzy: false, with_scores: false, with_payloads: false };
        let mut words = args.from(3);
        while let Some(word) = words.next() {
            if word.eq_ignore_ascii_case(b"FUZZY") {
                options.is_fuzzy = true;
            } else if word.eq_ignore_ascii_case(b"WITHSCORES") {
                options.with_scores = true;
            } else if word.eq_ignore_ascii_case(b"WITHPAYLOADS") {
                options.with_payloads = true;
            } else if word.eq_ignore_ascii_case(b"MAX") {
                options.count = parse_count(words.next()).map_err(CommandError::Text)?;
            } else {
                return Err(CommandError::repeats("Unrecognized argument: ", word, ""));
            }
        }
        Ok(options)
    }

    fn reply_one(&self, entry: &Entry, score: f32, reply: &mut Reply) {
        reply.bulk(entry.text());
        if self.with_scores {
            reply.double(score.into());
        }
        match entry.payload() {
            _ if !self.with_payloads => {}
            [] => reply.null(),
            payload => reply.bulk(payload),
        }
    }
}

fn parse_count(word: Option<&[u8]>) -> Result<usize, &'static str> {
    let word = word.ok_or("MAX: Expected an argument, but none provided")?;
    let count = parse_i64(word).ok_or("MAX: Could not convert argument to expected type")?;
    let is_in_range = (1..=u32::MAX.into()).contains(&count);
    is_in_range.then_some(count as usize).ok_or("MAX: Value is outside acceptable bounds")
}

/// `FT.SUGGET key prefix [FUZZY] [WITHSCORES] [WITHPAYLOADS] [MAX count]`: the best completions.
pub fn sugget(cx: &mut dyn FamilyContext, args: &Args<'_>) -> Outcome {
    let options = GetOptions::parse(args)?;
    cx.look(args.at(1), |dictionary: Option<&Dictionary>, reply| {
        let Some(dictionary) = dictionary else {
            reply.array(0);
            return Ok(());
        };
        let pattern = Pattern::new(args.at(2), options.is_fuzzy).ok_or(CommandError::Text("Invalid query"))?;
        let completions: Vec<_> = dictionary.complete(&pattern).take(options.count).collect();
        reply.array(completions.len() * (1 + usize::from(options.with_scores) + usize::from(options.with_payloads)));
        for (entry, score) in completions {
            if reply.is_stopped() {
                break;
            }
            options.reply_one(entry, score, reply);
        }
        Ok(())
    })
}

/// `FT.SUGDEL key text`: answers whether the text was there, in this letter case.
///
/// As in Redis 8, an emptied dictionary loses its key. It keeps it in a replay, because Redis Stack and release 0.4 go on with it.
pub fn sugdel(cx: &mut dyn FamilyContext, args: &Args<'_>) -> Outcome {
    check_arity(args, 3..=3, "FT.SUGDEL")?;
    let key = args.at(1);
    let left = cx.edit(key, |dictionary: Option<&mut Dictionary>, _| {
        Ok(dictionary.and_then(|dictionary| dictionary.remove(args.at(2)).then(|| dictionary.len())))
    })?;
    if left == Some(0) && cx.client_limits().is_some() {
        cx.remove(key);
        cx.log_instead(&[b"DEL", key]);
    } else if left.is_some() {
        cx.changed(key);
    }
    cx.reply().count(left.is_some().into());
    Ok(())
}

/// `FT.SUGLEN key`: the number of entries.
pub fn suglen(cx: &mut dyn FamilyContext, args: &Args<'_>) -> Outcome {
    check_arity(args, 2..=2, "FT.SUGLEN")?;
    cx.look(args.at(1), |dictionary: Option<&Dictionary>, reply| {
        reply.count(dictionary.map_or(0, Dictionary::len));
        Ok(())
    })
}
