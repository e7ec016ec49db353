-- The start of every script. KEYS[1] is the stream, and ARGV[1] the consumer group or ''.
local stream, group = KEYS[1], ARGV[1]

-- An entry is pending from its delivery until its ack, and belongs to a consumer during that time.
-- We use the consumer's name to say how long the entry must be idle before it is due, that is,
-- before it can be delivered again. All hosts share these consumers, so a host that ends leaves
-- nothing to clean up.
--
-- Deferred entries belong to this consumer, and are due after this many idle milliseconds.
-- `settle.lua` shortens that wait to the entry's delay, by setting its idle time. The number must
-- equal `MAX_DELAY` in `source.rs`.
local DEFERRED_CONSUMER, DEFERRED_IDLE_TIME = 'pumphouse', 7 * 24 * 60 * 60 * 1000

-- Leased entries belong to a consumer whose name has the lease in milliseconds, as in `pumphouse-50000`.
local function consumer_for_lease(lease)
  return DEFERRED_CONSUMER .. '-' .. lease
end

-- The lease in a consumer's name, or nil.
local function lease_of(consumer)
  return tonumber(consumer:match('^pumphouse%-(%d+)$'))
end

-- No entry can come after this id, and Redis refuses a range that starts after it.
local MAX_ID = '18446744073709551615-18446744073709551615'

-- Converts a reply that alternates between names and values.
local function to_table(reply)
  local values = {}
  for index = 1, #reply, 2 do
    values[reply[index]] = reply[index + 1]
  end
  return values
end

-- The group's row of XINFO GROUPS, or nil. A value that Redis doesn't know is false.
local function find_group()
  for _, row in ipairs(redis.call('XINFO', 'GROUPS', stream)) do
    local info = to_table(row)
    if info.name == group then
      return info
    end
  end
end

local function has_stream()
  return redis.call('TYPE', stream).ok ~= 'none'
end

