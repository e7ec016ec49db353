CREATE TABLE log_lines (
    handler TEXT NOT NULL,
    number INTEGER NOT NULL,
    line TEXT NOT NULL,
    PRIMARY KEY (handler, number)
) STRICT;
