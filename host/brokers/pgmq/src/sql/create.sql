-- Creates the queue. First runs install.sql, unless that has run or the database has pgmq.
DO $create$ BEGIN
    -- The host would log each notice about what already exists.
    SET LOCAL client_min_messages = warning;
    IF to_regnamespace('pgmq') IS NULL THEN
        CREATE SCHEMA pgmq;
    END IF;
    -- Another role may have created the schema meanwhile. The next run of check.sql reports that.
    IF {untrusted_owner} IS NOT NULL THEN
        RETURN;
    END IF;

    IF NOT EXISTS (SELECT FROM pg_tables WHERE schemaname = 'pgmq' AND tablename = 'meta') THEN
        EXECUTE $install${install}$install$;
    END IF;
    PERFORM pgmq.create('{queue}');

-- Another host was faster. Report that as a lock, so that this host tries again. We use no advisory
-- lock, because any role could hold it forever.
EXCEPTION WHEN unique_violation OR duplicate_schema OR duplicate_table OR duplicate_object
    OR duplicate_function THEN
    RAISE lock_not_available USING MESSAGE = SQLERRM;
END $create$
