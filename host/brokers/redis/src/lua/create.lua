-- Creates the stream and the group if they are missing. Returns false if both existed. Otherwise,
-- returns the number of existing entries that the new group skips, which may be 0.
local starts_at_end = ARGV[2] == '1'

local is_new = not has_stream()
if is_new then
  -- Only XGROUP can create an empty stream.
  redis.call('XGROUP', 'CREATE', stream, 'temporary', '0', 'MKSTREAM')
  redis.call('XGROUP', 'DESTROY', stream, 'temporary')
end
if group == '' or find_group() then
  return is_new and 0
end

-- ENTRIESREAD tells Redis how many entries were added before the group's start. Without it, the
-- first receive couldn't tell whether entries were trimmed since the group was created.
local info = to_table(redis.call('XINFO', 'STREAM', stream))
local skipped = starts_at_end and info.length or 0
local position = info['entries-added'] - info.length + skipped
redis.call('XGROUP', 'CREATE', stream, group, starts_at_end and '$' or '0', 'ENTRIESREAD', position)
return skipped
