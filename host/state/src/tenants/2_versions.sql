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
    bytes BLOB NOT NULL,
    PRIMARY KEY (handler, digest, position)
) STRICT;
