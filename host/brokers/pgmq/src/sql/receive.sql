-- Leases messages for $2 seconds. `body` or `headers` is NULL if it is too large for the host.
-- A sender can put anything into a row. That must not fail the statement, which would stop the queue.
WITH leased AS (
    UPDATE pgmq."q_{queue}"
    SET vt = clock_timestamp() + make_interval(secs => $2),
        read_ct = least(greatest(read_ct, 0), 2147483646) + 1
    WHERE msg_id = ANY ({due})
    RETURNING msg_id, {message_id} AS id, read_ct, enqueued_at,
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
)
SELECT msg_id, id, read_ct, enqueued_at,
    CASE WHEN octet_length(body) <= {max_body_bytes} THEN body END AS body,
    CASE WHEN octet_length(headers) <= {max_header_bytes} THEN headers END AS headers
FROM leased ORDER BY msg_id
