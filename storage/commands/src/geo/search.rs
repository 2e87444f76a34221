//! GEOSEARCH, GEOSEARCHSTORE and the commands that they have replaced: members in a circle, a box or a polygon.

use super::area::SearchShape;
use super::hash::Coordinates;
use super::query::{DistanceOrder, GeoGrammar, GeoQuery};
use super::{reply_distance, reply_place};
use crate::context::Context;
use crate::sorted_set::limits_of;
use crate::sorted_set::{log_result, store};
use simurgh_protocol::command::DataCommand;
use simurgh_protocol::{Args, CommandError, Reply};
use simurgh_values::packed::listpack::Item;
use simurgh_values::sorted_set::SortedSet;

/// A member that was found.
struct GeoMatch<'a> {
    member: Item<'a>,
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
                found.push(GeoMatch { member, score, place, distance });
                if found.len() >= enough {
                    break 'boxes;
                }
            }
        }
    }
    match query.order {
        DistanceOrder::None => {}
        DistanceOrder::Rising => found.sort_by(|one, other| one.distance.total_cmp(&other.distance)),
        DistanceOrder::Falling => found.sort_by(|one, other| other.distance.total_cmp(&one.distance)),
    }
    found.truncate(query.count.unwrap_or(usize::MAX));
    found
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

/// About how many members a valid search would look at.
pub(crate) fn members_searched(command: DataCommand, args: &Args<'_>, set: &SortedSet) -> Option<usize> {
    let query = query_of(command, args, set)?;
    let mut members = 0;
    for hash in query.shape.as_ref()?.boxes(query.middle?) {
        let (from, to) = hash.range();
        members += set.count_below(to as f64).saturating_sub(set.count_below(from as f64));
    }
    Some(query.count.filter(|_| query.any).map_or(members, |count| count.min(members)))
}

fn reply_found(reply: &mut Reply, found: &[GeoMatch<'_>], query: &GeoQuery) {
    let parts = [query.with_distance, query.with_hash, query.with_place].iter().filter(|part| **part).count();
    reply.array(found.len());
    for one in found {
        if parts > 0 {
            reply.array(1 + parts);
        }
        one.member.write_to(reply);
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
    let (set, reply) = cx.look::<SortedSet>(&source)?;
    let query = GeoQuery::parse(args, grammar, may_store, set.as_deref())?;
    let found = set.as_deref().map_or_else(Vec::new, |set| find(set, &query));
    let Some(destination) = query.destination else {
        reply_found(reply, &found, &query);
        return Ok(());
    };
    let mut result = SortedSet::default();
    for one in &found {
        let score = if query.stores_distance { one.distance / query.unit } else { one.score };
        one.member.with_text(|member| result.insert(member, score, &limits));
    }
    let event = if grammar == GeoGrammar::SearchStore { "geosearchstore" } else { "georadiusstore" };
    let key = cx.key(args.at(destination));
    let is_polygon = matches!(query.shape, Some(SearchShape::Polygon(_)));
    if is_polygon && (!result.is_empty() || cx.peek(&key).is_some()) {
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
