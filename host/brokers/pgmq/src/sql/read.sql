-- Selects one message that is already leased. print.sql follows.
WITH selected AS (SELECT * FROM pgmq."q_{queue}" WHERE msg_id = $1 AND {message_id} = $2)
