ALTER TABLE tokens ADD is_on_plan INTEGER NOT NULL DEFAULT 0;
ALTER TABLE histories ADD is_on_plan INTEGER NOT NULL DEFAULT 0;
ALTER TABLE secrets ADD is_on_plan INTEGER NOT NULL DEFAULT 0;

CREATE TABLE signups (
    name TEXT PRIMARY KEY,
    id INTEGER NOT NULL,
    plan TEXT NOT NULL,
    state TEXT NOT NULL,
    reset_id INTEGER NOT NULL,
    revision INTEGER NOT NULL,
    pauses TEXT NOT NULL,
    backlog INTEGER NOT NULL DEFAULT 0,
    backlog_bytes INTEGER NOT NULL DEFAULT 0,
    host INTEGER,
    wake_at INTEGER,
    open_queues TEXT,
    retry_at INTEGER,
    configuration TEXT,
    imported_position INTEGER NOT NULL DEFAULT 0
) STRICT, WITHOUT ROWID;
CREATE INDEX signups_by_wake_time ON signups (wake_at) WHERE state = 'active' AND wake_at IS NOT NULL;

CREATE TABLE plans (name TEXT PRIMARY KEY, tenants INTEGER NOT NULL) STRICT, WITHOUT ROWID;

CREATE TABLE erasures (name TEXT PRIMARY KEY, erased_at INTEGER NOT NULL) STRICT, WITHOUT ROWID;
CREATE INDEX erasures_by_time ON erasures (erased_at);

CREATE TABLE backlog_messages (
    position INTEGER PRIMARY KEY AUTOINCREMENT,
    tenant_id INTEGER NOT NULL,
    queue TEXT NOT NULL,
    key BLOB,
    size INTEGER NOT NULL,
    due_at INTEGER,
    deliveries INTEGER NOT NULL,
    first_received_at INTEGER,
    token INTEGER,
    is_counted INTEGER NOT NULL DEFAULT 0
) STRICT;
CREATE INDEX backlog_messages_by_due_time ON backlog_messages (tenant_id, queue, due_at);
CREATE INDEX backlog_messages_by_key ON backlog_messages (key) WHERE key IS NOT NULL;

CREATE TABLE backlog_bodies (
    position INTEGER PRIMARY KEY,
    envelope BLOB NOT NULL,
    body BLOB NOT NULL
) STRICT;

CREATE TABLE removed_chunks (id INTEGER PRIMARY KEY) STRICT;

CREATE INDEX histories_without_plan ON histories (handler) WHERE NOT is_on_plan;
CREATE INDEX secrets_without_plan ON secrets (handler) WHERE NOT is_on_plan;
CREATE INDEX tokens_without_plan ON tokens (name) WHERE NOT is_on_plan;

CREATE INDEX tokens_by_hash ON tokens (hash);
CREATE INDEX tokens_by_expiry ON tokens (expires_at) WHERE expires_at IS NOT NULL;
CREATE INDEX timeline_deployments_by_handler ON timeline_deployments (handler);

CREATE TRIGGER remove_chunk AFTER DELETE ON component_chunks BEGIN
    INSERT INTO removed_chunks VALUES (old.id);
END;

CREATE TRIGGER free_chunk AFTER DELETE ON removed_chunks BEGIN
    DELETE FROM chunk_bytes WHERE id = old.id;
END;

CREATE TRIGGER remove_body AFTER DELETE ON backlog_messages BEGIN
    DELETE FROM backlog_bodies WHERE position = old.position;
END;

CREATE TRIGGER add_signup AFTER INSERT ON signups BEGIN
    INSERT INTO plans VALUES (new.plan, 1) ON CONFLICT DO UPDATE SET tenants = tenants + 1;
    UPDATE histories SET is_on_plan = 1 WHERE handler >= new.name || '/' AND handler < new.name || '0';
    UPDATE secrets SET is_on_plan = 1 WHERE handler >= new.name || '/' AND handler < new.name || '0';
    UPDATE tokens SET is_on_plan = 1 WHERE name >= new.name || '/' AND name < new.name || '0';
END;

CREATE TRIGGER change_plan AFTER UPDATE OF plan ON signups BEGIN
    UPDATE plans SET tenants = tenants - 1 WHERE name = old.plan;
    INSERT INTO plans VALUES (new.plan, 1) ON CONFLICT DO UPDATE SET tenants = tenants + 1;
END;

CREATE TRIGGER remove_signup AFTER DELETE ON signups BEGIN
    UPDATE plans SET tenants = tenants - 1 WHERE name = old.plan;
END;

CREATE TRIGGER unblock_queues AFTER UPDATE OF revision ON signups BEGIN
    UPDATE signups SET open_queues = NULL, retry_at = NULL, configuration = NULL WHERE name = new.name;
    UPDATE signups SET wake_at = CAST(unixepoch('subsec') * 1000000 AS INTEGER)
    WHERE name = new.name AND host IS NULL AND backlog > 0
        AND (wake_at IS NULL OR wake_at > unixepoch('subsec') * 1000000);
END;

CREATE TRIGGER write_history AFTER INSERT ON histories BEGIN
    UPDATE signups SET revision = random() WHERE name = substr(new.handler, 1, instr(new.handler, '/') - 1);
END;

CREATE TRIGGER add_secrets AFTER INSERT ON secrets BEGIN
    UPDATE signups SET revision = random() WHERE name = substr(new.handler, 1, instr(new.handler, '/') - 1);
END;

CREATE TRIGGER change_secrets AFTER UPDATE OF revision ON secrets BEGIN
    UPDATE signups SET revision = random() WHERE name = substr(new.handler, 1, instr(new.handler, '/') - 1);
END;

INSERT INTO removed_chunks SELECT id FROM chunk_bytes WHERE id NOT IN (SELECT id FROM component_chunks);
