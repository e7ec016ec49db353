-- The tokens with which tenants use the admin API.
CREATE TABLE pumphouse.tokens (
    -- `tenant/name`.
    name text COLLATE "C" PRIMARY KEY,
    role text NOT NULL,
    -- SHA-256 of the secret.
    hash bytea NOT NULL,
    -- Milliseconds since 1970.
    created_at bigint NOT NULL
);
