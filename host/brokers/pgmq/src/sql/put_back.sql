-- Undoes receive.sql for the messages with the ids $1 and the receipts $2, which nobody has seen.
UPDATE pgmq."q_{queue}"
SET vt = clock_timestamp(), read_ct = read_ct - 1
WHERE msg_id = ANY ($1) AND {message_id} || '/' || read_ct = ANY ($2)
