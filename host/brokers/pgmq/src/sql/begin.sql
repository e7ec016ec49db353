-- At a stricter level, hosts that compete for a row would fail.
-- Not READ WRITE, which would override `default_transaction_read_only` on a former primary.
BEGIN ISOLATION LEVEL READ COMMITTED;
-- Otherwise a role that may create functions or operators could have us run them.
SET LOCAL search_path = pg_catalog, pg_temp;
SET LOCAL statement_timeout = {limit};
-- A locked table must not occupy the connections that all queues share. The host tries again.
SET LOCAL lock_timeout = 100;
-- A host that freezes before its COMMIT must not keep rows locked.
SET LOCAL idle_in_transaction_session_timeout = {limit};
-- A queue fills faster than its statistics change, so the planner can't know what is cheap.
SET LOCAL enable_seqscan = off;
SET LOCAL enable_bitmapscan = off;
SET LOCAL jit = off;
-- Messages and counts must survive a crash of the server. Every value but `off` waits for the disk.
SELECT set_config('synchronous_commit', replace(current_setting('synchronous_commit'), 'off', 'on'), true),
    current_setting('transaction_read_only') AS read_only
