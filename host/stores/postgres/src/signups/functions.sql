-- The functions and triggers of the tenants on plans.
--
-- A statement sees only what was committed before it began. So work that must first wait for a lock,
-- and then read other rows, is a function of several statements.
--
-- To prevent deadlocks, locks are taken in this order:
-- 1. the tenant's name, with `name_lock`;
-- 2. its histories, components, secrets and tokens;
-- 3. rows of `signups`, sorted by name;
-- 4. their messages, or the table `plans`.
-- A sign-up and a removal deviate, but only where no other transaction can lock the same rows.

CREATE OR REPLACE FUNCTION pumphouse.random_id() RETURNS bigint LANGUAGE sql AS $$
    SELECT ('x' || md5(gen_random_uuid()::text))::bit(64)::bigint
$$;

CREATE OR REPLACE FUNCTION pumphouse.millis(timestamptz) RETURNS bigint LANGUAGE sql STABLE AS $$
    SELECT floor(date_part('epoch', $1) * 1000)::bigint
$$;

-- The key of an advisory lock. A sign-up and a removal hold it exclusively.
CREATE OR REPLACE FUNCTION pumphouse.name_lock(text) RETURNS bigint LANGUAGE sql IMMUTABLE AS $$
    SELECT hashtextextended($1, 1347767632)
$$;

-- Whether the tenant with this id has messages in other queues than these.
CREATE OR REPLACE FUNCTION pumphouse.has_other_queues(bigint, text[]) RETURNS boolean
LANGUAGE sql STABLE STRICT SET enable_seqscan = off AS $$
    SELECT EXISTS (SELECT FROM pumphouse.backlog_messages WHERE tenant_id = $1 AND queue != ALL ($2))
$$;

-- Returns `added`, `exists` or `full`.
CREATE OR REPLACE FUNCTION pumphouse.add_signup(
    new_name text, new_plan text, new_id bigint, new_state text, new_reset_id bigint,
    new_revision bigint, new_pauses jsonb, max_tenants bigint
) RETURNS text LANGUAGE plpgsql SET enable_seqscan = off AS $$ BEGIN
    PERFORM pg_advisory_xact_lock(pumphouse.name_lock(new_name));
    IF EXISTS (SELECT FROM pumphouse.signups WHERE name = new_name) THEN
        RETURN 'exists';
    END IF;
    PERFORM pg_advisory_xact_lock(1347767632, 3);
    IF (SELECT coalesce(sum(tenants), 0) FROM pumphouse.plans) >= max_tenants THEN
        RETURN 'full';
    END IF;

    INSERT INTO pumphouse.signups (name, plan, id, state, reset_id, revision, pauses)
    VALUES (new_name, new_plan, new_id, new_state, new_reset_id, new_revision, new_pauses)
    ON CONFLICT (name) DO NOTHING;
    -- An earlier tenant of the configuration may have left rows under this name.
    UPDATE pumphouse.histories SET is_on_plan = true
    WHERE handler >= new_name || '/' AND handler < new_name || '0';
    UPDATE pumphouse.secrets SET is_on_plan = true
    WHERE handler >= new_name || '/' AND handler < new_name || '0';
    UPDATE pumphouse.tokens SET is_on_plan = true
    WHERE name >= new_name || '/' AND name < new_name || '0';
    RETURN 'added';
END $$;

-- Locks the tenant's row last, so that the pushes for other tenants don't wait for a large removal.
-- Nothing else waits for the messages of a tenant that is being erased.
CREATE OR REPLACE FUNCTION pumphouse.remove_signup(old_name text, old_id bigint) RETURNS void
LANGUAGE plpgsql SET enable_seqscan = off AS $$ BEGIN
    PERFORM pg_advisory_xact_lock(pumphouse.name_lock(old_name));
    PERFORM FROM pumphouse.signups WHERE name = old_name AND id = old_id AND state = 'erasing';
    IF NOT FOUND THEN
        RETURN;
    END IF;

    DELETE FROM pumphouse.histories WHERE handler >= old_name || '/' AND handler < old_name || '0';
    DELETE FROM pumphouse.component_chunks
    WHERE handler >= old_name || '/' AND handler < old_name || '0';
    DELETE FROM pumphouse.secrets WHERE handler >= old_name || '/' AND handler < old_name || '0';
    DELETE FROM pumphouse.tokens WHERE name >= old_name || '/' AND name < old_name || '0';
    DELETE FROM pumphouse.usage WHERE tenant = old_name;
    DELETE FROM pumphouse.backlog_messages WHERE tenant_id = old_id;
    DELETE FROM pumphouse.signups WHERE name = old_name;

    INSERT INTO pumphouse.erasures VALUES (old_name, pumphouse.millis(clock_timestamp()))
    ON CONFLICT (name) DO UPDATE SET erased_at = greatest(erasures.erased_at, excluded.erased_at);
END $$;

CREATE OR REPLACE FUNCTION pumphouse.release_signup(
    tenant_name text, old_host bigint, known_revision bigint, queues text[], retry_micros bigint,
    host_configuration text
) RETURNS void LANGUAGE plpgsql AS $$
DECLARE
    tenant pumphouse.signups;
    retry timestamptz := clock_timestamp() + retry_micros * interval '1 microsecond';
    wake timestamptz;
BEGIN
    SELECT * INTO tenant FROM pumphouse.signups WHERE name = tenant_name AND host = old_host
    FOR UPDATE;
    IF NOT FOUND THEN
        RETURN;
    END IF;

    -- The new revision has already unblocked the queues.
    IF tenant.revision != known_revision THEN
        UPDATE pumphouse.signups
        SET host = NULL, wake_at = CASE WHEN backlog > 0 THEN clock_timestamp() END
        WHERE name = tenant_name;
        RETURN;
    END IF;

    SELECT min((
        SELECT due_at FROM pumphouse.backlog_messages WHERE tenant_id = tenant.id AND queue = it
        ORDER BY due_at LIMIT 1
    )) INTO wake FROM unnest(queues) AS it;
    IF retry IS NOT NULL AND pumphouse.has_other_queues(tenant.id, queues) THEN
        wake := least(wake, retry);
    END IF;

    UPDATE pumphouse.signups
    SET host = NULL, open_queues = queues, retry_at = retry, configuration = host_configuration,
        wake_at = CASE WHEN wake IS NOT NULL THEN greatest(wake, clock_timestamp()) END
    WHERE name = tenant_name;
END $$;

CREATE OR REPLACE FUNCTION pumphouse.unblock_signups(new_configuration text) RETURNS void
LANGUAGE plpgsql AS $$
DECLARE
    names text[] := ARRAY(
        SELECT name FROM pumphouse.signups WHERE configuration != new_configuration
        ORDER BY name FOR UPDATE
    );
BEGIN
    UPDATE pumphouse.signups SET open_queues = NULL, retry_at = NULL, configuration = NULL,
        wake_at = CASE WHEN host IS NULL AND backlog > 0 AND pumphouse.has_other_queues(id, open_queues)
            THEN least(wake_at, now()) ELSE wake_at END
    WHERE name = ANY (names);
END $$;

CREATE OR REPLACE FUNCTION pumphouse.count_signup() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN
    IF old.plan IS DISTINCT FROM new.plan THEN
        PERFORM pg_advisory_xact_lock(1347767632, 3);
        UPDATE pumphouse.plans SET tenants = tenants - 1 WHERE name = old.plan;
        INSERT INTO pumphouse.plans SELECT new.plan, 1 WHERE new.plan IS NOT NULL
        ON CONFLICT (name) DO UPDATE SET tenants = plans.tenants + 1;
    END IF;
    RETURN NULL;
END $$;
DROP TRIGGER IF EXISTS count_signup ON pumphouse.signups;
CREATE TRIGGER count_signup AFTER INSERT OR DELETE OR UPDATE OF plan ON pumphouse.signups
FOR EACH ROW EXECUTE FUNCTION pumphouse.count_signup();

CREATE OR REPLACE FUNCTION pumphouse.unblock_queues() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN
    new.open_queues = NULL; new.retry_at = NULL; new.configuration = NULL;
    IF new.host IS NULL AND new.backlog > 0 THEN
        new.wake_at = least(new.wake_at, clock_timestamp());
    END IF;
    RETURN new;
END $$;
DROP TRIGGER IF EXISTS unblock_queues ON pumphouse.signups;
CREATE TRIGGER unblock_queues BEFORE UPDATE OF revision ON pumphouse.signups
FOR EACH ROW EXECUTE FUNCTION pumphouse.unblock_queues();

-- Waits for a sign-up or a removal of the name, which wouldn't see the new row.
CREATE OR REPLACE FUNCTION pumphouse.set_is_on_plan() RETURNS trigger
LANGUAGE plpgsql SET enable_seqscan = off AS $$
DECLARE
    tenant text;
BEGIN
    IF tg_table_name = 'tokens' THEN
        tenant := split_part(new.name, '/', 1);
    ELSE
        tenant := split_part(new.handler, '/', 1);
    END IF;
    PERFORM pg_advisory_xact_lock_shared(pumphouse.name_lock(tenant));
    new.is_on_plan = EXISTS (SELECT FROM pumphouse.signups WHERE name = tenant);
    RETURN new;
END $$;
DROP TRIGGER IF EXISTS set_is_on_plan ON pumphouse.histories;
CREATE TRIGGER set_is_on_plan BEFORE INSERT ON pumphouse.histories
FOR EACH ROW EXECUTE FUNCTION pumphouse.set_is_on_plan();
DROP TRIGGER IF EXISTS set_is_on_plan ON pumphouse.secrets;
CREATE TRIGGER set_is_on_plan BEFORE INSERT ON pumphouse.secrets
FOR EACH ROW EXECUTE FUNCTION pumphouse.set_is_on_plan();
DROP TRIGGER IF EXISTS set_is_on_plan ON pumphouse.tokens;
CREATE TRIGGER set_is_on_plan BEFORE INSERT ON pumphouse.tokens
FOR EACH ROW EXECUTE FUNCTION pumphouse.set_is_on_plan();

CREATE OR REPLACE FUNCTION pumphouse.renew_revision() RETURNS trigger
LANGUAGE plpgsql SET enable_seqscan = off AS $$ BEGIN
    UPDATE pumphouse.signups SET revision = pumphouse.random_id()
    WHERE name = split_part(new.handler, '/', 1);
    RETURN NULL;
END $$;
DROP TRIGGER IF EXISTS renew_revision ON pumphouse.histories;
CREATE TRIGGER renew_revision AFTER INSERT OR UPDATE OF revision ON pumphouse.histories
FOR EACH ROW WHEN (new.is_on_plan) EXECUTE FUNCTION pumphouse.renew_revision();
DROP TRIGGER IF EXISTS renew_revision ON pumphouse.secrets;
CREATE TRIGGER renew_revision AFTER INSERT OR UPDATE OF revision ON pumphouse.secrets
FOR EACH ROW WHEN (new.is_on_plan) EXECUTE FUNCTION pumphouse.renew_revision();
