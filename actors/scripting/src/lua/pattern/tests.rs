//! Compares our `string` functions with Lua's own, in one state.

use crate::lua::{EngineShared, native};
use mlua::Lua;
use std::rc::Rc;

const COMPARISON: &str = r#"
local own = ...
local parts = { 'a', 'b', '.', '%a', '%S', '%d', '%z', '%.', '%', '[ab]', '[^a]', '[a-c]', '[]]', '[%d-]', '[a-%%]', '[', ']', '(', ')', '()',
  '(a*)', '(.-)', '*', '+', '-', '?', '^', '$', '%1', '%2', '%0', '%b()', '%baa', '%b', '%f[a]', '%f[%z]', '%f', '\0', ' ' }
local letters = { 'a', 'a', 'b', 'c', '1', ' ', '(', ')', '.', ']', '^', '%', '\0', '\200' }
local replacements = { 'x', '%0%1', '%2', '%', '%%%x', 7, { a = 'A', b = false, c = {} }, function(one) return one == 'a' and 1 or nil end, true }
local seed = 1
local function below(count) seed = (seed * 1103515245 + 12345) % 2147483648 return math.floor(seed / 65536) % count end
local function draw(from, most)
  local text = '' for _ = 1, below(most + 1) do text = text .. from[1 + below(#from)] end return text
end
local function show(...) local all = { ... } for at = 1, select('#', ...) do all[at] = tostring(all[at]) end return table.concat(all, '|') end
local function walk(gmatch, text, pattern)
  local all = {} for one, two in gmatch(text, pattern) do all[#all + 1] = show(one, two) end return table.concat(all, ';')
end
for _ = 1, 20000 do
  local text, pattern, from, is_plain = draw(letters, 8), draw(parts, 5), below(24) - 12, below(8) == 0
  local replacement, most = replacements[1 + below(#replacements)], below(2) == 0 and below(4) - 1 or nil
  local function all(of)
    return show(show(pcall(of.find, text, pattern, from, is_plain)), show(pcall(of.match, text, pattern, from)), show(pcall(of.match, text, pattern)),
      show(pcall(of.gsub, text, pattern, replacement, most)), show(pcall(walk, of.gmatch, text, pattern)))
  end
  local ours, theirs = all(string), all(own)
  assert(ours == theirs, string.format('%q in %q: %q, not %q', pattern, text, ours, theirs))
end
"#;

#[test]
fn drawn_patterns_give_the_results_and_errors_of_lua() {
    let lua = Lua::new();
    let own: mlua::Table = lua
        .load("return { find = string.find, match = string.match, gsub = string.gsub, gmatch = string.gmatch }")
        .eval()
        .unwrap();
    native::strings::replace_matching(&lua, &Rc::new(EngineShared::new())).unwrap();
    lua.load(COMPARISON).call::<()>(own).unwrap();
}
