CREATE TABLE tokens (
    name TEXT PRIMARY KEY,
    role TEXT NOT NULL,
    hash BLOB NOT NULL,
    -- Milliseconds since 1970.
    created_at INTEGER NOT NULL,
    -- Null if the token doesn't expire.
    expires_at INTEGER,
    -- Whether the tenant is in `signups`.
    is_on_plan INTEGER NOT NULL DEFAULT 0
) STRICT;

CREATE TABLE histories (
    -- `tenant/name`
    handler TEXT PRIMARY KEY,
    -- For compare-and-set.
    revision INTEGER NOT NULL,
    -- JSON. The host reads `desired` once a second, so it is a copy of that part of `history`.
    desired TEXT NOT NULL,
    history TEXT NOT NULL,
    -- Whether the tenant is in `signups`.
    is_on_plan INTEGER NOT NULL DEFAULT 0
) STRICT;

CREATE TABLE component_chunks (
    handler TEXT,
    digest TEXT,
    -- Starts at 0.
    position INTEGER,
    -- The row in `chunk_bytes`.
    id INTEGER NOT NULL,
    PRIMARY KEY (handler, digest, position)
) STRICT;

-- Separate, so that a large component can be removed at once, and its space freed in short steps.
CREATE TABLE chunk_bytes (
    id INTEGER PRIMARY KEY,
    bytes BLOB NOT NULL
) STRICT;

-- Only tenants that were suspended, reset or erased have a row.
CREATE TABLE tenants (
    name TEXT PRIMARY KEY,
    -- `no-host` or `removed`. Null unless the tenant is suspended.
    suspension TEXT,
    -- Random, and new at each reset.
    reset_id INTEGER,
    -- Random, and new at each erasure.
    id INTEGER NOT NULL DEFAULT 0
) STRICT;

-- The secrets that tenants have set. The host encrypts their values in the document.
CREATE TABLE secrets (
    handler TEXT PRIMARY KEY,
    -- Random, and new at each write.
    revision INTEGER NOT NULL,
    document TEXT NOT NULL,
    -- Whether the tenant is in `signups`.
    is_on_plan INTEGER NOT NULL DEFAULT 0
) STRICT;

CREATE TABLE log_lines (
    handler TEXT NOT NULL,
    number INTEGER NOT NULL,
    line TEXT NOT NULL,
    PRIMARY KEY (handler, number)
) STRICT;

CREATE TABLE timeline (
    minute INTEGER NOT NULL,
    series TEXT NOT NULL,
    host INTEGER NOT NULL,
    handled INTEGER NOT NULL,
    deferred INTEGER NOT NULL,
    failed INTEGER NOT NULL,
    rejected INTEGER NOT NULL,
    shared_depth INTEGER,
    embedded_depth INTEGER,
    in_flight INTEGER NOT NULL,
    PRIMARY KEY (minute, series, host)
) STRICT, WITHOUT ROWID;

CREATE TABLE timeline_versions (
    handler TEXT PRIMARY KEY,
    digest TEXT NOT NULL
) STRICT;

CREATE TABLE timeline_deployments (
    id INTEGER PRIMARY KEY,
    minute INTEGER NOT NULL,
    handler TEXT NOT NULL,
    digest TEXT NOT NULL
) STRICT;

-- Which subscription uses which of a handler's scopes of marks.
CREATE TABLE scopes (
    handler TEXT NOT NULL,
    first_name TEXT NOT NULL,
    subscription TEXT NOT NULL,
    source TEXT NOT NULL,
    PRIMARY KEY (handler, first_name)
) STRICT;

-- The positions of consumer groups.
CREATE TABLE bookmarks (name TEXT PRIMARY KEY, position TEXT NOT NULL) STRICT;

-- What each tenant has used. A day is a text such as `2027-01-31`.
CREATE TABLE usage (
    tenant TEXT NOT NULL,
    tenant_id INTEGER NOT NULL,
    day TEXT NOT NULL,
    calls INTEGER NOT NULL,
    cpu_micros INTEGER NOT NULL,
    requests INTEGER NOT NULL,
    sent_bytes INTEGER NOT NULL,
    published_bytes INTEGER NOT NULL,
    PRIMARY KEY (tenant, tenant_id, day)
) STRICT, WITHOUT ROWID;

-- The last batch of usage that each start of a host has added.
CREATE TABLE usage_writers (writer INTEGER PRIMARY KEY, last_batch INTEGER NOT NULL) STRICT;

-- The tenants on plans. Times are microseconds since 1970.
CREATE TABLE signups (
    name TEXT PRIMARY KEY,
    id INTEGER NOT NULL,
    plan TEXT NOT NULL,
    -- `active`, `suspended` or `erasing`.
    state TEXT NOT NULL,
    reset_id INTEGER NOT NULL,
    revision INTEGER NOT NULL,
    -- A JSON object, with true for the operator's pauses and false for the tenant's.
    pauses TEXT NOT NULL,
    backlog INTEGER NOT NULL DEFAULT 0,
    backlog_bytes INTEGER NOT NULL DEFAULT 0,
    -- The host that has leased the tenant, and hasn't released it.
    host INTEGER,
    -- When a host must lease the tenant. If it has a host, that is the end of the lease.
    wake_at INTEGER,
    -- From the last release: a JSON list of the queues that aren't blocked, when to try the others
    -- again, and the host's configuration. Null if no queue is blocked.
    open_queues TEXT,
    retry_at INTEGER,
    configuration TEXT,
    -- The last position that was imported from another store.
    imported_position INTEGER NOT NULL DEFAULT 0
) STRICT, WITHOUT ROWID;
CREATE INDEX signups_by_wake_time ON signups (wake_at) WHERE state = 'active' AND wake_at IS NOT NULL;

-- The number of tenants on each plan.
CREATE TABLE plans (name TEXT PRIMARY KEY, tenants INTEGER NOT NULL) STRICT, WITHOUT ROWID;

-- When each name was last erased, in milliseconds since 1970.
CREATE TABLE erasures (name TEXT PRIMARY KEY, erased_at INTEGER NOT NULL) STRICT, WITHOUT ROWID;
CREATE INDEX erasures_by_time ON erasures (erased_at);

CREATE TABLE backlog_messages (
    position INTEGER PRIMARY KEY AUTOINCREMENT,
    tenant_id INTEGER NOT NULL,
    queue TEXT NOT NULL,
    -- A hash of the tenant, the queue and the ordering key. Null if the order doesn't matter.
    key BLOB,
    size INTEGER NOT NULL,
    -- Microseconds since 1970. Null while an older message has the same key.
    due_at INTEGER,
    deliveries INTEGER NOT NULL,
    -- Milliseconds since 1970.
    first_received_at INTEGER,
    -- Identifies the last delivery, and says whether `deliveries` includes it.
    token INTEGER,
    is_counted INTEGER NOT NULL DEFAULT 0
) STRICT;
CREATE INDEX backlog_messages_by_due_time ON backlog_messages (tenant_id, queue, due_at);
CREATE INDEX backlog_messages_by_key ON backlog_messages (key) WHERE key IS NOT NULL;

-- Separate, so that a delivery doesn't write the body again.
CREATE TABLE backlog_bodies (
    position INTEGER PRIMARY KEY,
    -- The message apart from its body, in JSON.
    envelope BLOB NOT NULL,
    body BLOB NOT NULL
) STRICT;

-- The rows of `chunk_bytes` that no component uses any more.
CREATE TABLE removed_chunks (id INTEGER PRIMARY KEY) STRICT;

-- The host polls these three tables, and must not read the rows of the tenants on plans.
CREATE INDEX histories_without_plan ON histories (handler) WHERE NOT is_on_plan;
CREATE INDEX secrets_without_plan ON secrets (handler) WHERE NOT is_on_plan;
CREATE INDEX tokens_without_plan ON tokens (name) WHERE NOT is_on_plan;

CREATE INDEX tokens_by_hash ON tokens (hash);
CREATE INDEX tokens_by_expiry ON tokens (expires_at) WHERE expires_at IS NOT NULL;
CREATE INDEX timeline_deployments_by_handler ON timeline_deployments (handler);

CREATE TRIGGER remove_chunk AFTER DELETE ON component_chunks BEGIN
    INSERT INTO removed_chunks VALUES (old.id);
END;

CREATE TRIGGER free_chunk AFTER DELETE ON removed_chunks BEGIN
    DELETE FROM chunk_bytes WHERE id = old.id;
END;

CREATE TRIGGER remove_body AFTER DELETE ON backlog_messages BEGIN
    DELETE FROM backlog_bodies WHERE position = old.position;
END;

-- An earlier tenant of the configuration may have left rows under this name.
CREATE TRIGGER add_signup AFTER INSERT ON signups BEGIN
    INSERT INTO plans VALUES (new.plan, 1) ON CONFLICT DO UPDATE SET tenants = tenants + 1;
    UPDATE histories SET is_on_plan = 1 WHERE handler >= new.name || '/' AND handler < new.name || '0';
    UPDATE secrets SET is_on_plan = 1 WHERE handler >= new.name || '/' AND handler < new.name || '0';
    UPDATE tokens SET is_on_plan = 1 WHERE name >= new.name || '/' AND name < new.name || '0';
END;

CREATE TRIGGER change_plan AFTER UPDATE OF plan ON signups BEGIN
    UPDATE plans SET tenants = tenants - 1 WHERE name = old.plan;
    INSERT INTO plans VALUES (new.plan, 1) ON CONFLICT DO UPDATE SET tenants = tenants + 1;
END;

CREATE TRIGGER remove_signup AFTER DELETE ON signups BEGIN
    UPDATE plans SET tenants = tenants - 1 WHERE name = old.plan;
END;

CREATE TRIGGER unblock_queues AFTER UPDATE OF revision ON signups BEGIN
    UPDATE signups SET open_queues = NULL, retry_at = NULL, configuration = NULL WHERE name = new.name;
    UPDATE signups SET wake_at = CAST(unixepoch('subsec') * 1000000 AS INTEGER)
    WHERE name = new.name AND host IS NULL AND backlog > 0
        AND (wake_at IS NULL OR wake_at > unixepoch('subsec') * 1000000);
END;

-- A history is always written with `INSERT OR REPLACE`.
CREATE TRIGGER write_history AFTER INSERT ON histories BEGIN
    UPDATE signups SET revision = random() WHERE name = substr(new.handler, 1, instr(new.handler, '/') - 1);
END;

CREATE TRIGGER add_secrets AFTER INSERT ON secrets BEGIN
    UPDATE signups SET revision = random() WHERE name = substr(new.handler, 1, instr(new.handler, '/') - 1);
END;

CREATE TRIGGER change_secrets AFTER UPDATE OF revision ON secrets BEGIN
    UPDATE signups SET revision = random() WHERE name = substr(new.handler, 1, instr(new.handler, '/') - 1);
END;
