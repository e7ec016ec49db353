-- Returns the selected rows as text. `body` or `headers` is NULL if the row exceeds a limit.
-- Without each `OFFSET 0`, the planner would merge the queries, and compute values repeatedly.
SELECT msg_id, {message_id} AS id, read_ct, enqueued_at,
    CASE WHEN octet_length(body) <= {max_body_bytes} THEN body END AS body,
    CASE WHEN octet_length(header_text) <= {max_header_bytes} THEN header_text END AS headers
FROM selected LEFT JOIN LATERAL (
    SELECT header_text,
        -- See send.sql. The hash differs if somebody has changed the message and kept its headers.
        CASE
            WHEN original IS NULL THEN coalesce(message_text, '')
            WHEN hash = encode(sha256(textsend(message_text)), 'hex') THEN original
            ELSE coalesce(message_text, '')
        END AS body
    FROM (
        SELECT message::text AS message_text,
            headers #>> '{pumphouse-body,text}' AS original,
            headers #>> '{pumphouse-body,sha256}' AS hash,
            CASE coalesce(jsonb_typeof(headers), 'null')
                WHEN 'null' THEN '{}'
                WHEN 'object' THEN headers - 'pumphouse-body'
                ELSE jsonb_build_object('headers', headers)
            END::text AS header_text
        FROM (
            SELECT message #> '{}' AS message, headers #> '{}' AS headers
            WHERE greatest(pg_column_size(message), pg_column_size(headers), 0) <= {max_jsonb_bytes}
            OFFSET 0
        ) AS decompressed
        -- Measures a row first, because printing 74 KB of `1e131071` takes 1 GB of the server's memory.
        WHERE CASE
            -- Ordinary rows skip the slow checks, until the batch has had one oversized row.
            WHEN coalesce(pg_column_size(message), 0) + coalesce(pg_column_size(headers), 0) <= {max_unchecked_bytes}
                AND current_setting('pumphouse.checks_all_rows', true) IS DISTINCT FROM 'on' THEN true
            WHEN greatest(pg_column_size(message), pg_column_size(headers)) > {max_jsonb_bytes} THEN false
            -- The search for numbers would overflow the stack.
            WHEN message @? 'strict $.**{{excess_depth}}' OR headers @? 'strict $.**{{excess_depth}}' THEN false
            ELSE (
                -- Estimates the printed digits. Those before the point are rounded up to a power of four.
                SELECT coalesce(sum(scale(item::numeric) + (4 << 2 * width_bucket(
                    abs(item::numeric), '{1e4, 1e16, 1e64, 1e256, 1e1024, 1e4096, 1e16384, 1e65536}'::numeric[]
                ))), 0) <= {max_jsonb_bytes}
                -- Other numbers print about as long as they were sent. `jsonb_path_query` takes quadratic time.
                FROM jsonb_array_elements(jsonb_path_query_array(
                    jsonb_build_array(message, headers), 'strict $.** ? (@.abs() > 1e16 || @.abs() < 1e-16)'
                )) AS item
            )
        END
        OFFSET 0
    ) AS texts
    -- Always true. After an oversized row, the setting makes the rest of the transaction check all rows.
    WHERE CASE
        WHEN greatest(
            octet_length(message_text), octet_length(header_text), octet_length(original), octet_length(hash)
        ) > {max_body_bytes} THEN set_config('pumphouse.checks_all_rows', 'on', true) = 'on'
        ELSE true
    END
    OFFSET 0
) AS printed ON true
ORDER BY msg_id
