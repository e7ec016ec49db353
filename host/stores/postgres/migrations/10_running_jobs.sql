-- A job runs whether or not a request waits for it.
ALTER TABLE pumphouse.jobs DROP COLUMN polled_at;
