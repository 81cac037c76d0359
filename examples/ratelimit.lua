-- A token bucket in one number: the time at which it is full again.
-- ARGV has its size, and the milliseconds in which it gains a token.
-- Returns 0 and takes a token, or returns the milliseconds until there is one.
local size, interval = tonumber(ARGV[1]), tonumber(ARGV[2])
local time = redis.call('TIME') -- one clock for all callers
local now = time[1] * 1000 + math.floor(time[2] / 1000)
local full = math.max(tonumber(redis.call('GET', KEYS[1])) or 0, now) + interval
local wait = full - now - size * interval
if wait > 0 then
  return wait
end
redis.call('SET', KEYS[1], full, 'PX', full - now) -- a full bucket needs no key
return 0
