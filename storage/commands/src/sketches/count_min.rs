//! The commands of count-min sketches, whose names begin with `CMS.`.

use super::limits::{SizeLimit, bulk_limit, check_depth, for_clients};
use super::{create, integer_in, position_of, reply_figures, require};
use crate::context::Context;
use simurgh_protocol::CommandError::{Text, WrongArity};
use simurgh_protocol::number::{parse_f64, parse_i64};
use simurgh_protocol::{Args, CommandError};
use simurgh_sketches::count_min::{CountMin, dimensions};

const MISSING: CommandError = Text("CMS: key does not exist");

/// `CMS.INITBYDIM key width depth`.
pub fn initbydim(cx: &mut Context<'_>, args: &Args<'_>) -> Result<(), CommandError> {
    init(cx, args, || {
        let width = integer_in(args.at(2), 1_u64..).ok_or(Text("CMS: invalid width"))?;
        let depth = integer_in(args.at(3), 1_u64..).ok_or(Text("CMS: invalid depth"))?;
        Ok((width, depth))
    })
}

/// `CMS.INITBYPROB key error probability`.
pub fn initbyprob(cx: &mut Context<'_>, args: &Args<'_>) -> Result<(), CommandError> {
    let fraction = |at| parse_f64(args.at(at)).filter(|number| *number > 0.0 && *number < 1.0);
    init(cx, args, || {
        let error = fraction(2).ok_or(Text("CMS: invalid overestimation value"))?;
        let probability = fraction(3).ok_or(Text("CMS: invalid prob value"))?;
        dimensions(error, probability).ok_or(Text("CMS: invalid init arguments"))
    })
}

/// Makes a sketch with the width and depth that `parse` gives.
fn init(
    cx: &mut Context<'_>,
    args: &Args<'_>,
    parse: impl FnOnce() -> Result<(u64, u64), CommandError>,
) -> Result<(), CommandError> {
    let key = cx.first_key(args);
    require(!cx.touch(&key), "CMS: key already exists")?;
    let (width, depth) = parse()?;
    check_depth(cx, depth)?;
    let limit = SizeLimit::of(cx);
    create(cx, &key, CountMin::new(width, depth, limit.bytes).map_err(|_| limit.exceeded())?);
    cx.reply.ok();
    Ok(())
}

/// `CMS.INCRBY key item increment [item increment ...]`.
pub fn incrby(cx: &mut Context<'_>, args: &Args<'_>) -> Result<(), CommandError> {
    if !args.len().is_multiple_of(2) {
        return Err(WrongArity("cms.incrby"));
    }
    let key = cx.first_key(args);
    let (sketch, reply) = cx.edit_with_reply::<CountMin>(&key)?;
    let mut sketch = sketch.ok_or(MISSING)?;
    // All increments are checked before any is applied. Most requests have one, which so is parsed once.
    let first = increment(args.at(3))?;
    args.from(4).skip(1).step_by(2).try_for_each(|word| increment(word).map(drop))?;
    reply.array(args.len() / 2 - 1);
    for at in (2..args.len()).step_by(2) {
        let amount = if at == 2 { first } else { increment(args.at(at + 1))? };
        match sketch.increment(args.at(at), amount) {
            u32::MAX => reply.error("CMS: INCRBY overflow"),
            count => reply.integer(count.into()),
        }
    }
    drop(sketch);
    cx.changed(&key);
    Ok(())
}

fn increment(word: &[u8]) -> Result<u64, CommandError> {
    let number = parse_i64(word).ok_or(Text("CMS: Cannot parse number"))?;
    u64::try_from(number).map_err(|_| Text("CMS: Number cannot be negative"))
}

/// `CMS.QUERY key item [item ...]`.
pub fn query(cx: &mut Context<'_>, args: &Args<'_>) -> Result<(), CommandError> {
    let key = cx.first_key(args);
    let (sketch, reply) = cx.look::<CountMin>(&key)?;
    let sketch = sketch.ok_or(MISSING)?;
    reply.array(args.len() - 2);
    args.from(2).for_each(|item| reply.integer(sketch.count(item).into()));
    Ok(())
}

/// `CMS.MERGE destination numkeys source [source ...] [WEIGHTS weight [weight ...]]`.
pub fn merge(cx: &mut Context<'_>, args: &Args<'_>) -> Result<(), CommandError> {
    let key = cx.first_key(args);
    let target = cx.edit::<CountMin>(&key)?.ok_or(MISSING)?;
    let (shape, length) = ((target.width(), target.depth()), target.length() as u64);
    drop(target);
    let (count, first_weight) = merge_layout(args)?;
    let is_bounded = length.saturating_mul(count as u64) <= bulk_limit(cx);
    for_clients(cx, is_bounded, "ERR the sources exceed the maximum allowed size (four times proto-max-bulk-len)")?;
    let mut sources = Vec::new();
    for index in 0..count {
        let weight = first_weight.map_or(Some(1), |first| parse_i64(args.at(first + index)));
        let weight = weight.ok_or(Text("CMS: invalid weight value"))?;
        let source_key = cx.key(args.at(3 + index));
        let source = cx.look::<CountMin>(&source_key)?.0.ok_or(MISSING)?;
        require((source.width(), source.depth()) == shape, "CMS: width/depth is not equal")?;
        sources.push((CountMin::clone(&source), weight));
    }
    cx.edit::<CountMin>(&key)?.ok_or(MISSING)?.merge(&sources).map_err(|_| Text("CMS: MERGE overflow"))?;
    cx.changed(&key);
    cx.reply.ok();
    Ok(())
}

/// The number of sources, and the position of the first weight.
fn merge_layout(args: &Args<'_>) -> Result<(usize, Option<usize>), CommandError> {
    let count = parse_i64(args.at(2)).ok_or(Text("CMS: invalid numkeys"))?;
    require(count > 0, "CMS: Number of keys must be positive")?;
    let count = usize::try_from(count).unwrap_or(usize::MAX);
    let Some(keyword) = position_of(args, 3, "WEIGHTS") else {
        require(args.len() - 3 == count, "CMS: wrong number of keys")?;
        return Ok((count, None));
    };
    require(keyword - 3 == count && args.len() - keyword - 1 == count, "CMS: wrong number of keys/weights")?;
    Ok((count, Some(keyword + 1)))
}

/// `CMS.INFO key`.
pub fn info(cx: &mut Context<'_>, args: &Args<'_>) -> Result<(), CommandError> {
    let key = cx.first_key(args);
    let (sketch, reply) = cx.look::<CountMin>(&key)?;
    let sketch = sketch.ok_or(MISSING)?;
    reply_figures(
        reply,
        &[("width", sketch.width().into()), ("depth", sketch.depth().into()), ("count", sketch.total())],
    );
    Ok(())
}
