-- The messages that are due. The index on `vt` skips those that are leased or delayed.
SELECT msg_id, message, headers FROM pgmq."q_{queue}" WHERE vt <= now() ORDER BY vt
LIMIT $1 FOR UPDATE SKIP LOCKED
