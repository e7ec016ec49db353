-- The whole ordering key, if the entry has only its abbreviation.
ALTER TABLE messages ADD COLUMN long_key TEXT;
