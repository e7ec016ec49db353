CREATE TABLE IF NOT EXISTS entries (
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
    -- 0 waiting, 1 resolved, 2 removed, 3 missing.
    state INTEGER NOT NULL DEFAULT 0,
    -- When the entry was last seen in its destination.
    seen_at INTEGER NOT NULL DEFAULT (unixepoch())
) STRICT;
CREATE INDEX IF NOT EXISTS entries_by_time ON entries (rejected_at) WHERE state < 2;
CREATE INDEX IF NOT EXISTS entries_by_message ON entries (message_id);

-- The messages of waiting entries. A separate table keeps listing fast.
CREATE TABLE IF NOT EXISTS messages (
    sequence INTEGER PRIMARY KEY REFERENCES entries ON DELETE CASCADE,
    copy_id TEXT NOT NULL,
    headers TEXT NOT NULL,
    content_type TEXT,
    published_at INTEGER,
    body BLOB NOT NULL
) STRICT;

-- The destinations in which this host may hold leases.
CREATE TABLE IF NOT EXISTS leased (destination TEXT PRIMARY KEY) STRICT;
