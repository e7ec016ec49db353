CREATE TABLE marks (
    scope TEXT NOT NULL,
    key TEXT NOT NULL,
    until INTEGER NOT NULL,
    PRIMARY KEY (scope, key)
) STRICT, WITHOUT ROWID;
CREATE INDEX marks_by_until ON marks (until);

CREATE TABLE unfinished_calls (
    scope TEXT NOT NULL,
    key TEXT NOT NULL,
    count INTEGER NOT NULL,
    last_began INTEGER NOT NULL,
    PRIMARY KEY (scope, key)
) STRICT, WITHOUT ROWID;

-- The generation. It starts at a random value, so it also distinguishes two databases.
CREATE TABLE openings (number INTEGER NOT NULL) STRICT;
INSERT INTO openings (number) VALUES (random() / 2);

CREATE TABLE binding_states (
    scope TEXT NOT NULL,
    hash BLOB NOT NULL,
    handler TEXT NOT NULL,
    -- Null if the handler is done.
    due INTEGER,
    until INTEGER NOT NULL,
    PRIMARY KEY (scope, hash, handler)
) STRICT, WITHOUT ROWID;
CREATE INDEX binding_states_by_handler ON binding_states (scope, handler, until);
CREATE INDEX binding_states_by_until ON binding_states (until);

CREATE TABLE first_ids (
    scope TEXT NOT NULL,
    key TEXT NOT NULL,
    id_hash INTEGER NOT NULL,
    until INTEGER NOT NULL,
    PRIMARY KEY (scope, key)
) STRICT, WITHOUT ROWID;
CREATE INDEX first_ids_by_until ON first_ids (until);
