-- The oldest 1,000 rows, or fewer if their headers exceed 4 MiB on disk. Finding a key reads all
-- headers of its row, so a backlog of large rows would make every receive time out.
(
    SELECT msg_id, read_ct, vt, headers FROM (
        SELECT msg_id, read_ct, vt, headers, sum(pg_column_size(headers))
            OVER (ORDER BY msg_id ROWS BETWEEN UNBOUNDED PRECEDING AND 1 PRECEDING) AS bytes_before
        FROM pgmq."q_{queue}" ORDER BY msg_id LIMIT 1000
    ) AS summed
    WHERE coalesce(bytes_before, 0) < 4 << 20
    -- A leased or deferred row blocks its key, even if it isn't among the oldest.
    UNION ALL
    SELECT msg_id, read_ct, vt, headers FROM pgmq."q_{queue}" WHERE vt > now() AND read_ct > 0
) AS oldest
