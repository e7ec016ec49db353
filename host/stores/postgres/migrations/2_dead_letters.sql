-- The index of dead letters. Texts that a sender can choose are `bytea`, because `text` refuses NUL.
-- Times of messages are milliseconds since 1970.
CREATE TABLE pumphouse.dead_letters (
    id bytea PRIMARY KEY,
    -- Orders entries that were rejected in the same millisecond.
    sequence bigserial,
    -- 0 waiting, 1 resolved, 2 removed, 3 missing.
    state smallint NOT NULL,
    destination text COLLATE "C" NOT NULL,
    group_id bytea NOT NULL,
    cause_hash bigint NOT NULL,
    rejected_at bigint NOT NULL,
    -- When the entry was last seen in its destination.
    seen_at timestamptz NOT NULL DEFAULT now(),
    message_id bytea NOT NULL,
    subscription bytea,
    handler bytea,
    version bytea,
    reason bytea,
    error bytea NOT NULL,
    attempts bigint,
    ordering_key bytea,
    redrives bigint NOT NULL,
    first_error bytea,
    redrive_error bytea,
    moved_from bytea,

    -- The other columns are null without a message.
    -- The tenant that rejected it, or '/jobs' if a job added it.
    share text,
    size bigint,
    -- The message apart from its body, in JSON.
    envelope bytea,
    body bytea
) WITH (
    -- A summary reads only `dead_letters_by_group` for the rows that were vacuumed.
    autovacuum_vacuum_scale_factor = 0.02,
    autovacuum_vacuum_insert_scale_factor = 0.02
);
CREATE INDEX dead_letters_by_time ON pumphouse.dead_letters (rejected_at, sequence) WHERE state != 2;
CREATE INDEX dead_letters_by_message ON pumphouse.dead_letters (message_id);
CREATE INDEX dead_letters_by_group ON pumphouse.dead_letters (group_id, cause_hash, state, rejected_at)
    INCLUDE (destination, subscription, handler, reason) WHERE state != 2;

-- Only waiting and missing entries have a message. An error may quote it.
CREATE FUNCTION pumphouse.erase_message() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN
    new.share = NULL; new.size = NULL; new.envelope = NULL; new.body = NULL;
    IF new.state = 2 THEN
        new.error = ''; new.cause_hash = 0; new.first_error = NULL; new.redrive_error = NULL;
    END IF;
    RETURN new;
END $$;
CREATE TRIGGER erase_message BEFORE INSERT OR UPDATE ON pumphouse.dead_letters
FOR EACH ROW WHEN (new.state IN (1, 2)) EXECUTE FUNCTION pumphouse.erase_message();

-- The sum of `dead_letters.size` for each share.
CREATE TABLE pumphouse.shares (share text PRIMARY KEY, size bigint NOT NULL);

-- Runs at the end of a statement, which has all its other locks by then. Statements take turns here,
-- because they reach the shares in any order.
CREATE FUNCTION pumphouse.update_share() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN
    IF old.size IS DISTINCT FROM new.size THEN
        PERFORM pg_advisory_xact_lock(1347767632, 2);
        INSERT INTO pumphouse.shares
        VALUES (coalesce(new.share, old.share), coalesce(new.size, 0) - coalesce(old.size, 0))
        ON CONFLICT (share) DO UPDATE SET size = shares.size + excluded.size;
    END IF;
    RETURN NULL;
END $$;
CREATE TRIGGER update_share AFTER INSERT OR UPDATE OR DELETE ON pumphouse.dead_letters
FOR EACH ROW EXECUTE FUNCTION pumphouse.update_share();

-- The destinations in which a host may hold leases.
CREATE TABLE pumphouse.leased_destinations (destination text PRIMARY KEY);
