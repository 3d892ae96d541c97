-- Imports of users, bulk actions, and the files that wait for an import. There is no foreign key, so a release that does
-- not know these tables is unaffected.
CREATE TABLE IF NOT EXISTS user_job (
    realm_id  TEXT   NOT NULL,
    id        TEXT   NOT NULL,
    state     TEXT   NOT NULL, -- running, finished, cancelled or stopped, and empty for a file or an incomplete submission
    author_id TEXT   NOT NULL,
    at_ms     BIGINT NOT NULL,
    due_ms    BIGINT NOT NULL, -- the time from which a running job may be claimed, and any other row deleted
    holder    TEXT   NOT NULL, -- a random id of the latest claim
    claims    BIGINT NOT NULL, -- the number of claims since the last result
    doc       TEXT   NOT NULL, -- sealed
    progress  TEXT   NOT NULL,
    CONSTRAINT user_job_pk PRIMARY KEY (realm_id, id)
);
CREATE INDEX IF NOT EXISTS user_job_by_due ON user_job (due_ms);
CREATE INDEX IF NOT EXISTS user_job_by_time ON user_job (realm_id, at_ms, id);
-- The rows of a job, or the bytes of a file, in numbered parts.
CREATE TABLE IF NOT EXISTS user_job_input (
    realm_id TEXT   NOT NULL,
    job_id   TEXT   NOT NULL,
    n        BIGINT NOT NULL,
    doc      TEXT   NOT NULL, -- sealed
    CONSTRAINT user_job_input_pk PRIMARY KEY (realm_id, job_id, n)
);
CREATE TABLE IF NOT EXISTS user_job_result (
    realm_id TEXT   NOT NULL,
    job_id   TEXT   NOT NULL,
    n        BIGINT NOT NULL, -- the row's position, from 0
    outcome  TEXT   NOT NULL,
    doc      TEXT   NOT NULL,
    CONSTRAINT user_job_result_pk PRIMARY KEY (realm_id, job_id, n)
);
