-- The messages that are due, and are the first of their keys.
WHERE msg_id = ANY (ARRAY(
    -- A delivered message stays first, even if a lower id commits or becomes due later.
    SELECT coalesce(min(msg_id) FILTER (WHERE read_ct > 0), min(msg_id))
    FROM (
        -- Not `->>`, because a key may be too large to print; see print.sql. 7 and "7" are one key.
        SELECT msg_id, read_ct, CASE
            WHEN jsonb_typeof(key) = 'string' THEN nullif(key ->> 0, '')
            WHEN key BETWEEN '-1e40' AND '1e40' THEN round(key::numeric)::text
            ELSE jsonb_hash(nullif(key, 'null'))::text
        END AS key
        -- Without `OFFSET 0`, the planner would merge the queries, and compute each key several times.
        FROM (
            SELECT msg_id, read_ct, headers -> 'x-pgmq-group' AS key FROM {rows}
            -- A message that was sent with a delay doesn't block its key until it is due.
            WHERE read_ct > 0 OR vt <= now()
            OFFSET 0
        ) AS found
        OFFSET 0
    ) AS keyed
    -- Messages without a key don't wait for each other.
    GROUP BY key, CASE WHEN key IS NULL THEN msg_id END
))
-- With `now()`, the planner could use the index on `vt`, and search the array for each row.
AND vt <= clock_timestamp()
ORDER BY msg_id
