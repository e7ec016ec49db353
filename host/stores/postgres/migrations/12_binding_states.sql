-- How far each handler has come with a message that several handlers get. After `expires_at`, the
-- row means nothing.
CREATE TABLE pumphouse.binding_states (
    -- A hash of the scope and the message. A statement about a message names only this column, so
    -- it can't use another index.
    key bytea NOT NULL,
    handler text COLLATE "C" NOT NULL,
    -- `tenant/subscription`.
    scope text COLLATE "C" NOT NULL,
    -- Null if the handler is done.
    due_at timestamptz,
    expires_at timestamptz NOT NULL,
    PRIMARY KEY (key, handler)
);
CREATE INDEX binding_states_by_handler ON pumphouse.binding_states (scope, handler);
CREATE INDEX binding_states_by_expiry ON pumphouse.binding_states (expires_at);
