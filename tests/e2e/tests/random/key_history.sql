-- Records what happens to each key, in the transaction that does it. A change holds the lock of
-- the key's row, so `id` has the true order of a key's leases and marks.
CREATE TABLE history (
    id bigserial,
    key bytea NOT NULL,
    kind text NOT NULL,
    host text NOT NULL DEFAULT current_setting('application_name'),
    at timestamptz NOT NULL DEFAULT clock_timestamp()
);

CREATE FUNCTION record_change() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN
    IF NEW.token IS NULL THEN
        INSERT INTO public.history (key, kind) VALUES (NEW.key, 'mark');
    -- Renewals and releases keep the token.
    ELSIF NEW.token IS DISTINCT FROM OLD.token THEN
        INSERT INTO public.history (key, kind) VALUES (NEW.key, 'lease');
    END IF;
    RETURN NULL;
END $$;

CREATE TRIGGER record_change AFTER INSERT OR UPDATE ON pumphouse.keys
FOR EACH ROW EXECUTE FUNCTION record_change();
