-- Dead-letter jobs. The host that runs a job saves its progress, and the others answer from it.
-- Ids and JSON are bytes, because requests and messages may contain what `text` refuses.
CREATE TABLE pumphouse.jobs (
    id bytea PRIMARY KEY,
    -- JSON, as in the admin API, without the results.
    status bytea NOT NULL,
    has_ended boolean NOT NULL,
    saved_at timestamptz NOT NULL,
    -- When another host last waited for the job.
    polled_at timestamptz NOT NULL DEFAULT '-infinity',
    is_cancelled boolean NOT NULL DEFAULT false
);

CREATE TABLE pumphouse.job_results (
    job bytea,
    -- Starts at 1.
    number bigint,
    -- JSON, as in the admin API.
    report bytea NOT NULL,
    PRIMARY KEY (job, number)
);
