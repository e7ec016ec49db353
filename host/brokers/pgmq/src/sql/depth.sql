SELECT count(*) AS messages,
    (extract(epoch FROM clock_timestamp()) - extract(epoch FROM min(enqueued_at)))::float8 AS age
FROM pgmq."q_{queue}"
