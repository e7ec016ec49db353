-- Describes the index for order by key. Returns no row if the queue doesn't exist.
SELECT (
        SELECT indisvalid FROM pg_index JOIN pg_class ON pg_class.oid = indexrelid
        WHERE indrelid = relation.oid AND relname = 'pumphouse_{queue}'
    ) AS is_valid,
    -- Under a policy with a condition, the server doesn't search an index by our expression.
    EXISTS (
        SELECT FROM unnest('{SELECT, UPDATE}'::text[]) AS command, LATERAL {policies} WHERE NOT allows_all
    ) AS has_row_condition,
    relkind = 'p' AS is_partitioned,
    -- Creating it blocks the senders, so the host does that only for a small table.
    pg_has_role(relowner, 'USAGE') AND has_schema_privilege(relnamespace, 'CREATE')
        AND relkind = 'r' AND pg_table_size(relation.oid) < 8 << 20 AS may_create
FROM pg_class AS relation JOIN pg_namespace ON pg_namespace.oid = relnamespace
WHERE nspname = 'pgmq' AND relname = 'q_{queue}'
