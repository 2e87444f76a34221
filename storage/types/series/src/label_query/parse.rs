//! Reads the requests of queries by labels. Each has the least number of words that its row asks for.

use super::{Grouping, LabelQuery, ShownLabels, Subject};
use crate::aggregation::Aggregator;
use crate::labels::Filter;
use crate::range::RangeParser;
use simurgh_protocol::{Args, CommandError};

const SELECTED_MAX: usize = 1024;

fn find(args: &Args<'_>, first: usize, keyword: &str) -> Option<usize> {
    (first..args.len()).find(|at| args.is(*at, keyword))
}

impl LabelQuery {
    /// `TS.QUERYINDEX expression ...`.
    pub fn queryindex(args: &Args<'_>) -> Result<Self, CommandError> {
        Ok(Self {
            filter: Filter::parse(&mut args.from(1))?,
            shown: ShownLabels::None,
            subject: Subject::Key,
            omits_empty: false,
        })
    }

    /// `TS.QUERYLABELS <LABELS | VALUES name> [FILTER expression ...]`.
    pub fn querylabels(args: &Args<'_>) -> Result<Self, CommandError> {
        let name = if args.is(1, "VALUES") {
            Some(Box::from(args.get(2).ok_or(CommandError::WrongArity("ts.querylabels"))?))
        } else if args.is(1, "LABELS") {
            None
        } else {
            return Err(CommandError::Text("ERR TSDB: unknown subtype, must be one of LABELS|VALUES"));
        };
        let at = 2 + usize::from(name.is_some());
        let filter = match args.len() - at {
            0 => Filter::ANY,
            _ if !args.is(at, "FILTER") => {
                return Err(CommandError::Text("ERR TSDB: unknown argument, expected FILTER"));
            }
            1 => return Err(CommandError::Text("ERR TSDB: FILTER given with no filter expressions")),
            _ => Filter::parse(&mut args.from(at + 1))?,
        };
        Ok(Self { filter, shown: ShownLabels::All, subject: Subject::Labels(name), omits_empty: false })
    }

    /// `TS.MGET [LATEST] [WITHLABELS | SELECTED_LABELS name ...] FILTER expression ...`.
    pub fn mget(args: &Args<'_>) -> Result<Self, CommandError> {
        let filter_at = find(args, 1, "FILTER").ok_or(CommandError::WrongArity("ts.mget"))?;
        let mut shows_open_bucket = false;
        let shown = parse_options(args, 1..filter_at, &mut |at| {
            shows_open_bucket |= args.is(at, "LATEST");
            Ok(1)
        })?;
        let filter = Filter::parse(&mut args.from(0).skip(filter_at + 1))?;
        Ok(Self { filter, shown, subject: Subject::LastSample { shows_open_bucket }, omits_empty: false })
    }

    /// `TS.MRANGE from to`, the options of TS.RANGE and TS.MGET, and `[GROUPBY name REDUCE reducer]`. TS.MREVRANGE is the same.
    pub fn mrange(args: &Args<'_>, is_reverse: bool) -> Result<Self, CommandError> {
        let command = if is_reverse { "ts.mrevrange" } else { "ts.mrange" };
        let mut parser = RangeParser::new(args, command, 1, is_reverse)?;
        let filter_at = find(args, 3, "FILTER").ok_or(CommandError::Text("ERR TSDB: missing FILTER argument"))?;
        let filter_end = find(args, 3, "GROUPBY").unwrap_or(args.len());
        if filter_end < filter_at {
            return Err(CommandError::Text("ERR TSDB: GROUPBY should always come after filter"));
        }
        let shown = parse_options(args, 3..filter_at, &mut |at| parser.option(at))?;
        let range = parser.finish()?;
        if filter_end == filter_at + 1 {
            return Err(CommandError::Text("ERR TSDB: missing labels for filter argument"));
        }
        let filter = Filter::parse(&mut (filter_at + 1..filter_end).map(|at| args.at(at)))?;
        let grouping = (filter_end < args.len()).then(|| parse_grouping(args, filter_end, command)).transpose()?;
        if grouping.is_some() && range.width() > 1 {
            return Err(CommandError::Text("ERR TSDB: GROUPBY is not allowed when multiple aggregators are specified"));
        }
        let omits_empty = (3..filter_at).any(|at| args.is(at, "EXCLUDEEMPTY"));
        if grouping.is_some() && omits_empty {
            return Err(CommandError::Text("ERR TSDB: EXCLUDEEMPTY is not allowed with GROUPBY"));
        }
        Ok(Self { filter, shown, subject: Subject::Range(range, grouping), omits_empty })
    }
}

/// Reads the options about labels. `other` reads any other option, and returns the number of its words.
fn parse_options(
    args: &Args<'_>,
    words: std::ops::Range<usize>,
    other: &mut dyn FnMut(usize) -> Result<usize, CommandError>,
) -> Result<ShownLabels, CommandError> {
    let (mut at, mut shows_all, mut selected) = (words.start, false, None);
    while at < words.end {
        at += if args.is(at, "WITHLABELS") {
            shows_all = true;
            1
        } else if args.is(at, "SELECTED_LABELS") {
            1 + selected.insert(parse_names(args, at + 1..words.end)?).len()
        } else {
            other(at)?
        };
    }
    match (shows_all, selected) {
        (true, Some(_)) => Err(CommandError::Text("ERR TSDB: cannot accept WITHLABELS and SELECT_LABELS together")),
        (true, None) => Ok(ShownLabels::All),
        (false, selected) => Ok(selected.map_or(ShownLabels::None, ShownLabels::Selected)),
    }
}

/// The names end at the next keyword.
fn parse_names(args: &Args<'_>, words: std::ops::Range<usize>) -> Result<Vec<Box<[u8]>>, CommandError> {
    let names = words.take_while(|at| {
        !RangeParser::is_keyword(args, *at) && !args.is(*at, "WITHLABELS") && !args.is(*at, "EXCLUDEEMPTY")
    });
    match Vec::from_iter(names.take(SELECTED_MAX + 1).map(|at| args.at(at).into())) {
        names if names.is_empty() => {
            Err(CommandError::Text("ERR TSDB: SELECT_LABELS should have at least 1 parameter"))
        }
        names if names.len() > SELECTED_MAX => Err(CommandError::Text("ERR TSDB: reached max size for SELECT_LABELS")),
        names => Ok(names),
    }
}

fn parse_grouping(args: &Args<'_>, at: usize, command: &'static str) -> Result<Grouping, CommandError> {
    if args.len() != at + 4 || !args.is(at + 2, "REDUCE") {
        return Err(CommandError::WrongArity(command));
    }
    // The series of a group have no order in time.
    let is_reducer = |it: &Aggregator| !matches!(it, Aggregator::First | Aggregator::Last | Aggregator::Twa);
    let reducer = Aggregator::named(args.at(at + 3)).filter(is_reducer);
    let reducer = reducer.ok_or(CommandError::Text("ERR TSDB: Invalid reducer type"))?;
    Ok(Grouping { label: args.at(at + 1).into(), reducer })
}
