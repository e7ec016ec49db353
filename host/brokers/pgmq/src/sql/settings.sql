-- Lists the settings that can drop, hide, reorder or refuse messages. Reads only the catalog.
-- $1 has the host's commands on the queue's table, and $2 those on its archive. $3 says whether order
-- matters, and $4 is the size of the pool.
WITH RECURSIVE tree AS (
    SELECT pg_class.oid, true AS is_root, commands
    FROM (VALUES ('q_{queue}'::name, $1), ('a_{queue}', $2)) AS used (relname, commands)
        JOIN pg_class USING (relname)
    WHERE relnamespace = to_regnamespace('pgmq') AND commands <> '{}'
    UNION
    SELECT inhrelid, false, commands FROM tree JOIN pg_inherits ON inhparent = tree.oid
), tables AS (
    SELECT *, oid::regclass AS name, 'INSERT' = ANY (commands) AS inserts, 'DELETE' = ANY (commands) AS is_source
    FROM tree JOIN pg_class USING (oid)
), roots AS (
    SELECT * FROM tables WHERE is_root
), access AS (
    SELECT name, command, policies.* FROM roots AS relation, unnest(commands) AS command, LATERAL {policies}
), before_triggers AS (
    -- The bits are ROW (1), BEFORE (2), INSERT (4), DELETE (8) and UPDATE (16).
    SELECT name, tgname FROM tables JOIN pg_trigger ON tgrelid = tables.oid
    WHERE tgenabled IN ('O', 'A') AND (is_root OR tgparentid = 0)
        AND tgtype & 3 = 3 AND tgtype & CASE WHEN inserts THEN 4 ELSE 8 | 16 END <> 0
), id_sequences AS (
    -- An identity column owns its sequence (i). So does a `serial` (a), but using that needs a privilege.
    SELECT inserts, is_source, deptype = 'a' AS is_serial, pg_sequence.*
    FROM roots JOIN pg_attribute ON attrelid = roots.oid AND attname = 'msg_id'
        JOIN pg_depend ON (refclassid, refobjid, refobjsubid) = ('pg_class'::regclass, attrelid, attnum)
        JOIN pg_sequence ON classid = 'pg_class'::regclass AND objid = seqrelid
), refusals (text) AS (
    SELECT format('row-level security allows the role no %s: run `CREATE POLICY %I ON %s FOR %1$s TO %4$I %s (true)`',
        command, lower(command) || '_' || current_user, name, current_user,
        CASE command WHEN 'INSERT' THEN 'WITH CHECK' ELSE 'USING' END)
    FROM access WHERE NOT allows_some

    UNION SELECT format('row-level security fails every statement: run `ALTER ROLE %I SET row_security = on`', current_user)
    FROM roots WHERE row_security_active(oid) AND NOT current_setting('row_security')::bool

    UNION SELECT format('a crash would empty the table: run `ALTER TABLE %s SET LOGGED`', name)
    FROM tables WHERE relpersistence <> 'p'

    -- The events are UPDATE (2), INSERT (3) and DELETE (4). The first two are in a WITH, which allows no DO ALSO.
    UNION SELECT format('a rule rewrites the host''s statements: use a trigger, and run `DROP RULE %I ON %s`', rulename, name)
    FROM roots JOIN pg_rewrite ON ev_class = roots.oid
    WHERE ev_enabled IN ('O', 'A')
        AND CASE ev_type WHEN '2' THEN is_source WHEN '3' THEN inserts WHEN '4' THEN is_source AND is_instead END

    UNION SELECT format('%s has no column %s of type %s: restore it, or upgrade pgmq to 1.5 or later', name, needed, type)
    FROM roots, (VALUES ('msg_id'::name, 'int8'::regtype), ('read_ct', 'int4'), ('enqueued_at', 'timestamptz'),
        ('vt', 'timestamptz'), ('message', 'jsonb'), ('headers', 'jsonb')) AS columns (needed, type)
    WHERE NOT EXISTS (SELECT FROM pg_attribute WHERE (attrelid, attname, atttypid) = (roots.oid, needed, type))

    UNION SELECT format('the host has no value for a column: give it a default, or run `ALTER TABLE %s ALTER %I DROP NOT NULL`', name, attname)
    FROM roots JOIN pg_attribute ON attrelid = roots.oid
    WHERE inserts AND attnum > 0 AND attnotnull AND NOT atthasdef AND attidentity = ''
        AND attname NOT IN ('msg_id', 'read_ct', 'enqueued_at', 'vt', 'message', 'headers')
        AND name NOT IN (SELECT name FROM before_triggers)

    UNION SELECT format('the role lacks a privilege: run `GRANT USAGE ON %s TO %I`', seqrelid::regclass, current_user)
    FROM id_sequences
    WHERE inserts AND $2 = '{}' AND CASE WHEN is_serial THEN NOT has_sequence_privilege(seqrelid, 'USAGE, UPDATE') END

    UNION SELECT format('a publication forbids changes to a table without a replica identity: run `ALTER TABLE %s REPLICA IDENTITY FULL`', name)
    FROM tables WHERE is_source AND relkind = 'r' AND relreplident <> 'f' AND CASE
        WHEN NOT EXISTS (SELECT FROM pg_index WHERE indrelid = tables.oid AND (indisreplident OR indisprimary AND relreplident = 'd'))
        THEN EXISTS (
            SELECT FROM pg_publication, pg_get_publication_tables(pubname::text) AS published (id)
            WHERE (pubupdate OR pubdelete) AND id IN (tables.oid, pg_partition_root(tables.oid))
        ) END
), warnings (text) AS (
    SELECT format('row-level security on %s has a condition for %s, which can hide or refuse messages: give the role %I a policy with `USING (true)`, and no restrictive one',
        name, string_agg(command, ', ' ORDER BY command), current_user)
    FROM access WHERE NOT allows_all GROUP BY name

    UNION SELECT format('the trigger %I on %s can skip or change messages: make it an AFTER trigger', tgname, name)
    FROM before_triggers

    -- A receive changes only two columns. pgmq's own keys contain `msg_id`, so they refuse nothing.
    UNION SELECT format('the constraint %I on %s can refuse messages: drop it, unless all messages satisfy it', label, name)
    FROM roots, LATERAL (
        SELECT conname, conkey, false FROM pg_constraint WHERE conrelid = roots.oid AND contype IN ('c', 'f', 'x')
        UNION ALL
        SELECT relname, indkey::int2[], true FROM pg_index JOIN pg_class ON pg_class.oid = indexrelid
        WHERE indrelid = roots.oid AND indisunique
    ) AS constraints (label, numbers, is_unique),
        coalesce(ARRAY(SELECT attname FROM pg_attribute WHERE attrelid = roots.oid AND attnum = ANY (numbers))) AS columns
    WHERE (inserts OR columns && '{vt, read_ct}') AND NOT (is_unique AND 'msg_id' = ANY (columns))

    UNION SELECT format('one old row that violates the constraint %I stops all receives: run `ALTER TABLE %s VALIDATE CONSTRAINT %1$I`', conname, name)
    FROM roots JOIN pg_constraint ON conrelid = roots.oid WHERE is_source AND contype = 'c' AND NOT convalidated

    UNION SELECT format('the foreign key %I of %s can keep handled messages in %s, so they run again: give it ON DELETE SET NULL or CASCADE',
        conname, conrelid::regclass, name)
    FROM roots JOIN pg_constraint ON confrelid = roots.oid WHERE is_source AND confdeltype IN ('a', 'r')

    UNION SELECT format('ids don''t follow the order of sending, so messages can overtake: run `ALTER SEQUENCE %s CACHE 1 INCREMENT 1 NO CYCLE`', seqrelid::regclass)
    FROM id_sequences WHERE $3 AND is_source AND (seqcache > 1 OR seqincrement < 0 OR seqcycle)

    UNION SELECT format('each receive reads the whole backlog: run `CREATE INDEX%s ON %s (%s)`',
        CASE relkind WHEN 'r' THEN ' CONCURRENTLY' END, name, attname)
    FROM roots JOIN pg_attribute ON attrelid = roots.oid AND attname IN ('msg_id', 'vt')
    WHERE is_source AND relkind IN ('r', 'p')
        AND NOT EXISTS (SELECT FROM pg_index WHERE indrelid = roots.oid AND indkey[0] = attnum AND indisvalid AND indpred IS NULL)

    UNION SELECT format('without autovacuum, handled messages slow down receives: run `ALTER TABLE %s RESET (autovacuum_enabled)`', name)
    FROM tables, pg_options_to_table(reloptions)
    WHERE is_source AND CASE option_name WHEN 'autovacuum_enabled' THEN NOT option_value::bool END

    UNION SELECT format('%s refuses messages that fit no partition: add a default partition', name)
    FROM roots JOIN pg_partitioned_table ON partrelid = roots.oid WHERE inserts AND partstrat <> 'h' AND partdefid = 0

    UNION SELECT format('each host needs up to %s connections, or its requests fail: run `ALTER ROLE %I CONNECTION LIMIT -1`', $4, rolname)
    FROM pg_roles WHERE rolname = session_user AND NOT rolsuper AND rolconnlimit BETWEEN 0 AND $4 - 1
), unverified (text) AS (
    SELECT format('%s has partitions or child tables, and dropping one loses its messages: check that no job does that, such as the retention in pg_partman''s part_config', name)
    FROM roots WHERE relname = 'q_{queue}' AND (relkind = 'p' OR EXISTS (SELECT FROM pg_inherits WHERE inhparent = roots.oid))

    UNION SELECT format('%s is a view or a foreign table, so the host can''t see what hides or drops its messages: use an ordinary table', name)
    FROM tables WHERE relkind NOT IN ('r', 'p')
)
SELECT ARRAY(TABLE refusals ORDER BY 1) AS refusals, ARRAY(TABLE warnings ORDER BY 1) AS warnings,
    ARRAY(TABLE unverified ORDER BY 1) AS unverified
