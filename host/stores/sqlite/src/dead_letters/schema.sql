CREATE TABLE entries (
    -- Orders entries that were rejected in the same millisecond.
    sequence INTEGER PRIMARY KEY,
    id TEXT NOT NULL UNIQUE,
    destination TEXT NOT NULL,
    message_id TEXT NOT NULL,
    subscription TEXT,
    handler TEXT,
    version TEXT,
    reason TEXT,
    error TEXT NOT NULL,
    attempts INTEGER,
    rejected_at INTEGER NOT NULL,
    ordering_key TEXT,
    redrives INTEGER NOT NULL,
    first_error TEXT,
    redrive_error TEXT,
    moved_from TEXT,
    -- 0 waiting, 1 resolved, 2 removed, 3 missing.
    state INTEGER NOT NULL DEFAULT 0,
    -- When the entry was last seen in its destination.
    seen_at INTEGER NOT NULL DEFAULT (unixepoch()),
    -- `Entry::group_id` and `Entry::cause_hash`.
    group_id TEXT NOT NULL,
    cause_hash INTEGER NOT NULL,
    is_committed INTEGER NOT NULL,
    is_undecodable INTEGER NOT NULL,
    is_duplicate INTEGER NOT NULL,
    fault_offset INTEGER
) STRICT;
CREATE INDEX entries_by_time ON entries (rejected_at) WHERE state != 2;
CREATE INDEX entries_by_message ON entries (message_id);
-- Has all that a summary needs, unless it filters by text.
CREATE INDEX entries_by_group
ON entries (destination, state, group_id, cause_hash, rejected_at, subscription, handler, reason);
-- A job reads each destination's entries separately, and there may be thousands of destinations.
CREATE INDEX entries_by_destination ON entries (destination, rejected_at) WHERE state != 2;

-- The messages of waiting and missing entries. A separate table keeps listing fast.
CREATE TABLE messages (
    sequence INTEGER PRIMARY KEY REFERENCES entries ON DELETE CASCADE,
    -- The share of the index's space that it counts towards: the tenant that rejected it,
    -- or '/jobs' or '/jobs/TENANT' if a job added it.
    tenant TEXT,
    size INTEGER NOT NULL,
    -- Pushes the other columns to overflow pages. When SQLite rebalances a table, it leaves old copies of rows
    -- behind, which `secure_delete` misses. It never does that with overflow pages.
    padding BLOB NOT NULL,
    copy_id TEXT NOT NULL,
    headers TEXT NOT NULL,
    content_type TEXT,
    published_at INTEGER,
    body BLOB NOT NULL,
    -- The whole ordering key, if the entry has only its abbreviation.
    long_key TEXT
) STRICT;

-- The sum of `messages.size` for each tenant.
CREATE TABLE shares (tenant TEXT PRIMARY KEY, size INTEGER NOT NULL) STRICT;
CREATE TRIGGER message_added AFTER INSERT ON messages WHEN new.tenant IS NOT NULL BEGIN
    INSERT INTO shares VALUES (new.tenant, new.size) ON CONFLICT DO UPDATE SET size = size + new.size;
END;
CREATE TRIGGER message_deleted AFTER DELETE ON messages BEGIN
    UPDATE shares SET size = size - old.size WHERE tenant = old.tenant;
END;

-- The destinations in which this host may hold leases.
CREATE TABLE leased (destination TEXT PRIMARY KEY) STRICT;
