-- Leases up to $1 messages for $2 seconds. print.sql follows.
WITH selected AS (
    UPDATE pgmq."q_{queue}"
    SET vt = clock_timestamp() + make_interval(secs => $2),
        read_ct = least(greatest(read_ct, 0), 2147483646) + 1
    WHERE msg_id = ANY (ARRAY(
        SELECT msg_id FROM (
            SELECT msg_id, sum(bytes) OVER (ROWS UNBOUNDED PRECEDING) - bytes AS bytes_before
            FROM (
                SELECT msg_id,
                    coalesce(pg_column_size(message), 0) + coalesce(pg_column_size(headers), 0) AS bytes
                FROM ({due}) AS locked
            ) AS due
        ) AS summed
        -- A batch ends after 1 MiB on disk. Otherwise reading its rows could outlast their leases.
        WHERE bytes_before < 1 << 20
    ))
    RETURNING msg_id, read_ct, enqueued_at, message, headers
)
