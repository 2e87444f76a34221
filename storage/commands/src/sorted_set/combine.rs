//! ZUNION, ZINTER, ZDIFF, their STORE forms and ZINTERCARD. A plain set is a source too: its members have the score 1.
//!
//! An intersection walks through the smallest source and probes the others. Scores are added from the smallest source
//! on, so that sums are rounded as Redis rounds them.

use super::limits_of;
use super::query::{self, Aggregate, AllowedOptions, CombineOptions};
use super::range::store;
use super::reply_members;
use crate::context::Context;
use crate::pass::Pass;
use crate::sources;
use simurgh_keyspace::cold::LoadError;
use simurgh_protocol::knobs::Knob;
use simurgh_protocol::number::format_f64;
use simurgh_protocol::{Args, CommandError};
use simurgh_values::collection::Collection;
use simurgh_values::leaves::Member;
use simurgh_values::set::Set;
use simurgh_values::sorted_set::SortedSet;
use std::borrow::Cow;
use std::cmp::Ordering;

/// Members and scores that one ZADD of the log holds at most.
const LOGGED_AT_ONCE: usize = 1024;
/// A union collects so many members before it looks for equal ones.
const UNMERGED_MAX: usize = 1 << 16;

/// A member of a result with its score. The text is borrowed, if its source keeps it as plain text.
pub(crate) type CombinedMember<'a> = (Cow<'a, [u8]>, f64);

/// Where members come from.
#[derive(Clone, Copy)]
pub(crate) enum CombineSource<'a> {
    Absent,
    Sorted(&'a SortedSet),
    Plain(&'a Set),
}

impl<'a> CombineSource<'a> {
    fn new(collection: Option<&'a Collection>) -> Self {
        match collection {
            Some(Collection::SortedSet(set)) => Self::Sorted(set),
            Some(Collection::Set(set)) => Self::Plain(set),
            None
            | Some(Collection::List(_) | Collection::Hash(_) | Collection::Stream(_) | Collection::Extension(_)) => {
                Self::Absent
            }
        }
    }

    pub(super) fn len(self) -> usize {
        match self {
            Self::Absent => 0,
            Self::Sorted(set) => set.len(),
            Self::Plain(set) => set.len(),
        }
    }

    pub(super) fn members(self) -> Box<dyn Iterator<Item = (Member<'a>, f64)> + 'a> {
        match self {
            Self::Absent => Box::new(std::iter::empty()),
            Self::Sorted(set) => Box::new(set.members(0..set.len())),
            Self::Plain(set) => Box::new(set.iter().map(|member| (member, 1.0))),
        }
    }

    pub(super) fn score_of(self, member: Member<'_>) -> Option<f64> {
        match self {
            Self::Absent => None,
            Self::Sorted(set) => member.with_text(|text| set.score_of(text)),
            Self::Plain(set) => set.has(member).then_some(1.0),
        }
    }
}

pub(crate) fn text<'a>(member: Member<'a>) -> Cow<'a, [u8]> {
    match member {
        Member::Int(_) | Member::Uuid(_) => Cow::Owned(member.to_vec()),
        Member::Long(long) => Cow::Borrowed(long.text()),
        Member::Bytes(bytes) => Cow::Borrowed(bytes),
    }
}

/// The operation on the sources.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum CombineOperation {
    Union,
    Intersection,
    Difference,
}

impl CombineOperation {
    /// The sources with their weights, in the order in which the operation takes them.
    pub(super) fn weighted<'a>(self, sources: &[CombineSource<'a>], weights: &[f64]) -> Vec<(CombineSource<'a>, f64)> {
        let weights = weights.iter().copied().chain(std::iter::repeat(1.0));
        let mut weighted: Vec<_> = sources.iter().copied().zip(weights).collect();
        if self != Self::Difference {
            weighted.sort_by_key(|(source, _)| source.len());
        }
        weighted
    }

    /// The members of the result, in order.
    fn combine<'a>(
        self,
        sources: &[CombineSource<'a>],
        options: &CombineOptions,
        pass: Option<&Pass<'_>>,
    ) -> Result<Vec<CombinedMember<'a>>, LoadError> {
        let mut result = match (self, pass) {
            (Self::Union, _) => union(&self.weighted(sources, &options.weights), options.aggregate),
            (_, Some(pass)) => self.members_in_pass(pass, sources, &options.weights, options.aggregate)?,
            (Self::Intersection, None) => {
                let member = |(member, score)| (text(member), score);
                intersection(&self.weighted(sources, &options.weights), options.aggregate).map(member).collect()
            }
            (Self::Difference, None) => difference(sources),
        };
        // Not `total_cmp`: a zero below zero is equal to the other. No score is NaN.
        result.sort_by(|(member, score), (other, other_score)| {
            score.partial_cmp(other_score).unwrap_or(Ordering::Equal).then_with(|| member.cmp(other))
        });
        Ok(result)
    }
}

fn union<'a>(sources: &[(CombineSource<'a>, f64)], aggregate: Aggregate) -> Vec<CombinedMember<'a>> {
    let weigh = |(source, weight): (CombineSource<'a>, f64)| {
        source.members().map(move |(member, score)| (text(member), aggregate.weigh(score, weight)))
    };
    let (mut all, mut merged) = (Vec::new(), 0);
    for source in sources {
        // Sources with the same members would otherwise take memory for each of them.
        if all.len() > (2 * merged).max(UNMERGED_MAX) {
            merge_equal(&mut all, aggregate);
            merged = all.len();
        }
        all.extend(weigh(*source));
    }
    merge_equal(&mut all, aggregate);
    all
}

fn merge_equal(all: &mut Vec<CombinedMember<'_>>, aggregate: Aggregate) {
    // The sort is stable: the scores of a member stay in the order of the sources.
    all.sort_by(|(member, _), (other, _)| member.cmp(other));
    all.dedup_by(|later, kept| {
        let is_same = later.0 == kept.0;
        if is_same {
            kept.1 = aggregate.join(kept.1, later.1);
        }
        is_same
    });
}

fn intersection<'a, 's>(
    sources: &'s [(CombineSource<'a>, f64)],
    aggregate: Aggregate,
) -> impl Iterator<Item = (Member<'a>, f64)> + use<'a, 's> {
    let (smallest, others) = sources.split_first().expect("a command has a key");
    smallest.0.members().filter_map(move |(member, score)| {
        let mut joined = aggregate.weigh(score, smallest.1);
        for (source, weight) in others {
            joined = aggregate.join(joined, aggregate.weigh_further(source.score_of(member)?, *weight));
        }
        Some((member, joined))
    })
}

fn difference<'a>(sources: &[CombineSource<'a>]) -> Vec<CombinedMember<'a>> {
    let (first, others) = sources.split_first().expect("a command has a key");
    let is_left = |(member, _): &(Member<'_>, f64)| !others.iter().any(|other| other.score_of(*member).is_some());
    first.members().filter(is_left).map(|(member, score)| (text(member), score)).collect()
}

/// Reads keys and options and calls `with` with the sources.
fn with_sources<R>(
    cx: &mut Context<'_>,
    args: &Args<'_>,
    (name, index): (&str, usize),
    allowed: AllowedOptions,
    with: impl FnOnce(&mut Context<'_>, &[CombineSource<'_>], &CombineOptions, Option<&Pass<'_>>) -> Result<R, LoadError>,
) -> Result<R, CommandError> {
    let range = query::keys(args, index, name)?;
    let keys = args.from(range.start).take(range.len());
    sources::inspect(cx, keys.clone(), |found| matches!(found, Collection::SortedSet(_) | Collection::Set(_)))?;
    let options = CombineOptions::parse(args, range.end, range.len(), allowed)?;
    let pass = Pass::over(cx, keys.clone());
    let result = sources::with_collections(cx, keys, |cx, collections| {
        let sources: Vec<_> = collections.iter().copied().map(CombineSource::new).collect();
        with(cx, &sources, &options, pass.as_ref())
    });
    result.map_err(|error| cx.fail_to_load(error))
}

fn answer(cx: &mut Context<'_>, args: &Args<'_>, operation: CombineOperation, name: &str) -> Result<(), CommandError> {
    let allowed = AllowedOptions { weights: operation != CombineOperation::Difference, scores: true, limit: false };
    with_sources(cx, args, (name, 1), allowed, |cx, sources, options, pass| {
        let result = operation.combine(sources, options, pass)?;
        let members = result.iter().map(|(member, score)| (Member::Bytes(member), *score));
        reply_members(cx.reply, members, options.with_scores);
        Ok(())
    })
}

fn combine_and_store(
    cx: &mut Context<'_>,
    args: &Args<'_>,
    operation: CombineOperation,
    name: &'static str,
) -> Result<(), CommandError> {
    let allowed = AllowedOptions { weights: operation != CombineOperation::Difference, scores: false, limit: false };
    let limits = limits_of(cx);
    let (result, aggregate) = with_sources(cx, args, (name, 2), allowed, |_, sources, options, pass| {
        Ok((SortedSet::of_ordered(&operation.combine(sources, options, pass)?, &limits), options.aggregate))
    })?;
    let key = cx.first_key(args);
    if aggregate == Aggregate::Count {
        log_result(cx, key.bytes, &result);
    }
    store(cx, &key, result, name);
    Ok(())
}

/// Records a result as what it is: older servers do not know how it was made.
pub(crate) fn log_result(cx: &mut Context<'_>, key: &[u8], result: &SortedSet) {
    cx.log_instead(&[b"DEL", key]);
    let mut members = result.members(0..result.len());
    while members.len() > 0 {
        let some = members.by_ref().take(Knob::LoggedMembers.or(LOGGED_AT_ONCE));
        let pairs: Vec<_> = some.map(|(member, score)| (format_f64(score), member.to_vec())).collect();
        let mut words: Vec<&[u8]> = vec![b"ZADD", key];
        pairs.iter().for_each(|(score, member)| words.extend([score.as_bytes(), member]));
        cx.log_instead(&words);
    }
}

/// `ZUNION numkeys key [key ...] [WEIGHTS weight [weight ...]] [AGGREGATE SUM | MIN | MAX | COUNT] [WITHSCORES]`: the members of any.
pub fn zunion(cx: &mut Context<'_>, args: &Args<'_>) -> Result<(), CommandError> {
    answer(cx, args, CombineOperation::Union, "zunion")
}

/// `ZINTER numkeys key [key ...] [WEIGHTS weight [weight ...]] [AGGREGATE SUM | MIN | MAX | COUNT] [WITHSCORES]`: the members of all.
pub fn zinter(cx: &mut Context<'_>, args: &Args<'_>) -> Result<(), CommandError> {
    answer(cx, args, CombineOperation::Intersection, "zinter")
}

/// `ZDIFF numkeys key [key ...] [WITHSCORES]`: the members of the first that are in no other.
pub fn zdiff(cx: &mut Context<'_>, args: &Args<'_>) -> Result<(), CommandError> {
    answer(cx, args, CombineOperation::Difference, "zdiff")
}

/// `ZUNIONSTORE destination numkeys key [key ...] ...`: stores what ZUNION answers; how many there are.
pub fn zunionstore(cx: &mut Context<'_>, args: &Args<'_>) -> Result<(), CommandError> {
    combine_and_store(cx, args, CombineOperation::Union, "zunionstore")
}

/// `ZINTERSTORE destination numkeys key [key ...] ...`: stores what ZINTER answers; how many there are.
pub fn zinterstore(cx: &mut Context<'_>, args: &Args<'_>) -> Result<(), CommandError> {
    combine_and_store(cx, args, CombineOperation::Intersection, "zinterstore")
}

/// `ZDIFFSTORE destination numkeys key [key ...]`: stores what ZDIFF answers; how many there are.
pub fn zdiffstore(cx: &mut Context<'_>, args: &Args<'_>) -> Result<(), CommandError> {
    combine_and_store(cx, args, CombineOperation::Difference, "zdiffstore")
}

/// `ZINTERCARD numkeys key [key ...] [LIMIT limit]`: the number of members of all, counted up to a limit.
pub fn zintercard(cx: &mut Context<'_>, args: &Args<'_>) -> Result<(), CommandError> {
    let allowed = AllowedOptions { weights: false, scores: false, limit: true };
    let operation = CombineOperation::Intersection;
    let count = with_sources(cx, args, ("zintercard", 1), allowed, |_, sources, options, pass| match pass {
        Some(pass) => operation.count_in_pass(pass, sources, options.limit),
        None => Ok(intersection(&operation.weighted(sources, &[]), Aggregate::Sum).take(options.limit).count()),
    })?;
    cx.reply.count(count);
    Ok(())
}
