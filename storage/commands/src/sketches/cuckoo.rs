//! The commands of cuckoo filters, whose names begin with `CF.`.

use super::filter::{EXISTS, Insertion, Items, NOT_FOUND, UNKNOWN_ARGUMENT, answer_items, log_words, reply_chunk};
use super::limits::SizeLimit;
use super::{create, integer_in, position_of, reply_figures, require};
use crate::context::Context;
use simurgh_protocol::CommandError::{Text, WrongArity};
use simurgh_protocol::number::parse_i64;
use simurgh_protocol::resp::{Protocol, Reply};
use simurgh_protocol::{Args, CommandError};
use simurgh_sketches::ChunkError;
use simurgh_sketches::cuckoo::{Cuckoo, CuckooError, CuckooSettings, Growth, LAYERS_MAX};
use std::ops::RangeInclusive;

/// One request with many items may go on adding layers, but only up to here: each item visits all of them.
const REQUEST_LAYERS_MAX: usize = 1024;

const TOO_MANY_LAYERS: CommandError = Text("Maximum expansions reached");
const INVALID_POSITION: CommandError = Text("Invalid position");
const SMALL_CAPACITY: &str = "Capacity must be at least (BucketSize * 2)";

fn growth(cx: &Context<'_>, limit: SizeLimit) -> Growth {
    Growth { bytes: limit.bytes, layers: if cx.is_repeating() { LAYERS_MAX } else { REQUEST_LAYERS_MAX } }
}

fn usual_settings(cx: &Context<'_>) -> CuckooSettings {
    let usual = cx.settings.filters;
    CuckooSettings {
        capacity: usual.cuckoo_capacity.max(2 * u64::from(usual.cuckoo_bucket_size)),
        bucket_size: usual.cuckoo_bucket_size,
        max_iterations: usual.cuckoo_iterations,
        expansion: usual.cuckoo_expansion,
    }
}

/// The CF.RESERVE that makes such a filter whatever the directives say.
fn reservation(key: &[u8], settings: CuckooSettings) -> Vec<Vec<u8>> {
    let CuckooSettings { capacity, bucket_size, max_iterations, expansion } = settings;
    let words = format!("{capacity} BUCKETSIZE {bucket_size} MAXITERATIONS {max_iterations} EXPANSION {expansion}");
    [b"CF.RESERVE", key].into_iter().chain(words.split(' ').map(str::as_bytes)).map(<[u8]>::to_vec).collect()
}

/// `CF.RESERVE key capacity [BUCKETSIZE size] [MAXITERATIONS count] [EXPANSION expansion]`.
pub fn reserve(cx: &mut Context<'_>, args: &Args<'_>) -> Result<(), CommandError> {
    if args.len().is_multiple_of(2) {
        return Err(WrongArity("cf.reserve"));
    }
    let usual = usual_settings(cx);
    let capacity = capacity(args.at(2))?;
    let max_iterations = option(args, "MAXITERATIONS", 1..=u16::MAX)?.unwrap_or(usual.max_iterations);
    let bucket_size = option(args, "BUCKETSIZE", 1..=u8::MAX.into())?.map_or(usual.bucket_size, |size| size as u8);
    let expansion = option(args, "EXPANSION", 0..=32_768)?.unwrap_or(usual.expansion);
    require(capacity >= 2 * u64::from(bucket_size), SMALL_CAPACITY)?;
    let key = cx.first_key(args);
    if cx.edit::<Cuckoo>(&key)?.is_some() {
        return Err(EXISTS);
    }
    let limit = SizeLimit::of(cx);
    let settings = CuckooSettings { capacity, bucket_size, max_iterations, expansion };
    create(cx, &key, Cuckoo::new(settings, limit.bytes).map_err(|_| limit.exceeded())?);
    log_words(cx, &reservation(key.bytes, settings));
    cx.reply.ok();
    Ok(())
}

/// A capacity. A negative one is 0.
fn capacity(word: &[u8]) -> Result<u64, CommandError> {
    Ok(parse_i64(word).ok_or(Text("Bad capacity"))?.max(0) as u64)
}

/// The number after the first `keyword` of CF.RESERVE.
fn option(args: &Args<'_>, keyword: &str, range: RangeInclusive<u16>) -> Result<Option<u16>, CommandError> {
    let Some(at) = position_of(args, 3, keyword) else { return Ok(None) };
    let Some(word) = args.get(at + 1).filter(|word| parse_i64(word).is_some()) else {
        return Err(CommandError::Owned(format!("Couldn't parse {keyword}")));
    };
    let (least, most) = (*range.start(), *range.end());
    integer_in(word, range).map(Some).ok_or_else(|| {
        CommandError::Owned(format!("{keyword}: value must be an integer between {least} and {most}, inclusive."))
    })
}

/// Whether an item that the filter claims is added again.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Repeats {
    Added,
    Skipped,
}

/// `CF.ADD key item`.
pub fn add(cx: &mut Context<'_>, args: &Args<'_>) -> Result<(), CommandError> {
    add_items(cx, args, Items::One, Repeats::Added, Some(usual_settings(cx)))
}

/// `CF.ADDNX key item`.
pub fn addnx(cx: &mut Context<'_>, args: &Args<'_>) -> Result<(), CommandError> {
    add_items(cx, args, Items::One, Repeats::Skipped, Some(usual_settings(cx)))
}

/// `CF.INSERT key [CAPACITY capacity] [NOCREATE] ITEMS item [item ...]`.
pub fn insert(cx: &mut Context<'_>, args: &Args<'_>) -> Result<(), CommandError> {
    let (items, settings) = insert_options(cx, args, "cf.insert")?;
    add_items(cx, args, items, Repeats::Added, settings)
}

/// `CF.INSERTNX key [CAPACITY capacity] [NOCREATE] ITEMS item [item ...]`.
pub fn insertnx(cx: &mut Context<'_>, args: &Args<'_>) -> Result<(), CommandError> {
    let (items, settings) = insert_options(cx, args, "cf.insertnx")?;
    add_items(cx, args, items, Repeats::Skipped, settings)
}

fn insert_options(
    cx: &Context<'_>,
    args: &Args<'_>,
    name: &'static str,
) -> Result<(Items, Option<CuckooSettings>), CommandError> {
    let (mut settings, mut creates) = (usual_settings(cx), true);
    let mut words = args.from(2);
    loop {
        // Redis knows an option by its first letter.
        match words.next().ok_or(WrongArity(name))?.first().map(u8::to_ascii_uppercase) {
            Some(b'I') if words.len() == 0 => return Err(WrongArity(name)),
            Some(b'I') => return Ok((Items::From(args.len() - words.len()), creates.then_some(settings))),
            Some(b'N') => creates = false,
            Some(b'C') => {
                let (wanted, least) =
                    (capacity(words.next().ok_or(WrongArity(name))?)?, 2 * u64::from(settings.bucket_size));
                // A record may be from a time with smaller buckets.
                require(wanted >= least || cx.is_repeating(), SMALL_CAPACITY)?;
                settings.capacity = wanted.max(least);
            }
            _ => return Err(UNKNOWN_ARGUMENT),
        }
    }
}

/// Adds items. A missing filter is made with `settings`, and is an error without them.
fn add_items(
    cx: &mut Context<'_>,
    args: &Args<'_>,
    items: Items,
    repeats: Repeats,
    settings: Option<CuckooSettings>,
) -> Result<(), CommandError> {
    let key = cx.first_key(args);
    let limit = SizeLimit::of(cx);
    let growth = growth(cx, limit);
    let (is_client, layers_max) = (!cx.is_repeating(), cx.settings.filters.cuckoo_layers_max);
    let insertion = Insertion {
        key: &key,
        args,
        items,
        make: || {
            let settings = settings.ok_or(NOT_FOUND)?;
            Ok((Cuckoo::new(settings, limit.bytes).map_err(|_| limit.exceeded())?, reservation(key.bytes, settings)))
        },
        admit: |filter: &Cuckoo| {
            if is_client && filter.layer_count() >= layers_max { Err(TOO_MANY_LAYERS) } else { Ok(()) }
        },
    };
    insertion.run(cx, |filter, item, reply| {
        let outcome = match repeats {
            Repeats::Skipped if filter.contains(item) => 0,
            Repeats::Skipped | Repeats::Added => match filter.add(item, growth) {
                Ok(()) => 1,
                Err(CuckooError::Full) if matches!(items, Items::One) => return Err(Text("Filter is full")),
                Err(CuckooError::Full) => -1,
                Err(CuckooError::TooManyLayers) => return Err(TOO_MANY_LAYERS),
                Err(CuckooError::TooLarge) => return Err(limit.exceeded()),
            },
        };
        reply_outcome(reply, outcome, items, repeats);
        Ok(outcome == 1)
    })
}

/// Answers 1 for an added item, 0 for a skipped one, and -1 if the filter is full. Where two of them suffice, RESP3 has a boolean.
fn reply_outcome(reply: &mut Reply, outcome: i64, items: Items, repeats: Repeats) {
    let has_three_outcomes = matches!((items, repeats), (Items::From(_), Repeats::Skipped));
    if has_three_outcomes || reply.protocol() == Protocol::Resp2 {
        reply.integer(outcome);
    } else {
        reply.boolean(outcome == 1);
    }
}

/// `CF.EXISTS key item`.
pub fn exists(cx: &mut Context<'_>, args: &Args<'_>) -> Result<(), CommandError> {
    answer_items::<Cuckoo>(cx, args, |reply, filter, item| {
        reply.boolean(filter.is_some_and(|filter| filter.contains(item)));
    });
    Ok(())
}

/// `CF.MEXISTS key item [item ...]`.
pub fn mexists(cx: &mut Context<'_>, args: &Args<'_>) -> Result<(), CommandError> {
    cx.reply.array(args.len() - 2);
    exists(cx, args)
}

/// `CF.COUNT key item`.
pub fn count(cx: &mut Context<'_>, args: &Args<'_>) -> Result<(), CommandError> {
    answer_items::<Cuckoo>(cx, args, |reply, filter, item| reply.count(filter.map_or(0, |filter| filter.count(item))));
    Ok(())
}

/// `CF.DEL key item`.
pub fn del(cx: &mut Context<'_>, args: &Args<'_>) -> Result<(), CommandError> {
    let key = cx.first_key(args);
    let is_deleted = cx.edit::<Cuckoo>(&key).ok().flatten().ok_or(Text("Not found"))?.delete(args.at(2));
    if is_deleted {
        cx.changed(&key);
    }
    cx.reply.boolean(is_deleted);
    Ok(())
}

/// `CF.COMPACT key`.
pub fn compact(cx: &mut Context<'_>, args: &Args<'_>) -> Result<(), CommandError> {
    let key = cx.first_key(args);
    cx.edit::<Cuckoo>(&key).ok().flatten().ok_or(Text("Cuckoo filter was not found"))?.compact();
    cx.changed(&key);
    cx.reply.ok();
    Ok(())
}

/// `CF.INFO key`.
pub fn info(cx: &mut Context<'_>, args: &Args<'_>) -> Result<(), CommandError> {
    let key = cx.first_key(args);
    let (filter, reply) = cx.look::<Cuckoo>(&key)?;
    let filter = filter.ok_or(NOT_FOUND)?;
    // The size is the one that Redis reports, with its structures.
    let size = 40 + 16 * filter.layer_count() + filter.slots();
    let figures = [
        ("Size", size as u64),
        ("Number of buckets", filter.buckets()),
        ("Number of filters", filter.layer_count() as u64),
        ("Number of items inserted", filter.items()),
        ("Number of items deleted", filter.deletions()),
        ("Bucket size", filter.bucket_size().into()),
        ("Expansion rate", filter.expansion().into()),
        ("Max iterations", filter.max_iterations().into()),
    ];
    reply_figures(reply, &figures);
    Ok(())
}

/// `CF.DEBUG key`.
pub fn debug(cx: &mut Context<'_>, args: &Args<'_>) -> Result<(), CommandError> {
    let key = cx.first_key(args);
    let (filter, reply) = cx.look::<Cuckoo>(&key)?;
    let filter = filter.ok_or(NOT_FOUND)?;
    let line = format!(
        "bktsize:{} buckets:{} items:{} deletes:{} filters:{} max_iterations:{} expansion:{}",
        filter.bucket_size(),
        filter.buckets(),
        filter.items(),
        filter.deletions(),
        filter.layer_count(),
        filter.max_iterations(),
        filter.expansion(),
    );
    reply.bulk(line.as_bytes());
    Ok(())
}

/// `CF.SCANDUMP key cursor`.
pub fn scandump(cx: &mut Context<'_>, args: &Args<'_>) -> Result<(), CommandError> {
    let cursor = integer_in(args.at(2), 0_u64..).ok_or(INVALID_POSITION)?;
    let key = cx.first_key(args);
    let chunk = cx.look::<Cuckoo>(&key)?.0.ok_or(NOT_FOUND)?.scan(cursor);
    match chunk {
        Some(chunk) => reply_chunk(cx, chunk),
        None => {
            cx.reply.array(2);
            cx.reply.integer(0);
            cx.reply.null();
        }
    }
    Ok(())
}

/// `CF.LOADCHUNK key cursor data`.
pub fn loadchunk(cx: &mut Context<'_>, args: &Args<'_>) -> Result<(), CommandError> {
    let cursor = parse_i64(args.at(2)).filter(|cursor| *cursor != 0).ok_or(INVALID_POSITION)?;
    let key = cx.first_key(args);
    if cursor == 1 {
        if cx.edit::<Cuckoo>(&key)?.is_some() {
            return Err(EXISTS);
        }
        let limit = SizeLimit::of(cx);
        let filter = Cuckoo::from_header(args.at(3), growth(cx, limit))
            .map_err(|error| if error == ChunkError::TooLarge { limit.exceeded() } else { Text("Invalid header") })?;
        create(cx, &key, filter);
    } else {
        let loaded = cx.edit::<Cuckoo>(&key)?.ok_or(NOT_FOUND)?.load_chunk(cursor.max(0) as u64, args.at(3));
        require(loaded.is_ok(), "Couldn't load chunk!")?;
        cx.changed(&key);
    }
    cx.reply.ok();
    Ok(())
}
