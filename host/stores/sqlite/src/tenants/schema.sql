CREATE TABLE tokens (
    name TEXT PRIMARY KEY,
    role TEXT NOT NULL,
    hash BLOB NOT NULL,
    -- Milliseconds since 1970.
    created_at INTEGER NOT NULL,
    -- Null if the token doesn't expire.
    expires_at INTEGER
) STRICT;

CREATE TABLE histories (
    -- `tenant/name`
    handler TEXT PRIMARY KEY,
    -- For compare-and-set.
    revision INTEGER NOT NULL,
    -- JSON. The host reads `desired` once a second, so it is a copy of that part of `history`.
    desired TEXT NOT NULL,
    history TEXT NOT NULL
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
    document TEXT NOT NULL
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
