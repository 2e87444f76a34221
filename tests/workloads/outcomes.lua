-- Every kind of call keeps what its outcome says. `lossless.lua` says whether the nodes may lose a write.
local is_lossless = require("lossless")
sim.options { timeout = 500, on_connect = { { "SELECT", 1 } } }

local WAYS = {
  call = function(db, key)
    return db:call("INCR", key)
  end,
  script = function(db, key)
    return select(2, assert(pcall(db.call, db, "EVAL", "return redis.call('INCR', KEYS[1])", 1, key)))
  end,
  pipeline = function(db, key)
    return db:pipeline { { "INCR", key }, { "GET", key } }
  end,
  multi = function(db, key)
    return db:multi { { "INCR", key }, { "INCR", "{multi}twin" } }
  end,
  watch = function(db, key)
    db:call("WATCH", key)
    local value, outcome = db:call("GET", key)
    if outcome ~= "ok" then
      return nil, "refused"
    end
    return db:multi { { "SET", key, value + 1 } }
  end,
}

for key, increase in pairs(WAYS) do
  local seen = { ok = 0, refused = 0, unknown = 0 }
  sim.setup(function(db)
    db:call("SET", key, 0)
  end)
  sim.clients(key == "watch" and 2 or 1, { name = key }, function(db)
    local _, outcome = increase(db, key)
    seen[outcome] = seen[outcome] + 1
    sim.sometimes(key .. " works", outcome == "ok")
  end)
  sim.finally(function(db)
    local value = tonumber(db:call("GET", key))
    assert(value <= seen.ok + seen.unknown, "a refused call has changed `" .. key .. "`")
    assert(value >= seen.ok or not is_lossless, "`" .. key .. "` lacks a write")
  end)
end

sim.always({ replica = true }, function(db)
  local both = db:call("MGET", "multi", "{multi}twin")
  assert(both[1] == (both[2] or "0"), "`multi` shows half of a transaction")
end)

sim.clients(1, function(db)
  db:call("PUBLISH", "news", "hello")
end)

sim.clients(1, function(db)
  while sim.running() do
    sim.sometimes("a message arrives", db:listen("news") == "hello")
  end
end)

sim.finally(function(db)
  local keys = 0
  for _, count in ipairs(db:each("DBSIZE")) do
    keys = keys + count
  end
  assert(keys == 5 + db:call("EXISTS", "{multi}twin"), "the primaries have " .. keys .. " keys")
end)
