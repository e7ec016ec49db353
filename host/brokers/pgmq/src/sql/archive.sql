-- Copies a message to the archive, unless an earlier delivery has already done so.
INSERT INTO pgmq."a_{queue}" (msg_id, read_ct, enqueued_at, vt, message, headers)
SELECT msg_id, read_ct, enqueued_at, vt, message, headers FROM pgmq."q_{queue}"
WHERE msg_id = $1 AND {message_id} = $2
    AND NOT EXISTS (SELECT FROM pgmq."a_{queue}" WHERE msg_id = $1 AND {message_id} = $2)
