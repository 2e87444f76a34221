//! TS.GET, TS.RANGE and TS.REVRANGE.

use crate::context::SeriesContext;
use crate::links::open_sample;
use crate::range::{EmptyCount, RangeParser, RangeQuery};
use crate::sample::{reply_row, reply_sample};
use crate::samples::Samples;
use simurgh_protocol::{Args, CommandError, Reply};

/// `TS.GET key [LATEST]`: the last sample.
pub fn get(cx: &mut dyn SeriesContext, args: &Args<'_>) -> Result<(), CommandError> {
    let open = match args.len() {
        2 => None,
        3 if args.is(2, "LATEST") => open_sample(cx, args.at(1))?,
        3 => return Err(CommandError::Text("ERR TSDB: wrong 3rd argument")),
        _ => return Err(CommandError::WrongArity("ts.get")),
    };
    cx.read(args.at(1), |series, reply| {
        reply_sample(reply, open.or(series.samples.last()));
        Ok(())
    })
}

/// `TS.RANGE key from to [LATEST] [FILTER_BY_TS time ...] [FILTER_BY_VALUE min max] [COUNT count] [ALIGN time]
/// [AGGREGATION aggregators duration [BUCKETTIMESTAMP place] [EMPTY]]`.
pub fn range(cx: &mut dyn SeriesContext, args: &Args<'_>) -> Result<(), CommandError> {
    answer_range(cx, args, false)
}

/// `TS.REVRANGE`: as TS.RANGE, the latest first.
pub fn revrange(cx: &mut dyn SeriesContext, args: &Args<'_>) -> Result<(), CommandError> {
    answer_range(cx, args, true)
}

fn answer_range(cx: &mut dyn SeriesContext, args: &Args<'_>, is_reverse: bool) -> Result<(), CommandError> {
    let (key, query) = (args.at(1), RangeParser::parse(args, is_reverse));
    let shows_open_bucket = query.as_ref().is_ok_and(|query| query.shows_open_bucket);
    let open = if shows_open_bucket { open_sample(cx, key)? } else { None };
    // A missing key is reported before a wrong option.
    cx.read(key, |series, reply| {
        let query = query?;
        match open {
            Some(_) => {
                let samples = query.share(&series.samples, open);
                samples.checked(|| reply_rows(reply, &query, &samples))
            }
            None => reply_rows(reply, &query, &series.samples),
        }
    })
}

fn reply_rows(reply: &mut Reply, query: &RangeQuery, samples: &Samples) -> Result<(), CommandError> {
    let (mark, mut count) = (reply.open_array(), 0);
    query.run(samples, &mut EmptyCount::default(), &mut |time, values| {
        reply_row(reply, time, values);
        count += 1;
        !reply.is_stopped()
    })?;
    reply.close_array(mark, count);
    Ok(())
}
