-- The functions of the backlogs. Each takes its messages as one array for each field.
--
-- Adding and settling first lock the tenant's row, in the order of `signups/functions.sql`. So a
-- tenant's positions are committed in their order, and a new message can't miss the removal of the
-- one before it.
--
-- They run on connections that plan each statement once. To leave only one plan, a statement names
-- the columns of only one index, and finds a key with a range instead of `=`.

-- Each tenant in `$1`, in the order of locking, with the indexes of its messages.
CREATE OR REPLACE FUNCTION pumphouse.group_by_tenant(text[])
RETURNS TABLE (name text, indexes integer[]) LANGUAGE sql IMMUTABLE AS $$
    SELECT name, array_agg(number::integer ORDER BY number)
    FROM unnest($1) WITH ORDINALITY AS given (name, number) GROUP BY name ORDER BY name COLLATE "C"
$$;

-- The tenant's `wake_at` once this queue has a message that is due at this time. A leased tenant
-- needs nothing: a release looks at its messages, and it wakes anyway if its lease runs out.
CREATE OR REPLACE FUNCTION pumphouse.wake_for(
    tenant pumphouse.signups, queue text, due_at timestamptz
) RETURNS timestamptz LANGUAGE plpgsql AS $$
DECLARE
    wake timestamptz := CASE WHEN queue != ALL (tenant.open_queues) THEN tenant.retry_at ELSE due_at END;
BEGIN
    IF tenant.host IS NOT NULL OR wake IS NULL THEN
        RETURN tenant.wake_at;
    END IF;
    RETURN least(tenant.wake_at, greatest(wake, clock_timestamp()));
END $$;

-- Writes a locked row back.
CREATE OR REPLACE FUNCTION pumphouse.save_backlog(tenant pumphouse.signups) RETURNS void
LANGUAGE plpgsql AS $$ BEGIN
    UPDATE pumphouse.signups
    SET backlog = tenant.backlog, backlog_bytes = tenant.backlog_bytes,
        open_queues = tenant.open_queues, imported_position = tenant.imported_position,
        wake_at = CASE WHEN host IS NOT NULL OR tenant.backlog > 0 THEN tenant.wake_at END
    WHERE name = tenant.name;
END $$;

-- Adds a message, and returns its tenant's new row, which the caller must save.
CREATE OR REPLACE FUNCTION pumphouse.add_message(
    tenant pumphouse.signups, new_queue text, new_key bytea, new_size bigint, due timestamptz,
    new_deliveries bigint, first_received bigint, new_envelope bytea, new_body bytea
) RETURNS pumphouse.signups LANGUAGE plpgsql AS $$ BEGIN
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

-- Returns a label for each message. The limits have one more item than `plans`, which is for all
-- other plans. A plan with null limits gets no messages.
CREATE OR REPLACE FUNCTION pumphouse.push_messages(
    queue text, plans text[], max_messages bigint[], max_bytes bigint[], tenants text[],
    published bigint[], keys bytea[], sizes bigint[], envelopes bytea[], bodies bytea[]
) RETURNS text[] LANGUAGE plpgsql AS $$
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

CREATE OR REPLACE FUNCTION pumphouse.import_messages(
    tenants text[], tenant_ids bigint[], queues text[], positions bigint[], due_micros bigint[],
    deliveries bigint[], first_received bigint[], keys bytea[], sizes bigint[], envelopes bytea[],
    bodies bytea[]
) RETURNS void LANGUAGE plpgsql AS $$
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

-- Needs no lock on the tenant, because it only makes messages due later.
CREATE OR REPLACE FUNCTION pumphouse.receive_messages(
    tenant_name text, wanted_id bigint, wanted_queue text, max_messages bigint, max_bytes bigint,
    lease_micros bigint, new_token bigint
) RETURNS SETOF pumphouse.backlog_messages LANGUAGE plpgsql AS $$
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

-- Returns for each settlement whether it has taken effect. A null delay removes the message.
CREATE OR REPLACE FUNCTION pumphouse.settle_messages(
    tenants text[], tenant_ids bigint[], queues text[], positions bigint[], tokens bigint[],
    delay_micros bigint[], undoes_count boolean[]
) RETURNS boolean[] LANGUAGE plpgsql AS $$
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
