//! GEOSEARCH, GEOSEARCHSTORE and the commands that they have replaced: members in a circle, a box or a polygon.

use super::area::SearchShape;
use super::hash::Coordinates;
use super::query::{DistanceOrder, GeoGrammar, GeoQuery};
use super::{reply_distance, reply_place};
use crate::context::Context;
use crate::pass::Pass;
use crate::sorted_set::{limits_of, log_result, store, text};
use simurgh_keyspace::cold::LoadError;
use simurgh_protocol::command::DataCommand;
use simurgh_protocol::{Args, CommandError, Reply};
use simurgh_values::paged::{ElementType, PageTree};
use simurgh_values::sorted_set::SortedSet;
use std::borrow::Cow;
use std::ops::Range;

/// A member that was found.
struct GeoMatch<'a> {
    member: Cow<'a, [u8]>,
    score: f64,
    place: Coordinates,
    /// From the middle, in metres.
    distance: f64,
}

/// The members that a query asks for.
fn find<'a>(set: &'a SortedSet, query: &GeoQuery) -> Vec<GeoMatch<'a>> {
    let (Some(middle), Some(shape)) = (query.middle, &query.shape) else { return Vec::new() };
    let enough = query.count.filter(|_| query.any).unwrap_or(usize::MAX);
    let mut found = Vec::new();
    'boxes: for hash in shape.boxes(middle) {
        let (from, to) = hash.range();
        let ranks = set.count_below(from as f64)..set.len();
        for (member, score) in set.members(ranks).take_while(|(_, score)| *score < to as f64) {
            let place = Coordinates::of_score(score);
            if let Some(distance) = shape.distance_within(middle, place) {
                found.push(GeoMatch { member: text(member), score, place, distance });
                if found.len() >= enough {
                    break 'boxes;
                }
            }
        }
    }
    keep_best(&mut found, query);
    found
}

/// Sorts the matches, and keeps as many as COUNT says. Ties keep their order.
fn keep_best(found: &mut Vec<GeoMatch<'_>>, query: &GeoQuery) {
    match query.order {
        DistanceOrder::None => {}
        DistanceOrder::Rising => found.sort_by(|one, other| one.distance.total_cmp(&other.distance)),
        DistanceOrder::Falling => found.sort_by(|one, other| other.distance.total_cmp(&one.distance)),
    }
    found.truncate(query.count.unwrap_or(usize::MAX));
}

/// The ranks of the members in each box that covers the area.
fn ranks_in_boxes(set: &SortedSet, query: &GeoQuery) -> Vec<Range<usize>> {
    let (Some(middle), Some(shape)) = (query.middle, &query.shape) else { return Vec::new() };
    let ranges = shape.boxes(middle).into_iter().map(|hash| hash.range());
    ranges.map(|(from, to)| set.count_below(from as f64)..set.count_below(to as f64)).collect()
}

/// As [`find`], for a set of which only the pages at the ends of the boxes need be in memory.
fn find_in_pass(
    pass: &Pass<'_>,
    set: &SortedSet,
    tree: &PageTree,
    query: &GeoQuery,
) -> Result<Vec<GeoMatch<'static>>, LoadError> {
    let (Some(middle), Some(shape)) = (query.middle, &query.shape) else { return Ok(Vec::new()) };
    let wants_more = |found: &[GeoMatch<'_>]| !query.any || Some(found.len()) < query.count;
    let bytes_of = |one: &GeoMatch<'_>| size_of::<GeoMatch<'_>>() + one.member.len();
    let mut reader = pass.reader(ElementType::SortedSet, tree);
    let mut found = Vec::new();
    let mut kept_bytes = 0;
    pass.gather(&mut |size| {
        found.clear();
        for ranks in ranks_in_boxes(set, query) {
            if !wants_more(&found) {
                break;
            }
            reader.each_ranked(ranks, &mut |member, score| {
                let place = Coordinates::of_score(score);
                let Some(distance) = shape.distance_within(middle, place) else { return Ok(true) };
                let one = GeoMatch { member: Cow::Owned(member.to_vec()), score, place, distance };
                let Some(count) = query.count else {
                    found.extend(size.add(bytes_of(&one))?.then_some(one));
                    return Ok(true);
                };
                kept_bytes += if found.len() < count { bytes_of(&one) } else { 0 };
                found.push(one);
                // A quarter more than COUNT is gathered between two sorts.
                if found.len() > count.saturating_add(count / 4) {
                    keep_best(&mut found, query);
                    kept_bytes = found.iter().map(bytes_of).sum();
                }
                pass.check_kept(kept_bytes).map(|()| wants_more(&found))
            })?;
        }
        Ok(())
    })?;
    keep_best(&mut found, query);
    Ok(found)
}

/// The query of a valid search.
#[expect(clippy::wildcard_enum_match_arm, reason = "other commands name no area")]
fn query_of(command: DataCommand, args: &Args<'_>, set: &SortedSet) -> Option<GeoQuery> {
    let grammar = match command {
        DataCommand::Geosearch => GeoGrammar::Search,
        DataCommand::Geosearchstore => GeoGrammar::SearchStore,
        DataCommand::Georadius | DataCommand::GeoradiusRo => GeoGrammar::Radius,
        DataCommand::Georadiusbymember | DataCommand::GeoradiusbymemberRo => GeoGrammar::RadiusByMember,
        _ => return None,
    };
    GeoQuery::parse(args, grammar, true, Some(set)).ok()
}

/// Uses the pages that a valid search reads.
pub(crate) fn touch_searched(command: DataCommand, args: &Args<'_>, set: &SortedSet) -> Option<()> {
    query_of(command, args, set).map(|query| drop(find(set, &query)))
}

/// How many members the boxes of a valid search have. This uses the pages at their ends.
pub(crate) fn members_in_boxes(command: DataCommand, args: &Args<'_>, set: &SortedSet) -> Option<usize> {
    Some(ranks_in_boxes(set, &query_of(command, args, set)?).iter().map(Range::len).sum())
}

/// About how many members a valid search would look at.
pub(crate) fn members_searched(command: DataCommand, args: &Args<'_>, set: &SortedSet) -> Option<usize> {
    let query = query_of(command, args, set)?;
    let members = ranks_in_boxes(set, &query).iter().map(Range::len).sum();
    Some(query.count.filter(|_| query.any).map_or(members, |count| count.min(members)))
}

fn reply_found(reply: &mut Reply, found: &[GeoMatch<'_>], query: &GeoQuery) {
    let parts = [query.with_distance, query.with_hash, query.with_place].iter().filter(|part| **part).count();
    reply.array(found.len());
    for one in found {
        if parts > 0 {
            reply.array(1 + parts);
        }
        reply.bulk(&one.member);
        if query.with_distance {
            reply_distance(reply, one.distance / query.unit);
        }
        if query.with_hash {
            reply.integer(one.score as i64);
        }
        if query.with_place {
            reply_place(reply, one.place);
        }
    }
}

fn search(cx: &mut Context<'_>, args: &Args<'_>, grammar: GeoGrammar, may_store: bool) -> Result<(), CommandError> {
    let source = cx.key(args.at(if grammar == GeoGrammar::SearchStore { 2 } else { 1 }));
    let limits = limits_of(cx);
    let pass = Pass::over(cx, std::iter::once(source.bytes));
    let (set, reply) = cx.look::<SortedSet>(&source)?;
    let query = GeoQuery::parse(args, grammar, may_store, set.as_deref())?;
    let found = match (set.as_deref(), pass.zip(set.as_deref().and_then(SortedSet::pages))) {
        (None, _) => Vec::new(),
        (Some(set), None) => find(set, &query),
        (Some(set), Some((pass, tree))) => match find_in_pass(&pass, set, tree, &query) {
            Ok(found) => found,
            Err(error) => return Err(cx.fail_to_load(error)),
        },
    };
    let Some(destination) = query.destination else {
        reply_found(reply, &found, &query);
        return Ok(());
    };
    let mut result = SortedSet::default();
    for one in found {
        let score = if query.stores_distance { one.distance / query.unit } else { one.score };
        result.insert(&one.member, score, &limits);
    }
    let event = if grammar == GeoGrammar::SearchStore { "geosearchstore" } else { "georadiusstore" };
    let key = cx.key(args.at(destination));
    let is_polygon = matches!(query.shape, Some(SearchShape::Polygon(_)));
    if is_polygon && (!result.is_empty() || cx.peek_stored(&key).is_some()) {
        log_result(cx, key.bytes, &result);
    }
    store(cx, &key, result, event);
    Ok(())
}

/// `GEOSEARCH key <<FROMMEMBER member | FROMLONLAT longitude latitude> <BYRADIUS radius unit | BYBOX width height unit> | BYPOLYGON
/// vertices longitude latitude ...> [ASC | DESC] [COUNT count [ANY]] [WITHCOORD] [WITHDIST] [WITHHASH]`: the members in an area.
pub fn geosearch(cx: &mut Context<'_>, args: &Args<'_>) -> Result<(), CommandError> {
    search(cx, args, GeoGrammar::Search, false)
}

/// `GEOSEARCHSTORE destination source ... [STOREDIST]`: stores what GEOSEARCH finds; how many there are.
pub fn geosearchstore(cx: &mut Context<'_>, args: &Args<'_>) -> Result<(), CommandError> {
    search(cx, args, GeoGrammar::SearchStore, true)
}

/// `GEORADIUS key longitude latitude radius unit ... [STORE key | STOREDIST key]`: the members in a circle.
pub fn georadius(cx: &mut Context<'_>, args: &Args<'_>) -> Result<(), CommandError> {
    search(cx, args, GeoGrammar::Radius, true)
}

/// `GEORADIUS_RO key longitude latitude radius unit ...`: GEORADIUS that stores nothing.
pub fn georadius_ro(cx: &mut Context<'_>, args: &Args<'_>) -> Result<(), CommandError> {
    search(cx, args, GeoGrammar::Radius, false)
}

/// `GEORADIUSBYMEMBER key member radius unit ... [STORE key | STOREDIST key]`: the members in a circle around one of them.
pub fn georadiusbymember(cx: &mut Context<'_>, args: &Args<'_>) -> Result<(), CommandError> {
    search(cx, args, GeoGrammar::RadiusByMember, true)
}

/// `GEORADIUSBYMEMBER_RO key member radius unit ...`: GEORADIUSBYMEMBER that stores nothing.
pub fn georadiusbymember_ro(cx: &mut Context<'_>, args: &Args<'_>) -> Result<(), CommandError> {
    search(cx, args, GeoGrammar::RadiusByMember, false)
}
