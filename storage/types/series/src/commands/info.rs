//! TS.INFO, which describes a series in the words of Redis.

use crate::chunk::Chunk;
use crate::context::SeriesContext;
use crate::labels::reply_pairs;
use crate::links::Links;
use crate::sample::TIME_MAX;
use crate::series::Series;
use simurgh_protocol::resp::Protocol;
use simurgh_protocol::{Args, CommandError, Reply};

/// `TS.INFO key [DEBUG]`: figures, settings, labels and rules. DEBUG adds the chunks.
pub fn info(cx: &mut dyn SeriesContext, args: &Args<'_>) -> Result<(), CommandError> {
    if args.len() > 3 {
        return Err(CommandError::WrongArity("ts.info"));
    }
    let (key, shows_chunks) = (args.at(1), args.len() == 3 && args.is(2, "DEBUG"));
    let links = Links::of(cx, key)?;
    cx.read(key, |series, reply| {
        reply.map(if shows_chunks { 16 } else { 14 });
        reply_figures(reply, series);
        reply_pairs(field(reply, "labels"), &mut series.labels.iter().map(|(name, value)| (name, Some(value))));
        reply_links(reply, series, &links);
        number(reply, "ignoreMaxTimeDiff", series.settings.ignored_time);
        field(reply, "ignoreMaxValDiff").double(series.settings.ignored_value);
        if shows_chunks {
            field(reply, "keySelfName").bulk(key);
            reply_chunks(field(reply, "Chunks"), series);
        }
        Ok(())
    })
}

fn field<'r>(reply: &'r mut Reply, name: &str) -> &'r mut Reply {
    reply.simple(name);
    reply
}

fn number(reply: &mut Reply, name: &str, number: u64) {
    field(reply, name).integer(number.cast_signed());
}

fn reply_figures(reply: &mut Reply, series: &Series) {
    let (samples, settings) = (&series.samples, &series.settings);
    field(reply, "totalSamples").count(samples.count());
    field(reply, "memoryUsage").count(series.memory());
    number(reply, "firstTimestamp", samples.first().unwrap_or_default().time);
    number(reply, "lastTimestamp", samples.last().unwrap_or_default().time);
    number(reply, "retentionTime", settings.retention);
    field(reply, "chunkCount").count(samples.chunk_count().max(1));
    field(reply, "chunkSize").count(settings.chunk_bytes);
    field(reply, "chunkType").simple(settings.encoding.name());
    field(reply, "duplicatePolicy").simple(settings.policy.name());
}

fn reply_links(reply: &mut Reply, series: &Series, links: &Links) {
    match &links.source {
        Some(source) => field(reply, "sourceKey").bulk(source),
        None => field(reply, "sourceKey").null(),
    }
    let rules = series.rules.iter().filter(|rule| links.has_destination(&rule.destination));
    let (count, is_map) = (rules.clone().count(), reply.protocol() == Protocol::Resp3);
    if is_map {
        field(reply, "rules").map(count)
    } else {
        field(reply, "rules").array(count)
    }
    for rule in rules {
        if is_map {
            reply.bulk(&rule.destination);
            reply.array(3);
        } else {
            reply.array(4);
            reply.bulk(&rule.destination);
        }
        reply.integer(rule.grid.duration.cast_signed());
        reply.simple(&rule.aggregator.name().to_ascii_uppercase());
        reply.integer(rule.grid.alignment.cast_signed());
    }
}

/// An empty series shows one empty chunk, as in Redis.
fn reply_chunks(reply: &mut Reply, series: &Series) {
    let (count, size) = (series.samples.chunk_count(), series.settings.chunk_bytes);
    reply.array(count.max(1));
    if count == 0 {
        reply_chunk(reply, None, size);
    }
    for chunk in series.samples.chunks(0, TIME_MAX, false) {
        reply_chunk(reply, Some(&chunk), size.max(chunk.words().len() * 8));
    }
}

fn reply_chunk(reply: &mut Reply, chunk: Option<&Chunk>, size: usize) {
    reply.map(5);
    field(reply, "startTimestamp").integer(chunk.map_or(-1, |chunk| chunk.first().time.cast_signed()));
    field(reply, "endTimestamp").integer(chunk.map_or(-1, |chunk| chunk.last().time.cast_signed()));
    field(reply, "samples").count(chunk.map_or(0, Chunk::count));
    field(reply, "size").count(size);
    field(reply, "bytesPerSample").double(chunk.map_or(0.0, |chunk| size as f32 / chunk.count() as f32).into());
}
