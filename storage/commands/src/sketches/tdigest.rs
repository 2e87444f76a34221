//! The TDIGEST commands.

use super::limits::for_clients;
use super::{position_of, reply_figures, require};
use crate::context::Context;
use simurgh_protocol::CommandError::{Text, WrongArity};
use simurgh_protocol::number::{parse_f64, parse_i64};
use simurgh_protocol::resp::Reply;
use simurgh_protocol::{Args, CommandError};
use simurgh_sketches::tdigest::{COMPRESSION_MAX, Summary, TDigest};

const USUAL_COMPRESSION: u32 = 100;

/// The highest compression of a client's digest. Each command visits about as many centroids.
const CLIENT_COMPRESSION_MAX: u32 = 100_000;

/// The most centroids that a client's merge may have to visit.
const MERGE_WORK_MAX: usize = 20_000_000;

const MISSING: CommandError = Text("ERR T-Digest: key does not exist");
const OVERFLOW: CommandError = Text("ERR T-Digest: overflow detected");
const WRONG_KEYWORD: &str = "ERR T-Digest: wrong keyword";

/// `TDIGEST.CREATE key [COMPRESSION compression]`.
pub fn create(cx: &mut Context<'_>, args: &Args<'_>) -> Result<(), CommandError> {
    if args.len() != 2 && args.len() != 4 {
        return Err(WrongArity("tdigest.create"));
    }
    let key = cx.first_key(args);
    require(cx.edit::<TDigest>(&key)?.is_none(), "ERR T-Digest: key already exists")?;
    let mut compression = USUAL_COMPRESSION;
    if args.len() == 4 {
        let at = position_of(args, 2, "COMPRESSION").ok_or(Text(WRONG_KEYWORD))?;
        compression = parse_compression(cx, args.get(at + 1).unwrap_or_default())?;
    }
    super::create(cx, &key, TDigest::new(compression));
    cx.reply.ok();
    Ok(())
}

fn parse_compression(cx: &Context<'_>, word: &[u8]) -> Result<u32, CommandError> {
    let number = parse_i64(word).ok_or(Text("ERR T-Digest: error parsing compression parameter"))?;
    require(number > 0, "ERR T-Digest: compression parameter needs to be a positive integer")?;
    require(number <= COMPRESSION_MAX.into(), "ERR T-Digest: allocation failed")?;
    for_clients(cx, number <= CLIENT_COMPRESSION_MAX.into(), "ERR T-Digest: compression must be at most 100000")?;
    Ok(number as u32)
}

/// `TDIGEST.RESET key`.
pub fn reset(cx: &mut Context<'_>, args: &Args<'_>) -> Result<(), CommandError> {
    change(cx, args, |digest| {
        *digest = TDigest::new(digest.compression());
        Ok(())
    })
}

/// `TDIGEST.ADD key value [value ...]`.
pub fn add(cx: &mut Context<'_>, args: &Args<'_>) -> Result<(), CommandError> {
    let value = |word| {
        let value = parse_f64(word).ok_or(Text("ERR T-Digest: error parsing val parameter"))?;
        require(value.is_finite(), "ERR T-Digest: val parameter needs to be a finite number")?;
        Ok(value)
    };
    change(cx, args, |digest| {
        let values: Vec<f64> = args.from(2).map(value).collect::<Result<_, CommandError>>()?;
        digest.add(&values).map_err(|_| OVERFLOW)
    })
}

fn change(
    cx: &mut Context<'_>,
    args: &Args<'_>,
    apply: impl FnOnce(&mut TDigest) -> Result<(), CommandError>,
) -> Result<(), CommandError> {
    let key = cx.first_key(args);
    apply(&mut *cx.edit::<TDigest>(&key)?.ok_or(MISSING)?)?;
    cx.changed(&key);
    cx.reply.ok();
    Ok(())
}

/// `TDIGEST.MERGE destination numkeys source [source ...] [COMPRESSION compression] [OVERRIDE]`.
pub fn merge(cx: &mut Context<'_>, args: &Args<'_>) -> Result<(), CommandError> {
    let key = cx.first_key(args);
    let old = cx.edit::<TDigest>(&key)?.map(|digest| TDigest::clone(&digest));
    let options = MergeOptions::parse(cx, args)?;
    let kept = old.filter(|_| !options.overrides);
    let mut compression = options.compression.or(kept.as_ref().map(TDigest::compression));
    let mut sources = Vec::from_iter(kept);
    for name in args.from(3).take(options.sources) {
        let source_key = cx.key(name);
        sources.push(TDigest::clone(&*cx.look::<TDigest>(&source_key)?.0.ok_or(MISSING)?));
    }
    compression = compression.or(sources.iter().map(TDigest::compression).max());
    let mut merged = TDigest::new(compression.unwrap_or(USUAL_COMPRESSION));

    // Each source is read once, and the result so far is compressed after it.
    let centroids: usize = sources.iter().map(TDigest::centroid_count).sum();
    let work = sources.len().saturating_mul(centroids.min(merged.compression() as usize)).saturating_add(centroids);
    for_clients(
        cx,
        work <= MERGE_WORK_MAX,
        "ERR T-Digest: too many centroids for one merge; merge fewer keys at a time",
    )?;
    sources.iter().try_for_each(|source| merged.merge(source)).map_err(|_| OVERFLOW)?;
    super::create(cx, &key, merged);
    cx.reply.ok();
    Ok(())
}

struct MergeOptions {
    sources: usize,
    compression: Option<u32>,
    overrides: bool,
}

impl MergeOptions {
    fn parse(cx: &Context<'_>, args: &Args<'_>) -> Result<Self, CommandError> {
        const ARITY: CommandError = WrongArity("tdigest.merge");
        let count = parse_i64(args.at(2)).ok_or(Text("ERR T-Digest: error parsing numkeys"))?;
        require(count > 0, "ERR T-Digest: numkeys needs to be a positive integer")?;
        let sources = usize::try_from(count).ok().filter(|count| *count <= args.len() - 3).ok_or(ARITY)?;
        let first_option = 3 + sources;
        let compression = match position_of(args, first_option, "COMPRESSION") {
            Some(at) => Some(parse_compression(cx, args.get(at + 1).ok_or(ARITY)?)?),
            None => None,
        };
        let overrides = position_of(args, first_option, "OVERRIDE").is_some();
        require(first_option == args.len() || compression.is_some() || overrides, WRONG_KEYWORD)?;
        Ok(Self { sources, compression, overrides })
    }
}

/// Calls `answer` with the digest of the first key.
fn read(
    cx: &mut Context<'_>,
    args: &Args<'_>,
    answer: impl FnOnce(&TDigest, &mut Reply) -> Result<(), CommandError>,
) -> Result<(), CommandError> {
    let key = cx.first_key(args);
    let (digest, reply) = cx.look::<TDigest>(&key)?;
    answer(&*digest.ok_or(MISSING)?, reply)
}

/// Answers each argument from the second on. An empty digest has no summary.
fn answer_each(
    cx: &mut Context<'_>,
    args: &Args<'_>,
    answer: impl Fn(Option<&Summary>, &[u8], &mut Reply) -> Result<(), CommandError>,
) -> Result<(), CommandError> {
    read(cx, args, |digest, reply| {
        let summary = digest.summary();
        reply.array(args.len() - 2);
        args.from(2).try_for_each(|word| answer(summary.as_ref(), word, reply))
    })
}

/// `TDIGEST.MIN key`.
pub fn min(cx: &mut Context<'_>, args: &Args<'_>) -> Result<(), CommandError> {
    read(cx, args, |digest, reply| {
        reply.double(digest.extremes().map_or(f64::NAN, |(min, _)| min));
        Ok(())
    })
}

/// `TDIGEST.MAX key`.
pub fn max(cx: &mut Context<'_>, args: &Args<'_>) -> Result<(), CommandError> {
    read(cx, args, |digest, reply| {
        reply.double(digest.extremes().map_or(f64::NAN, |(_, max)| max));
        Ok(())
    })
}

/// `TDIGEST.QUANTILE key quantile [quantile ...]`.
pub fn quantile(cx: &mut Context<'_>, args: &Args<'_>) -> Result<(), CommandError> {
    answer_each(cx, args, |summary, word, reply| {
        let fraction = parse_f64(word).ok_or(Text("ERR T-Digest: error parsing quantile"))?;
        require((0.0..=1.0).contains(&fraction), "ERR T-Digest: quantile should be in [0,1]")?;
        reply.double(summary.map_or(f64::NAN, |summary| summary.quantile(fraction)));
        Ok(())
    })
}

/// `TDIGEST.CDF key value [value ...]`.
pub fn cdf(cx: &mut Context<'_>, args: &Args<'_>) -> Result<(), CommandError> {
    answer_each(cx, args, |summary, word, reply| {
        let value = parse_f64(word).ok_or(Text("ERR T-Digest: error parsing cdf"))?;
        reply.double(summary.map_or(f64::NAN, |summary| summary.cdf(value)));
        Ok(())
    })
}

/// `TDIGEST.RANK key value [value ...]`.
pub fn rank(cx: &mut Context<'_>, args: &Args<'_>) -> Result<(), CommandError> {
    answer_ranks(cx, args, Summary::rank)
}

/// `TDIGEST.REVRANK key value [value ...]`.
pub fn revrank(cx: &mut Context<'_>, args: &Args<'_>) -> Result<(), CommandError> {
    answer_ranks(cx, args, Summary::reverse_rank)
}

fn answer_ranks(cx: &mut Context<'_>, args: &Args<'_>, rank: fn(&Summary, f64) -> i64) -> Result<(), CommandError> {
    const IN_EMPTY_DIGEST: i64 = -2;
    answer_each(cx, args, |summary, word, reply| {
        let value = parse_f64(word).ok_or(Text("ERR T-Digest: error parsing value"))?;
        reply.integer(summary.map_or(IN_EMPTY_DIGEST, |summary| rank(summary, value)));
        Ok(())
    })
}

/// `TDIGEST.BYRANK key rank [rank ...]`.
pub fn byrank(cx: &mut Context<'_>, args: &Args<'_>) -> Result<(), CommandError> {
    answer_values(cx, args, Summary::by_rank)
}

/// `TDIGEST.BYREVRANK key rank [rank ...]`.
pub fn byrevrank(cx: &mut Context<'_>, args: &Args<'_>) -> Result<(), CommandError> {
    answer_values(cx, args, Summary::by_reverse_rank)
}

fn answer_values(cx: &mut Context<'_>, args: &Args<'_>, value: fn(&Summary, u64) -> f64) -> Result<(), CommandError> {
    answer_each(cx, args, |summary, word, reply| {
        let rank = parse_i64(word).ok_or(Text("ERR T-Digest: error parsing rank"))?;
        let rank = u64::try_from(rank).map_err(|_| Text("ERR T-Digest: rank needs to be non negative"))?;
        reply.double(summary.map_or(f64::NAN, |summary| value(summary, rank)));
        Ok(())
    })
}

/// `TDIGEST.TRIMMED_MEAN key low high`.
pub fn trimmed_mean(cx: &mut Context<'_>, args: &Args<'_>) -> Result<(), CommandError> {
    read(cx, args, |digest, reply| {
        let low = parse_f64(args.at(2)).ok_or(Text("ERR T-Digest: error parsing low_cut_percentile"))?;
        let high = parse_f64(args.at(3)).ok_or(Text("ERR T-Digest: error parsing high_cut_percentile"))?;
        let are_fractions = (0.0..=1.0).contains(&low) && (0.0..=1.0).contains(&high);
        require(are_fractions, "ERR T-Digest: low_cut_percentile and high_cut_percentile should be in [0,1]")?;
        require(low < high, "ERR T-Digest: low_cut_percentile should be lower than high_cut_percentile")?;
        reply.double(digest.summary().map_or(f64::NAN, |summary| summary.trimmed_mean(low, high)));
        Ok(())
    })
}

/// `TDIGEST.INFO key`. Every write merges its values, so none are unmerged.
pub fn info(cx: &mut Context<'_>, args: &Args<'_>) -> Result<(), CommandError> {
    read(cx, args, |digest, reply| {
        let figures = [
            ("Compression", digest.compression().into()),
            ("Capacity", digest.capacity() as u64),
            ("Merged nodes", digest.centroid_count() as u64),
            ("Unmerged nodes", 0),
            ("Merged weight", digest.observations()),
            ("Unmerged weight", 0),
            ("Observations", digest.observations()),
            ("Total compressions", digest.compressions()),
            // What Redis reports: it allocates the whole capacity at once.
            ("Memory usage", 8 + 16 * digest.capacity() as u64),
        ];
        reply_figures(reply, &figures);
        Ok(())
    })
}
