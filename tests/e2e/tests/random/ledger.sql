-- The handlers' tables. Each call adds an entry and changes a balance.
CREATE SCHEMA ledger;
CREATE TABLE ledger.entries (call text NOT NULL);
-- Few enough that calls often wait for each other.
CREATE TABLE ledger.accounts (id int PRIMARY KEY, balance bigint NOT NULL DEFAULT 0);
INSERT INTO ledger.accounts (id) SELECT generate_series(0, 99);

GRANT USAGE ON SCHEMA ledger TO PUBLIC;
GRANT ALL ON ALL TABLES IN SCHEMA ledger TO PUBLIC;

CREATE FUNCTION ledger.apply(call text, may_deadlock boolean) RETURNS void LANGUAGE plpgsql AS $$
DECLARE
    number bigint := call::json->>'number';
BEGIN
    INSERT INTO ledger.entries VALUES (call);

    IF may_deadlock THEN
        PERFORM pg_advisory_xact_lock(number);
        PERFORM pg_sleep(0.05);
        PERFORM pg_advisory_xact_lock(number # 1);
    END IF;

    IF call::json->>'failure' = 'Connection' THEN
        PERFORM pg_terminate_backend(pg_backend_pid());
    END IF;
END $$;

CREATE FUNCTION ledger.refuse_commit() RETURNS trigger LANGUAGE plpgsql AS $$
BEGIN
    RAISE 'on purpose';
END $$;

CREATE CONSTRAINT TRIGGER refuse_commit AFTER INSERT ON ledger.entries INITIALLY DEFERRED
    FOR EACH ROW WHEN (NEW.call::json->>'failure' = 'Commit') EXECUTE FUNCTION ledger.refuse_commit();
