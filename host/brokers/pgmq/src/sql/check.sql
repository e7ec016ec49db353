-- Describes the queue's table, or returns no row. $1 lists the privileges that the host needs on it.
SELECT quote_ident(current_user) AS role,
    has_schema_privilege(relnamespace, 'USAGE') AS may_use_schema,
    (SELECT bool_and(has_table_privilege(pg_class.oid, name)) FROM unnest($1) AS name) AS may_use_table,
    EXISTS (SELECT FROM pg_attribute WHERE attrelid = pg_class.oid AND attname = 'headers') AS has_headers,
    relpersistence = 'p' AS is_logged
FROM pg_class JOIN pg_namespace ON pg_namespace.oid = relnamespace
WHERE nspname = 'pgmq' AND relname = 'q_{queue}'
