-- Like remove.sql, but changes nothing.
SELECT {message_id} || '/' || read_ct AS receipt FROM pgmq."q_{queue}"
WHERE msg_id = ANY ($1) AND {message_id} || '/' || read_ct = ANY ($2)
