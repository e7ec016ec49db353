-- With the collation "C", the names that start with `tenant/` are one range of an index: from
-- `tenant/` up to `tenant0`, because `0` is the character after the slash.

-- A key is either locked or marked as handled. After `expires_at`, the row means nothing.
CREATE TABLE pumphouse.keys (
    -- A hash, because a sender chooses the length and the bytes of a key.
    key bytea PRIMARY KEY,
    -- The token of the lock. Null for a mark.
    token bigint,
    expires_at timestamptz NOT NULL
);
CREATE INDEX keys_by_expiry ON pumphouse.keys (expires_at);

-- Whether a lock is still valid. If so, nobody can take it over before the transaction ends.
CREATE FUNCTION pumphouse.is_held(bytea, bigint) RETURNS boolean LANGUAGE sql AS '
    SELECT EXISTS (
        SELECT FROM pumphouse.keys
        WHERE key = $1 AND token = $2 AND expires_at > clock_timestamp()
        FOR SHARE
    )';

-- Calls for suspect messages that began but never ended.
CREATE TABLE pumphouse.unfinished_calls (
    key bytea PRIMARY KEY,
    calls bigint NOT NULL,
    expires_at timestamptz NOT NULL
);

CREATE TABLE pumphouse.pauses (
    subscription text PRIMARY KEY,
    is_paused boolean NOT NULL DEFAULT false,
    -- Microseconds since 1970 at the last pause or resume. Unlike a counter, it still increases
    -- after a backup was restored.
    revision bigint NOT NULL DEFAULT 0,
    -- False if a tenant made that change. A tenant can't change the operator's pause.
    is_by_operator boolean NOT NULL DEFAULT true,
    held_until timestamptz
);

CREATE TABLE pumphouse.hosts (
    -- Random, and new at each start.
    id bigint PRIMARY KEY,
    report text NOT NULL,
    seen_at timestamptz NOT NULL
);

-- The first message that has published with a key. After `expires_at`, the row means nothing.
CREATE TABLE pumphouse.first_ids (
    key bytea PRIMARY KEY,
    id_hash bigint NOT NULL,
    expires_at timestamptz NOT NULL
);
CREATE INDEX first_ids_by_expiry ON pumphouse.first_ids (expires_at);

-- How far each handler has come with a message that several handlers get. After `expires_at`, the
-- row means nothing.
CREATE TABLE pumphouse.binding_states (
    -- A hash of the scope and the message. A statement about a message names only this column, so
    -- it can't use another index.
    key bytea NOT NULL,
    handler text COLLATE "C" NOT NULL,
    -- `tenant/subscription`.
    scope text COLLATE "C" NOT NULL,
    -- Null if the handler is done.
    due_at timestamptz,
    expires_at timestamptz NOT NULL,
    PRIMARY KEY (key, handler)
);
CREATE INDEX binding_states_by_handler ON pumphouse.binding_states (scope, handler);
CREATE INDEX binding_states_by_expiry ON pumphouse.binding_states (expires_at);

-- The index of dead letters. Texts that a sender can choose are `bytea`, because `text` refuses NUL.
-- Times of messages are milliseconds since 1970.
CREATE TABLE pumphouse.dead_letters (
    id bytea PRIMARY KEY,
    -- Orders entries that were rejected in the same millisecond.
    sequence bigserial,
    -- 0 waiting, 1 resolved, 2 removed, 3 missing.
    state smallint NOT NULL,
    destination text COLLATE "C" NOT NULL,
    group_id bytea NOT NULL,
    cause_hash bigint NOT NULL,
    rejected_at bigint NOT NULL,
    -- When the entry was last seen in its destination.
    seen_at timestamptz NOT NULL DEFAULT now(),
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

    -- The other columns are null without a message.
    -- The tenant that rejected it, or '/jobs' or '/jobs/TENANT' if a job added it.
    share text,
    size bigint,
    -- The message apart from its body, in JSON.
    envelope bytea,
    body bytea
) WITH (
    -- A summary reads only `dead_letters_by_group` for the rows that were vacuumed.
    autovacuum_vacuum_scale_factor = 0.02,
    autovacuum_vacuum_insert_scale_factor = 0.02
);
CREATE INDEX dead_letters_by_time ON pumphouse.dead_letters (rejected_at, sequence) WHERE state != 2;
CREATE INDEX dead_letters_by_message ON pumphouse.dead_letters (message_id);
CREATE INDEX dead_letters_by_group ON pumphouse.dead_letters (group_id, cause_hash, state, rejected_at)
    INCLUDE (destination, subscription, handler, reason) WHERE state != 2;
-- A job reads each destination's entries separately, and there may be thousands of destinations.
CREATE INDEX dead_letters_by_destination
ON pumphouse.dead_letters (destination, rejected_at, sequence) WHERE state != 2;

-- Only waiting and missing entries have a message. An error may quote it.
CREATE FUNCTION pumphouse.erase_message() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN
    new.share = NULL; new.size = NULL; new.envelope = NULL; new.body = NULL;
    IF new.state = 2 THEN
        new.error = ''; new.cause_hash = 0; new.first_error = NULL; new.redrive_error = NULL;
    END IF;
    RETURN new;
END $$;
CREATE TRIGGER erase_message BEFORE INSERT OR UPDATE ON pumphouse.dead_letters
FOR EACH ROW WHEN (new.state IN (1, 2)) EXECUTE FUNCTION pumphouse.erase_message();

-- The sum of `dead_letters.size` for each share.
CREATE TABLE pumphouse.shares (share text PRIMARY KEY, size bigint NOT NULL);

-- Runs at the end of a statement, which has all its other locks by then. Statements take turns here,
-- because they reach the shares in any order.
CREATE FUNCTION pumphouse.update_share() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN
    IF old.size IS DISTINCT FROM new.size THEN
        PERFORM pg_advisory_xact_lock(1347767632, 2);
        INSERT INTO pumphouse.shares
        VALUES (coalesce(new.share, old.share), coalesce(new.size, 0) - coalesce(old.size, 0))
        ON CONFLICT (share) DO UPDATE SET size = shares.size + excluded.size;
    END IF;
    RETURN NULL;
END $$;
CREATE TRIGGER update_share AFTER INSERT OR UPDATE OR DELETE ON pumphouse.dead_letters
FOR EACH ROW EXECUTE FUNCTION pumphouse.update_share();

-- The host's own queues. `size` is the sum of the messages' sizes.
CREATE TABLE pumphouse.queues (
    tenant text,
    subscription text,
    messages bigint NOT NULL,
    size bigint NOT NULL,
    PRIMARY KEY (tenant, subscription)
);

CREATE TABLE pumphouse.queued_messages (
    id text PRIMARY KEY,
    tenant text NOT NULL,
    subscription text NOT NULL,
    position bigserial,
    -- Milliseconds since 1970.
    published_at bigint NOT NULL,
    size bigint NOT NULL,
    -- The message apart from its body, in JSON.
    envelope bytea NOT NULL,
    body bytea NOT NULL
);
CREATE INDEX queued_messages_by_position ON pumphouse.queued_messages (tenant, position);
CREATE INDEX queued_messages_by_age ON pumphouse.queued_messages (tenant, subscription, published_at);

-- The destinations in which a host may hold leases.
CREATE TABLE pumphouse.leased_destinations (destination text PRIMARY KEY);

-- Dead-letter jobs. The host that runs a job saves its progress, and the others answer from it.
-- Ids and JSON are bytes, because requests and messages may contain what `text` refuses.
CREATE TABLE pumphouse.jobs (
    id bytea PRIMARY KEY,
    -- JSON, as in the admin API, without the results.
    status bytea NOT NULL,
    has_ended boolean NOT NULL,
    saved_at timestamptz NOT NULL,
    is_cancelled boolean NOT NULL DEFAULT false
);

CREATE TABLE pumphouse.job_results (
    job bytea,
    -- Starts at 1.
    number bigint,
    -- JSON, as in the admin API.
    report bytea NOT NULL,
    PRIMARY KEY (job, number)
);

-- The tokens with which tenants use the admin API.
CREATE TABLE pumphouse.tokens (
    -- `tenant/name`.
    name text COLLATE "C" PRIMARY KEY,
    role text NOT NULL,
    -- SHA-256 of the secret.
    hash bytea NOT NULL,
    -- Milliseconds since 1970.
    created_at bigint NOT NULL,
    -- Null if the token doesn't expire.
    expires_at bigint,
    -- Whether the tenant is in `signups`. Triggers set it.
    is_on_plan boolean NOT NULL DEFAULT false
);

-- The codes with which the web UI signs in. Without a code, a row reveals no token.
CREATE TABLE pumphouse.sign_in_codes (
    -- SHA-256 of the code.
    hash bytea PRIMARY KEY,
    -- `tenant/name`, or `operator`.
    token_name text NOT NULL,
    -- The token's secret, encrypted with a key that is derived from the code.
    encrypted_token bytea NOT NULL,
    expires_at timestamptz NOT NULL
);

CREATE INDEX ON pumphouse.sign_in_codes (token_name);

-- The versions and the settings of handlers.
CREATE TABLE pumphouse.histories (
    -- `tenant/name`
    handler text COLLATE "C" PRIMARY KEY,
    -- For compare-and-set.
    revision bigint NOT NULL,
    -- JSON. Every host reads `desired` once a second, so it is a copy of that part of `history`.
    desired text NOT NULL,
    history text NOT NULL,
    -- Whether the tenant is in `signups`. Triggers set it.
    is_on_plan boolean NOT NULL DEFAULT false
);

-- Components, in chunks of 1 MiB. Handlers share none, so a digest is of no use to another tenant.
CREATE TABLE pumphouse.component_chunks (
    handler text COLLATE "C",
    digest text,
    -- Starts at 0.
    position bigint,
    bytes bytea NOT NULL,
    PRIMARY KEY (handler, digest, position)
);
-- The hosts have already compressed the bytes.
ALTER TABLE pumphouse.component_chunks ALTER bytes SET STORAGE EXTERNAL;

-- Only tenants that were suspended, reset or erased have a row.
CREATE TABLE pumphouse.tenants (
    name text PRIMARY KEY,
    -- `no-host` or `removed`. Null unless the tenant is suspended.
    suspension text,
    -- Random, and new at each reset.
    reset_id bigint,
    -- Random, and new at each erasure.
    id bigint NOT NULL DEFAULT 0
);

-- Which subscription uses which of a handler's scopes of marks.
CREATE TABLE pumphouse.scopes (
    handler text COLLATE "C",
    first_name text,
    subscription text NOT NULL,
    source text NOT NULL,
    PRIMARY KEY (handler, first_name)
);

-- The positions of consumer groups.
CREATE TABLE pumphouse.bookmarks (name text PRIMARY KEY, position text NOT NULL);

-- The secrets that tenants have set. The hosts encrypt their values in the document.
CREATE TABLE pumphouse.secrets (
    handler text COLLATE "C" PRIMARY KEY,
    -- Random, and new at each write.
    revision bigint NOT NULL,
    document text NOT NULL,
    -- Whether the tenant is in `signups`. Triggers set it.
    is_on_plan boolean NOT NULL DEFAULT false
);

-- The number of each handler's last line.
CREATE TABLE pumphouse.logs (
    handler text COLLATE "C" PRIMARY KEY,
    last_number bigint NOT NULL
);

-- A ring for each handler: a new line overwrites the oldest one.
CREATE TABLE pumphouse.log_lines (
    handler text COLLATE "C",
    -- The number, modulo the size of the ring.
    slot bigint,
    number bigint NOT NULL,
    line text NOT NULL,
    PRIMARY KEY (handler, slot)
);

-- The last hour. A host adds its rows when a minute has ended, and never changes them.
CREATE TABLE pumphouse.timeline (
    -- Since 1970.
    minute bigint,
    -- Random, and new at each start.
    host bigint,
    handled bigint NOT NULL,
    deferred bigint NOT NULL,
    failed bigint NOT NULL,
    rejected bigint NOT NULL,
    shared_depth bigint,
    embedded_depth bigint,
    in_flight bigint NOT NULL,
    series text COLLATE "C",
    PRIMARY KEY (minute, series, host)
);

-- The last version that any host has reported for each handler.
CREATE TABLE pumphouse.timeline_versions (
    handler text COLLATE "C" PRIMARY KEY,
    digest text NOT NULL
);

CREATE TABLE pumphouse.timeline_deployments (
    id bigint GENERATED ALWAYS AS IDENTITY PRIMARY KEY,
    minute bigint NOT NULL,
    handler text COLLATE "C" NOT NULL,
    digest text NOT NULL
);

-- What each tenant has used. A day is a text such as `2027-01-31`.
CREATE TABLE pumphouse.usage (
    tenant text COLLATE "C" NOT NULL,
    tenant_id bigint NOT NULL,
    day text COLLATE "C" NOT NULL,
    calls bigint NOT NULL,
    cpu_micros bigint NOT NULL,
    requests bigint NOT NULL,
    sent_bytes bigint NOT NULL,
    published_bytes bigint NOT NULL,
    PRIMARY KEY (tenant, tenant_id, day)
);

-- The last batch of usage that each start of a host has added.
CREATE TABLE pumphouse.usage_writers (writer bigint PRIMARY KEY, last_batch bigint NOT NULL);

-- The tenants on plans. `signups/functions.sql` has their functions and triggers.
CREATE TABLE pumphouse.signups (
    name text COLLATE "C" PRIMARY KEY,
    id bigint NOT NULL,
    plan text NOT NULL,
    -- `active`, `suspended` or `erasing`.
    state text NOT NULL,
    reset_id bigint NOT NULL,
    revision bigint NOT NULL,
    -- An object, with true for the operator's pauses and false for the tenant's.
    pauses jsonb NOT NULL,
    backlog bigint NOT NULL DEFAULT 0,
    backlog_bytes bigint NOT NULL DEFAULT 0,
    -- The host that has leased the tenant, and hasn't released it.
    host bigint,
    -- When a host must lease the tenant. If it has a host, that is the end of the lease.
    wake_at timestamptz,
    -- From the last release: the queues that aren't blocked, when to try the others again, and the
    -- host's configuration. Null if no queue is blocked.
    open_queues text[],
    retry_at timestamptz,
    configuration text,
    -- The last position that was imported from another store.
    imported_position bigint NOT NULL DEFAULT 0
-- With room in its page, a row's counts change without new index entries.
) WITH (fillfactor = 70);
CREATE INDEX signups_by_wake_time ON pumphouse.signups (wake_at)
WHERE state = 'active' AND wake_at IS NOT NULL;

-- The number of tenants on each plan.
CREATE TABLE pumphouse.plans (name text PRIMARY KEY, tenants bigint NOT NULL);

-- When each name was last erased, in milliseconds since 1970.
CREATE TABLE pumphouse.erasures (name text COLLATE "C" PRIMARY KEY, erased_at bigint NOT NULL);
CREATE INDEX erasures_by_time ON pumphouse.erasures (erased_at);

-- The messages of all backlogs. No two indexes start with the same column, so each statement has
-- only one plan. `backlogs/functions.sql` has their functions.
CREATE TABLE pumphouse.backlog_messages (
    position bigint GENERATED ALWAYS AS IDENTITY PRIMARY KEY,
    tenant_id bigint NOT NULL,
    queue text COLLATE "C" NOT NULL,
    -- A hash of the tenant, the queue and the ordering key. Null if the order doesn't matter.
    key bytea,
    size bigint NOT NULL,
    -- Null while an older message has the same key.
    due_at timestamptz,
    deliveries bigint NOT NULL,
    -- Milliseconds since 1970.
    first_received_at bigint,
    -- Identifies the last delivery, and says whether `deliveries` includes it.
    token bigint,
    is_counted boolean NOT NULL DEFAULT false,
    -- The message apart from its body, in JSON.
    envelope bytea NOT NULL,
    body bytea NOT NULL
) WITH (autovacuum_vacuum_scale_factor = 0.02);
CREATE INDEX backlog_messages_by_due_time
ON pumphouse.backlog_messages (tenant_id, queue, due_at, position);
CREATE INDEX backlog_messages_by_key ON pumphouse.backlog_messages (key, position)
WHERE key IS NOT NULL;

-- Hosts poll these three tables, and must not read the rows of the tenants on plans.
CREATE INDEX histories_without_plan ON pumphouse.histories (handler) WHERE NOT is_on_plan;
CREATE INDEX secrets_without_plan ON pumphouse.secrets (handler) WHERE NOT is_on_plan;
CREATE INDEX tokens_without_plan ON pumphouse.tokens (name) WHERE NOT is_on_plan;

CREATE INDEX tokens_by_hash ON pumphouse.tokens (hash);
CREATE INDEX tokens_by_expiry ON pumphouse.tokens (expires_at) WHERE expires_at IS NOT NULL;
CREATE INDEX timeline_deployments_by_handler ON pumphouse.timeline_deployments (handler);
