-- Returns the selected rows as text. `body` or `headers` is NULL if the row exceeds a limit.
SELECT msg_id, {message_id} AS id, read_ct, enqueued_at,
    CASE WHEN octet_length(body) <= {max_body_bytes} THEN body END AS body,
    CASE WHEN octet_length(printed.headers) <= {max_header_bytes} THEN printed.headers END AS headers
FROM selected LEFT JOIN LATERAL (
    SELECT
        -- See send.sql. The hash differs if somebody has changed the message and kept its headers.
        CASE
            WHEN headers -> 'pumphouse-body' IS NULL THEN coalesce(message::text, '')
            WHEN headers #>> '{pumphouse-body,sha256}' = encode(sha256(textsend(message::text)), 'hex')
                THEN coalesce(headers #>> '{pumphouse-body,text}', message::text)
            ELSE coalesce(message::text, '')
        END AS body,
        CASE coalesce(jsonb_typeof(headers), 'null')
            WHEN 'null' THEN '{}'
            WHEN 'object' THEN headers - 'pumphouse-body'
            ELSE jsonb_build_object('headers', headers)
        END::text AS headers
    -- Measures a row first, because printing 74 KB of `1e131071` takes 1 GB of the server's memory.
    WHERE CASE
        WHEN greatest(pg_column_size(message), pg_column_size(headers)) > {max_jsonb_bytes} THEN false
        -- `#>` decompresses. Up to 1 KiB prints as at most 11 MB, so most rows skip the slow checks.
        WHEN greatest(pg_column_size(message #> '{}'), pg_column_size(headers #> '{}')) <= 1024 THEN true
        WHEN greatest(pg_column_size(message #> '{}'), pg_column_size(headers #> '{}')) > {max_jsonb_bytes} THEN false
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
    -- Otherwise the planner would merge the queries, and print each value twice.
    OFFSET 0
) AS printed ON true
ORDER BY msg_id
