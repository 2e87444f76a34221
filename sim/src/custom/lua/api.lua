-- `sim` and `db`, as a workload sees them. Whatever takes time is yielded to the task that runs the function.

local host, sandbox = ...
local need = sandbox.need
local break_invariant = sandbox.env.error

local CLIENTS_MAX = 200
local FAULTS_MAX = 50
local MARKS_MAX = 100
local WAIT_MS_MAX = 60000
local REQUEST_MEGABYTES_MAX = 32

local declared = { roles = {}, options = { timeout = 1000, on_connect = {}, without = {} } }
local is_loading = true
-- The `db` of the function that runs now.
local current

local function names_in(items)
  local names = {}
  for name in pairs(items) do
    names[#names + 1] = name
  end
  table.sort(names)
  return table.concat(names, ", ")
end

local function need_known(items, name, what)
  local shown = sandbox.env.tostring(name)
  return need(rawget(items, name), "no %s is called '%s'; there are: %s", what, shown, names_in(items))
end

local function need_number(value, what, least, most)
  local fits = type(value) == "number" and value >= least and value <= most
  need(fits, "%s must be a number from %d to %d", what, least, most)
  return math.floor(value)
end

local function wait(...)
  need(not is_loading, "nothing can wait while the file loads: move this into sim.setup or sim.clients")
  host.place()
  return coroutine.yield(...)
end

-- Requests

local function word_of(value, position)
  if type(value) == "number" then
    local short = value % 1 == 0 and ("%.0f"):format(value) or tostring(value)
    return tonumber(short) == value and short or ("%.17g"):format(value)
  end
  need(type(value) == "string", "word %d of the command must be a string or a number, not %s", position, type(value))
  return value
end

local function requests_of(commands)
  local SHAPE = 'commands are given as a list of lists, such as { {"INCR", "a"}, {"GET", "b"} }'
  need(type(commands) == "table", SHAPE)
  local requests, bytes = {}, 0
  for index = 1, table.maxn(commands) do
    local command, words = commands[index], {}
    need(type(command) == "table", SHAPE)
    local last = math.max(command.n or table.maxn(command), 1)
    local ends_in_call = command[last - 1] == "ok" and command[last] == false
    need(not ends_in_call, "a call as the last word also passes its outcome: put its reply into a variable first")
    for position = 1, last do
      words[position] = word_of(command[position], position)
      bytes = bytes + #words[position]
    end
    need(not words[1]:find(" "), 'each word of a command is an argument of its own, as in db:call("GET", "key")')
    requests[index] = words
  end
  need(bytes <= REQUEST_MEGABYTES_MAX * 2 ^ 20, "a call sends at most %d MB", REQUEST_MEGABYTES_MAX)
  return requests
end

-- These would change a connection, and the next fault would silently undo that.
local INSTEAD = {}
for advice, names in pairs {
  ["use db:multi"] = "MULTI,EXEC,DISCARD",
  ["use db:listen"] = "SUBSCRIBE,PSUBSCRIBE,SSUBSCRIBE,UNSUBSCRIBE,PUNSUBSCRIBE,SUNSUBSCRIBE",
  ["put it into the option on_connect"] = "SELECT,AUTH,HELLO,CLIENT DURABILITY",
  ["use the option replica"] = "READONLY",
  ["a workload cannot use it"] = "MONITOR,RESET,SYNC,PSYNC,CLIENT REPLY",
} do
  for name in names:gmatch("[^,]+") do
    INSTEAD[name] = advice
  end
end

local function try(how, commands)
  local requests = requests_of(commands)
  need(#requests > 0, "the list of commands is empty")
  for _, words in ipairs(requests) do
    local name = words[1]:upper()
    if name == "CLIENT" and #words == 3 then
      name = name .. " " .. words[2]:upper()
    end
    need(not INSTEAD[name], "%s lasts only as long as a connection: %s", name, INSTEAD[name])
  end
  return wait(how, requests)
end

-- An error before any fault shows a wrong file. A later one, such as NOSCRIPT, is what the application must handle.
local function unless_error(reply, outcome, why)
  if outcome == "error" and host.has_had_fault() then
    break_invariant("after a fault, the server answered: " .. why)
  end
  need(outcome ~= "error", "the server answered: %s", why)
  return reply, outcome, why
end

local function one(...)
  return { { n = select("#", ...), ... } }
end

local methods = {}

function methods.pcall(...)
  return try("call", one(...))
end

function methods.call(...)
  return unless_error(try("call", one(...)))
end

function methods.each(...)
  return unless_error(try("each", one(...)))
end

function methods.pipeline(commands)
  return unless_error(try("pipeline", commands))
end

function methods.multi(commands)
  return unless_error(try("multi", commands))
end

function methods.load(path)
  local code = sandbox.read(path)
  if code:find("^%zasm") then
    code = "#!wasm name=" .. path:match("[^/]*$"):gsub("%.wasm$", ""):gsub("%W", "_") .. "\n" .. code
  end
  local names, outcome, why = methods.each("FUNCTION", "LOAD", "REPLACE", code)
  return names and names[1], outcome, why
end

function methods.listen(channel)
  return unless_error(wait("listen", requests_of(one("SUBSCRIBE", channel))))
end

local DB, guarded = {}, {}

function DB.__index(_, name)
  -- In `return db:call(...)`, the caller's line is gone once the call begins.
  host.place()
  return guarded[name]
end

for name, method in pairs(methods) do
  guarded[name] = function(db, ...)
    need(getmetatable(db) == DB, "write db:%s(...), with a colon", name)
    need(db == current, "this db belongs to %s: use the one that this function was given", db.name)
    return method(...)
  end
end

-- Declarations

local function timeout(value)
  return need_number(value, "timeout", 1, WAIT_MS_MAX)
end

local CLIENT_OPTIONS = { timeout = timeout, on_connect = requests_of }
local FILE_OPTIONS = { timeout = timeout, on_connect = requests_of }

function CLIENT_OPTIONS.name(value)
  local fits = type(value) == "string" and value:find("^[%w_-]+$") and #value <= 30
  need(fits, "a name has up to 30 letters, digits, _ or -")
  return value
end

function CLIENT_OPTIONS.replica(value)
  need(type(value) == "boolean", "replica is true or false")
  return value
end

function FILE_OPTIONS.faults(value)
  return need_number(value, "faults", 0, FAULTS_MAX)
end

function FILE_OPTIONS.without(names)
  need(type(names) == "table", 'without is a list, such as { "clock" }')
  local checked = {}
  for _, name in pairs(names) do
    need_known(host.faults, name, "fault")
    checked[#checked + 1] = name
  end
  return checked
end

local function take_options(into, options, known)
  need(is_loading, "this belongs at the top level of the file")
  need(type(options) == "table", "options are a table, such as { timeout = 500 }")
  for name, value in pairs(options) do
    into[name] = need_known(known, name, "option")(value)
  end
end

local sim = { read = sandbox.read, now = host.now, running = host.running }
local counts = {}
local total = 0

local function declare(kind, count, options, body)
  if type(options) == "function" then
    options, body = body or {}, options
  end
  need(type(body) == "function", "sim.%s needs a function", kind)
  local role = { kind = kind, name = kind == "clients" and "client" or kind, count = count, body = body }
  take_options(role, options, CLIENT_OPTIONS)
  role.place = host.place()
  role.first = (counts[role.name] or 0) + 1
  counts[role.name] = role.first + count - 1
  total = total + (kind == "clients" and count or 0)
  need(total <= CLIENTS_MAX and #declared.roles < CLIENTS_MAX, "a workload has at most %d clients", CLIENTS_MAX)
  table.insert(declared.roles, setmetatable(role, { __index = declared.options }))
end

function sim.clients(count, options, body)
  declare("clients", need_number(count, "the count of clients", 1, CLIENTS_MAX), options, body)
end

for _, kind in ipairs { "setup", "always", "finally" } do
  sim[kind] = function(options, body)
    declare(kind, 1, options, body)
  end
end

function sim.options(options)
  take_options(declared.options, options, FILE_OPTIONS)
end

function sim.sleep(ms)
  wait("sleep", need_number(ms, "the milliseconds of sim.sleep", 0, WAIT_MS_MAX))
end

local marks = {}
local mark_count = 0

function sim.sometimes(name, holds)
  if not marks[name] then
    need(type(name) == "string" and name:find("^%C+$") and #name <= 200, "sim.sometimes needs a short name")
    marks[name] = true
    mark_count = mark_count + 1
    need(mark_count <= MARKS_MAX, "sim.sometimes takes at most %d different names", MARKS_MAX)
  end
  host.sometimes(name, holds)
end

sandbox.env.sim = setmetatable({}, {
  __index = function(_, name)
    return sim[name] or need_known(sim, name, "function of sim")
  end,
  -- A check written as `function sim.finally(db)` would never run.
  __newindex = function(_, name)
    need_known(sim, name, "function of sim")
    need(false, "sim.%s cannot be assigned: call it, as in sim.%s(...)", name, name)
  end,
})

-- What the simulator calls

local driver = { declared = declared }
local threads, dbs = {}, {}

function driver.begin_file(name, text)
  threads[name] = coroutine.create(function()
    sandbox.run(name, text)
    is_loading = false
  end)
end

local function run_role(role, db)
  local result = role.body(db)
  if result == false and (role.kind == "always" or role.kind == "finally") then
    error(role.place .. ": this check returns false, but only assert and error break an invariant", 0)
  end
end

function driver.begin_round(name, role, index, round)
  local db = dbs[name] or setmetatable({ name = name, index = index }, DB)
  dbs[name] = db
  db.round = round
  threads[name] = coroutine.create(function()
    run_role(declared.roles[role], db)
  end)
end

function driver.resume(name, ...)
  current = dbs[name]
  local is_fine, what, detail = coroutine.resume(threads[name], ...)
  if is_fine then
    return what or "done", detail
  elseif sandbox.broken(what) then
    return "broken", sandbox.broken(what)
  end
  error(what, 0)
end

return driver
