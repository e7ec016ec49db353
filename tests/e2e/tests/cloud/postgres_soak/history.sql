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

-- A request for a lease is an insert, also if it is refused.
CREATE FUNCTION record_busy() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN
    INSERT INTO public.history (key, kind)
    SELECT key, 'busy' FROM pumphouse.keys
    WHERE key = NEW.key AND token IS NOT NULL AND expires_at > clock_timestamp();
    RETURN NEW;
END $$;

-- A plan that was chosen for the empty table would scan all keys for each request.
ALTER FUNCTION record_busy SET enable_seqscan = off;

CREATE TRIGGER record_busy BEFORE INSERT ON pumphouse.keys
FOR EACH ROW EXECUTE FUNCTION record_busy();
