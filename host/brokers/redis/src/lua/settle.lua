-- Acknowledges deliveries, releases them for a retry, or extends their leases. From ARGV[3] on,
-- each has four arguments: its entry's id, its delivery count, 'ack', 'release' or 'extend', and
-- the delay or the new lease in milliseconds. Returns one of these words for each:
--   'settled'  it has worked
--   'stale'    the entry was acknowledged or delivered again in the meantime
--   'lost'     somebody has deleted the entry, so it can't be delivered again
local deletes_on_ack = ARGV[2] == '1'

local function settle(id, delivery_count, action, millis)
  local row = redis.call('XPENDING', stream, group, id, id, 1)[1]
  if not row then
    -- An entry that is still in the stream has been acknowledged. Otherwise it was deleted, which
    -- an earlier script has already reported as a loss.
    return redis.call('XRANGE', stream, id, id)[1] and 'stale' or 'settled'
  end
  -- Check that the entry hasn't been delivered again since this delivery. XACK and XCLAIM would
  -- change it even then.
  local is_ours = row[2] == DEFERRED_CONSUMER or lease_of(row[2])
  if not is_ours or row[4] ~= delivery_count then
    return 'stale'
  end

  if action == 'ack' then
    if deletes_on_ack then
      redis.call('XDEL', stream, id)
    end
    redis.call('XACK', stream, group, id)
    return 'settled'
  end

  -- A deferred entry is due when its idle time reaches DEFERRED_IDLE_TIME. So set the idle time to
  -- that number minus the delay.
  local consumer, idle_time = DEFERRED_CONSUMER, DEFERRED_IDLE_TIME - tonumber(millis)
  -- An entry that is due immediately gets a lease of zero instead. Redis 8 keeps pending entries
  -- sorted by idle time, and would walk through all leased ones for each entry that we set back.
  if action == 'extend' or millis == '0' then
    consumer, idle_time = consumer_for_lease(millis), 0
  end
  -- With JUSTID, the count stays the same.
  local claimed = redis.call('XCLAIM', stream, group, consumer, 0, id, 'IDLE', idle_time, 'JUSTID')
  return claimed[1] and 'settled' or 'lost'
end

local results = {}
for index = 3, #ARGV, 4 do
  local id, delivery_count, action, millis = unpack(ARGV, index, index + 3)
  results[#results + 1] = settle(id, tonumber(delivery_count), action, millis)
end
return results
