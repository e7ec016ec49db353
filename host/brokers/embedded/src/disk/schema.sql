CREATE TABLE queue (
    id INTEGER PRIMARY KEY,
    name TEXT NOT NULL UNIQUE
) STRICT;

-- The body comes last, so that reading the rest does not read it.
CREATE TABLE message (
    seq INTEGER PRIMARY KEY,
    queue INTEGER NOT NULL,
    published_at INTEGER NOT NULL,
    ordering_key TEXT,
    id TEXT NOT NULL,
    content_type TEXT,
    headers BLOB NOT NULL,
    body BLOB NOT NULL
) STRICT;

-- A separate table, so that counting a delivery does not rewrite the message.
-- A message that is published with a delay starts with a count of 0.
-- until: when the delay ends, in milliseconds since the epoch.
-- length: the delay in milliseconds, so that a clock that is set back can't prolong it.
CREATE TABLE delivery (
    seq INTEGER PRIMARY KEY,
    count INTEGER NOT NULL,
    first_received_at INTEGER NOT NULL,
    until INTEGER NOT NULL,
    length INTEGER NOT NULL
) STRICT;

-- Recent deduplication ids.
CREATE TABLE recent (
    queue INTEGER NOT NULL,
    deduplication_id TEXT NOT NULL,
    message_id TEXT NOT NULL,
    until INTEGER NOT NULL,
    PRIMARY KEY (queue, deduplication_id)
) STRICT, WITHOUT ROWID;
