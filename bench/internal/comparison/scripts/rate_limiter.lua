-- at most ARGV[2] events within ARGV[1] microseconds, in a window that slides
local key = KEYS[1]
local window = tonumber(ARGV[1])
local limit = tonumber(ARGV[2])
local t = redis.call('TIME')
local now = t[1] * 1000000 + t[2]
redis.call('ZREMRANGEBYSCORE', key, 0, now - window)
local n = redis.call('ZCARD', key)
if n < limit then
  redis.call('ZADD', key, now, string.format('%.0f-%d', now, n))
  redis.call('PEXPIRE', key, math.ceil(window / 1000) + 1000)
  return {1, limit - n - 1}
end
return {0, 0}
