-- Selects one message that is already leased. print.sql follows.
WITH selected AS (
    SELECT msg_id, read_ct, enqueued_at, message, headers FROM pgmq."q_{queue}"
    WHERE msg_id = $1 AND {message_id} = $2
)
