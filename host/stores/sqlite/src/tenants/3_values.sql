-- The settings and secrets that tenants have set. The host encrypts the secrets in the document.
CREATE TABLE handler_values (
    handler TEXT PRIMARY KEY,
    -- Random, and new at each write.
    revision INTEGER NOT NULL,
    document TEXT NOT NULL
) STRICT;
