//! TS.NRANGE and TS.NREVRANGE: the ranges of several series, joined by time.

use crate::context::SeriesContext;
use crate::label_query::{TOO_MANY_VALUES, VALUES_MAX};
use crate::links::{open_sample, reach_all};
use crate::range::{EmptyCount, RangeParser, RangeQuery};
use crate::sample::{TIME_MAX, reply_value};
use simurgh_protocol::{Args, CommandError, Reply};

/// The shortest value in a reply.
const VALUE_BYTES_MIN: usize = 4;

/// The rows of one key.
#[derive(Default)]
struct Column {
    times: Vec<u64>,
    /// `width` values for each time.
    values: Vec<f64>,
    width: usize,
    /// The first row that is not answered yet.
    next: usize,
}

/// `TS.NRANGE numkeys key ... from to`, with the options of TS.RANGE. AGGREGATION has one list of aggregators for each key.
pub fn nrange(cx: &mut dyn SeriesContext, args: &Args<'_>) -> Result<(), CommandError> {
    join(cx, args, false)
}

/// `TS.NREVRANGE`: as TS.NRANGE, the latest first.
pub fn nrevrange(cx: &mut dyn SeriesContext, args: &Args<'_>) -> Result<(), CommandError> {
    join(cx, args, true)
}

fn join(cx: &mut dyn SeriesContext, args: &Args<'_>, is_reverse: bool) -> Result<(), CommandError> {
    let (mut query, lists) = RangeParser::parse_joined(args, is_reverse)?;
    if query.shows_open_bucket {
        reach_all(cx, &mut args.from(2).take(lists.len()))?;
    }
    let mut columns = Vec::new();
    let mut empty = EmptyCount::default();
    let values_max = VALUES_MAX.min(cx.reply().end() / VALUE_BYTES_MIN);
    let mut room = values_max;
    for (key, aggregators) in args.from(2).zip(lists) {
        query.set_aggregators(aggregators);
        let open = if query.shows_open_bucket { open_sample(cx, key)? } else { None };
        let samples = cx.read(key, |series, _| Ok(query.share(&series.samples, open)))?;
        let mut column = Column { width: query.width(), ..Column::default() };
        samples.checked(|| {
            query.run(&samples, &mut empty, &mut |time, values| {
                column.times.push(time);
                column.values.extend_from_slice(values);
                column.values.len() <= room
            })
        })?;
        if column.values.len() > room && values_max < VALUES_MAX {
            cx.reply().stop();
            return Ok(());
        }
        room = room.checked_sub(column.values.len()).ok_or(TOO_MANY_VALUES)?;
        columns.push(column);
    }
    reply_joined(cx.reply(), &query, &mut columns)
}

fn reply_joined(reply: &mut Reply, query: &RangeQuery, columns: &mut [Column]) -> Result<(), CommandError> {
    let width: usize = columns.iter().map(|column| column.width).sum();
    let mark = reply.open_array();
    let mut count = 0;
    while count < query.count && !reply.is_stopped() {
        let times = columns.iter().filter_map(Column::next_time);
        let Some(time) = (if query.is_reverse { times.max() } else { times.min() }) else { break };
        count += 1;
        if count * width > VALUES_MAX {
            return Err(TOO_MANY_VALUES);
        }
        reply.array(2);
        reply.integer(time.min(TIME_MAX).cast_signed());
        reply.array(width);
        columns.iter_mut().for_each(|column| column.reply_at(reply, time));
    }
    reply.close_array(mark, count);
    Ok(())
}

impl Column {
    fn next_time(&self) -> Option<u64> {
        self.times.get(self.next).copied()
    }

    fn reply_at(&mut self, reply: &mut Reply, time: u64) {
        let has_row = self.next_time() == Some(time);
        for index in 0..self.width {
            reply_value(reply, if has_row { self.values[self.next * self.width + index] } else { f64::NAN });
        }
        self.next += usize::from(has_row);
    }
}
