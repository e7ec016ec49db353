PRAGMA application_id = 1347767632;
PRAGMA user_version = 4;
PRAGMA journal_mode = WAL;
PRAGMA foreign_keys=OFF;
BEGIN TRANSACTION;
CREATE TABLE marks (
    scope TEXT NOT NULL,
    key TEXT NOT NULL,
    until INTEGER NOT NULL,
    PRIMARY KEY (scope, key)
) STRICT, WITHOUT ROWID;
INSERT INTO marks VALUES('acme/orders/acme/first','1',7258118400000);
CREATE TABLE unfinished_calls (
    scope TEXT NOT NULL,
    key TEXT NOT NULL,
    count INTEGER NOT NULL,
    last_began INTEGER NOT NULL,
    PRIMARY KEY (scope, key)
) STRICT, WITHOUT ROWID;
CREATE TABLE openings (number INTEGER NOT NULL) STRICT;
INSERT INTO openings VALUES(1934847815933333872);
CREATE TABLE binding_states (
    scope TEXT NOT NULL,
    hash BLOB NOT NULL,
    handler TEXT NOT NULL,
    -- Null if the handler is done.
    due INTEGER,
    until INTEGER NOT NULL,
    PRIMARY KEY (scope, hash, handler)
) STRICT, WITHOUT ROWID;
INSERT INTO binding_states VALUES('acme/both',X'dec3b1e0d35ca12485030e60285d7748','acme/first',NULL,7258118400000);
INSERT INTO binding_states VALUES('acme/both',X'dec3b1e0d35ca12485030e60285d7748','acme/second',0,7258118400000);
CREATE TABLE first_ids (
    scope TEXT NOT NULL,
    key TEXT NOT NULL,
    id_hash INTEGER NOT NULL,
    until INTEGER NOT NULL,
    PRIMARY KEY (scope, key)
) STRICT, WITHOUT ROWID;
CREATE INDEX marks_by_until ON marks (until);
CREATE INDEX binding_states_by_handler ON binding_states (scope, handler, until);
CREATE INDEX binding_states_by_until ON binding_states (until);
CREATE INDEX first_ids_by_until ON first_ids (until);
COMMIT;
