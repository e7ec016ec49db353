-- Removes the messages with the ids $1 and the receipts $2. Returns the receipts that were valid.
-- A receipt contains `read_ct`, so it does nothing once another host has received the message.
DELETE FROM pgmq."q_{queue}"
WHERE msg_id = ANY ($1) AND {message_id} || '/' || read_ct = ANY ($2)
RETURNING {message_id} || '/' || read_ct AS receipt
