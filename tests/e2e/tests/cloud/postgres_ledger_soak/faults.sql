-- Makes the ledger's transactions fail, so that the example needs no code for tests.

CREATE TABLE repairs (fixed_below bigint NOT NULL);
INSERT INTO repairs VALUES (0);

CREATE FUNCTION fail_entry() RETURNS trigger LANGUAGE plpgsql AS $$
DECLARE
    number bigint := NEW.transfer::bigint;
BEGIN
    -- These become dead letters.
    IF number % 100 = 50 AND number >= (SELECT fixed_below FROM repairs) THEN
        RAISE 'this transfer fails until it is repaired';
    END IF;

    -- Two neighbours take the same locks in opposite order.
    IF number % 100 < 2 THEN
        PERFORM pg_advisory_xact_lock(number);
        PERFORM pg_sleep(0.05);
        PERFORM pg_advisory_xact_lock(number # 1);
    END IF;

    IF random() < 0.005 THEN
        RAISE 'a random error in a statement';
    ELSIF random() < 0.0002 THEN
        PERFORM pg_terminate_backend(pg_backend_pid());
    END IF;
    RETURN NEW;
END $$;

CREATE TRIGGER fail_entry BEFORE INSERT ON entries FOR EACH ROW EXECUTE FUNCTION fail_entry();

CREATE FUNCTION fail_commit() RETURNS trigger LANGUAGE plpgsql AS $$
BEGIN
    RAISE 'a random error in the commit';
END $$;

CREATE CONSTRAINT TRIGGER fail_commit AFTER INSERT ON entries INITIALLY DEFERRED
    FOR EACH ROW WHEN (random() < 0.005) EXECUTE FUNCTION fail_commit();
