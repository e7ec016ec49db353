-- Counts up to $1 messages, or all if that is NULL.
SELECT count(*) AS messages,
    count(*) FILTER (WHERE vt <= clock_timestamp()) AS available,
    (extract(epoch FROM clock_timestamp()) - extract(epoch FROM min(enqueued_at)))::float8 AS age,
    (
        SELECT allows_all
        FROM (VALUES ('pgmq."q_{queue}"'::regclass::oid, 'SELECT')) AS relation (oid, command), LATERAL {policies}
    ) AS sees_all
FROM (SELECT enqueued_at, vt FROM pgmq."q_{queue}" ORDER BY msg_id LIMIT $1) AS oldest
