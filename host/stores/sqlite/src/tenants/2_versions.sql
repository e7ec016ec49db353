CREATE TABLE histories (
    -- `tenant/name`
    handler TEXT PRIMARY KEY,
    -- The number of the latest change, for compare-and-set.
    number INTEGER NOT NULL,
    -- JSON, as in the admin API.
    desired TEXT NOT NULL,
    entries TEXT NOT NULL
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
