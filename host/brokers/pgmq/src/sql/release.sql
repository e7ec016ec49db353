-- Like remove.sql, but makes the messages due after the seconds in $3.
-- A join with the arrays would be planned as a nested loop, which took ten times as long.
UPDATE pgmq."q_{queue}"
SET vt = clock_timestamp() + make_interval(secs => ($3)[array_position($2, {message_id} || '/' || read_ct)])
WHERE msg_id = ANY ($1) AND {message_id} || '/' || read_ct = ANY ($2)
RETURNING {message_id} || '/' || read_ct AS receipt
