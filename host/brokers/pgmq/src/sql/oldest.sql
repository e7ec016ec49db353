-- The oldest 1,000 rows, or fewer if their headers exceed 4 MiB. Finding a key reads all
-- headers of its row, so a backlog of large rows would make every receive time out.
(
    WITH measured AS (
        SELECT msg_id, read_ct, vt, headers, count(*) OVER so_far AS place,
            sum(pg_column_size(headers #> '{}')) OVER so_far AS bytes
        FROM pgmq."q_{queue}" WINDOW so_far AS (ORDER BY msg_id ROWS UNBOUNDED PRECEDING)
        ORDER BY msg_id LIMIT 1000
    ) (
        SELECT msg_id, read_ct, vt, headers FROM measured
        LIMIT (SELECT place FROM measured WHERE bytes >= 4 << 20 LIMIT 1)
    )
    -- A leased or deferred row blocks its key, even if it isn't among the oldest.
    UNION ALL
    SELECT msg_id, read_ct, vt, headers FROM pgmq."q_{queue}" WHERE vt > now() AND read_ct > 0
) AS oldest
