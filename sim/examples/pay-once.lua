-- Each payment has a number, and the server books a number only once.
local paid = { 0, 0 }

sim.setup(function(db)
  db:load("payments.lua")
end)

sim.clients(2, function(db)
  repeat
    local _, outcome = db:call("FCALL", "pay", 1, "account:" .. db.index, db.round, 10)
    sim.sometimes("a reply was lost", outcome == "unknown")
  until outcome == "ok"
  paid[db.index] = paid[db.index] + 10
end)

sim.finally(function(db)
  for index, sum in ipairs(paid) do
    local balance = tonumber(db:call("HGET", "account:" .. index, "balance")) or 0
    assert(balance == sum, "`account:" .. index .. "` has " .. balance .. " instead of " .. sum)
  end
end)
