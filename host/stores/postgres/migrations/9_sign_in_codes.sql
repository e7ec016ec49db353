-- The codes with which the web UI signs in. Without a code, a row reveals no token.
CREATE TABLE pumphouse.sign_in_codes (
    -- SHA-256 of the code.
    hash bytea PRIMARY KEY,
    -- `tenant/name`, or `operator`.
    token_name text NOT NULL,
    -- The token's secret, encrypted with a key that is derived from the code.
    encrypted_token bytea NOT NULL,
    expires_at timestamptz NOT NULL
);

CREATE INDEX ON pumphouse.sign_in_codes (token_name);
