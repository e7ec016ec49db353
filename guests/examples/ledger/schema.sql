-- Run this as the handler's role. The host adds the table `pumphouse_marks`.

CREATE TABLE accounts (
    id bigint PRIMARY KEY,
    balance bigint NOT NULL DEFAULT 0
);

-- `transfer` needs no unique index, because the host applies each transfer once.
CREATE TABLE entries (
    transfer text NOT NULL,
    from_account bigint NOT NULL,
    to_account bigint NOT NULL,
    amount bigint NOT NULL
);
