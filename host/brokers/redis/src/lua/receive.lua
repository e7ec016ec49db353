-- Leases up to `max` entries: first pending (delivered but unacknowledged) entries whose lease or
-- delay has ended, and then new ones. The reply is described at `Reply` in `source.rs`.
local max, our_consumer = tonumber(ARGV[2]), consumer_for_lease(ARGV[3])
local max_entry_bytes, max_fields = tonumber(ARGV[4]), tonumber(ARGV[5])

-- Where the search for due entries starts:
--   ''    don't search
--   '-'   at the first deferred entry
--   '(ID' after the deferred entry with this id
--   '+'   after all deferred ones, so at the entries of the other consumers
local cursor = ARGV[6]

-- An entry of another program's consumer counts as abandoned after this many milliseconds.
local ABANDONED_IDLE_TIME = 30 * 1000
-- The script stops when it has read this many bytes, or has met this many deleted entries. That
-- bounds the server's time and memory, and the size of the reply.
local MAX_READ_BYTES, MAX_DELETED = 8 * 1024 * 1024, 1000
-- The host needs this much memory for a field, in addition to its text.
local FIELD_BYTES = 64

local entries, read_bytes, deleted = {}, 0, 0

local function may_continue()
  return #entries < max and read_bytes < MAX_READ_BYTES and deleted < MAX_DELETED
end

-- Adds an entry to the reply. An entry that exceeds a limit is added without its fields.
local function add(entry, delivery_count)
  local id, fields, bytes = entry[1], entry[2], 0
  for _, text in ipairs(fields) do
    bytes = bytes + #text
  end
  read_bytes = read_bytes + bytes + #fields / 2 * FIELD_BYTES

  local is_too_large = bytes > max_entry_bytes or #fields / 2 > max_fields
  entries[#entries + 1] = { id, delivery_count, is_too_large and {} or fields }
end

-- Leases a consumer's entries that have been idle for this long, from `start` on. Returns where to
-- continue, or nil if none is left.
local function claim(consumer, min_idle, start)
  while may_continue() do
    local row = redis.call('XPENDING', stream, group, 'IDLE', min_idle, start, '+', 1, consumer)[1]
    if not row then
      return nil
    end

    local id, delivery_count = row[1], row[4]
    -- XCLAIM raises the count. If the entry was deleted, it drops the pending entry instead.
    local entry = redis.call('XCLAIM', stream, group, our_consumer, 0, id)[1]
    if entry then
      add(entry, delivery_count + 1)
    else
      deleted = deleted + 1
    end
    if id == MAX_ID then
      return nil
    end
    start = '(' .. id
  end
  return start
end

-- Leases the pending entries that are due. Returns the number of pending entries, and the next
-- cursor, which is '' at the end of the search.
local function search()
  local summary = redis.call('XPENDING', stream, group)
  local pending, consumers = summary[1], summary[4] or {}

  local next_cursor = claim(DEFERRED_CONSUMER, DEFERRED_IDLE_TIME, cursor)
  if next_cursor then
    return pending, next_cursor
  end
  for _, row in ipairs(consumers) do
    local consumer = row[1]
    local min_idle = lease_of(consumer) or ABANDONED_IDLE_TIME
    if consumer ~= DEFERRED_CONSUMER and claim(consumer, min_idle, '-') then
      return pending, '+'
    end
  end
  return pending, ''
end

-- Leases new entries, one at a time, because Redis doesn't tell their sizes beforehand. Returns their
-- ids, and whether the group has read all entries.
local function read_new()
  local ids = {}
  while may_continue() do
    local reply = redis.call('XREADGROUP', 'GROUP', group, our_consumer, 'COUNT', 1, 'STREAMS', stream, '>')
    local entry = reply and reply[1][2][1]
    if not entry then
      return ids, true
    end
    add(entry, 1)
    ids[#ids + 1] = entry[1]
  end
  return ids, false
end

-- Returns how many of the entries ever added no longer wait for the group: it has read them, or
-- they were deleted. Returns nil unless the group has just read the stream's last or first entry,
-- because the number is unknown otherwise.
local function count_passed(stream_info, new_ids, has_read_all)
  local added, first_entry = stream_info['entries-added'], stream_info['first-entry']
  if has_read_all then
    return added
  elseif first_entry and first_entry[1] == new_ids[1] then
    return added - stream_info.length + #new_ids
  end
end

-- Leases new entries, and counts those that were deleted before the group read them. Returns the
-- group's last delivered id.
--
-- To find such entries, we compare two numbers. `counted` is how many entries the hosts have read
-- or have already reported as deleted. `passed` is how many no longer wait for the group. If
-- `passed` is higher, the difference was lost.
--
-- We keep `counted` in the group's `entries-read`, which all hosts share, so only one host reports
-- a loss. We write it ourselves, because Redis forgets it after an XDEL, and changes it after a
-- trim. It is unknown in a group that somebody else has just created or moved.
local function read_and_count(stream_info)
  local stored = find_group()['entries-read']
  local new_ids, has_read_all = read_new()
  local info = find_group()

  local counted = stored and stored + #new_ids or info['entries-read']
  local passed = stream_info and count_passed(stream_info, new_ids, has_read_all)
  if counted and passed then
    deleted = deleted + math.max(passed - counted, 0)
  end

  local new_count = passed or counted
  if new_count and new_count ~= stored then
    -- Ignore a missing permission. If the script failed now, the entries that it has leased would
    -- use up a delivery without reaching the host.
    redis.pcall('XGROUP', 'SETID', stream, group, info['last-delivered-id'], 'ENTRIESREAD', new_count)
  end
  return info['last-delivered-id']
end

-- Test the permission for XCLAIM first, with an id that no entry has. Without that permission, we
-- would lease entries that we can't defer.
redis.call('XCLAIM', stream, group, our_consumer, 0, '0-0', 'JUSTID')

local pending, last_id, stream_info = false, false, false
if cursor ~= '' then
  -- Run XINFO STREAM only for a search, because its reply contains two whole entries, which can be
  -- large.
  stream_info = to_table(redis.call('XINFO', 'STREAM', stream))
  pending, cursor = search()
end
if may_continue() then
  last_id = read_and_count(stream_info)
end
return { entries, cursor, pending, deleted, last_id, stream_info and stream_info['entries-added'] }
