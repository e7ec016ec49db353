-- Inserts messages, and returns their ids in the same order.
WITH inserted AS (
    INSERT INTO pgmq."q_{queue}" (vt, message, headers)
    SELECT clock_timestamp() + make_interval(secs => delay), message,
        -- jsonb changes the spaces, the numbers and the order of keys. A header keeps the original.
        CASE WHEN body IS NULL OR message::text = body THEN headers ELSE headers || jsonb_build_object(
            'pumphouse-body',
            jsonb_build_object('text', body, 'sha256', encode(sha256(textsend(message::text)), 'hex'))
        ) END
    FROM unnest($1, $1::jsonb[], $2::jsonb[], $3)
        WITH ORDINALITY AS batch (body, message, headers, delay, place)
    ORDER BY place
    RETURNING msg_id, {message_id} AS id
)
SELECT id FROM inserted ORDER BY msg_id
