-- Copies the entry with the id ARGV[2] to the stream KEYS[2], so that it outlasts a trim. Returns
-- whether the entry still exists.
local archive, id = KEYS[2], ARGV[2]

-- Lua passes at most about 8,000 arguments, so an entry with more fields is copied in parts.
local MAX_FIELDS = 3000

local entry = redis.call('XRANGE', stream, id, id)[1]
if not entry then
  return false
end

local texts, parts = entry[2], {}
for first = 1, #texts, 2 * MAX_FIELDS do
  parts[#parts + 1] = { unpack(texts, first, math.min(first + 2 * MAX_FIELDS - 1, #texts)) }
end

-- An earlier delivery may have made the copy. Compare its content, because a stream that is created
-- again can reuse an id.
local function has_copy()
  local newest_first = redis.call('XREVRANGE', archive, '+', '-', 'COUNT', #parts)
  for number, part in ipairs(parts) do
    local copy = newest_first[#parts - number + 1]
    if not copy or #copy[2] ~= #part then
      return false
    end
    for index, text in ipairs(part) do
      if copy[2][index] ~= text then
        return false
      end
    end
  end
  return true
end

if not has_copy() then
  for _, part in ipairs(parts) do
    redis.call('XADD', archive, '*', unpack(part))
  end
end
return true
