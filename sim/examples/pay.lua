-- Each client pays 10 into its account, and tries again until it is told that this has worked.
sim.clients(2, function(db)
  local account = "account:" .. db.index
  local balance, outcome
  repeat
    balance, outcome = db:call("INCRBY", account, 10)
  until outcome == "ok"
  assert(balance <= 10 * db.round, "`" .. account .. "` has " .. balance .. " after " .. db.round .. " payments")
end)
