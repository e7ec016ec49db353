-- Locks up to $1 messages that are due. The index on `vt` skips those that are leased or delayed.
ARRAY(
    SELECT msg_id FROM pgmq."q_{queue}" WHERE vt <= now()
    ORDER BY vt LIMIT $1 FOR UPDATE SKIP LOCKED
)
