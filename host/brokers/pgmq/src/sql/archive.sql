-- Copies a message to the archive, unless an earlier delivery has already done so. Returns a row if
-- the archive has the message.
WITH earlier AS (
    SELECT msg_id FROM pgmq."a_{queue}" WHERE msg_id = $1 AND {message_id} = $2
), inserted AS (
    INSERT INTO pgmq."a_{queue}" (msg_id, read_ct, enqueued_at, vt, message, headers)
    SELECT msg_id, read_ct, enqueued_at, vt, message, headers FROM pgmq."q_{queue}"
    WHERE msg_id = $1 AND {message_id} = $2 AND NOT EXISTS (TABLE earlier)
    RETURNING msg_id
)
TABLE earlier UNION ALL TABLE inserted
