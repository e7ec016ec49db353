-- `size` is the sum of the messages' sizes. The triggers keep both figures.
CREATE TABLE queues (
    tenant TEXT NOT NULL,
    subscription TEXT NOT NULL,
    messages INTEGER NOT NULL,
    size INTEGER NOT NULL,
    PRIMARY KEY (tenant, subscription)
) STRICT, WITHOUT ROWID;

CREATE TABLE messages (
    -- Never reused, so that a new message comes after every position that a reader has passed.
    position INTEGER PRIMARY KEY AUTOINCREMENT,
    id TEXT NOT NULL UNIQUE,
    tenant TEXT NOT NULL,
    subscription TEXT NOT NULL,
    -- Milliseconds since 1970.
    published_at INTEGER NOT NULL,
    size INTEGER NOT NULL,
    -- The message apart from its body, in JSON.
    envelope BLOB NOT NULL,
    body BLOB NOT NULL
) STRICT;
CREATE INDEX messages_by_position ON messages (tenant, position);
CREATE INDEX messages_by_age ON messages (tenant, subscription, published_at);

CREATE TRIGGER count_added AFTER INSERT ON messages BEGIN
    INSERT INTO queues VALUES (new.tenant, new.subscription, 1, new.size)
    ON CONFLICT DO UPDATE SET messages = messages + 1, size = size + new.size;
END;

CREATE TRIGGER count_removed AFTER DELETE ON messages BEGIN
    UPDATE queues SET messages = messages - 1, size = size - old.size
    WHERE tenant = old.tenant AND subscription = old.subscription;
    DELETE FROM queues WHERE tenant = old.tenant AND subscription = old.subscription AND messages = 0;
END;
