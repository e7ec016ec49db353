-- Acknowledges or delays deliveries. From ARGV[3] on, each has three arguments: its entry's id, its
-- delivery count, and 'ack' or a delay in milliseconds. Returns one of these words for each:
--   'settled'  it has worked
--   'stale'    the entry was acknowledged or delivered again in the meantime
--   'lost'     somebody has deleted the entry, so it can't be delivered again
local deletes_on_ack = ARGV[2] == '1'

local function settle(id, delivery_count, action)
  local row = redis.call('XPENDING', stream, group, id, id, 1)[1]
  if not row then
    -- An entry that is still in the stream has been acknowledged. Otherwise it was deleted, which
    -- an earlier script has already reported as a loss.
    return redis.call('XRANGE', stream, id, id)[1] and 'stale' or 'settled'
  end
  -- XACK and XCLAIM check neither the owner nor the count.
  if row[2] ~= CONSUMER or row[4] ~= delivery_count then
    return 'stale'
  end

  if action == 'ack' then
    if deletes_on_ack then
      redis.call('XDEL', stream, id)
    end
    redis.call('XACK', stream, group, id)
    return 'settled'
  end

  -- With JUSTID, the count stays the same.
  local idle_time = DUE_IDLE_TIME - tonumber(action)
  local claimed = redis.call('XCLAIM', stream, group, CONSUMER, 0, id, 'IDLE', idle_time, 'JUSTID')
  return claimed[1] and 'settled' or 'lost'
end

local results = {}
for index = 3, #ARGV, 3 do
  results[#results + 1] = settle(ARGV[index], tonumber(ARGV[index + 1]), ARGV[index + 2])
end
return results
