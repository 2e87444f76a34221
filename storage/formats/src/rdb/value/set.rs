//! Sets. A packed one is written member by member: listpacks of sets are younger than Redis 7.0.

use super::{LoadOptions, kind, read_listpack};
use simurgh_values::codec::cursor::{Cursor, RdbFault};
use simurgh_values::codec::length::{read_length, write_length};
use simurgh_values::codec::string::{Sink, read_string};
use simurgh_values::packed::intset::Intset;
use simurgh_values::packed::listpack::{Item, Listpack};
use simurgh_values::set::{Set, SetLimits, SetShape};

pub(super) fn read(kind: u8, cursor: &mut Cursor<'_>, loading: &LoadOptions<'_>) -> Result<Set, RdbFault> {
    read_into(Set::default(), kind, cursor, loading)
}

/// Reads a set that was a listpack into one, even if its members are integers.
pub fn read_packed_set(kind: u8, cursor: &mut Cursor<'_>, loading: &LoadOptions<'_>) -> Result<Set, RdbFault> {
    read_into(Set::of_listpack(Listpack::new()), kind, cursor, loading)
}

fn read_into(mut set: Set, kind: u8, cursor: &mut Cursor<'_>, loading: &LoadOptions<'_>) -> Result<Set, RdbFault> {
    let limits = SetLimits::new(loading.packing, loading.hasher);
    let add = |set: &mut Set, item: Item<'_>| set.insert(item, &limits).then_some(()).ok_or(RdbFault::Repeated);
    match kind {
        kind::SET_INTSET => {
            let bytes = read_string(cursor, loading.string_bytes_max)?;
            for number in Intset::from_bytes(&bytes)?.iter() {
                add(&mut set, Item::Int(number))?;
            }
        }
        kind::SET_LISTPACK => {
            for item in read_listpack(cursor, loading)?.iter() {
                add(&mut set, item)?;
            }
        }
        _ => {
            let count = read_length(cursor)?;
            for _ in 0..count {
                add(&mut set, Item::from(&*read_string(cursor, loading.string_bytes_max)?))?;
            }
        }
    }
    Ok(set)
}

pub(super) fn kind_of(set: &Set) -> u8 {
    match set.shape() {
        SetShape::Ints(_) => kind::SET_INTSET,
        SetShape::Packed(_) | SetShape::Table(_) | SetShape::Paged(_) => kind::SET,
    }
}

pub(super) fn write(out: &mut Sink<'_>, set: &Set) {
    if let SetShape::Ints(set) = set.shape() {
        return out.string(set.as_bytes());
    }
    write_length(out, set.len() as u64);
    set.iter().for_each(|member| member.with_text(|text| out.string(text)));
}
