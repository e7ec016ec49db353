-- Estimates the number of messages from 16 MiB of the table. The server's statistics lag too much.
WITH sample AS (
    SELECT (16 << 20) / greatest(16 << 20, sum(pg_relation_size(relid)))::float8 AS share
    FROM (SELECT relid FROM pg_partition_tree('pgmq."q_{queue}"') UNION SELECT 'pgmq."q_{queue}"') AS tables
)
SELECT (count(*) / (TABLE sample))::int8 AS messages
FROM pgmq."q_{queue}" TABLESAMPLE SYSTEM (100 * (TABLE sample)) REPEATABLE (0)
