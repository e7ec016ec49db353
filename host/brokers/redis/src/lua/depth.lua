-- Returns the number of messages, the number that the group hasn't read, and the id of the oldest
-- one. Each is false if it is unknown.
-- With a group, counts only the messages that the group hasn't finished, and returns no id.
local starts_at_end = ARGV[2] == '1'

if not has_stream() then
  return redis.error_reply('NOGROUP the stream does not exist')
end

local function first_id(start)
  local entry = redis.call('XRANGE', stream, start, '+', 'COUNT', 1)[1]
  return entry and entry[1] or false
end

local length = redis.call('XLEN', stream)
if group == '' then
  return { length, false, first_id('-') }
end

local info = find_group()
if not info then
  return { starts_at_end and 0 or length, false, false }
end
local last_id = info['last-delivered-id']
if last_id == MAX_ID or not first_id('(' .. last_id) then
  return { info.pending, 0, false }
end
-- The lag is the number of entries that the group hasn't read. Redis doesn't know it after XDEL.
-- Some versions include trimmed entries in it, so limit it to the stream's length.
local unread = info.lag and math.min(info.lag, length)
return { unread and info.pending + unread, unread, false }
