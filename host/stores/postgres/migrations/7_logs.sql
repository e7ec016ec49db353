-- The number of each handler's last line.
CREATE TABLE pumphouse.logs (
    handler text PRIMARY KEY,
    last_number bigint NOT NULL
);

-- A ring for each handler: a new line overwrites the oldest one.
CREATE TABLE pumphouse.log_lines (
    handler text,
    -- The number, modulo the size of the ring.
    slot bigint,
    number bigint NOT NULL,
    line text NOT NULL,
    PRIMARY KEY (handler, slot)
);
