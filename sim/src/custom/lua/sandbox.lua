-- The globals of a workload: Lua's own, without whatever could differ between two runs of a seed.

local host = ...
local env = {}
local sandbox = { env = env }

-- Raises a mistake at the line of the user's file that runs now.
function sandbox.need(holds, message, ...)
  if not holds then
    error(host.place() .. ": " .. message:format(...), 0)
  end
  return holds
end
local need = sandbox.need

local KEPT = "getmetatable ipairs math rawequal rawget rawset select string table type unpack"
for name in KEPT:gmatch("%S+") do
  env[name] = _G[name]
end
env._G = env
string.dump = nil
table.foreach = nil

local HINTS = {
  os = "use sim.now() for the time",
  io = "use sim.read(path) for a file",
  redis = "only scripts on the server have it; use db:call(...)",
  coroutine = "use sim.clients(...) for work that runs side by side",
}
local assigned = {}
setmetatable(env, {
  __newindex = function(_, name, value)
    assigned[name] = true
    rawset(env, name, value)
  end,
  __index = function(_, name)
    need(assigned[name], "there is no variable '%s'%s", env.tostring(name), HINTS[name] and ": " .. HINTS[name] or "")
  end,
})

-- Addresses differ from run to run, so they must show neither in a text nor in the order of keys.
local HAS_ADDRESS = { table = true, ["function"] = true }
local numbers = setmetatable({}, { __mode = "k" })
local last_number = 0

function env.tostring(value)
  local meta = getmetatable(value)
  if not HAS_ADDRESS[type(value)] or type(meta) == "table" and meta.__tostring then
    return tostring(value)
  end
  if not numbers[value] then
    last_number = last_number + 1
    numbers[value] = last_number
  end
  return type(value) .. ": " .. numbers[value]
end

function env.next(items, previous)
  local key, value = next(items, previous)
  if HAS_ADDRESS[type(key)] then
    need(false, "keys that are tables or functions have no repeatable order: use names or numbers")
  end
  return key, value
end

function env.pairs(items)
  need(type(items) == "table", "pairs needs a table, not %s", type(items))
  return env.next, items, nil
end

function env.setmetatable(items, meta)
  local is_weak = type(meta) == "table" and rawget(meta, "__mode")
  need(not is_weak, "a weak table loses its entries at no repeatable time: leave out __mode")
  return setmetatable(items, meta)
end

-- In tonumber(db:call(...)), the outcome is not meant as a base.
function env.tonumber(value, base)
  return tonumber(value, tonumber(base))
end

function math.random(low, high)
  if not low then
    return host.random()
  elseif not high then
    low, high = 1, low
  end
  need(type(low) == "number" and type(high) == "number" and low <= high, "math.random needs a range that is not empty")
  return math.floor(low + host.random() * (high - low + 1))
end

function math.randomseed()
  need(false, "math.random takes its seed from the timeline")
end

local function show(value, depth)
  if type(value) ~= "table" or getmetatable(value) or depth > 3 then
    return env.tostring(value)
  end
  local parts = {}
  for key, item in env.pairs(value) do
    local label = key == #parts + 1 and "" or tostring(key) .. " = "
    parts[#parts + 1] = label .. show(item, depth + 1)
  end
  return "{" .. table.concat(parts, ", ") .. "}"
end

function env.print(...)
  local parts = { ... }
  for index = 1, select("#", ...) do
    parts[index] = show(parts[index], 1)
  end
  host.print(table.concat(parts, " "))
end

-- What assert and error raise is a broken invariant. Any other error is a mistake in the file.
local raised, raised_text

function env.error(value, level)
  level = tonumber(level) or 1
  raised_text = host.place(math.max(level, 1)) .. ": " .. show(value, 1)
  raised = type(value) == "string" and level > 0 and raised_text or value
  error(raised, 0)
end

-- In assert(db:call(...)), the outcome stands in the place of the message.
local NO_REPLY = {
  ok = "the reply is null",
  refused = "the call was refused",
  unknown = "the call got no reply",
  error = "the call failed",
}

function env.assert(holds, ...)
  if not holds then
    local message, why = ...
    if NO_REPLY[message] and why ~= nil then
      message = NO_REPLY[message] .. (why and ": " .. env.tostring(why) or "")
    end
    env.error(message or "an assertion failed")
  end
  return holds, ...
end

-- The text of an error, if it is a broken invariant.
function sandbox.broken(problem)
  return (problem == raised or type(raised) == "number" and problem == tostring(raised)) and raised_text
end

-- Lua 5.1 cannot yield across its own pcall, so this one runs a coroutine and passes its yields on.
local function pass_on(thread, is_fine, ...)
  if coroutine.status(thread) ~= "dead" then
    return pass_on(thread, coroutine.resume(thread, coroutine.yield(...)))
  end
  -- An exceeded limit cannot be caught.
  if not is_fine and (type((...)) == "userdata" or (...) == "not enough memory") then
    error((...), 0)
  end
  return is_fine, ...
end

function env.pcall(body, ...)
  host.place()
  local thread = coroutine.create(function(...)
    return body(...)
  end)
  return pass_on(thread, coroutine.resume(thread, ...))
end

function env.xpcall(body, handler)
  local function finish(is_fine, ...)
    if is_fine then
      return true, ...
    end
    return false, handler((...))
  end
  return finish(env.pcall(body))
end

-- The library raises userdata, which env.pcall would take for an exceeded limit.
local function with_plain_errors(library)
  local wrapped = {}
  for name, call in pairs(library) do
    wrapped[name] = type(call) ~= "function" and call or function(...)
      local is_fine, result = pcall(call, ...)
      need(is_fine, "%s", is_fine or tostring(result):match("[^\n]*"))
      return name == "new" and with_plain_errors(result) or result
    end
  end
  return wrapped
end
env.cjson = with_plain_errors(host.cjson)

function sandbox.read(path)
  need(type(path) == "string", "a file's name is a string, not %s", type(path))
  local text, problem = host.read(path)
  return need(text, "%s", problem)
end

function sandbox.run(path, text)
  if text:find("^\27") then
    error(path .. ":1: this is compiled Lua; give its source", 0)
  end
  local chunk, problem = loadstring(text:gsub("^#", "--"), "@" .. path)
  if not chunk then
    error(problem, 0)
  end
  return setfenv(chunk, env)()
end

local LOADING = {}
local modules = { cjson = env.cjson }

function env.require(name)
  need(type(name) == "string", "require needs a name")
  need(modules[name] ~= LOADING, "'%s' is required while it loads", name)
  if modules[name] == nil then
    local path = name:gsub("%.", "/") .. ".lua"
    local text = sandbox.read(path)
    modules[name] = LOADING
    local result = sandbox.run(path, text)
    modules[name] = result == nil or result
  end
  return modules[name]
end

return sandbox
