//! `string.find`, `match`, `gmatch` and `gsub`, on the patterns of `pattern.rs`.

use super::super::EngineShared;
use super::super::meter::BYTES_PER_STEP;
use super::super::pattern::{Capture, Matcher, PatternError, has_specials};
use super::{end_run, function, push_bytes, shared_of, spend};
use mlua::ffi::{
    LUA_TFUNCTION, LUA_TNUMBER, LUA_TSTRING, LUA_TTABLE, lua_State, lua_call, lua_gettable_, lua_isstring, lua_objlen,
    lua_pop, lua_pushcclosure, lua_pushinteger, lua_pushnil, lua_pushvalue, lua_replace, lua_toboolean, lua_tonumber,
    lua_type, lua_upvalueindex, luaL_Buffer, luaL_addlstring, luaL_addvalue, luaL_argerror, luaL_buffinit,
    luaL_checklstring, luaL_checkstack_, luaL_error, luaL_optinteger, luaL_pushresult, luaL_typename,
};
use mlua::{Lua, Table, Value, lua_CFunction};
use std::ffi::c_int;
use std::mem::MaybeUninit;
use std::ops::Range;
use std::rc::Rc;

/// Searching so many bytes for a plain text is a step.
const SEARCHED_BYTES_PER_STEP: usize = 32;

/// Puts these functions in the place of Lua's own.
pub(in super::super) fn replace_matching(lua: &Lua, shared: &Rc<EngineShared>) -> mlua::Result<()> {
    let strings: Table = lua.globals().raw_get("string")?;
    let all: [(&str, lua_CFunction); 4] = [("find", find), ("match", first_match), ("gmatch", gmatch), ("gsub", gsub)];
    for (name, code) in all {
        // SAFETY: each of them expects these upvalues, and checks the types of its arguments.
        strings.raw_set(name, unsafe { function(lua, shared, Value::Nil, code)? })?;
    }
    strings.raw_set("gfind", strings.raw_get::<Value>("gmatch")?)
}

/// The string or number at `index`, which must stay there for `'a`. Raises.
unsafe fn text_at<'a>(state: *mut lua_State, index: c_int) -> &'a [u8] {
    let mut length = 0;
    // SAFETY: by the contract. A number becomes a string in its place.
    unsafe { std::slice::from_raw_parts(luaL_checklstring(state, index, &mut length).cast(), length) }
}

/// Raises the error, if there is one.
unsafe fn checked<T>(state: *mut lua_State, result: Result<T, PatternError>) -> T {
    // SAFETY: by the contract; the format takes one C string.
    unsafe {
        match result {
            Ok(value) => value,
            Err(PatternError::Ended) => end_run(state),
            Err(PatternError::Malformed(text)) => {
                luaL_error(state, c"%s".as_ptr(), text.as_ptr());
                unreachable!("an error does not return")
            }
        }
    }
}

/// A match, as the functions hand it out.
struct Found<'a> {
    state: *mut lua_State,
    shared: &'a EngineShared,
    text: &'a [u8],
    matcher: &'a Matcher<'a>,
    whole: Range<usize>,
}

impl Found<'_> {
    /// Raises.
    unsafe fn push_capture(&self, index: usize) {
        // SAFETY: by the contract; one place.
        unsafe {
            match checked(self.state, self.matcher.capture(index, &self.whole)) {
                Capture::Text(start, end) => {
                    spend(self.state, self.shared, (end - start) / BYTES_PER_STEP);
                    push_bytes(self.state, &self.text[start..end]);
                }
                Capture::Position(at) | Capture::Open(at) => lua_pushinteger(self.state, at as i64 + 1),
            }
        }
    }

    /// Pushes all captures, or at least `least`. Returns their number. Raises.
    unsafe fn push_captures(&self, least: usize) -> c_int {
        let count = self.matcher.count().max(least);
        // SAFETY: by the contract; the places are reserved, with one for an error.
        unsafe {
            luaL_checkstack_(self.state, count as c_int + 2, c"too many captures".as_ptr());
            (0..count).for_each(|index| self.push_capture(index));
        }
        count as c_int
    }

    /// Adds bytes to the result of `gsub`. Raises.
    unsafe fn add(&self, out: *mut luaL_Buffer, bytes: &[u8]) {
        // SAFETY: by the contract; nothing but the buffer's own values is on top of the stack.
        unsafe {
            spend(self.state, self.shared, 1 + bytes.len() / BYTES_PER_STEP);
            luaL_addlstring(out, bytes.as_ptr().cast(), bytes.len());
        }
    }

    /// Adds what argument 3 of `gsub` makes of this match. Raises.
    unsafe fn add_replacement(&self, out: *mut luaL_Buffer) {
        let state = self.state;
        // SAFETY: by the contract. Each way leaves one value above those of the buffer, which takes it.
        unsafe {
            match lua_type(state, 3) {
                LUA_TFUNCTION => {
                    lua_pushvalue(state, 3);
                    lua_call(state, self.push_captures(1), 1);
                }
                LUA_TTABLE => {
                    self.push_capture(0);
                    lua_gettable_(state, 3);
                }
                _ => return self.add_template(out, text_at(state, 3)),
            }
            if lua_toboolean(state, -1) == 0 {
                lua_pop(state, 1);
                return self.add(out, &self.text[self.whole.clone()]);
            }
            if lua_isstring(state, -1) == 0 {
                luaL_error(state, c"invalid replacement value (a %s)".as_ptr(), luaL_typename(state, -1));
            }
            spend(state, self.shared, lua_objlen(state, -1) / BYTES_PER_STEP);
            luaL_addvalue(out);
        }
    }

    /// Raises.
    unsafe fn add_template(&self, out: *mut luaL_Buffer, mut template: &[u8]) {
        // SAFETY: by the contract, as for `add_replacement`.
        unsafe {
            while let Some(at) = memchr::memchr(b'%', template) {
                self.add(out, &template[..at]);
                // Lua reads the zero behind a last `%`.
                match template.get(at + 1).copied().unwrap_or(0) {
                    b'0' => self.add(out, &self.text[self.whole.clone()]),
                    digit @ b'1'..=b'9' => {
                        self.push_capture(usize::from(digit - b'1'));
                        luaL_addvalue(out);
                    }
                    other => self.add(out, &[other]),
                }
                template = template.get(at + 2..).unwrap_or_default();
            }
            self.add(out, template);
        }
    }
}

/// Raises.
unsafe extern "C-unwind" fn find(state: *mut lua_State) -> c_int {
    // SAFETY: by the contract.
    unsafe { search(state, true) }
}

/// Raises.
unsafe extern "C-unwind" fn first_match(state: *mut lua_State) -> c_int {
    // SAFETY: by the contract.
    unsafe { search(state, false) }
}

/// `find` answers with the place first, and `match` without. Raises.
unsafe fn search(state: *mut lua_State, tells_place: bool) -> c_int {
    // SAFETY: by the contract; the texts are arguments, so they stay. Three places, and `push_captures` reserves its own.
    unsafe {
        let (shared, text, pattern) = (shared_of(state), text_at(state, 1), text_at(state, 2));
        let (first, length) = (luaL_optinteger(state, 3, 1), text.len() as i64);
        let from = (if first < 0 { first.saturating_add(length) } else { first - 1 }).clamp(0, length) as usize;
        let push_place = |place: &Range<usize>| {
            lua_pushinteger(state, place.start as i64 + 1);
            lua_pushinteger(state, place.end as i64);
            2
        };
        if tells_place && (lua_toboolean(state, 4) != 0 || !has_specials(pattern)) {
            let at = memchr::memmem::find(&text[from..], pattern);
            spend(state, shared, (at.unwrap_or(text.len() - from) + pattern.len()) / SEARCHED_BYTES_PER_STEP);
            if let Some(at) = at {
                return push_place(&(from + at..from + at + pattern.len()));
            }
        } else {
            let meter = |steps| shared.spend(steps);
            let mut matcher = checked(state, Matcher::new(text, pattern, &meter));
            let last = if matcher.take_anchor() { from } else { text.len() };
            if let Some(whole) = checked(state, matcher.search(from..last + 1)) {
                let places = if tells_place { push_place(&whole) } else { 0 };
                return places
                    + Found { state, shared, text, matcher: &matcher, whole }.push_captures((!tells_place).into());
            }
        }
        lua_pushnil(state);
        1
    }
}

/// Raises.
unsafe extern "C-unwind" fn gmatch(state: *mut lua_State) -> c_int {
    // SAFETY: by the contract; six places. The closure gets the upvalues that `next_match` expects.
    unsafe {
        let _ = (text_at(state, 1), text_at(state, 2));
        (1..=3).for_each(|upvalue| lua_pushvalue(state, lua_upvalueindex(upvalue)));
        (1..=2).for_each(|argument| lua_pushvalue(state, argument));
        lua_pushinteger(state, 0);
        lua_pushcclosure(state, next_match, 6);
        1
    }
}

/// Behind the usual upvalues it has the text, the pattern, and where the next search begins. Raises.
unsafe extern "C-unwind" fn next_match(state: *mut lua_State) -> c_int {
    // SAFETY: by the contract; the closure keeps the texts.
    unsafe {
        let (shared, text) = (shared_of(state), text_at(state, lua_upvalueindex(4)));
        let (meter, from) = (|steps| shared.spend(steps), lua_tonumber(state, lua_upvalueindex(6)) as usize);
        let mut matcher = checked(state, Matcher::new(text, text_at(state, lua_upvalueindex(5)), &meter));
        let Some(whole) = checked(state, matcher.search(from..text.len() + 1)) else { return 0 };
        lua_pushinteger(state, (whole.end + usize::from(whole.is_empty())) as i64);
        lua_replace(state, lua_upvalueindex(6));
        Found { state, shared, text, matcher: &matcher, whole }.push_captures(1)
    }
}

/// Raises.
unsafe extern "C-unwind" fn gsub(state: *mut lua_State) -> c_int {
    // SAFETY: by the contract; the texts are arguments, so they stay. The buffer does not move, and owns only values on the stack.
    unsafe {
        let (shared, text, pattern) = (shared_of(state), text_at(state, 1), text_at(state, 2));
        let most = luaL_optinteger(state, 4, text.len() as i64 + 1) as c_int;
        if ![LUA_TNUMBER, LUA_TSTRING, LUA_TFUNCTION, LUA_TTABLE].contains(&lua_type(state, 3)) {
            luaL_argerror(state, 3, c"string/function/table expected".as_ptr());
        }
        let meter = |steps| shared.spend(steps);
        let mut matcher = checked(state, Matcher::new(text, pattern, &meter));
        let last = if matcher.take_anchor() { 0 } else { text.len() };
        let mut buffer = MaybeUninit::<luaL_Buffer>::uninit();
        let (out, mut copied, mut from, mut count) = (buffer.as_mut_ptr(), 0, 0, 0);
        luaL_buffinit(state, out);
        while count < most
            && let Some(whole) = checked(state, matcher.search(from..last + 1))
        {
            let kept = &text[copied..whole.start];
            (copied, from, count) = (whole.end, whole.end + usize::from(whole.is_empty()), count + 1);
            let found = Found { state, shared, text, matcher: &matcher, whole };
            found.add(out, kept);
            found.add_replacement(out);
        }
        Found { state, shared, text, matcher: &matcher, whole: 0..0 }.add(out, &text[copied..]);
        luaL_pushresult(out);
        lua_pushinteger(state, count.into());
        2
    }
}
