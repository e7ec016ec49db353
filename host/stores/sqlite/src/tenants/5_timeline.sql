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
