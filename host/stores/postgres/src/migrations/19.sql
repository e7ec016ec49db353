ALTER TABLE pumphouse.tenants ADD id bigint NOT NULL DEFAULT 0;

CREATE TABLE pumphouse.usage (
    tenant text COLLATE "C" NOT NULL,
    tenant_id bigint NOT NULL,
    day text COLLATE "C" NOT NULL,
    calls bigint NOT NULL,
    cpu_micros bigint NOT NULL,
    requests bigint NOT NULL,
    sent_bytes bigint NOT NULL,
    published_bytes bigint NOT NULL,
    PRIMARY KEY (tenant, tenant_id, day)
);

CREATE TABLE pumphouse.usage_writers (writer bigint PRIMARY KEY, last_batch bigint NOT NULL);
