ALTER TABLE pumphouse.histories ALTER handler TYPE text COLLATE "C";
ALTER TABLE pumphouse.component_chunks ALTER handler TYPE text COLLATE "C";
ALTER TABLE pumphouse.scopes ALTER handler TYPE text COLLATE "C";
ALTER TABLE pumphouse.secrets ALTER handler TYPE text COLLATE "C";
ALTER TABLE pumphouse.logs ALTER handler TYPE text COLLATE "C";
ALTER TABLE pumphouse.log_lines ALTER handler TYPE text COLLATE "C";
ALTER TABLE pumphouse.timeline_versions ALTER handler TYPE text COLLATE "C";
ALTER TABLE pumphouse.timeline_deployments ALTER handler TYPE text COLLATE "C";

ALTER TABLE pumphouse.tokens ADD is_on_plan boolean NOT NULL DEFAULT false;
ALTER TABLE pumphouse.histories ADD is_on_plan boolean NOT NULL DEFAULT false;
ALTER TABLE pumphouse.secrets ADD is_on_plan boolean NOT NULL DEFAULT false;

CREATE TABLE pumphouse.signups (
    name text COLLATE "C" PRIMARY KEY,
    id bigint NOT NULL,
    plan text NOT NULL,
    state text NOT NULL,
    reset_id bigint NOT NULL,
    revision bigint NOT NULL,
    pauses jsonb NOT NULL,
    backlog bigint NOT NULL DEFAULT 0,
    backlog_bytes bigint NOT NULL DEFAULT 0,
    host bigint,
    wake_at timestamptz,
    open_queues text[],
    retry_at timestamptz,
    configuration text,
    imported_position bigint NOT NULL DEFAULT 0
) WITH (fillfactor = 70);
CREATE INDEX signups_by_wake_time ON pumphouse.signups (wake_at)
WHERE state = 'active' AND wake_at IS NOT NULL;

CREATE TABLE pumphouse.plans (name text PRIMARY KEY, tenants bigint NOT NULL);

CREATE TABLE pumphouse.erasures (name text COLLATE "C" PRIMARY KEY, erased_at bigint NOT NULL);
CREATE INDEX erasures_by_time ON pumphouse.erasures (erased_at);

CREATE TABLE pumphouse.backlog_messages (
    position bigint GENERATED ALWAYS AS IDENTITY PRIMARY KEY,
    tenant_id bigint NOT NULL,
    queue text COLLATE "C" NOT NULL,
    key bytea,
    size bigint NOT NULL,
    due_at timestamptz,
    deliveries bigint NOT NULL,
    first_received_at bigint,
    token bigint,
    is_counted boolean NOT NULL DEFAULT false,
    envelope bytea NOT NULL,
    body bytea NOT NULL
) WITH (autovacuum_vacuum_scale_factor = 0.02);
CREATE INDEX backlog_messages_by_due_time
ON pumphouse.backlog_messages (tenant_id, queue, due_at, position);
CREATE INDEX backlog_messages_by_key ON pumphouse.backlog_messages (key, position)
WHERE key IS NOT NULL;

CREATE INDEX histories_without_plan ON pumphouse.histories (handler) WHERE NOT is_on_plan;
CREATE INDEX secrets_without_plan ON pumphouse.secrets (handler) WHERE NOT is_on_plan;
CREATE INDEX tokens_without_plan ON pumphouse.tokens (name) WHERE NOT is_on_plan;

CREATE INDEX tokens_by_hash ON pumphouse.tokens (hash);
CREATE INDEX tokens_by_expiry ON pumphouse.tokens (expires_at) WHERE expires_at IS NOT NULL;
CREATE INDEX timeline_deployments_by_handler ON pumphouse.timeline_deployments (handler);

-- Without statistics, the planner expects that half of the rows are on a plan.
ANALYZE pumphouse.tokens, pumphouse.histories, pumphouse.secrets;
