-- Milliseconds since 1970. Null if the token doesn't expire.
ALTER TABLE pumphouse.tokens ADD COLUMN expires_at bigint;
