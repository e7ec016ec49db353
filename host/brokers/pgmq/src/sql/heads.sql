-- The messages that are due, and are the first of their keys. key_index.rs describes the index.
--
-- The work doesn't depend on the backlog: we try the keys of the oldest rows, and then a sample of
-- the other keys. The server stops as soon as it has $1 messages. Computing a key reads all headers
-- of its row, so each part also ends after 4 MiB of headers.
-- `#>` decompresses them.
WITH RECURSIVE measured AS (
    SELECT msg_id, headers, count(*) OVER so_far AS place,
        sum(pg_column_size(headers #> '{}')) OVER so_far AS bytes
    FROM (
        SELECT msg_id, headers FROM pgmq."q_{queue}" WHERE vt <= now() ORDER BY vt LIMIT 200
    ) AS due
    WINDOW so_far AS (ROWS UNBOUNDED PRECEDING)
), oldest AS (
    -- Unlike a filter, a limit keeps the server from measuring the other rows.
    TABLE measured LIMIT (SELECT place FROM measured WHERE bytes >= 4 << 20 LIMIT 1)
), oldest_keys AS (
    SELECT {key_hash} AS key FROM oldest GROUP BY 1 ORDER BY min(msg_id)
), sample AS (
    -- Needed only if `oldest` may have missed a due row. It starts at a random place, so every key
    -- gets its turn.
    SELECT start AS key, start, false AS has_wrapped, 0 AS steps, 0::int8 AS bytes
    FROM hashfloat8extended(random(), 0) AS start
    WHERE EXISTS (SELECT FROM oldest WHERE place = 200 OR bytes >= 4 << 20)
    UNION ALL
    -- Each step jumps to the next key in the index, or wraps around to the first. If $3 is true,
    -- it passes all keys that have only delayed messages, and that work has no bound.
    -- With `OR` instead of `CASE`, a cached plan would read their rows, and not only the index.
    SELECT next.key, start, has_wrapped OR wraps, steps + 1, bytes + coalesce(header_bytes, 0)
    FROM sample, LATERAL (
        (
            SELECT {key_hash} AS key, pg_column_size(headers #> '{}') AS header_bytes, false AS wraps
            FROM pgmq."q_{queue}" WHERE {key_hash} > sample.key
                AND {eligible_at} <= CASE WHEN $3 THEN now() ELSE 'infinity' END ORDER BY 1 LIMIT 1
        ) UNION ALL (
            SELECT {key_hash}, pg_column_size(headers #> '{}'), true
            FROM pgmq."q_{queue}" WHERE NOT has_wrapped
                AND {eligible_at} <= CASE WHEN $3 THEN now() ELSE 'infinity' END ORDER BY 1 LIMIT 1
        ) LIMIT 1
    ) AS next
    WHERE steps < 1000 AND bytes < 4 << 20 AND (next.key <= start OR NOT (has_wrapped OR wraps))
)
SELECT head.* FROM (
    SELECT key FROM oldest_keys
    UNION ALL
    SELECT key FROM sample WHERE steps > 0 AND key NOT IN (SELECT key FROM oldest_keys)
) AS keys, LATERAL (
    SELECT msg_id, message, headers FROM pgmq."q_{queue}"
    WHERE msg_id = (
        SELECT msg_id FROM pgmq."q_{queue}" WHERE {key_hash} = keys.key AND {eligible_at} <= now()
        ORDER BY {key_hash}, {order} LIMIT 1
    )
    -- With `now()`, the planner could use the index on `vt`, and read all due rows.
    AND vt <= clock_timestamp()
    FOR UPDATE SKIP LOCKED
) AS head
LIMIT $1
