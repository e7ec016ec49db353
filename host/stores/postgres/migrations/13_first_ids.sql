-- The first message that has published with a key. After `expires_at`, the row means nothing.
CREATE TABLE pumphouse.first_ids (
    key bytea PRIMARY KEY,
    id_hash bigint NOT NULL,
    expires_at timestamptz NOT NULL
);
CREATE INDEX first_ids_by_expiry ON pumphouse.first_ids (expires_at);
