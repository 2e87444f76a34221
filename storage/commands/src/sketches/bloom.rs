//! The commands of Bloom filters, whose names begin with `BF.`.

use super::filter::{EXISTS, Insertion, Items, NOT_FOUND, UNKNOWN_ARGUMENT, answer_items, log_words, reply_chunk};
use super::limits::SizeLimit;
use super::{create, position_of, reply_counter, require};
use crate::context::Context;
use simurgh_extension::Author;
use simurgh_protocol::CommandError::{Text, WrongArity};
use simurgh_protocol::config::FilterDefaults;
use simurgh_protocol::number::{format_f64, parse_f64, parse_i64};
use simurgh_protocol::resp::Protocol;
use simurgh_protocol::{Args, CommandError};
use simurgh_sketches::bloom::{Bloom, BloomError, BloomSettings};
use simurgh_sketches::{Chunk, ChunkError};

/// RedisBloom 8 lowers a higher error rate to this one, and logs the higher. Its files do not tell it from an older module.
const REDIS_8_RATE_MAX: f64 = 0.25;

fn usual_settings(cx: &Context<'_>) -> BloomSettings {
    let FilterDefaults { bloom_error_rate: error_rate, bloom_capacity: capacity, bloom_expansion, .. } =
        cx.settings.filters;
    BloomSettings { error_rate, capacity, expansion: bloom_expansion.max(1), is_scaling: bloom_expansion > 0 }
}

/// The request that makes this new filter whatever the directives say.
fn reservation(key: &[u8], settings: BloomSettings, filter: &Bloom) -> Vec<Vec<u8>> {
    // A filter that never grows stores an expansion too, which BF.RESERVE does not take.
    if !settings.is_scaling
        && let Some(header) = filter.scan(0)
    {
        return vec![b"BF.LOADCHUNK".to_vec(), key.to_vec(), header.cursor.to_string().into_bytes(), header.bytes];
    }
    let (capacity, expansion) = (settings.capacity.to_string(), settings.expansion.to_string());
    let words = [format_f64(settings.error_rate), capacity, "EXPANSION".to_owned(), expansion];
    [b"BF.RESERVE".to_vec(), key.to_vec()].into_iter().chain(words.map(String::into_bytes)).collect()
}

/// `BF.RESERVE key error_rate capacity [EXPANSION expansion] [NONSCALING]`.
pub fn reserve(cx: &mut Context<'_>, args: &Args<'_>) -> Result<(), CommandError> {
    let settings = reserve_settings(args, usual_settings(cx))?;
    let key = cx.first_key(args);
    if cx.edit::<Bloom>(&key)?.is_some() {
        return Err(EXISTS);
    }
    let filter = make(args, settings, SizeLimit::of(cx))?;
    let record = reservation(key.bytes, settings, &filter);
    create(cx, &key, filter);
    log_words(cx, &record);
    cx.reply.ok();
    Ok(())
}

fn reserve_settings(args: &Args<'_>, usual: BloomSettings) -> Result<BloomSettings, CommandError> {
    if args.len() > 7 {
        return Err(WrongArity("bf.reserve"));
    }
    let error_rate = parse_f64(args.at(2)).ok_or(Text("ERR bad error rate"))?;
    require(error_rate > 0.0 && error_rate < 1.0, "ERR (0 < error rate range < 1) ")?;
    let capacity = parse_i64(args.at(3)).ok_or(Text("ERR bad capacity"))?;
    require(capacity > 0, "ERR (capacity should be larger than 0)")?;
    let is_scaling = position_of(args, 4, "NONSCALING").is_none();
    let mut settings = BloomSettings { error_rate, capacity: capacity as u64, ..usual };
    settings.is_scaling &= is_scaling;
    if let Some(at) = position_of(args, 4, "EXPANSION") {
        let word = args.get(at + 1).ok_or(Text("ERR no expansion"))?;
        require(is_scaling, "Nonscaling filters cannot expand")?;
        let expansion = parse_i64(word).ok_or(Text("ERR bad expansion"))?;
        require(expansion > 0, "ERR expansion should be greater or equal to 1")?;
        settings.expansion = u32::try_from(expansion).map_err(|_| Text("ERR bad expansion"))?;
        settings.is_scaling = true;
    }
    Ok(settings)
}

fn make(args: &Args<'_>, settings: BloomSettings, limit: SizeLimit) -> Result<Bloom, CommandError> {
    if settings.error_rate > REDIS_8_RATE_MAX && Author::of_record(args.at(0)).may_be_redis_8() {
        return Err(Text("ERR the server that first ran this write may have lowered its error rate to 0.25"));
    }
    Bloom::new(settings, limit.bytes).map_err(|error| match error {
        BloomError::TooLarge => limit.exceeded(),
        BloomError::Full | BloomError::Degenerate => Text("ERR could not create filter"),
    })
}

/// `BF.ADD key item`.
pub fn add(cx: &mut Context<'_>, args: &Args<'_>) -> Result<(), CommandError> {
    add_items(cx, args, Items::One, Some(usual_settings(cx)))
}

/// `BF.MADD key item [item ...]`.
pub fn madd(cx: &mut Context<'_>, args: &Args<'_>) -> Result<(), CommandError> {
    add_items(cx, args, Items::From(2), Some(usual_settings(cx)))
}

/// `BF.INSERT key [CAPACITY capacity] [ERROR error] [EXPANSION expansion] [NOCREATE] [NONSCALING] ITEMS item [item ...]`.
pub fn insert(cx: &mut Context<'_>, args: &Args<'_>) -> Result<(), CommandError> {
    const ARITY: CommandError = WrongArity("bf.insert");
    let mut settings = usual_settings(cx);
    let (mut creates, mut may_scale) = (true, true);
    let mut words = args.from(2);
    loop {
        // Redis knows an option by its first letters.
        let option = words.next().ok_or(ARITY)?;
        let mut value = || words.next().ok_or(ARITY);
        let letter = |at: usize| option.get(at).map(u8::to_ascii_uppercase);
        match letter(0) {
            Some(b'I') => break,
            Some(b'C') => settings.capacity = parse_i64(value()?).ok_or(Text("Bad capacity"))?.max(0) as u64,
            Some(b'E') if letter(1) == Some(b'R') => {
                settings.error_rate = parse_f64(value()?).ok_or(Text("Bad error rate"))?;
            }
            Some(b'E') => {
                let expansion = parse_i64(value()?).and_then(|number| u32::try_from(number.max(0)).ok());
                (settings.expansion, settings.is_scaling) = (expansion.ok_or(Text("Bad expansion"))?, true);
            }
            Some(b'N') if letter(2) == Some(b'C') => creates = false,
            Some(b'N') => may_scale = false,
            _ => return Err(UNKNOWN_ARGUMENT),
        }
    }
    if words.len() == 0 {
        return Err(ARITY);
    }
    settings.is_scaling &= may_scale;
    let is_rate = settings.error_rate > 0.0 && settings.error_rate < 1.0;
    require(is_rate && settings.capacity > 0 && settings.expansion > 0, "Bad argument received")?;
    add_items(cx, args, Items::From(args.len() - words.len()), creates.then_some(settings))
}

/// Adds items. A missing filter is made with `settings`, and is an error without them.
fn add_items(
    cx: &mut Context<'_>,
    args: &Args<'_>,
    items: Items,
    settings: Option<BloomSettings>,
) -> Result<(), CommandError> {
    let key = cx.first_key(args);
    let limit = SizeLimit::of(cx);
    let make = || {
        let settings = settings.ok_or(NOT_FOUND)?;
        let filter = make(args, settings, limit)?;
        let record = reservation(key.bytes, settings, &filter);
        Ok((filter, record))
    };
    Insertion { key: &key, args, items, make, admit: |_: &Bloom| Ok(()) }.run(cx, |filter, item, reply| {
        let is_new = filter.add(item, limit.bytes).map_err(|error| match error {
            BloomError::Full => Text("ERR non scaling filter is full"),
            BloomError::Degenerate => Text("ERR problem inserting into filter"),
            BloomError::TooLarge => limit.exceeded(),
        })?;
        reply.boolean(is_new);
        Ok(is_new)
    })
}

/// `BF.EXISTS key item`.
pub fn exists(cx: &mut Context<'_>, args: &Args<'_>) -> Result<(), CommandError> {
    answer_items::<Bloom>(cx, args, |reply, filter, item| {
        reply.boolean(filter.is_some_and(|filter| filter.contains(item)));
    });
    Ok(())
}

/// `BF.MEXISTS key item [item ...]`.
pub fn mexists(cx: &mut Context<'_>, args: &Args<'_>) -> Result<(), CommandError> {
    cx.reply.array(args.len() - 2);
    exists(cx, args)
}

/// `BF.CARD key`.
pub fn card(cx: &mut Context<'_>, args: &Args<'_>) -> Result<(), CommandError> {
    let key = cx.first_key(args);
    let (filter, reply) = cx.look::<Bloom>(&key)?;
    reply_counter(reply, filter.map_or(0, |filter| filter.items()));
    Ok(())
}

/// `BF.INFO key [CAPACITY | SIZE | FILTERS | ITEMS | EXPANSION]`.
pub fn info(cx: &mut Context<'_>, args: &Args<'_>) -> Result<(), CommandError> {
    if args.len() > 3 {
        return Err(WrongArity("bf.info"));
    }
    let key = cx.first_key(args);
    let (filter, reply) = cx.look::<Bloom>(&key)?;
    let all = figures(&*filter.ok_or(NOT_FOUND)?);
    let chosen = match args.get(2) {
        None => &all[..],
        Some(_) => {
            let figure = all.iter().find(|figure| args.is(2, figure.option));
            std::slice::from_ref(figure.ok_or(Text("Invalid information value"))?)
        }
    };
    let is_named = chosen.len() > 1 || reply.protocol() == Protocol::Resp3;
    if is_named {
        reply.map(chosen.len())
    } else {
        reply.array(1)
    }
    for figure in chosen {
        if is_named {
            reply.simple(figure.name);
        }
        match figure.value {
            Some(value) => reply_counter(reply, value),
            None => reply.null(),
        }
    }
    Ok(())
}

/// A line of BF.INFO.
struct Figure {
    option: &'static str,
    name: &'static str,
    value: Option<u64>,
}

fn figures(filter: &Bloom) -> [Figure; 5] {
    // The size is the one that Redis reports, with its structures.
    let size = 32 + filter.layers().map(|layer| 64 + layer.length() as u64).sum::<u64>();
    let capacity = filter.layers().fold(0, |sum, layer| layer.shape().capacity.wrapping_add(sum));
    [
        Figure { option: "CAPACITY", name: "Capacity", value: Some(capacity) },
        Figure { option: "SIZE", name: "Size", value: Some(size) },
        Figure { option: "FILTERS", name: "Number of filters", value: Some(filter.layers().count() as u64) },
        Figure { option: "ITEMS", name: "Number of items inserted", value: Some(filter.items()) },
        Figure { option: "EXPANSION", name: "Expansion rate", value: filter.expansion().map(u64::from) },
    ]
}

/// `BF.DEBUG key`.
pub fn debug(cx: &mut Context<'_>, args: &Args<'_>) -> Result<(), CommandError> {
    let key = cx.first_key(args);
    let (filter, reply) = cx.look::<Bloom>(&key)?;
    let filter = filter.ok_or(NOT_FOUND)?;
    reply.array(1 + filter.layers().count());
    reply.bulk(format!("size:{}", filter.items()).as_bytes());
    for layer in filter.layers() {
        let shape = layer.shape();
        let line = format!(
            "bytes:{} bits:{} hashes:{} hashwidth:{} capacity:{} size:{} ratio:{}",
            layer.length(),
            shape.bits,
            shape.hashes,
            filter.hash_bits(),
            shape.capacity,
            layer.items(),
            six_digits(shape.error_rate),
        );
        reply.bulk(line.as_bytes());
    }
    Ok(())
}

/// A rate between 0 and 1 as C's `%g` writes it.
fn six_digits(rate: f64) -> String {
    let scientific = format!("{rate:.5e}");
    let trimmed = |digits: &str| digits.trim_end_matches('0').trim_end_matches('.').to_owned();
    let Some((digits, exponent)) = scientific.split_once("e-") else { return "1".to_owned() };
    match exponent.parse::<usize>() {
        Ok(places @ ..=4) => trimmed(&format!("{rate:.*}", places + 5)),
        _ => format!("{}e-{exponent:0>2}", trimmed(digits)),
    }
}

/// `BF.SCANDUMP key cursor`.
pub fn scandump(cx: &mut Context<'_>, args: &Args<'_>) -> Result<(), CommandError> {
    let key = cx.first_key(args);
    let filter = cx.look::<Bloom>(&key)?.0.ok_or(NOT_FOUND)?;
    let cursor = parse_i64(args.at(2)).ok_or(Text("Second argument must be numeric"))?;
    let chunk = u64::try_from(cursor).ok().and_then(|cursor| filter.scan(cursor));
    reply_chunk(cx, chunk.unwrap_or(Chunk { cursor: 0, bytes: Vec::new() }));
    Ok(())
}

/// `BF.LOADCHUNK key cursor data`.
pub fn loadchunk(cx: &mut Context<'_>, args: &Args<'_>) -> Result<(), CommandError> {
    let cursor = parse_i64(args.at(2)).ok_or(Text("ERR Second argument must be numeric"))?;
    let key = cx.first_key(args);
    let limit = SizeLimit::of(cx);
    let refusal = |error| match error {
        ChunkError::Invalid => Text("ERR received bad data"),
        ChunkError::Outside => Text("ERR invalid offset - no link found"),
        ChunkError::Overhangs => Text("ERR invalid chunk - Too big for current filter"),
        ChunkError::TooLarge => limit.exceeded(),
    };
    let loaded = cx.edit::<Bloom>(&key)?.map(|mut filter| match cursor {
        ..=0 => Err(ChunkError::Invalid),
        _ => filter.load_chunk(cursor as u64, args.at(3)),
    });
    match loaded {
        Some(result) => {
            result.map_err(refusal)?;
            cx.changed(&key);
        }
        None if cursor == 1 => create(cx, &key, Bloom::from_header(args.at(3), limit.bytes).map_err(refusal)?),
        None => return Err(NOT_FOUND),
    }
    cx.reply.ok();
    Ok(())
}
