#!lua name=payments
redis.register_function("pay", function(keys, args)
  local is_new = redis.call("HSETNX", keys[1], "payment:" .. args[1], args[2]) == 1
  return redis.call("HINCRBY", keys[1], "balance", is_new and args[2] or 0)
end)
