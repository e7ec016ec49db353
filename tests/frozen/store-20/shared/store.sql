SET client_encoding = 'UTF8';
SET standard_conforming_strings = on;
SELECT pg_catalog.set_config('search_path', '', false);
SET check_function_bodies = false;
SET xmloption = content;
SET client_min_messages = warning;
SET row_security = off;
CREATE SCHEMA pumphouse;
SET default_tablespace = '';
SET default_table_access_method = heap;
CREATE TABLE pumphouse.signups (
    name text NOT NULL COLLATE pg_catalog."C",
    id bigint NOT NULL,
    plan text NOT NULL,
    state text NOT NULL,
    reset_id bigint NOT NULL,
    revision bigint NOT NULL,
    pauses jsonb NOT NULL,
    backlog bigint DEFAULT 0 NOT NULL,
    backlog_bytes bigint DEFAULT 0 NOT NULL,
    host bigint,
    wake_at timestamp with time zone,
    open_queues text[],
    retry_at timestamp with time zone,
    configuration text,
    imported_position bigint DEFAULT 0 NOT NULL
)
WITH (fillfactor='70');
CREATE FUNCTION pumphouse.add_message(tenant pumphouse.signups, new_queue text, new_key bytea, new_size bigint, due timestamp with time zone, new_deliveries bigint, first_received bigint, new_envelope bytea, new_body bytea) RETURNS pumphouse.signups
    LANGUAGE plpgsql
    AS $$ BEGIN
    IF new_key IS NOT NULL THEN
        -- Backwards, because the index still has the key's removed messages until a vacuum.
        PERFORM FROM pumphouse.backlog_messages WHERE key BETWEEN new_key AND new_key
        ORDER BY key DESC, position DESC LIMIT 1;
        IF FOUND THEN
            due := NULL;
        END IF;
    END IF;
    INSERT INTO pumphouse.backlog_messages
        (tenant_id, queue, key, size, due_at, deliveries, first_received_at, envelope, body)
    VALUES (
        tenant.id, new_queue, new_key, new_size, due, new_deliveries, first_received, new_envelope,
        new_body
    );
    tenant.backlog := tenant.backlog + 1;
    tenant.backlog_bytes := tenant.backlog_bytes + new_size;
    IF due IS NOT NULL THEN
        tenant.wake_at := pumphouse.wake_for(tenant, new_queue, due);
    END IF;
    RETURN tenant;
END $$;
CREATE FUNCTION pumphouse.add_signup(new_name text, new_plan text, new_id bigint, new_state text, new_reset_id bigint, new_revision bigint, new_pauses jsonb, max_tenants bigint) RETURNS text
    LANGUAGE plpgsql
    SET enable_seqscan TO 'off'
    AS $$ BEGIN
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
CREATE FUNCTION pumphouse.count_signup() RETURNS trigger
    LANGUAGE plpgsql
    AS $$ BEGIN
    IF old.plan IS DISTINCT FROM new.plan THEN
        PERFORM pg_advisory_xact_lock(1347767632, 3);
        UPDATE pumphouse.plans SET tenants = tenants - 1 WHERE name = old.plan;
        INSERT INTO pumphouse.plans SELECT new.plan, 1 WHERE new.plan IS NOT NULL
        ON CONFLICT (name) DO UPDATE SET tenants = plans.tenants + 1;
    END IF;
    RETURN NULL;
END $$;
CREATE FUNCTION pumphouse.erase_message() RETURNS trigger
    LANGUAGE plpgsql
    AS $$ BEGIN
    new.share = NULL; new.size = NULL; new.envelope = NULL; new.body = NULL;
    IF new.state = 2 THEN
        new.error = ''; new.cause_hash = 0; new.first_error = NULL; new.redrive_error = NULL;
    END IF;
    RETURN new;
END $$;
CREATE FUNCTION pumphouse.group_by_tenant(text[]) RETURNS TABLE(name text, indexes integer[])
    LANGUAGE sql IMMUTABLE
    AS $_$
    SELECT name, array_agg(number::integer ORDER BY number)
    FROM unnest($1) WITH ORDINALITY AS given (name, number) GROUP BY name ORDER BY name COLLATE "C"
$_$;
CREATE FUNCTION pumphouse.has_other_queues(bigint, text[]) RETURNS boolean
    LANGUAGE sql STABLE STRICT
    SET enable_seqscan TO 'off'
    AS $_$
    SELECT EXISTS (SELECT FROM pumphouse.backlog_messages WHERE tenant_id = $1 AND queue != ALL ($2))
$_$;
CREATE FUNCTION pumphouse.import_messages(tenants text[], tenant_ids bigint[], queues text[], positions bigint[], due_micros bigint[], deliveries bigint[], first_received bigint[], keys bytea[], sizes bigint[], envelopes bytea[], bodies bytea[]) RETURNS void
    LANGUAGE plpgsql
    AS $$
DECLARE
    part record;
    tenant pumphouse.signups;
    i integer;
BEGIN
    FOR part IN SELECT * FROM pumphouse.group_by_tenant(tenants) LOOP
        SELECT * INTO tenant FROM pumphouse.signups WHERE name = part.name FOR UPDATE;
        CONTINUE WHEN NOT FOUND OR tenant.state = 'erasing';
        FOREACH i IN ARRAY part.indexes LOOP
            CONTINUE WHEN tenant_ids[i] != tenant.id OR positions[i] <= tenant.imported_position;
            tenant := pumphouse.add_message(
                tenant, queues[i], keys[i], sizes[i], now() + due_micros[i] * interval '1 microsecond',
                deliveries[i], first_received[i], envelopes[i], bodies[i]
            );
            tenant.imported_position := positions[i];
        END LOOP;
        PERFORM pumphouse.save_backlog(tenant);
    END LOOP;
END $$;
CREATE FUNCTION pumphouse.is_held(bytea, bigint) RETURNS boolean
    LANGUAGE sql
    AS $_$
    SELECT EXISTS (
        SELECT FROM pumphouse.keys
        WHERE key = $1 AND token = $2 AND expires_at > clock_timestamp()
        FOR SHARE
    )$_$;
CREATE FUNCTION pumphouse.millis(timestamp with time zone) RETURNS bigint
    LANGUAGE sql STABLE
    AS $_$
    SELECT floor(date_part('epoch', $1) * 1000)::bigint
$_$;
CREATE FUNCTION pumphouse.name_lock(text) RETURNS bigint
    LANGUAGE sql IMMUTABLE
    AS $_$
    SELECT hashtextextended($1, 1347767632)
$_$;
CREATE FUNCTION pumphouse.push_messages(queue text, plans text[], max_messages bigint[], max_bytes bigint[], tenants text[], published bigint[], keys bytea[], sizes bigint[], envelopes bytea[], bodies bytea[]) RETURNS text[]
    LANGUAGE plpgsql
    AS $$
DECLARE
    results text[] := array_fill('unknown-tenant'::text, ARRAY[cardinality(tenants)]);
    part record;
    tenant pumphouse.signups;
    old_backlog bigint;
    erased bigint;
    plan_index integer;
    i integer;
BEGIN
    FOR part IN SELECT * FROM pumphouse.group_by_tenant(tenants) LOOP
        SELECT * INTO tenant FROM pumphouse.signups WHERE name = part.name FOR UPDATE;
        CONTINUE WHEN NOT FOUND OR tenant.state = 'erasing';
        SELECT erased_at INTO erased FROM pumphouse.erasures WHERE name = part.name;
        plan_index := coalesce(array_position(plans, tenant.plan), cardinality(max_messages));
        old_backlog := tenant.backlog;
        FOREACH i IN ARRAY part.indexes LOOP
            IF published[i] < erased THEN
                results[i] := 'for-erased-tenant';
            ELSIF max_messages[plan_index] IS NULL THEN
                results[i] := 'not-in-plan';
            ELSIF tenant.backlog > 0 AND (
                tenant.backlog >= max_messages[plan_index]
                OR tenant.backlog_bytes + sizes[i] > max_bytes[plan_index]
            ) THEN
                results[i] := 'full';
            ELSE
                tenant := pumphouse.add_message(
                    tenant, queue, keys[i], sizes[i], now(), 0, NULL, envelopes[i], bodies[i]
                );
                results[i] := 'added';
            END IF;
        END LOOP;
        IF tenant.backlog != old_backlog THEN
            PERFORM pumphouse.save_backlog(tenant);
        END IF;
    END LOOP;
    RETURN results;
END $$;
CREATE FUNCTION pumphouse.random_id() RETURNS bigint
    LANGUAGE sql
    AS $$
    SELECT ('x' || md5(gen_random_uuid()::text))::bit(64)::bigint
$$;
CREATE TABLE pumphouse.backlog_messages (
    "position" bigint NOT NULL,
    tenant_id bigint NOT NULL,
    queue text NOT NULL COLLATE pg_catalog."C",
    key bytea,
    size bigint NOT NULL,
    due_at timestamp with time zone,
    deliveries bigint NOT NULL,
    first_received_at bigint,
    token bigint,
    is_counted boolean DEFAULT false NOT NULL,
    envelope bytea NOT NULL,
    body bytea NOT NULL
)
WITH (autovacuum_vacuum_scale_factor='0.02');
CREATE FUNCTION pumphouse.receive_messages(tenant_name text, wanted_id bigint, wanted_queue text, max_messages bigint, max_bytes bigint, lease_micros bigint, new_token bigint) RETURNS SETOF pumphouse.backlog_messages
    LANGUAGE plpgsql
    AS $$
DECLARE
    positions bigint[];
BEGIN
    PERFORM FROM pumphouse.signups WHERE name = tenant_name AND id = wanted_id AND state != 'erasing';
    IF NOT FOUND THEN
        RETURN;
    END IF;
    -- If the server loses this commit, the messages are only delivered again.
    PERFORM set_config('synchronous_commit', 'off', true);
    positions := ARRAY(
        SELECT position FROM (
            SELECT *, sum(size) OVER (ORDER BY due_at, position) - size AS bytes_before FROM (
                SELECT position, due_at, size FROM pumphouse.backlog_messages
                WHERE tenant_id = wanted_id AND queue = wanted_queue AND due_at <= now()
                ORDER BY due_at, position LIMIT max_messages FOR UPDATE SKIP LOCKED
            ) AS due
        ) AS page WHERE bytes_before < max_bytes ORDER BY due_at, position
    );
    RETURN QUERY WITH delivered AS (
        UPDATE pumphouse.backlog_messages
        SET due_at = now() + lease_micros * interval '1 microsecond', token = new_token,
            deliveries = deliveries + 1, is_counted = true,
            first_received_at = coalesce(first_received_at, pumphouse.millis(now()))
        WHERE position = ANY (positions) RETURNING *
    )
    SELECT * FROM delivered ORDER BY array_position(positions, position);
END $$;
CREATE FUNCTION pumphouse.release_signup(tenant_name text, old_host bigint, known_revision bigint, queues text[], retry_micros bigint, host_configuration text) RETURNS void
    LANGUAGE plpgsql
    AS $$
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
CREATE FUNCTION pumphouse.remove_signup(old_name text, old_id bigint) RETURNS void
    LANGUAGE plpgsql
    SET enable_seqscan TO 'off'
    AS $$ BEGIN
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
CREATE FUNCTION pumphouse.renew_revision() RETURNS trigger
    LANGUAGE plpgsql
    SET enable_seqscan TO 'off'
    AS $$ BEGIN
    UPDATE pumphouse.signups SET revision = pumphouse.random_id()
    WHERE name = split_part(new.handler, '/', 1);
    RETURN NULL;
END $$;
CREATE FUNCTION pumphouse.save_backlog(tenant pumphouse.signups) RETURNS void
    LANGUAGE plpgsql
    AS $$ BEGIN
    UPDATE pumphouse.signups
    SET backlog = tenant.backlog, backlog_bytes = tenant.backlog_bytes,
        open_queues = tenant.open_queues, imported_position = tenant.imported_position,
        wake_at = CASE WHEN host IS NOT NULL OR tenant.backlog > 0 THEN tenant.wake_at END
    WHERE name = tenant.name;
END $$;
CREATE FUNCTION pumphouse.set_is_on_plan() RETURNS trigger
    LANGUAGE plpgsql
    SET enable_seqscan TO 'off'
    AS $$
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
CREATE FUNCTION pumphouse.settle_messages(tenants text[], tenant_ids bigint[], queues text[], positions bigint[], tokens bigint[], delay_micros bigint[], undoes_count boolean[]) RETURNS boolean[]
    LANGUAGE plpgsql
    AS $$
DECLARE
    -- The results for messages that are gone.
    results boolean[] := ARRAY(SELECT delay IS NULL FROM unnest(delay_micros) AS delay);
    part record;
    tenant pumphouse.signups;
    message record;
    due timestamptz;
    i integer;
BEGIN
    FOR part IN SELECT * FROM pumphouse.group_by_tenant(tenants) LOOP
        SELECT * INTO tenant FROM pumphouse.signups WHERE name = part.name FOR UPDATE;
        CONTINUE WHEN NOT FOUND OR tenant.state = 'erasing';
        FOREACH i IN ARRAY part.indexes LOOP
            CONTINUE WHEN tenant_ids[i] != tenant.id;
            SELECT tenant_id, queue, key, size, token INTO message FROM pumphouse.backlog_messages
            WHERE position = positions[i] FOR UPDATE;
            CONTINUE WHEN NOT FOUND OR message.tenant_id != tenant.id OR message.queue != queues[i];
            results[i] := message.token IS NOT DISTINCT FROM tokens[i];
            CONTINUE WHEN NOT results[i];
            due := now() + coalesce(delay_micros[i], 0) * interval '1 microsecond';
            IF delay_micros[i] IS NOT NULL THEN
                UPDATE pumphouse.backlog_messages
                SET due_at = due, is_counted = is_counted AND NOT undoes_count[i],
                    deliveries = deliveries - (is_counted AND undoes_count[i])::integer
                WHERE position = positions[i];
                tenant.wake_at := pumphouse.wake_for(tenant, queues[i], due);
                CONTINUE;
            END IF;
            DELETE FROM pumphouse.backlog_messages WHERE position = positions[i];
            tenant.backlog := tenant.backlog - 1;
            tenant.backlog_bytes := tenant.backlog_bytes - message.size;
            IF message.key IS NOT NULL THEN
                UPDATE pumphouse.backlog_messages SET due_at = due WHERE position = (
                    SELECT position FROM pumphouse.backlog_messages
                    WHERE (key, position) > (message.key, positions[i]) AND key <= message.key
                    ORDER BY key, position LIMIT 1
                );
                IF FOUND THEN
                    tenant.wake_at := pumphouse.wake_for(tenant, queues[i], due);
                END IF;
            END IF;
            -- The queue works again, and its tenant may stay leased for long.
            IF tenant.host IS NOT NULL AND queues[i] != ALL (tenant.open_queues) THEN
                tenant.open_queues := tenant.open_queues || queues[i];
            END IF;
        END LOOP;
        PERFORM pumphouse.save_backlog(tenant);
    END LOOP;
    RETURN results;
END $$;
CREATE FUNCTION pumphouse.unblock_queues() RETURNS trigger
    LANGUAGE plpgsql
    AS $$ BEGIN
    new.open_queues = NULL; new.retry_at = NULL; new.configuration = NULL;
    IF new.host IS NULL AND new.backlog > 0 THEN
        new.wake_at = least(new.wake_at, clock_timestamp());
    END IF;
    RETURN new;
END $$;
CREATE FUNCTION pumphouse.unblock_signups(new_configuration text) RETURNS void
    LANGUAGE plpgsql
    AS $$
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
CREATE FUNCTION pumphouse.update_share() RETURNS trigger
    LANGUAGE plpgsql
    AS $$ BEGIN
    IF old.size IS DISTINCT FROM new.size THEN
        PERFORM pg_advisory_xact_lock(1347767632, 2);
        INSERT INTO pumphouse.shares
        VALUES (coalesce(new.share, old.share), coalesce(new.size, 0) - coalesce(old.size, 0))
        ON CONFLICT (share) DO UPDATE SET size = shares.size + excluded.size;
    END IF;
    RETURN NULL;
END $$;
CREATE FUNCTION pumphouse.wake_for(tenant pumphouse.signups, queue text, due_at timestamp with time zone) RETURNS timestamp with time zone
    LANGUAGE plpgsql
    AS $$
DECLARE
    wake timestamptz := CASE WHEN queue != ALL (tenant.open_queues) THEN tenant.retry_at ELSE due_at END;
BEGIN
    IF tenant.host IS NOT NULL OR wake IS NULL THEN
        RETURN tenant.wake_at;
    END IF;
    RETURN least(tenant.wake_at, greatest(wake, clock_timestamp()));
END $$;
ALTER TABLE pumphouse.backlog_messages ALTER COLUMN "position" ADD GENERATED ALWAYS AS IDENTITY (
    SEQUENCE NAME pumphouse.backlog_messages_position_seq
    START WITH 1
    INCREMENT BY 1
    NO MINVALUE
    NO MAXVALUE
    CACHE 1
);
CREATE TABLE pumphouse.binding_states (
    key bytea NOT NULL,
    handler text NOT NULL COLLATE pg_catalog."C",
    scope text NOT NULL COLLATE pg_catalog."C",
    due_at timestamp with time zone,
    expires_at timestamp with time zone NOT NULL
);
CREATE TABLE pumphouse.bookmarks (
    name text NOT NULL,
    "position" text NOT NULL
);
CREATE TABLE pumphouse.component_chunks (
    handler text NOT NULL COLLATE pg_catalog."C",
    digest text NOT NULL,
    "position" bigint NOT NULL,
    bytes bytea NOT NULL
);
ALTER TABLE ONLY pumphouse.component_chunks ALTER COLUMN bytes SET STORAGE EXTERNAL;
CREATE TABLE pumphouse.dead_letters (
    id bytea NOT NULL,
    sequence bigint NOT NULL,
    state smallint NOT NULL,
    destination text NOT NULL COLLATE pg_catalog."C",
    group_id bytea NOT NULL,
    cause_hash bigint NOT NULL,
    rejected_at bigint NOT NULL,
    seen_at timestamp with time zone DEFAULT now() NOT NULL,
    message_id bytea NOT NULL,
    subscription bytea,
    handler bytea,
    version bytea,
    reason bytea,
    error bytea NOT NULL,
    fault_offset bigint,
    attempts bigint,
    ordering_key bytea,
    redrives bigint NOT NULL,
    first_error bytea,
    redrive_error bytea,
    moved_from bytea,
    is_committed boolean NOT NULL,
    is_undecodable boolean NOT NULL,
    is_duplicate boolean NOT NULL,
    share text,
    size bigint,
    envelope bytea,
    body bytea
)
WITH (autovacuum_vacuum_scale_factor='0.02', autovacuum_vacuum_insert_scale_factor='0.02');
CREATE SEQUENCE pumphouse.dead_letters_sequence_seq
    START WITH 1
    INCREMENT BY 1
    NO MINVALUE
    NO MAXVALUE
    CACHE 1;
ALTER SEQUENCE pumphouse.dead_letters_sequence_seq OWNED BY pumphouse.dead_letters.sequence;
CREATE TABLE pumphouse.erasures (
    name text NOT NULL COLLATE pg_catalog."C",
    erased_at bigint NOT NULL
);
CREATE TABLE pumphouse.first_ids (
    key bytea NOT NULL,
    id_hash bigint NOT NULL,
    expires_at timestamp with time zone NOT NULL
);
CREATE TABLE pumphouse.histories (
    handler text NOT NULL COLLATE pg_catalog."C",
    revision bigint NOT NULL,
    desired text NOT NULL,
    history text NOT NULL,
    is_on_plan boolean DEFAULT false NOT NULL
);
CREATE TABLE pumphouse.hosts (
    id bigint NOT NULL,
    report text NOT NULL,
    seen_at timestamp with time zone NOT NULL
);
CREATE TABLE pumphouse.job_results (
    job bytea NOT NULL,
    number bigint NOT NULL,
    report bytea NOT NULL
);
CREATE TABLE pumphouse.jobs (
    id bytea NOT NULL,
    status bytea NOT NULL,
    has_ended boolean NOT NULL,
    saved_at timestamp with time zone NOT NULL,
    is_cancelled boolean DEFAULT false NOT NULL
);
CREATE TABLE pumphouse.keys (
    key bytea NOT NULL,
    token bigint,
    expires_at timestamp with time zone NOT NULL
);
CREATE TABLE pumphouse.leased_destinations (
    destination text NOT NULL
);
CREATE TABLE pumphouse.log_lines (
    handler text NOT NULL COLLATE pg_catalog."C",
    slot bigint NOT NULL,
    number bigint NOT NULL,
    line text NOT NULL
);
CREATE TABLE pumphouse.logs (
    handler text NOT NULL COLLATE pg_catalog."C",
    last_number bigint NOT NULL
);
CREATE TABLE pumphouse.migrations (
    version integer NOT NULL,
    applied_at timestamp with time zone DEFAULT now() NOT NULL
);
CREATE TABLE pumphouse.pauses (
    subscription text NOT NULL,
    is_paused boolean DEFAULT false NOT NULL,
    revision bigint DEFAULT 0 NOT NULL,
    is_by_operator boolean DEFAULT true NOT NULL,
    held_until timestamp with time zone
);
CREATE TABLE pumphouse.plans (
    name text NOT NULL,
    tenants bigint NOT NULL
);
CREATE TABLE pumphouse.queued_messages (
    id text NOT NULL,
    tenant text NOT NULL,
    subscription text NOT NULL,
    "position" bigint NOT NULL,
    published_at bigint NOT NULL,
    size bigint NOT NULL,
    envelope bytea NOT NULL,
    body bytea NOT NULL
);
CREATE SEQUENCE pumphouse.queued_messages_position_seq
    START WITH 1
    INCREMENT BY 1
    NO MINVALUE
    NO MAXVALUE
    CACHE 1;
ALTER SEQUENCE pumphouse.queued_messages_position_seq OWNED BY pumphouse.queued_messages."position";
CREATE TABLE pumphouse.queues (
    tenant text NOT NULL,
    subscription text NOT NULL,
    messages bigint NOT NULL,
    size bigint NOT NULL
);
CREATE TABLE pumphouse.scopes (
    handler text NOT NULL COLLATE pg_catalog."C",
    first_name text NOT NULL,
    subscription text NOT NULL,
    source text NOT NULL
);
CREATE TABLE pumphouse.secrets (
    handler text NOT NULL COLLATE pg_catalog."C",
    revision bigint NOT NULL,
    document text NOT NULL,
    is_on_plan boolean DEFAULT false NOT NULL
);
CREATE TABLE pumphouse.shares (
    share text NOT NULL,
    size bigint NOT NULL
);
CREATE TABLE pumphouse.sign_in_codes (
    hash bytea NOT NULL,
    token_name text NOT NULL,
    encrypted_token bytea NOT NULL,
    expires_at timestamp with time zone NOT NULL
);
CREATE TABLE pumphouse.tenants (
    name text NOT NULL,
    suspension text,
    reset_id bigint,
    id bigint DEFAULT 0 NOT NULL
);
CREATE TABLE pumphouse.timeline (
    minute bigint NOT NULL,
    host bigint NOT NULL,
    handled bigint NOT NULL,
    deferred bigint NOT NULL,
    failed bigint NOT NULL,
    rejected bigint NOT NULL,
    shared_depth bigint,
    embedded_depth bigint,
    in_flight bigint NOT NULL,
    series text NOT NULL COLLATE pg_catalog."C"
);
CREATE TABLE pumphouse.timeline_deployments (
    id bigint NOT NULL,
    minute bigint NOT NULL,
    handler text NOT NULL COLLATE pg_catalog."C",
    digest text NOT NULL
);
ALTER TABLE pumphouse.timeline_deployments ALTER COLUMN id ADD GENERATED ALWAYS AS IDENTITY (
    SEQUENCE NAME pumphouse.timeline_deployments_id_seq
    START WITH 1
    INCREMENT BY 1
    NO MINVALUE
    NO MAXVALUE
    CACHE 1
);
CREATE TABLE pumphouse.timeline_versions (
    handler text NOT NULL COLLATE pg_catalog."C",
    digest text NOT NULL
);
CREATE TABLE pumphouse.tokens (
    name text NOT NULL COLLATE pg_catalog."C",
    role text NOT NULL,
    hash bytea NOT NULL,
    created_at bigint NOT NULL,
    expires_at bigint,
    is_on_plan boolean DEFAULT false NOT NULL
);
CREATE TABLE pumphouse.unfinished_calls (
    key bytea NOT NULL,
    calls bigint NOT NULL,
    expires_at timestamp with time zone NOT NULL
);
CREATE TABLE pumphouse.usage (
    tenant text NOT NULL COLLATE pg_catalog."C",
    tenant_id bigint NOT NULL,
    day text NOT NULL COLLATE pg_catalog."C",
    calls bigint NOT NULL,
    cpu_micros bigint NOT NULL,
    requests bigint NOT NULL,
    sent_bytes bigint NOT NULL,
    published_bytes bigint NOT NULL
);
CREATE TABLE pumphouse.usage_writers (
    writer bigint NOT NULL,
    last_batch bigint NOT NULL
);
ALTER TABLE ONLY pumphouse.dead_letters ALTER COLUMN sequence SET DEFAULT nextval('pumphouse.dead_letters_sequence_seq'::regclass);
ALTER TABLE ONLY pumphouse.queued_messages ALTER COLUMN "position" SET DEFAULT nextval('pumphouse.queued_messages_position_seq'::regclass);
INSERT INTO pumphouse.backlog_messages OVERRIDING SYSTEM VALUE VALUES (2, -5158364852668991051, 'events', '\xf6a057312639baf3746ee9d16d3ff590', 3208, '2027-01-08 07:47:24.566766+00', 0, NULL, NULL, false, '\x5b223031613266343434343530383735316561623064303030303030303030303061222c5b5b22637573746f6d6572222c7b2254657874223a22616e6e227d5d5d2c6e756c6c2c313739393339343434343535322c226b225d', '\x7b22646f223a226c6f67222c2274657874223a22776169746564227d');
INSERT INTO pumphouse.backlog_messages OVERRIDING SYSTEM VALUE VALUES (3, -5158364852668991051, 'events', '\xf6a057312639baf3746ee9d16d3ff590', 3208, NULL, 0, NULL, NULL, false, '\x5b223031613266343434343533303735316561623064303030303030303030303062222c5b5b22637573746f6d6572222c7b2254657874223a22616e6e227d5d5d2c6e756c6c2c313739393339343434343539322c226b225d', '\x7b22646f223a226c6f67222c2274657874223a22776169746564227d');
INSERT INTO pumphouse.binding_states VALUES ('\xa0def6a5edb9680c314f9626c9df63dd', 'acme/first', 'acme/both', NULL, '2200-01-01 00:00:00+00');
INSERT INTO pumphouse.binding_states VALUES ('\xa0def6a5edb9680c314f9626c9df63dd', 'acme/second', 'acme/both', '2017-01-08 07:57:13.454401+00', '2200-01-01 00:00:00+00');
INSERT INTO pumphouse.component_chunks VALUES ('acme/deployed', '391ef68770e5e295f374960e792e731ed9cc906e8defc8ad0188b273efc27d38', 0, '\x28b52ffd601d03f5130026e7793c406b9b0e33e1ce316c8c3d03a282296ea6fabd5bf5db56b7dd7e8bbe55e946620e9cd980a562027638e2b22bd1b3c212c5b2f888f87e7c6a646f99526c0069006d0030c227a394bb9c8f6ad3d6b22ad899b8ec90dd66aa393793fc9ee78a1fcf6d1575ad66629c8f8e3651cf6ea80cc4e45e324e7435cf466d703718adc9a7dcab5a8de4d960275a94476e058cb3d7c45c4b76e28ce68569441e83760b9bcfcdad7d4e8d976070cd20f996c866e59b45cf8074df417abbe77c8fcf3f9fcfe779b8ca6d3f9b95afe1767a1119e2d8e0d850709909e4722e586916ecec448d9675b4017e8664b2db2c5a5b274a7e963cb2bbdc097b41f6c6aa9ca3f008bb08bfa961d29a7b4d9148e5253b1867b5928211dbac055949f1dbbb55990741f0349d62cbe575d862ca648a8710cce529c51657260711870e1f4060ac1a0f260a632eafe36122a8862d26e01a489ed30ae9be1da52a0971fb6ac5889e5e7fbdd06d6e270345deac82ef8027eb44c1f84d91108c214721516f336aef8e6c2b7238d54ac9ea91310b739351bbb0d2212b54b9aab3f825bfa0af05ab6d422c62add8e2d60a533e1d81a4ce16706a830ba396456be21bec4b2a03b12c5a10d3f03726ab73ee2f00bd437e764eed4f22ceff655e0fa200a4db1a2072e5f727cfa9cbd02bc68c848949ea301e3b2030428390ed0ded126532b966ca28515ad0c2b2342ef751b4cd8cdd209d6e9065b5726b774af25d783848f2253405d90cc9220aa4899e415ba0183c9aa1156d98db8282f78f300289e4c4395e38cc906b622c3fee0ed2e9c0221f26e6e02cc39cef83123863902a98858dae19e7b69795e6e0165fb0192c65b20c021a38545661a68e4578048e1653843c1c02c7a3a4db9202');
INSERT INTO pumphouse.component_chunks VALUES ('acme/deployed', '9a959ec96bf12d5574a86e3ef89d5120687c6d08a420dfa0d28bd95dd6c4cb17', 0, '\x28b52ffd6021030d140066a77a3c406b9b0e33e1ce316c8c3d03a282296ea6fabd5bf5db56b7dd7e8bbe55e946620e9cd980a562027638e2b22bd1b3c212c5b2f888f87e7c6a646f99526d006a006e000b237c324ab9cbf9a8366d2dab829d89cb0ed96da69a7333c9ef79aef8f1dc5651d76a26c6f9e86813f5ec86ca404cee25e34457f36cd4067783d19a7ccabdaad5489e0d76a24579e456c0387b4dccb56427ce685e9846e43168b7b0f9dcdcdae7d4780906d70c926f896c560e31db2c7a06a4fb0ed2db3de77b7cfef97c3ecfc3556efbd9ac7c0db7d38bc810c706c78682cb4c209773c14ab36067276ab4aca30df0332493dd66d1da3a51f2b3e491dde54ed80bb23756e51c8547d845f84d0d93d6dc6b8a442a2fd9c138ab95148cd8662dc84a8a5f0ee3bb55990741f0349d62cbe575d862ca648a8710cce529c51657260711870e1f4060ac1a0f260a632eafe36122a8862d26e01a489ed30ae9be1da52a0971fb6ac5889e5e7fbdd06d6e270345deac82ef8027eb44c1f84d91108c214721516f336aef8e6c2b7238d54ac9ea9101d5d5739351bbb0d2212b54b9aab3f825bfa0af05ab6d422c62add8e2d60a533e1d81a4ce16706a830ba396456be21bec4b2a03b12c5a10d3f03726ab73ee2f00bd437e764eed4f22ceff655e0fa200a4db1a2072e5f727cfa9cbd02bc68c8489491a3b2030428390ed0ded126532b966ca28515ad0c2b2342ef751b4cd8cdd209d6e9065b5726b774af25d783848f2253405d90cc9220aa4899e415ba0183c9aa1156d98db8282f78f300289e4c4395e38cc906b622c3fee0ed2e9c0221f26e6e02cc39cef83123863902a98858dae19e7b69795e6e0165fb0192c65b20c021a38545661a68e4578048e1653843c1c02c7a3a4db9202');
INSERT INTO pumphouse.component_chunks VALUES ('acme/deployed', '63b8870e616257e6439823fa6004ee3d2329c14ba51c5201c8cab976214d9111', 0, '\x28b52ffd6021030d140066a77a3c406b9b0e33e1ce316c8c3d03a282296ea6fabd5bf5db56b7dd7e0cba55e9366e1c9fd980a562027638e2b22bd1b3c212c5b2f888f87e7c6a646f99526d006a006e000b237c324ab9cbc9549bb69655c1cec46587ec5653cdb999e4f73c57cc3cb755d4b59b8971321d6da29e05a13410937bc938d1d53c1bb5c1dd60b4269f72af6a379267839d68511eb91530ce5e13732dd989339a17a611790cda2d807c82dcdae7d4780906d70c926f896c560e31db2c7a06a4fb0ed2db3de77b7cfef97c3ecfc3556efbd9ac7c0db7d38bc810c706c78682cb4c209773c16ab36067276eb4aca30df0332493dd66d1da3a51f2b3e491dde54ed80bb241acca390a8fb08bf09b1a26adb9d71489545eb28371562b2918b1cdda8f9514bf0ee3bb559a0741f0349d62cbe575d862ca648a8710cce529c51657260711870e1f4060ac1a0f260a632eafe36122a8862d26e01a489ed30ae9be1da52a0971fb6ac5889e5e7fbdd06d6e470345deac82ef8027eb44c1f84d91108c214721516f336aef8e6c2b7238d54ac9ea910199abe726a37661a54356a8725567f14b7e415f0b56db8458c45ab1c5ad15a67c3a02499d2de0d40617462d8bd6c437d89794066259b420a6e16f4c56e7dc5f007a87fcec9cda9f449cffcbbcfe430148b73540e4caef4f9e5397a1578c1a091393343b2030428390ed0ded126532b966ca28515ad0c2b2342ef751b4cd8cdd209d6e9065b5726b774af25d783848f2253405d90cc9220aa4899e415ba0183c9aa1156d98db8282f78f300289e4c4395e38cc906b622c3fee0ed2e9c0221f26e6e02cc39cef83123863902a98858dae19e7b69795e6e0165fb0192c65b20c021a38545661a68e4578048e1653843c1c02c7a3a4db9202');
INSERT INTO pumphouse.component_chunks VALUES ('ann/deployed', '391ef68770e5e295f374960e792e731ed9cc906e8defc8ad0188b273efc27d38', 0, '\x28b52ffd601d03f5130026e7793c406b9b0e33e1ce316c8c3d03a282296ea6fabd5bf5db56b7dd7e8bbe55e946620e9cd980a562027638e2b22bd1b3c212c5b2f888f87e7c6a646f99526c0069006d0030c227a394bb9c8f6ad3d6b22ad899b8ec90dd66aa393793fc9ee78a1fcf6d1575ad66629c8f8e3651cf6ea80cc4e45e324e7435cf466d703718adc9a7dcab5a8de4d960275a94476e058cb3d7c45c4b76e28ce68569441e83760b9bcfcdad7d4e8d976070cd20f996c866e59b45cf8074df417abbe77c8fcf3f9fcfe779b8ca6d3f9b95afe1767a1119e2d8e0d850709909e4722e586916ecec448d9675b4017e8664b2db2c5a5b274a7e963cb2bbdc097b41f6c6aa9ca3f008bb08bfa961d29a7b4d9148e5253b1867b5928211dbac055949f1dbbb55990741f0349d62cbe575d862ca648a8710cce529c51657260711870e1f4060ac1a0f260a632eafe36122a8862d26e01a489ed30ae9be1da52a0971fb6ac5889e5e7fbdd06d6e270345deac82ef8027eb44c1f84d91108c214721516f336aef8e6c2b7238d54ac9ea91310b739351bbb0d2212b54b9aab3f825bfa0af05ab6d422c62add8e2d60a533e1d81a4ce16706a830ba396456be21bec4b2a03b12c5a10d3f03726ab73ee2f00bd437e764eed4f22ceff655e0fa200a4db1a2072e5f727cfa9cbd02bc68c848949ea301e3b2030428390ed0ded126532b966ca28515ad0c2b2342ef751b4cd8cdd209d6e9065b5726b774af25d783848f2253405d90cc9220aa4899e415ba0183c9aa1156d98db8282f78f300289e4c4395e38cc906b622c3fee0ed2e9c0221f26e6e02cc39cef83123863902a98858dae19e7b69795e6e0165fb0192c65b20c021a38545661a68e4578048e1653843c1c02c7a3a4db9202');
INSERT INTO pumphouse.dead_letters VALUES ('\x38393137366330313661623932386265', 1, 0, 'store acme', '\x643933323134663632383562', 3864625117, 1799394433380, '2200-01-01 00:00:00+00', '\x3031613266343434313366363735316561623064303030303030303030303035', '\x626f7468', '\x61636d652f6669727374', '\x393261383439326333306264', '\x6e6f6e65', '\x6b657074', NULL, 1, NULL, 0, NULL, NULL, NULL, false, false, false, 'acme', 4030, '\x5b223963386661366430393363316338633561373331383861323530333338333763222c5b5b2272656a656374696f6e526561736f6e222c7b2254657874223a224e6f6e65227d5d2c5b2264656c6976657279436f756e74222c7b2254657874223a2231227d5d2c5b226f726967696e616c4d6573736167654964222c7b2254657874223a223031613266343434313366363735316561623064303030303030303030303035227d5d2c5b226f726967696e616c546f706963222c7b2254657874223a22626f7468227d5d2c5b2272656a656374696f6e4d657373616765222c7b2254657874223a226b657074227d5d2c5b2272656a65637465644279222c7b2254657874223a22626f74682f61636d652f666972737440393261383439326333306264227d5d2c5b2272656a656374696f6e54696d657374616d70222c7b2254657874223a22323032372d30312d30385430373a34373a31332e3338305a227d5d2c5b226f726967696e616c4d65737361676554797065222c7b2254657874223a22227d5d2c5b226f726967696e616c54696d657374616d70222c7b2254657874223a22323032372d30312d30385430373a34373a31312e3939305a227d5d5d2c6e756c6c2c313739393339343433333338302c6e756c6c5d', '\x7b22646f223a2262792d726f6c65222c226669727374223a7b22646f223a2272656a6563742d756e74696c2d726564726976656e222c2274657874223a226b657074227d2c227365636f6e64223a7b22646f223a2261636b227d7d');
INSERT INTO pumphouse.dead_letters VALUES ('\x35663761666461373136636433613532', 2, 0, 'embedded dead', '\x613134633863623034333032', 417733444, 1799394433401, '2200-01-01 00:00:00+00', '\x3031613266343434313338313735316561623064303030303030303030303033', '\x6f7264657273', '\x61636d652f6669727374', '\x393261383439326333306264', '\x6e6f6e65', '\x6f6e20707572706f7365', NULL, 1, '\x6b', 0, NULL, NULL, NULL, false, false, false, 'acme', 4080, '\x5b223031613266343434313937393735316561623064303030303030303030303037222c5b5b226f72646572222c7b2254657874223a2232227d5d2c5b2272656a656374696f6e526561736f6e222c7b2254657874223a224e6f6e65227d5d2c5b2264656c6976657279436f756e74222c7b2254657874223a2231227d5d2c5b226f726967696e616c4d6573736167654964222c7b2254657874223a223031613266343434313338313735316561623064303030303030303030303033227d5d2c5b226f726967696e616c546f706963222c7b2254657874223a226f7264657273227d5d2c5b2272656a656374696f6e4d657373616765222c7b2254657874223a226f6e20707572706f7365227d5d2c5b2272656a65637465644279222c7b2254657874223a226f72646572732f61636d652f666972737440393261383439326333306264227d5d2c5b2272656a656374696f6e54696d657374616d70222c7b2254657874223a22323032372d30312d30385430373a34373a31332e3430315a227d5d2c5b226f726967696e616c4d65737361676554797065222c7b2254657874223a22227d5d2c5b226f726967696e616c54696d657374616d70222c7b2254657874223a22323032372d30312d30385430373a34373a31312e3837335a227d5d5d2c22746578742f706c61696e222c313739393339343433333430312c6e756c6c5d', '\x7b22646f223a2272656a6563742d756e74696c2d726564726976656e222c2274657874223a226f6e20707572706f7365227d');
INSERT INTO pumphouse.erasures VALUES ('bob', 1799394447649);
INSERT INTO pumphouse.histories VALUES ('acme/deployed', 8, '{"active":"63b8870e616257e6439823fa6004ee3d2329c14ba51c5201c8cab976214d9111","canary":null,"change_count":8,"number":5,"settings_digest":"0a30a34c26f79f4ce606f46cc51aed2fb5bbaa906f1ae7f413102f9c87934177"}', '{"desired":{"active":"63b8870e616257e6439823fa6004ee3d2329c14ba51c5201c8cab976214d9111","canary":null,"change_count":8,"number":5,"settings_digest":"0a30a34c26f79f4ce606f46cc51aed2fb5bbaa906f1ae7f413102f9c87934177"},"entries":[{"at":"2027-01-08T07:47:08.403Z","author":"operator","digest":"391ef68770e5e295f374960e792e731ed9cc906e8defc8ad0188b273efc27d38","is_rolled_back":false,"kind":"deploy","number":1},{"at":"2027-01-08T07:47:08.772Z","author":"operator","digest":"9a959ec96bf12d5574a86e3ef89d5120687c6d08a420dfa0d28bd95dd6c4cb17","is_rolled_back":true,"kind":"deploy","number":2},{"at":"2027-01-08T07:47:09.169Z","author":"operator","digest":"391ef68770e5e295f374960e792e731ed9cc906e8defc8ad0188b273efc27d38","is_rolled_back":false,"kind":"rollback","number":3,"restored_settings":["COLOR"]},{"at":"2027-01-08T07:47:09.675Z","author":"operator","digest":"63b8870e616257e6439823fa6004ee3d2329c14ba51c5201c8cab976214d9111","is_rolled_back":false,"kind":"canary-started","number":4},{"at":"2027-01-08T07:47:11.075Z","author":"automatic","digest":"63b8870e616257e6439823fa6004ee3d2329c14ba51c5201c8cab976214d9111","is_rolled_back":false,"kind":"canary-promoted","number":5}],"last_runs":{"391ef68770e5e295f374960e792e731ed9cc906e8defc8ad0188b273efc27d38":{"permissions":{"grants":[],"limits":{"concurrency":null,"cpu":null,"deadline":{"nanos":0,"secs":30},"memory":67108864},"secrets":[]},"settings":{"COLOR":{"updated_at":"2027-01-08T07:47:08.185Z","updated_by":"operator","value":"red"}}},"9a959ec96bf12d5574a86e3ef89d5120687c6d08a420dfa0d28bd95dd6c4cb17":{"permissions":{"grants":[],"limits":{"concurrency":null,"cpu":null,"deadline":{"nanos":0,"secs":30},"memory":67108864},"secrets":[]},"settings":{}}},"setting_changes":[{"after_entry":0,"at":"2027-01-08T07:47:08.185Z","author":"operator","is_set":true,"name":"COLOR"},{"after_entry":2,"at":"2027-01-08T07:47:09.070Z","author":"operator","is_set":false,"name":"COLOR"},{"after_entry":5,"at":"2027-01-08T07:47:11.613Z","author":"operator","is_set":true,"name":"COLOR"}],"settings":{"COLOR":{"updated_at":"2027-01-08T07:47:11.613Z","updated_by":"operator","value":"blue"}}}', false);
INSERT INTO pumphouse.histories VALUES ('ann/deployed', 1, '{"active":"391ef68770e5e295f374960e792e731ed9cc906e8defc8ad0188b273efc27d38","canary":null,"change_count":1,"number":1}', '{"desired":{"active":"391ef68770e5e295f374960e792e731ed9cc906e8defc8ad0188b273efc27d38","canary":null,"change_count":1,"number":1},"entries":[{"at":"2027-01-08T07:47:14.121Z","author":"operator","digest":"391ef68770e5e295f374960e792e731ed9cc906e8defc8ad0188b273efc27d38","is_rolled_back":false,"kind":"deploy","number":1}],"setting_changes":[],"settings":{}}', true);
INSERT INTO pumphouse.keys VALUES ('\xc4d3a9654c27047759767a1937c7c018', NULL, '2200-01-01 00:00:00+00');
INSERT INTO pumphouse.log_lines VALUES ('acme/first', 1, 1, '{"at":"2027-01-08T07:47:13.376Z","host":"vm:19181","level":"info","text":"id=01a2f44413c0751eab0d000000000004 count=0 source=both bytes=146","context":"call","version":"92a8492c30bda039b058d809e23d00618ea1702f0575729151e5e77d68a5b43e","message_id":"01a2f44413c0751eab0d000000000004"}');
INSERT INTO pumphouse.log_lines VALUES ('acme/first', 2, 2, '{"at":"2027-01-08T07:47:13.376Z","host":"vm:19181","level":"info","text":"repeated","version":"92a8492c30bda039b058d809e23d00618ea1702f0575729151e5e77d68a5b43e","message_id":"01a2f44413c0751eab0d000000000004"}');
INSERT INTO pumphouse.log_lines VALUES ('acme/first', 3, 3, '{"at":"2027-01-08T07:47:13.378Z","host":"vm:19181","level":"info","text":"id=01a2f44413f6751eab0d000000000005 count=0 source=both bytes=91","context":"call","version":"92a8492c30bda039b058d809e23d00618ea1702f0575729151e5e77d68a5b43e","message_id":"01a2f44413f6751eab0d000000000005"}');
INSERT INTO pumphouse.log_lines VALUES ('acme/first', 4, 4, '{"at":"2027-01-08T07:47:13.383Z","host":"vm:19181","level":"info","text":"id=01a2f4441381751eab0d000000000003 count=0 source=orders bytes=50","context":"call","version":"92a8492c30bda039b058d809e23d00618ea1702f0575729151e5e77d68a5b43e","message_id":"01a2f4441381751eab0d000000000003"}');
INSERT INTO pumphouse.log_lines VALUES ('acme/first', 5, 5, '{"at":"2027-01-08T07:47:13.392Z","host":"vm:19181","level":"info","text":"id=01a2f4441345751eab0d000000000002 count=0 source=orders bytes=6","context":"call","version":"92a8492c30bda039b058d809e23d00618ea1702f0575729151e5e77d68a5b43e","message_id":"01a2f4441345751eab0d000000000002"}');
INSERT INTO pumphouse.log_lines VALUES ('acme/ledger', 1, 1, '{"at":"2027-01-08T07:47:13.378Z","host":"vm:19181","level":"info","text":"id=01a2f4441434751eab0d000000000006 count=0 source=ledger bytes=104","context":"call","version":"92a8492c30bda039b058d809e23d00618ea1702f0575729151e5e77d68a5b43e","message_id":"01a2f4441434751eab0d000000000006"}');
INSERT INTO pumphouse.log_lines VALUES ('acme/second', 1, 1, '{"at":"2027-01-08T07:47:13.425Z","host":"vm:19181","level":"info","text":"id=01a2f44413f6751eab0d000000000005 count=0 source=both bytes=91","context":"call","version":"92a8492c30bda039b058d809e23d00618ea1702f0575729151e5e77d68a5b43e","message_id":"01a2f44413f6751eab0d000000000005"}');
INSERT INTO pumphouse.log_lines VALUES ('acme/second', 2, 2, '{"at":"2027-01-08T07:47:13.430Z","host":"vm:19181","level":"info","text":"id=01a2f44413c0751eab0d000000000004 count=0 source=both bytes=146","context":"call","version":"92a8492c30bda039b058d809e23d00618ea1702f0575729151e5e77d68a5b43e","message_id":"01a2f44413c0751eab0d000000000004"}');
INSERT INTO pumphouse.log_lines VALUES ('ann/events', 1, 1, '{"at":"2027-01-08T07:47:14.538Z","host":"vm:19181","level":"info","text":"id=01a2f4441da6751eab0d000000000009 count=0 source=customers bytes=12","context":"call","version":"92a8492c30bda039b058d809e23d00618ea1702f0575729151e5e77d68a5b43e","message_id":"01a2f4441da6751eab0d000000000009"}');
INSERT INTO pumphouse.logs VALUES ('acme/first', 5);
INSERT INTO pumphouse.logs VALUES ('acme/ledger', 1);
INSERT INTO pumphouse.logs VALUES ('acme/second', 2);
INSERT INTO pumphouse.logs VALUES ('ann/events', 1);
INSERT INTO pumphouse.migrations VALUES (20, '2027-01-08 07:46:48.136901+00');
INSERT INTO pumphouse.pauses VALUES ('orders', true, 1799394462706159, true, NULL);
INSERT INTO pumphouse.plans VALUES ('free', 2);
INSERT INTO pumphouse.queued_messages VALUES ('9c8fa6d093c1c8c5a73188a25033837c', 'acme', 'both', 1, 1799394433380, 4030, '\x5b223963386661366430393363316338633561373331383861323530333338333763222c5b5b2272656a656374696f6e526561736f6e222c7b2254657874223a224e6f6e65227d5d2c5b2264656c6976657279436f756e74222c7b2254657874223a2231227d5d2c5b226f726967696e616c4d6573736167654964222c7b2254657874223a223031613266343434313366363735316561623064303030303030303030303035227d5d2c5b226f726967696e616c546f706963222c7b2254657874223a22626f7468227d5d2c5b2272656a656374696f6e4d657373616765222c7b2254657874223a226b657074227d5d2c5b2272656a65637465644279222c7b2254657874223a22626f74682f61636d652f666972737440393261383439326333306264227d5d2c5b2272656a656374696f6e54696d657374616d70222c7b2254657874223a22323032372d30312d30385430373a34373a31332e3338305a227d5d2c5b226f726967696e616c4d65737361676554797065222c7b2254657874223a22227d5d2c5b226f726967696e616c54696d657374616d70222c7b2254657874223a22323032372d30312d30385430373a34373a31312e3939305a227d5d5d2c6e756c6c2c313739393339343433333338302c6e756c6c5d', '\x7b22646f223a2262792d726f6c65222c226669727374223a7b22646f223a2272656a6563742d756e74696c2d726564726976656e222c2274657874223a226b657074227d2c227365636f6e64223a7b22646f223a2261636b227d7d');
INSERT INTO pumphouse.queues VALUES ('acme', 'both', 1, 4030);
INSERT INTO pumphouse.scopes VALUES ('acme/*', 'both', 'both', 'embedded both');
INSERT INTO pumphouse.scopes VALUES ('*/', 'events', 'events', 'embedded customers');
INSERT INTO pumphouse.scopes VALUES ('uses', '* subscription events', '', '');
INSERT INTO pumphouse.scopes VALUES ('acme/first', 'orders', 'orders', 'embedded orders');
INSERT INTO pumphouse.scopes VALUES ('uses', '* queue customers', '', '');
INSERT INTO pumphouse.scopes VALUES ('uses', 'acme subscription both', '', '');
INSERT INTO pumphouse.scopes VALUES ('uses', 'acme subscription deployed', '', '');
INSERT INTO pumphouse.scopes VALUES ('uses', 'acme subscription ledger', '', '');
INSERT INTO pumphouse.scopes VALUES ('uses', 'acme subscription orders', '', '');
INSERT INTO pumphouse.scopes VALUES ('uses', 'acme queue both', '', '');
INSERT INTO pumphouse.scopes VALUES ('uses', 'acme queue dead', '', '');
INSERT INTO pumphouse.scopes VALUES ('uses', 'acme queue deployed', '', '');
INSERT INTO pumphouse.scopes VALUES ('uses', 'acme queue ledger', '', '');
INSERT INTO pumphouse.scopes VALUES ('uses', 'acme queue orders', '', '');
INSERT INTO pumphouse.scopes VALUES ('uses', 'acme grant events', '', '');
INSERT INTO pumphouse.secrets VALUES ('acme/deployed', -4058972702515245237, '{"PASSWORD":{"updated_at":"2027-01-08T07:47:11.681Z","updated_by":"operator","value":"301bda048a7b112b11075d4afca803c5952296cb24d30f9bf43a06e45d7873eec2c4e25dfe83d2e5a1b235"}}', false);
INSERT INTO pumphouse.secrets VALUES ('ann/deployed', 1991458727758420989, '{"PASSWORD":{"updated_at":"2027-01-08T07:47:14.407Z","updated_by":"operator","value":"88e07856eab497659bda6fb5ba932d7b1f1568ddbb16671e2a1eff18a2f44c5b0183cbd58c59121bb1f7bf53bb06"}}', true);
INSERT INTO pumphouse.shares VALUES ('acme', 8110);
INSERT INTO pumphouse.signups VALUES ('ann', -5158364852668991051, 'free', 'active', 8372426970966264729, 4522404401427857010, '{"events": true}', 2, 6416, NULL, '2027-01-08 07:47:47.131632+00', '{}', '2027-01-08 07:47:47.130501+00', 'e58cd7dbd67ae9f017648021d3b40509c7f78e983aca43a95c5bdba884456e54 ', 0);
INSERT INTO pumphouse.signups VALUES ('cy', 4966507027795129871, 'free', 'suspended', 7168956299282534938, -4496921648046875534, '{}', 0, 0, NULL, NULL, NULL, NULL, NULL, 0);
INSERT INTO pumphouse.tenants VALUES ('acme', NULL, -7770649943376172925, 0);
INSERT INTO pumphouse.timeline VALUES (29989906, -1829348336228955383, 0, 0, 0, 0, NULL, 0, 0, '');
INSERT INTO pumphouse.timeline VALUES (29989907, -1829348336228955383, 7, 1, 0, 2, NULL, NULL, 0, '');
INSERT INTO pumphouse.timeline VALUES (29989907, -1829348336228955383, 3, 0, 0, 0, NULL, NULL, 0, '*/');
INSERT INTO pumphouse.timeline VALUES (29989907, -1829348336228955383, 3, 0, 0, 0, NULL, NULL, 0, '*/events');
INSERT INTO pumphouse.timeline VALUES (29989907, -1829348336228955383, 6, 1, 0, 2, NULL, NULL, 0, 'acme/');
INSERT INTO pumphouse.timeline VALUES (29989907, -1829348336228955383, 2, 1, 0, 1, NULL, NULL, 0, 'acme/both');
INSERT INTO pumphouse.timeline VALUES (29989907, -1829348336228955383, 2, 0, 0, 0, NULL, NULL, 0, 'acme/deployed');
INSERT INTO pumphouse.timeline VALUES (29989907, -1829348336228955383, 1, 0, 0, 0, NULL, NULL, 0, 'acme/ledger');
INSERT INTO pumphouse.timeline VALUES (29989907, -1829348336228955383, 1, 0, 0, 1, NULL, NULL, 0, 'acme/orders');
INSERT INTO pumphouse.timeline VALUES (29989907, -1829348336228955383, 1, 0, 0, 0, NULL, NULL, 0, 'ann/');
INSERT INTO pumphouse.timeline VALUES (29989907, -1829348336228955383, 1, 0, 0, 0, NULL, NULL, 0, 'ann/events@ann');
INSERT INTO pumphouse.timeline_deployments OVERRIDING SYSTEM VALUE VALUES (1, 29989906, 'acme/first', '92a8492c30bda039b058d809e23d00618ea1702f0575729151e5e77d68a5b43e');
INSERT INTO pumphouse.timeline_deployments OVERRIDING SYSTEM VALUE VALUES (2, 29989906, 'acme/ledger', '92a8492c30bda039b058d809e23d00618ea1702f0575729151e5e77d68a5b43e');
INSERT INTO pumphouse.timeline_deployments OVERRIDING SYSTEM VALUE VALUES (3, 29989906, 'acme/second', '92a8492c30bda039b058d809e23d00618ea1702f0575729151e5e77d68a5b43e');
INSERT INTO pumphouse.timeline_deployments OVERRIDING SYSTEM VALUE VALUES (4, 29989907, 'acme/deployed', '9a959ec96bf12d5574a86e3ef89d5120687c6d08a420dfa0d28bd95dd6c4cb17');
INSERT INTO pumphouse.timeline_deployments OVERRIDING SYSTEM VALUE VALUES (5, 29989907, 'acme/deployed', '391ef68770e5e295f374960e792e731ed9cc906e8defc8ad0188b273efc27d38');
INSERT INTO pumphouse.timeline_deployments OVERRIDING SYSTEM VALUE VALUES (6, 29989907, 'acme/deployed', '63b8870e616257e6439823fa6004ee3d2329c14ba51c5201c8cab976214d9111');
INSERT INTO pumphouse.timeline_deployments OVERRIDING SYSTEM VALUE VALUES (7, 29989907, 'ann/events', '92a8492c30bda039b058d809e23d00618ea1702f0575729151e5e77d68a5b43e');
INSERT INTO pumphouse.timeline_deployments OVERRIDING SYSTEM VALUE VALUES (8, 29989907, 'ann/deployed', '391ef68770e5e295f374960e792e731ed9cc906e8defc8ad0188b273efc27d38');
INSERT INTO pumphouse.timeline_versions VALUES ('acme/first', '92a8492c30bda039b058d809e23d00618ea1702f0575729151e5e77d68a5b43e');
INSERT INTO pumphouse.timeline_versions VALUES ('acme/ledger', '92a8492c30bda039b058d809e23d00618ea1702f0575729151e5e77d68a5b43e');
INSERT INTO pumphouse.timeline_versions VALUES ('acme/second', '92a8492c30bda039b058d809e23d00618ea1702f0575729151e5e77d68a5b43e');
INSERT INTO pumphouse.timeline_versions VALUES ('acme/deployed', '63b8870e616257e6439823fa6004ee3d2329c14ba51c5201c8cab976214d9111');
INSERT INTO pumphouse.timeline_versions VALUES ('ann/events', '92a8492c30bda039b058d809e23d00618ea1702f0575729151e5e77d68a5b43e');
INSERT INTO pumphouse.timeline_versions VALUES ('ann/deployed', '391ef68770e5e295f374960e792e731ed9cc906e8defc8ad0188b273efc27d38');
INSERT INTO pumphouse.tokens VALUES ('acme/ci', 'read', '\x76d77b0fe4fbf2ec239da5112f5176ca86014c66b6082d13d9798442cd92f2f4', 1799394431753, NULL, false);
INSERT INTO pumphouse.usage VALUES ('acme', 0, '2027-01-08', 9, 87161, 0, 0, 6);
INSERT INTO pumphouse.usage VALUES ('ann', -5158364852668991051, '2027-01-08', 1, 29811, 0, 0, 0);
INSERT INTO pumphouse.usage_writers VALUES (-7768214155744715310, 5);
SELECT pg_catalog.setval('pumphouse.backlog_messages_position_seq', 3, true);
SELECT pg_catalog.setval('pumphouse.dead_letters_sequence_seq', 2, true);
SELECT pg_catalog.setval('pumphouse.queued_messages_position_seq', 1, true);
SELECT pg_catalog.setval('pumphouse.timeline_deployments_id_seq', 8, true);
ALTER TABLE ONLY pumphouse.backlog_messages
    ADD CONSTRAINT backlog_messages_pkey PRIMARY KEY ("position");
ALTER TABLE ONLY pumphouse.binding_states
    ADD CONSTRAINT binding_states_pkey PRIMARY KEY (key, handler);
ALTER TABLE ONLY pumphouse.bookmarks
    ADD CONSTRAINT bookmarks_pkey PRIMARY KEY (name);
ALTER TABLE ONLY pumphouse.component_chunks
    ADD CONSTRAINT component_chunks_pkey PRIMARY KEY (handler, digest, "position");
ALTER TABLE ONLY pumphouse.dead_letters
    ADD CONSTRAINT dead_letters_pkey PRIMARY KEY (id);
ALTER TABLE ONLY pumphouse.erasures
    ADD CONSTRAINT erasures_pkey PRIMARY KEY (name);
ALTER TABLE ONLY pumphouse.first_ids
    ADD CONSTRAINT first_ids_pkey PRIMARY KEY (key);
ALTER TABLE ONLY pumphouse.histories
    ADD CONSTRAINT histories_pkey PRIMARY KEY (handler);
ALTER TABLE ONLY pumphouse.hosts
    ADD CONSTRAINT hosts_pkey PRIMARY KEY (id);
ALTER TABLE ONLY pumphouse.job_results
    ADD CONSTRAINT job_results_pkey PRIMARY KEY (job, number);
ALTER TABLE ONLY pumphouse.jobs
    ADD CONSTRAINT jobs_pkey PRIMARY KEY (id);
ALTER TABLE ONLY pumphouse.keys
    ADD CONSTRAINT keys_pkey PRIMARY KEY (key);
ALTER TABLE ONLY pumphouse.leased_destinations
    ADD CONSTRAINT leased_destinations_pkey PRIMARY KEY (destination);
ALTER TABLE ONLY pumphouse.log_lines
    ADD CONSTRAINT log_lines_pkey PRIMARY KEY (handler, slot);
ALTER TABLE ONLY pumphouse.logs
    ADD CONSTRAINT logs_pkey PRIMARY KEY (handler);
ALTER TABLE ONLY pumphouse.migrations
    ADD CONSTRAINT migrations_pkey PRIMARY KEY (version);
ALTER TABLE ONLY pumphouse.pauses
    ADD CONSTRAINT pauses_pkey PRIMARY KEY (subscription);
ALTER TABLE ONLY pumphouse.plans
    ADD CONSTRAINT plans_pkey PRIMARY KEY (name);
ALTER TABLE ONLY pumphouse.queued_messages
    ADD CONSTRAINT queued_messages_pkey PRIMARY KEY (id);
ALTER TABLE ONLY pumphouse.queues
    ADD CONSTRAINT queues_pkey PRIMARY KEY (tenant, subscription);
ALTER TABLE ONLY pumphouse.scopes
    ADD CONSTRAINT scopes_pkey PRIMARY KEY (handler, first_name);
ALTER TABLE ONLY pumphouse.secrets
    ADD CONSTRAINT secrets_pkey PRIMARY KEY (handler);
ALTER TABLE ONLY pumphouse.shares
    ADD CONSTRAINT shares_pkey PRIMARY KEY (share);
ALTER TABLE ONLY pumphouse.sign_in_codes
    ADD CONSTRAINT sign_in_codes_pkey PRIMARY KEY (hash);
ALTER TABLE ONLY pumphouse.signups
    ADD CONSTRAINT signups_pkey PRIMARY KEY (name);
ALTER TABLE ONLY pumphouse.tenants
    ADD CONSTRAINT tenants_pkey PRIMARY KEY (name);
ALTER TABLE ONLY pumphouse.timeline_deployments
    ADD CONSTRAINT timeline_deployments_pkey PRIMARY KEY (id);
ALTER TABLE ONLY pumphouse.timeline
    ADD CONSTRAINT timeline_pkey PRIMARY KEY (minute, series, host);
ALTER TABLE ONLY pumphouse.timeline_versions
    ADD CONSTRAINT timeline_versions_pkey PRIMARY KEY (handler);
ALTER TABLE ONLY pumphouse.tokens
    ADD CONSTRAINT tokens_pkey PRIMARY KEY (name);
ALTER TABLE ONLY pumphouse.unfinished_calls
    ADD CONSTRAINT unfinished_calls_pkey PRIMARY KEY (key);
ALTER TABLE ONLY pumphouse.usage
    ADD CONSTRAINT usage_pkey PRIMARY KEY (tenant, tenant_id, day);
ALTER TABLE ONLY pumphouse.usage_writers
    ADD CONSTRAINT usage_writers_pkey PRIMARY KEY (writer);
CREATE INDEX backlog_messages_by_due_time ON pumphouse.backlog_messages USING btree (tenant_id, queue, due_at, "position");
CREATE INDEX backlog_messages_by_key ON pumphouse.backlog_messages USING btree (key, "position") WHERE (key IS NOT NULL);
CREATE INDEX binding_states_by_expiry ON pumphouse.binding_states USING btree (expires_at);
CREATE INDEX binding_states_by_handler ON pumphouse.binding_states USING btree (scope, handler);
CREATE INDEX dead_letters_by_destination ON pumphouse.dead_letters USING btree (destination, rejected_at, sequence) WHERE (state <> 2);
CREATE INDEX dead_letters_by_group ON pumphouse.dead_letters USING btree (group_id, cause_hash, state, rejected_at) INCLUDE (destination, subscription, handler, reason) WHERE (state <> 2);
CREATE INDEX dead_letters_by_message ON pumphouse.dead_letters USING btree (message_id);
CREATE INDEX dead_letters_by_time ON pumphouse.dead_letters USING btree (rejected_at, sequence) WHERE (state <> 2);
CREATE INDEX erasures_by_time ON pumphouse.erasures USING btree (erased_at);
CREATE INDEX first_ids_by_expiry ON pumphouse.first_ids USING btree (expires_at);
CREATE INDEX histories_without_plan ON pumphouse.histories USING btree (handler) WHERE (NOT is_on_plan);
CREATE INDEX keys_by_expiry ON pumphouse.keys USING btree (expires_at);
CREATE INDEX queued_messages_by_age ON pumphouse.queued_messages USING btree (tenant, subscription, published_at);
CREATE INDEX queued_messages_by_position ON pumphouse.queued_messages USING btree (tenant, "position");
CREATE INDEX secrets_without_plan ON pumphouse.secrets USING btree (handler) WHERE (NOT is_on_plan);
CREATE INDEX sign_in_codes_token_name_idx ON pumphouse.sign_in_codes USING btree (token_name);
CREATE INDEX signups_by_wake_time ON pumphouse.signups USING btree (wake_at) WHERE ((state = 'active'::text) AND (wake_at IS NOT NULL));
CREATE INDEX timeline_deployments_by_handler ON pumphouse.timeline_deployments USING btree (handler);
CREATE INDEX tokens_by_expiry ON pumphouse.tokens USING btree (expires_at) WHERE (expires_at IS NOT NULL);
CREATE INDEX tokens_by_hash ON pumphouse.tokens USING btree (hash);
CREATE INDEX tokens_without_plan ON pumphouse.tokens USING btree (name) WHERE (NOT is_on_plan);
CREATE TRIGGER count_signup AFTER INSERT OR DELETE OR UPDATE OF plan ON pumphouse.signups FOR EACH ROW EXECUTE FUNCTION pumphouse.count_signup();
CREATE TRIGGER erase_message BEFORE INSERT OR UPDATE ON pumphouse.dead_letters FOR EACH ROW WHEN ((new.state = ANY (ARRAY[1, 2]))) EXECUTE FUNCTION pumphouse.erase_message();
CREATE TRIGGER renew_revision AFTER INSERT OR UPDATE OF revision ON pumphouse.histories FOR EACH ROW WHEN (new.is_on_plan) EXECUTE FUNCTION pumphouse.renew_revision();
CREATE TRIGGER renew_revision AFTER INSERT OR UPDATE OF revision ON pumphouse.secrets FOR EACH ROW WHEN (new.is_on_plan) EXECUTE FUNCTION pumphouse.renew_revision();
CREATE TRIGGER set_is_on_plan BEFORE INSERT ON pumphouse.histories FOR EACH ROW EXECUTE FUNCTION pumphouse.set_is_on_plan();
CREATE TRIGGER set_is_on_plan BEFORE INSERT ON pumphouse.secrets FOR EACH ROW EXECUTE FUNCTION pumphouse.set_is_on_plan();
CREATE TRIGGER set_is_on_plan BEFORE INSERT ON pumphouse.tokens FOR EACH ROW EXECUTE FUNCTION pumphouse.set_is_on_plan();
CREATE TRIGGER unblock_queues BEFORE UPDATE OF revision ON pumphouse.signups FOR EACH ROW EXECUTE FUNCTION pumphouse.unblock_queues();
CREATE TRIGGER update_share AFTER INSERT OR DELETE OR UPDATE ON pumphouse.dead_letters FOR EACH ROW EXECUTE FUNCTION pumphouse.update_share();
