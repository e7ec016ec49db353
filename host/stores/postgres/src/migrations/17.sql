-- Version 16 didn't record who paused. The default lets no tenant lift such a pause.
-- Inserts rely on the order of the columns, so `held_until` moves to the end.
ALTER TABLE pumphouse.pauses RENAME held_until TO old_held_until;
ALTER TABLE pumphouse.pauses ADD is_by_operator boolean NOT NULL DEFAULT true, ADD held_until timestamptz;
UPDATE pumphouse.pauses SET held_until = old_held_until;
ALTER TABLE pumphouse.pauses DROP old_held_until;

-- `split_values` converts the rows of these tables.
ALTER TABLE pumphouse.histories RENAME number TO revision;
ALTER TABLE pumphouse.histories RENAME entries TO history;
ALTER TABLE pumphouse.handler_values RENAME TO secrets;
ALTER INDEX pumphouse.handler_values_pkey RENAME TO secrets_pkey;
CREATE TABLE pumphouse.tenants (name text PRIMARY KEY, suspension text, reset_id bigint);
