-- Describes the index for order by key. Returns no row if the queue doesn't exist.
SELECT (
        SELECT indisvalid FROM pg_index JOIN pg_class ON pg_class.oid = indexrelid
        WHERE indrelid = queue.oid AND relname = 'pumphouse_{queue}'
    ) AS is_valid,
    -- Under a policy with a condition, the server doesn't search an index by our expression.
    row_security_active(queue.oid) AND (
        SELECT bool_and(polpermissive) AND bool_or(polcmd = '*' AND pg_get_expr(polqual, polrelid) = 'true')
        FROM pg_policy WHERE polrelid = queue.oid
            AND EXISTS (SELECT FROM unnest(polroles) AS role WHERE role = 0 OR pg_has_role(role, 'USAGE'))
    ) IS NOT true AS has_row_condition,
    relkind = 'p' AS is_partitioned,
    -- Creating it blocks the senders, so the host does that only for a small table.
    pg_has_role(relowner, 'USAGE') AND has_schema_privilege(relnamespace, 'CREATE')
        AND relkind = 'r' AND pg_table_size(queue.oid) < 8 << 20 AS may_create
FROM pg_class AS queue JOIN pg_namespace ON pg_namespace.oid = relnamespace
WHERE nspname = 'pgmq' AND relname = 'q_{queue}'
