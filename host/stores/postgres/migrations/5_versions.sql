-- The versions of handlers that take uploads.
CREATE TABLE pumphouse.histories (
    -- `tenant/name`
    handler text PRIMARY KEY,
    -- The number of the latest change, for compare-and-set.
    number bigint NOT NULL,
    -- JSON, as in the admin API. Every host reads `desired` once a second.
    desired text NOT NULL,
    entries text NOT NULL
);

-- Components, in chunks of 1 MiB. Handlers share none, so a digest is of no use to another tenant.
CREATE TABLE pumphouse.component_chunks (
    handler text,
    digest text,
    -- Starts at 0.
    position bigint,
    bytes bytea NOT NULL,
    PRIMARY KEY (handler, digest, position)
);
-- Compressing would take processor time from the statements that messages wait for.
ALTER TABLE pumphouse.component_chunks ALTER bytes SET STORAGE EXTERNAL;
