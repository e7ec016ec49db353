-- Returns why a handler must not use the session's role and whether the reason is superuser rights, or no row.
-- $1 and $2 are the role and the database of the host's store. They are empty if it isn't on this server.
WITH roles AS (
    -- With SET ROLE, a handler gets even the privileges that it doesn't inherit.
    SELECT * FROM pg_roles WHERE pg_has_role(session_user, oid, 'MEMBER')
), dangers (rank, rolname, danger) AS (
    SELECT 1, rolname, 'is a superuser' FROM roles WHERE rolsuper
    UNION ALL
    SELECT 2, rolname, 'can reach the server''s files, programs or other sessions' FROM roles
    WHERE rolname IN (
        'pg_read_server_files', 'pg_write_server_files', 'pg_execute_server_program',
        'pg_signal_backend', 'pg_create_subscription'
    )
    UNION ALL
    SELECT 2, rolname, 'can read the statements of other roles, or the server''s secret settings' FROM roles
    WHERE rolname IN ('pg_monitor', 'pg_read_all_stats', 'pg_read_all_settings')
    UNION ALL
    SELECT 3, rolname, 'has CREATEROLE' FROM roles WHERE rolcreaterole
    UNION ALL
    SELECT 4, rolname, 'has REPLICATION' FROM roles WHERE rolreplication
    UNION ALL
    SELECT 5, rolname, format('may execute the function %I', proname)
    FROM roles, pg_proc JOIN pg_language ON pg_language.oid = prolang
    WHERE lanname IN ('internal', 'c') AND has_function_privilege(roles.oid, pg_proc.oid, 'EXECUTE')
        AND proname IN (
            'pg_read_file', 'pg_read_binary_file', 'pg_stat_file', 'pg_ls_dir', 'lo_import', 'lo_export',
            'pg_file_write', 'pg_file_rename', 'pg_file_unlink', 'pg_file_sync', 'pg_logdir_ls',
            'dblink', 'dblink_exec', 'dblink_connect', 'dblink_connect_u'
        )
    UNION ALL
    -- The catalog pg_parameter_acl is new in PostgreSQL 15, so this can't select from it.
    SELECT 6, rolname, 'may change a setting that is reserved for superusers'
    FROM roles JOIN pg_shdepend ON refclassid = 'pg_authid'::regclass AND refobjid = roles.oid
    WHERE classid = to_regclass('pg_parameter_acl')
    UNION ALL
    SELECT 7, rolname, 'is the role of the host''s store' FROM roles WHERE rolname = $1::text
    UNION ALL
    SELECT 8, rolname, 'can reach the host''s store' FROM roles
    WHERE rolname IN ('pg_read_all_data', 'pg_write_all_data', 'pg_maintain') AND $2::text <> ''
    UNION ALL
    SELECT 9, rolname, 'owns the database of the host''s store, or may create schemas in it'
    FROM roles, pg_database
    WHERE datname = $2::text AND (datdba = roles.oid OR has_database_privilege(roles.oid, pg_database.oid, 'CREATE'))
    UNION ALL
    -- Even without a privilege, a session there can hold the store's advisory locks.
    SELECT 10, session_user, 'connects to the database of a host''s store, which no handler may share'
    WHERE current_database() = $2::text OR EXISTS (SELECT FROM pg_namespace WHERE nspname = 'pumphouse')
    UNION ALL
    -- The schema has the queues of all tenants. A check of its tables would miss those created later.
    SELECT 11, rolname, 'can reach the queues in the schema pgmq' FROM roles, pg_namespace, pg_database
    WHERE nspname = 'pgmq' AND datname = current_database()
        AND (roles.oid IN (nspowner, datdba) OR has_schema_privilege(roles.oid, pg_namespace.oid, 'USAGE, CREATE'))
)
SELECT CASE WHEN rolname = session_user THEN danger ELSE format('is a member of %I, which %s', rolname, danger) END,
    rank = 1
FROM dangers ORDER BY rank, rolname <> session_user, rolname LIMIT 1
