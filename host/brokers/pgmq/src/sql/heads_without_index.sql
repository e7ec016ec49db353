-- Like heads.sql, but it reads all given rows.
SELECT msg_id, message, headers FROM pgmq."q_{queue}"
WHERE msg_id = ANY (ARRAY(
    SELECT coalesce(min(msg_id) FILTER (WHERE read_ct > 0), min(msg_id))
    FROM {rows} WHERE {eligible_at} <= now() GROUP BY {key_hash}
))
-- With `now()`, the planner could use the index on `vt`, and search the array for each row.
AND vt <= clock_timestamp()
ORDER BY msg_id LIMIT $1 FOR UPDATE SKIP LOCKED
