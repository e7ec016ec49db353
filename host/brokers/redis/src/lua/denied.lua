-- From ARGV[2] on, the arguments name commands. Returns those that the user may not run on the
-- stream. Redis needs a command's arguments to know which keys it touches, so each command is
-- checked with example arguments.
local EXAMPLES = {
  XACK = { stream, group, '0-0' },
  XADD = { stream, '*', 'field', 'value' },
  XCLAIM = { stream, group, DEFERRED_CONSUMER, '0', '0-0' },
  XDEL = { stream, '0-0' },
  XGROUP = { 'SETID', stream, group, '0' },
  XINFO = { 'GROUPS', stream },
  XPENDING = { stream, group },
  XRANGE = { stream, '-', '+' },
  XREAD = { 'STREAMS', stream, '0' },
  XREADGROUP = { 'GROUP', group, DEFERRED_CONSUMER, 'STREAMS', stream, '>' },
}

local denied = {}
for index = 2, #ARGV do
  if not redis.acl_check_cmd(ARGV[index], unpack(EXAMPLES[ARGV[index]])) then
    denied[#denied + 1] = ARGV[index]
  end
end
return denied
