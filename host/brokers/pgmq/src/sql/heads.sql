-- Locks up to $1 messages that are due, and are the first of their keys.
ARRAY(
    SELECT msg_id FROM pgmq."q_{queue}"
    WHERE msg_id = ANY (ARRAY(
        -- A delivered message stays first, even if a slow transaction commits a lower id.
        SELECT coalesce(min(msg_id) FILTER (WHERE read_ct > 0), min(msg_id))
        FROM (
            SELECT msg_id, read_ct, nullif(headers ->> 'x-pgmq-group', '') AS key
            FROM pgmq."q_{queue}" ORDER BY msg_id LIMIT {rows}
        ) AS oldest
        -- Messages without a key don't wait for each other.
        GROUP BY key, CASE WHEN key IS NULL THEN msg_id END
    ))
    -- With `now()`, the planner could use the index on `vt`, and search the array for each row.
    AND vt <= clock_timestamp()
    ORDER BY msg_id LIMIT $1 FOR UPDATE SKIP LOCKED
)
