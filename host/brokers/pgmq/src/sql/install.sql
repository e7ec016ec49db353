-- Lets applications create queues and send messages in a database without pgmq. The names of the
-- tables, columns and parameters are pgmq's interface, so pgmq can replace these functions later.
CREATE TABLE pgmq.meta (
    queue_name varchar NOT NULL UNIQUE,
    is_partitioned boolean NOT NULL DEFAULT false,
    is_unlogged boolean NOT NULL DEFAULT false,
    created_at timestamptz NOT NULL DEFAULT now()
);

CREATE FUNCTION pgmq.create(queue_name text) RETURNS void LANGUAGE plpgsql AS $$
DECLARE
    queue text := lower(queue_name);
BEGIN
    -- PostgreSQL would cut off a long name, so two queues could share a table.
    IF octet_length(queue) > 47 THEN
        RAISE 'the queue name % is longer than 47 bytes', queue;
    END IF;

    INSERT INTO pgmq.meta VALUES (queue) ON CONFLICT DO NOTHING;
    EXECUTE format(
        'CREATE TABLE IF NOT EXISTS pgmq.%1$I (
            msg_id bigint GENERATED ALWAYS AS IDENTITY PRIMARY KEY,
            read_ct integer NOT NULL DEFAULT 0,
            enqueued_at timestamptz NOT NULL DEFAULT now(),
            last_read_at timestamptz,
            vt timestamptz NOT NULL,
            message jsonb,
            headers jsonb
        );
        CREATE INDEX IF NOT EXISTS %2$I ON pgmq.%1$I (vt);
        CREATE TABLE IF NOT EXISTS pgmq.%3$I (
            LIKE pgmq.%1$I INCLUDING DEFAULTS,
            archived_at timestamptz NOT NULL DEFAULT now(),
            PRIMARY KEY (msg_id)
        )',
        'q_' || queue, 'q_' || queue || '_vt_idx', 'a_' || queue
    );
END $$;

-- Returns the `msg_id` of each message.
CREATE FUNCTION pgmq.enqueue(queue_name text, msgs jsonb[], headers jsonb[], due timestamptz)
RETURNS SETOF bigint LANGUAGE plpgsql AS $$
BEGIN
    IF cardinality(headers) <> coalesce(cardinality(msgs), 0) THEN
        RAISE 'msgs and headers have different lengths';
    END IF;

    RETURN QUERY EXECUTE format(
        'INSERT INTO pgmq.%I (message, headers, vt)
        SELECT batch.*, $3 FROM unnest($1, $2) AS batch RETURNING msg_id',
        'q_' || lower(queue_name)
    ) USING msgs, headers, due;
END $$;

-- Every form of pgmq's calls. Without the forms that lack headers, PostgreSQL would take an untyped
-- delay for headers. With `BEGIN ATOMIC`, dropping `enqueue` cascades to all of them.
CREATE FUNCTION pgmq.send(queue_name text, msg jsonb, delay integer DEFAULT 0)
RETURNS SETOF bigint BEGIN ATOMIC
    SELECT pgmq.enqueue(queue_name, ARRAY[msg], NULL, clock_timestamp() + delay * interval '1s');
END;

CREATE FUNCTION pgmq.send(queue_name text, msg jsonb, delay timestamptz)
RETURNS SETOF bigint BEGIN ATOMIC
    SELECT pgmq.enqueue(queue_name, ARRAY[msg], NULL, delay);
END;

CREATE FUNCTION pgmq.send(queue_name text, msg jsonb, headers jsonb, delay integer DEFAULT 0)
RETURNS SETOF bigint BEGIN ATOMIC
    SELECT pgmq.enqueue(queue_name, ARRAY[msg], ARRAY[headers], clock_timestamp() + delay * interval '1s');
END;

CREATE FUNCTION pgmq.send(queue_name text, msg jsonb, headers jsonb, delay timestamptz)
RETURNS SETOF bigint BEGIN ATOMIC
    SELECT pgmq.enqueue(queue_name, ARRAY[msg], ARRAY[headers], delay);
END;

CREATE FUNCTION pgmq.send_batch(queue_name text, msgs jsonb[], delay integer DEFAULT 0)
RETURNS SETOF bigint BEGIN ATOMIC
    SELECT pgmq.enqueue(queue_name, msgs, NULL, clock_timestamp() + delay * interval '1s');
END;

CREATE FUNCTION pgmq.send_batch(queue_name text, msgs jsonb[], delay timestamptz)
RETURNS SETOF bigint BEGIN ATOMIC
    SELECT pgmq.enqueue(queue_name, msgs, NULL, delay);
END;

CREATE FUNCTION pgmq.send_batch(queue_name text, msgs jsonb[], headers jsonb[], delay integer DEFAULT 0)
RETURNS SETOF bigint BEGIN ATOMIC
    SELECT pgmq.enqueue(queue_name, msgs, headers, clock_timestamp() + delay * interval '1s');
END;

CREATE FUNCTION pgmq.send_batch(queue_name text, msgs jsonb[], headers jsonb[], delay timestamptz)
RETURNS SETOF bigint BEGIN ATOMIC
    SELECT pgmq.enqueue(queue_name, msgs, headers, delay);
END;
