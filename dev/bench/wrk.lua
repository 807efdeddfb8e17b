-- The requests of dev/bench/load.py. The first argument is the number of counters that NUMBER in the path stands for. With
-- a second one, each request has an Idempotency-Key that begins with it. The last line of the output has the successful
-- requests per second, the median and 99th percentile of the latency in milliseconds, and the number of errors.

local counters, keys, sent = 1, nil, 0

function init(args)
   counters, keys = tonumber(args[1]), args[2]
end

function request()
   sent = sent + 1
   local path = wrk.path:gsub("NUMBER", math.random(counters))
   wrk.headers["Idempotency-Key"] = keys and keys .. sent
   return wrk.format("GET", path)
end

function done(summary, latency)
   local rate = (summary.requests - summary.errors.status) / summary.duration * 1e6
   print(rate, latency:percentile(50) / 1000, latency:percentile(99) / 1000, summary.errors.status)
end
