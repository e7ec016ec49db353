-- Describes the queue in one row. $1 lists the privileges that the host needs on its table, and $2
-- those on its archive.
WITH tables AS (
    SELECT pg_class.* FROM pg_class JOIN pg_namespace ON pg_namespace.oid = relnamespace
    WHERE nspname = 'pgmq' AND relname IN ('q_{queue}', 'a_{queue}')
)
SELECT quote_ident(current_user) AS role,
    {untrusted_owner} AS untrusted_owner,
    current_setting('server_encoding') AS encoding,
    queue.oid IS NOT NULL AS has_table,
    has_schema_privilege(queue.relnamespace, 'USAGE') AS may_use_schema,
    (SELECT bool_and(has_table_privilege(queue.oid, name)) FROM unnest($1) AS name) AS may_use_table,
    archive.oid IS NOT NULL OR $2 = '{}' AS has_archive,
    (SELECT bool_and(has_table_privilege(archive.oid, name)) FROM unnest($2) AS name) IS NOT false AS may_use_archive
FROM (SELECT) AS one_row
    LEFT JOIN tables AS queue ON queue.relname = 'q_{queue}'
    LEFT JOIN tables AS archive ON archive.relname = 'a_{queue}'
