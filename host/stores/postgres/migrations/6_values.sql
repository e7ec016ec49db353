-- The settings and secrets that tenants have set. The hosts encrypt the secrets in the document.
CREATE TABLE pumphouse.handler_values (
    handler text PRIMARY KEY,
    -- Random, and new at each write.
    revision bigint NOT NULL,
    document text NOT NULL
);
