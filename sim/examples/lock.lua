-- A worker locks an order for four seconds. No other worker may get that lock meanwhile.
sim.options { without = { "clock" } } -- no lease survives a clock that jumps ahead

local LEASE_MS = 4000
local leases = {} -- lives outside the nodes, so no crash touches it

sim.clients(4, function(db)
  -- A new order arrives every 50 ms, and a worker picks one of the latest.
  local key = "lock:" .. (math.floor(sim.now() / 50) + math.random(60))
  local ends = sim.now() + LEASE_MS
  if db:call("SET", key, db.name, "NX", "PX", LEASE_MS) then
    local other = leases[key]
    if other and other.holder ~= db.name and sim.now() < math.min(ends, other.ends) then
      error(db.name .. " got `" .. key .. "`, which " .. other.holder .. " still holds")
    end
    leases[key] = { holder = db.name, ends = ends }
  end
end)
