DO $create$ BEGIN
    CREATE INDEX {definition};
-- Another host was faster.
EXCEPTION WHEN unique_violation OR duplicate_table THEN
END $create$
