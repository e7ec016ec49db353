-- Milliseconds since 1970. Null if the token doesn't expire.
ALTER TABLE tokens ADD COLUMN expires_at INTEGER;
