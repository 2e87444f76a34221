//! Sorted sets: a listpack of members and scores, or members with their scores as eight bytes.

use super::{LoadOptions, kind, read_listpack, read_ziplist};
use simurgh_protocol::number::parse_f64;
use simurgh_values::codec::cursor::{Cursor, RdbFault};
use simurgh_values::codec::length::{read_length, write_length};
use simurgh_values::codec::string::{Sink, read_string};
use simurgh_values::elements::write_member;
use simurgh_values::packed::listpack::Listpack;
use simurgh_values::sorted_set::{SortedSet, SortedSetLimits};

/// Where the length of an old score's text would stand.
const NOT_A_NUMBER: u8 = 253;
const INFINITE: u8 = 254;
const MINUS_INFINITE: u8 = 255;
/// So many members are read before the form is chosen. By default, a packed sorted set has no more.
const FORM_MEMBERS: usize = 128;

pub(super) fn read(kind: u8, cursor: &mut Cursor<'_>, loading: &LoadOptions<'_>) -> Result<SortedSet, RdbFault> {
    let limits = SortedSetLimits::new(loading.packing, loading.hasher);
    match kind {
        kind::ZSET_LISTPACK => of_listpack(read_listpack(cursor, loading)?, &limits),
        kind::ZSET_ZIPLIST => of_listpack(read_ziplist(cursor, loading)?, &limits),
        _ => {
            let mut set = SortedSet::default();
            let count = read_length(cursor)?;
            let mut pairs = (0..count).map(|_| {
                let member = read_string(cursor, loading.string_bytes_max)?;
                let score =
                    if kind == kind::ZSET_2 { f64::from_le_bytes(cursor.array()?) } else { read_old_score(cursor)? };
                Ok::<_, RdbFault>((member, score))
            });
            // A listpack turns a score of -0 into 0, so the form is chosen before the first member is added.
            let first = pairs.by_ref().take(FORM_MEMBERS).collect::<Result<Vec<_>, _>>()?;
            let longest = first.iter().map(|(member, _)| member.len()).max().unwrap_or(0);
            set.make_room(usize::try_from(count).unwrap_or(usize::MAX), longest, &limits);
            for pair in first.into_iter().map(Ok).chain(pairs) {
                let (member, score) = pair?;
                add(&mut set, &member, score, &limits)?;
            }
            Ok(set)
        }
    }
}

fn add(set: &mut SortedSet, member: &[u8], score: f64, limits: &SortedSetLimits<'_>) -> Result<(), RdbFault> {
    if score.is_nan() {
        return Err(RdbFault::Score);
    }
    if set.insert(member, score, limits).is_none() { Ok(()) } else { Err(RdbFault::Repeated) }
}

fn of_listpack(list: Listpack, limits: &SortedSetLimits<'_>) -> Result<SortedSet, RdbFault> {
    let packed = SortedSet::from_listpack(list, limits)?;
    let (count, longest) = packed
        .members(0..usize::MAX)
        .fold((0, 0), |(count, longest), (member, _)| (count + 1, longest.max(member.with_text(<[u8]>::len))));
    if limits.allow(count, longest) {
        return Ok(packed);
    }
    let mut set = SortedSet::default();
    for (member, score) in packed.members(0..usize::MAX) {
        member.with_text(|member| add(&mut set, member, score, limits))?;
    }
    Ok(set)
}

fn read_old_score(cursor: &mut Cursor<'_>) -> Result<f64, RdbFault> {
    match cursor.byte()? {
        NOT_A_NUMBER => Err(RdbFault::Score),
        INFINITE => Ok(f64::INFINITY),
        MINUS_INFINITE => Ok(f64::NEG_INFINITY),
        length => parse_f64(cursor.take(length.into())?).ok_or(RdbFault::Score),
    }
}

pub(super) fn kind_of(set: &SortedSet) -> u8 {
    match set.as_listpack() {
        Some(list) if list.is_portable() => kind::ZSET_LISTPACK,
        Some(_) | None => kind::ZSET_2,
    }
}

pub(super) fn write(out: &mut Sink<'_>, set: &SortedSet) {
    match set.as_listpack() {
        Some(list) if list.is_portable() => out.string(list.as_bytes()),
        Some(_) | None => write_members(out, set),
    }
}

pub(super) fn write_members(out: &mut Sink<'_>, set: &SortedSet) {
    write_length(out, set.len() as u64);
    // From the greatest on, as Redis does: a skip list is built fastest in this order.
    for (member, score) in set.members(0..usize::MAX).rev() {
        member.with_text(|member| write_member(out, member, score));
    }
}
