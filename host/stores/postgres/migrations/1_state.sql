-- A key is either leased or marked as handled. After `expires_at`, the row means nothing.
CREATE TABLE pumphouse.keys (
    -- A hash, because a sender chooses the length and the bytes of a key.
    key bytea PRIMARY KEY,
    -- The token of the lease. Null for a mark.
    token bigint,
    expires_at timestamptz NOT NULL
);
CREATE INDEX keys_by_expiry ON pumphouse.keys (expires_at);

-- Whether a lease is still valid. If so, nobody can take it over before the transaction ends.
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
    held_until timestamptz
);

CREATE TABLE pumphouse.hosts (
    -- Random, and new at each start.
    id bigint PRIMARY KEY,
    report text NOT NULL,
    seen_at timestamptz NOT NULL
);
