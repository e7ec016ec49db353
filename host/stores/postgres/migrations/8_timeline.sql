-- The last hour. A host adds its rows when a minute has ended, and never changes them.
CREATE TABLE pumphouse.timeline (
    -- Since 1970.
    minute bigint,
    -- Random, and new at each start.
    host bigint,
    handled bigint NOT NULL,
    deferred bigint NOT NULL,
    failed bigint NOT NULL,
    rejected bigint NOT NULL,
    shared_depth bigint,
    embedded_depth bigint,
    in_flight bigint NOT NULL,
    series text COLLATE "C",
    PRIMARY KEY (minute, series, host)
);

-- The last version that any host has reported for each handler.
CREATE TABLE pumphouse.timeline_versions (
    handler text PRIMARY KEY,
    digest text NOT NULL
);

CREATE TABLE pumphouse.timeline_deployments (
    id bigint GENERATED ALWAYS AS IDENTITY PRIMARY KEY,
    minute bigint NOT NULL,
    handler text NOT NULL,
    digest text NOT NULL
);
