-- Creates the stream and the group if they are missing. Returns whether one of them was.
--
-- The group starts after this id. '0' is before all entries, and '$' is the last one.
local start = ARGV[2]

local is_new = not has_stream()
if is_new then
  -- Only XGROUP can create an empty stream.
  redis.call('XGROUP', 'CREATE', stream, 'temporary', '0', 'MKSTREAM')
  redis.call('XGROUP', 'DESTROY', stream, 'temporary')
end
if group == '' or find_group() then
  return is_new
end

local info = to_table(redis.call('XINFO', 'STREAM', stream))
local function has_entry(first, last)
  return redis.call('XRANGE', stream, first, last, 'COUNT', 1)[1] ~= nil
end

if start ~= '0' and start ~= '$' then
  -- A stream that has never reached the id was created again, so all its entries are new.
  local has_reached = info['last-generated-id'] == start or has_entry(start, '+')
  if has_reached and has_entry('-', start) then
    redis.call('XGROUP', 'CREATE', stream, group, start)
    return true
  end
  start = '0'
end

-- ENTRIESREAD tells Redis how many entries were added before the group's start. Without it, the
-- first receive couldn't tell whether entries were trimmed since the group was created.
local position = info['entries-added'] - (start == '0' and info.length or 0)
redis.call('XGROUP', 'CREATE', stream, group, start, 'ENTRIESREAD', position)
return true
