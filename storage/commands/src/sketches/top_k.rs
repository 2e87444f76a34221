//! The TOPK commands.

use super::limits::{SizeLimit, check_depth, for_clients};
use super::{create, integer_in, require};
use crate::context::Context;
use simurgh_protocol::CommandError::{Text, WrongArity};
use simurgh_protocol::number::parse_f64;
use simurgh_protocol::resp::Reply;
use simurgh_protocol::{Args, CommandError};
use simurgh_sketches::top_k::{TopK, TopKSettings};

/// The most items that a client's sketch keeps. An addition may visit all of them.
const K_MAX: u32 = 1_000_000;

/// Each unit of an increment may draw a random number.
const INCREMENT_MAX: u32 = 100_000;

const MISSING: CommandError = Text("TopK: key does not exist");

/// The run of blanks is Redis's.
const BAD_INCREMENT: &str = concat!(
    "TopK: increment must be an integer greater or equal to 0",
    "                            and smaller or equal to 100,000"
);

/// `TOPK.RESERVE key k [width depth decay]`.
pub fn reserve(cx: &mut Context<'_>, args: &Args<'_>) -> Result<(), CommandError> {
    if args.len() != 3 && args.len() != 6 {
        return Err(WrongArity("topk.reserve"));
    }
    let key = cx.first_key(args);
    require(!cx.touch(&key), "TopK: key already exists")?;
    let mut settings = TopKSettings::keeping(integer_in(args.at(2), 1_u32..).ok_or(Text("TopK: invalid k"))?);
    if args.len() == 6 {
        settings.width = integer_in(args.at(3), 1_u32..).ok_or(Text("TopK: invalid width"))?;
        settings.depth = integer_in(args.at(4), 1_u32..).ok_or(Text("TopK: invalid depth"))?;
        let decay = parse_f64(args.at(5)).filter(|decay| *decay > 0.0 && *decay <= 1.0);
        settings.decay = decay.ok_or(Text("TopK: invalid decay value. must be '<= 1' & '> 0'"))?;
    }
    for_clients(cx, settings.k <= K_MAX, "ERR k must be at most 1000000")?;
    check_depth(cx, settings.depth.into())?;
    let limit = SizeLimit::of(cx);
    create(cx, &key, TopK::new(settings, limit.bytes).map_err(|_| limit.exceeded())?);
    cx.reply.ok();
    Ok(())
}

/// `TOPK.ADD key item [item ...]`.
pub fn add(cx: &mut Context<'_>, args: &Args<'_>) -> Result<(), CommandError> {
    count_items(cx, args, args.from(2).map(|item| (item, Some(1))))
}

/// `TOPK.INCRBY key item increment [item increment ...]`.
pub fn incrby(cx: &mut Context<'_>, args: &Args<'_>) -> Result<(), CommandError> {
    if !args.len().is_multiple_of(2) {
        return Err(WrongArity("topk.incrby"));
    }
    let pair = |at| (args.at(at), integer_in(args.at(at + 1), 0..=INCREMENT_MAX));
    count_items(cx, args, (2..args.len()).step_by(2).map(pair))
}

/// Counts items, and answers with those that they push out. An item without an amount ends the reply with an error.
fn count_items<'a>(
    cx: &mut Context<'_>,
    args: &Args<'_>,
    items: impl Iterator<Item = (&'a [u8], Option<u32>)>,
) -> Result<(), CommandError> {
    let key = cx.first_key(args);
    let (sketch, reply) = cx.edit_with_reply::<TopK>(&key)?;
    let mut sketch = sketch.ok_or(MISSING)?;
    let mark = reply.open_array();
    let mut answers = 0;
    for (item, amount) in items {
        answers += 1;
        let Some(amount) = amount else {
            reply.error(BAD_INCREMENT);
            break;
        };
        match sketch.add(item, amount) {
            Some(expelled) => reply.bulk(&expelled),
            None => reply.null(),
        }
    }
    reply.close_array(mark, answers);
    drop(sketch);
    cx.changed(&key);
    Ok(())
}

/// `TOPK.QUERY key item [item ...]`.
pub fn query(cx: &mut Context<'_>, args: &Args<'_>) -> Result<(), CommandError> {
    answer_items(cx, args, |reply, sketch, item| reply.boolean(sketch.contains(item)))
}

/// `TOPK.COUNT key item [item ...]`.
pub fn count(cx: &mut Context<'_>, args: &Args<'_>) -> Result<(), CommandError> {
    answer_items(cx, args, |reply, sketch, item| reply.integer(sketch.count(item).into()))
}

fn answer_items(
    cx: &mut Context<'_>,
    args: &Args<'_>,
    answer: fn(&mut Reply, &TopK, &[u8]),
) -> Result<(), CommandError> {
    let key = cx.first_key(args);
    let (sketch, reply) = cx.look::<TopK>(&key)?;
    let sketch = sketch.ok_or(MISSING)?;
    reply.array(args.len() - 2);
    args.from(2).for_each(|item| answer(reply, &sketch, item));
    Ok(())
}

/// `TOPK.LIST key [WITHCOUNT]`.
pub fn list(cx: &mut Context<'_>, args: &Args<'_>) -> Result<(), CommandError> {
    if args.len() > 3 {
        return Err(WrongArity("topk.list"));
    }
    // Redis takes any beginning of the keyword.
    let is_keyword = |word: &[u8]| b"WITHCOUNT".get(..word.len()).is_some_and(|start| start.eq_ignore_ascii_case(word));
    require(args.get(2).is_none_or(is_keyword), "WITHCOUNT keyword expected")?;
    let has_counts = args.len() == 3;
    let key = cx.first_key(args);
    let (sketch, reply) = cx.look::<TopK>(&key)?;
    let sketch = sketch.ok_or(MISSING)?;
    let leaders = sketch.list();
    reply.array(leaders.len() * (1 + usize::from(has_counts)));
    for (name, count) in leaders {
        reply.bulk(name);
        if has_counts {
            reply.integer(count.into());
        }
    }
    Ok(())
}

/// `TOPK.INFO key`.
pub fn info(cx: &mut Context<'_>, args: &Args<'_>) -> Result<(), CommandError> {
    let key = cx.first_key(args);
    let (sketch, reply) = cx.look::<TopK>(&key)?;
    let settings = sketch.ok_or(MISSING)?.settings();
    reply.map(4);
    for (name, figure) in [("k", settings.k), ("width", settings.width), ("depth", settings.depth)] {
        reply.simple(name);
        reply.integer(figure.into());
    }
    reply.simple("decay");
    reply.double(settings.decay);
    Ok(())
}
