//! `table.sort` of plain numbers or short strings, without a call for each comparison.
//!
//! Equal elements of these kinds cannot be told apart, so the result is that of Lua's own sort.
#![allow(unsafe_code)]

use super::values::text;
use mlua::ffi::{LUA_TNUMBER, LUA_TSTRING, lua_State, lua_rawgeti, lua_rawseti, lua_settop, lua_tonumber, lua_type};

/// Nothing interrupts this sort, and this many elements take a few milliseconds.
const ELEMENTS_MAX: usize = 1 << 15;
/// A longer string takes long to compare.
pub(super) const SHORT_STRING_BYTES_MAX: usize = 256;

#[derive(Clone, Copy, PartialEq, PartialOrd)]
enum SortKey<'a> {
    Number(f64),
    Text(&'a [u8]),
}

/// Sorts the table in argument 1, which has `length` elements. Returns false, with nothing changed, if they are not all of one
/// such kind. Raises nothing.
pub(super) unsafe fn sort_plain(state: *mut lua_State, length: usize) -> bool {
    if length > ELEMENTS_MAX {
        return false;
    }
    // SAFETY: by the contract. No memory of the state is allocated here, so no string is collected.
    let keys: Option<Vec<_>> = (1..=length).map(|place| Some((unsafe { key_at(state, place) }?, place))).collect();
    let kind = std::mem::discriminant;
    let Some(mut keys) = keys.filter(|keys| keys.iter().all(|(key, _)| kind(key) == kind(&keys[0].0))) else {
        return false;
    };
    keys.sort_unstable_by(|(one, _), (other, _)| one.partial_cmp(other).expect("no key is NaN"));
    // Each cycle of the permutation moves by one place, while its first element waits on the stack.
    for first in 1..=length {
        // SAFETY: by the contract; two places. Each place of the table has a value, so setting it allocates nothing.
        unsafe {
            lua_rawgeti(state, 1, first as _);
            let mut place = first;
            while let source = std::mem::replace(&mut keys[place - 1].1, place)
                && source != first
            {
                lua_rawgeti(state, 1, source as _);
                lua_rawseti(state, 1, place as _);
                place = source;
            }
            lua_rawseti(state, 1, place as _);
        }
    }
    true
}

/// `None` also for NaN and -0, whose places depend on the order of Lua's comparisons.
unsafe fn key_at<'a>(state: *mut lua_State, place: usize) -> Option<SortKey<'a>> {
    // SAFETY: by the contract; one place. The table keeps the string.
    unsafe {
        lua_rawgeti(state, 1, place as _);
        let is_plain = |number: &f64| !number.is_nan() && number.to_bits() != (-0.0_f64).to_bits();
        let key = match lua_type(state, -1) {
            LUA_TNUMBER => Some(lua_tonumber(state, -1)).filter(is_plain).map(SortKey::Number),
            LUA_TSTRING => Some(text(state, -1)).filter(|text| text.len() <= SHORT_STRING_BYTES_MAX).map(SortKey::Text),
            _ => None,
        };
        lua_settop(state, -2);
        key
    }
}
