CREATE TABLE pumphouse.queues (
    tenant text,
    subscription text,
    messages bigint NOT NULL,
    size bigint NOT NULL,
    PRIMARY KEY (tenant, subscription)
);

CREATE TABLE pumphouse.queued_messages (
    id text PRIMARY KEY,
    tenant text NOT NULL,
    subscription text NOT NULL,
    position bigserial,
    published_at bigint NOT NULL,
    size bigint NOT NULL,
    envelope bytea NOT NULL,
    body bytea NOT NULL
);
CREATE INDEX queued_messages_by_position ON pumphouse.queued_messages (tenant, position);
CREATE INDEX queued_messages_by_age ON pumphouse.queued_messages (tenant, subscription, published_at);

CREATE TABLE pumphouse.scopes (
    handler text,
    first_name text,
    subscription text NOT NULL,
    source text NOT NULL,
    PRIMARY KEY (handler, first_name)
);

CREATE TABLE pumphouse.bookmarks (name text PRIMARY KEY, position text NOT NULL);

-- An envelope had its fifth element, the ordering key, only if the key was long. It then ends with `"]`.
UPDATE pumphouse.dead_letters
SET envelope = substring(envelope FOR length(envelope) - 1) || ',null]'::bytea
WHERE length(envelope) > 2 AND substring(envelope FROM length(envelope) - 1) != '"]'::bytea;
