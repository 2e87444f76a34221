//! LPOS, and the search for an element that it shares with LREM and LINSERT.

use super::edit::OUT_OF_RANGE;
use crate::context::Context;
use simurgh_protocol::command::DataCommand;
use simurgh_protocol::number::parse_i64;
use simurgh_protocol::{Args, CommandError};
use simurgh_values::list::{List, ListEnd};
use simurgh_values::packed::listpack::Item;
use simurgh_values::paged::SearchGoal;

const RANK_ZERO: &str = "ERR RANK can't be zero: use 1 to start from the first match, 2 from the second ... or use negative to \
     start from the end of the list";

/// The options of LPOS.
pub(crate) struct LposOptions {
    /// The match to begin with, 1 being the first.
    pub(crate) rank: u64,
    /// From which end.
    pub(crate) end: ListEnd,
    /// How many matches; 0 is all. Without it the answer is no array.
    pub(crate) count: Option<u64>,
    /// How many elements to look at; 0 is all.
    pub(crate) length_max: u64,
}

impl LposOptions {
    pub(crate) fn parse(args: &Args<'_>) -> Result<Self, CommandError> {
        let mut options = Self { rank: 1, end: ListEnd::Front, count: None, length_max: 0 };
        for index in (3..args.len()).step_by(2) {
            let value = args.get(index + 1).ok_or(CommandError::Syntax)?;
            if args.is(index, "RANK") {
                let rank = parse_i64(value).ok_or(CommandError::NotAnInteger)?;
                options.rank = match rank {
                    i64::MIN => return Err(OUT_OF_RANGE),
                    0 => return Err(CommandError::Text(RANK_ZERO)),
                    _ => rank.unsigned_abs(),
                };
                options.end = if rank < 0 { ListEnd::Back } else { ListEnd::Front };
            } else if args.is(index, "COUNT") {
                options.count = Some(not_negative(value, "ERR COUNT can't be negative")?);
            } else if args.is(index, "MAXLEN") {
                options.length_max = not_negative(value, "ERR MAXLEN can't be negative")?;
            } else {
                return Err(CommandError::Syntax);
            }
        }
        Ok(options)
    }
}

fn not_negative(text: &[u8], otherwise: &'static str) -> Result<u64, CommandError> {
    parse_i64(text).and_then(|number| u64::try_from(number).ok()).ok_or(CommandError::Text(otherwise))
}

/// `0` as a limit is none.
fn limit(number: u64) -> usize {
    if number == 0 { usize::MAX } else { usize::try_from(number).unwrap_or(usize::MAX) }
}

/// `LPOS key element [RANK rank] [COUNT num-matches] [MAXLEN len]`: the index of a match or null; with COUNT an array of indexes.
pub fn lpos(cx: &mut Context<'_>, args: &Args<'_>) -> Result<(), CommandError> {
    let options = LposOptions::parse(args)?;
    let key = cx.first_key(args);
    let (list, reply) = cx.look::<List>(&key)?;
    let found = list.map_or_else(Vec::new, |list| find(&list, args.at(2).into(), &options));
    match (options.count, found.first()) {
        (None, None) => reply.null(),
        (None, Some(number)) => reply.count(*number),
        (Some(_), _) => {
            reply.array(found.len());
            found.iter().for_each(|number| reply.count(*number));
        }
    }
    Ok(())
}

/// The numbers of the matches, in the order in which they are met.
fn find(list: &List, wanted: Item<'_>, options: &LposOptions) -> Vec<usize> {
    let (count_max, mut matches, mut found) = (options.count.map_or(1, limit), 0, Vec::new());
    list.search(wanted, options.end, limit(options.length_max), |number| {
        matches += 1;
        found.extend((matches >= options.rank).then_some(number));
        found.len() < count_max
    });
    found
}

/// What LREM, LPOS or LINSERT looks for. `None` for a request that its handler will refuse.
pub(crate) fn search_goal<'a>(command: DataCommand, args: &Args<'a>) -> Option<SearchGoal<'a>> {
    if command == DataCommand::Lpos {
        let options = LposOptions::parse(args).ok()?;
        let matches = options.count.map_or(1, limit).saturating_add(options.rank as usize - 1);
        return Some(SearchGoal { value: args.at(2), from: options.end, matches, reach: limit(options.length_max) });
    }
    let count = if command == DataCommand::Lrem { parse_i64(args.at(2))? } else { 1 };
    let from = if count < 0 { ListEnd::Back } else { ListEnd::Front };
    Some(SearchGoal { value: args.get(3)?, from, matches: limit(count.unsigned_abs()), reach: usize::MAX })
}

/// Whether the search has all its matches within its first `reach` elements, which are not 0.
pub(crate) fn ends_within(goal: SearchGoal<'_>, list: &List, reach: usize) -> bool {
    let mut missing = goal.matches;
    list.search(goal.value.into(), goal.from, reach, |_| {
        missing -= 1;
        missing > 0
    });
    missing == 0
}
