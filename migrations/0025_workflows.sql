-- The state of workflows, whose definitions are components. There is no foreign key, so a release that does not know
-- these tables is unaffected.
CREATE TABLE IF NOT EXISTS workflow (
    realm_id     TEXT   NOT NULL,
    id           TEXT   NOT NULL,
    approval     TEXT   NOT NULL, -- sealed, and empty once the workflow is deleted
    resume_ms    BIGINT NOT NULL, -- the time until which nodes do not look at a stopped workflow
    search_ms    BIGINT NOT NULL, -- the time of its schedule's next search
    search_after TEXT   NOT NULL, -- the username or client id after which the search continues
    search_found BIGINT NOT NULL, -- the number of runs that the current search has started
    CONSTRAINT workflow_pk PRIMARY KEY (realm_id, id)
);
-- The next step of each user or client in a workflow.
CREATE TABLE IF NOT EXISTS workflow_run (
    realm_id    TEXT    NOT NULL,
    workflow_id TEXT    NOT NULL,
    resource_id TEXT    NOT NULL,
    step_id     TEXT    NOT NULL,
    due_ms      BIGINT  NOT NULL,
    seen_ms     BIGINT  NOT NULL, -- the time up to which sign-ins are accounted for
    is_delayed  BOOLEAN NOT NULL,
    chain       BIGINT  NOT NULL, -- the number of runs that led to this one
    attempts    BIGINT  NOT NULL,
    failure     TEXT    NOT NULL,
    fence       BIGINT  NOT NULL, -- random, and new with every write
    CONSTRAINT workflow_run_pk PRIMARY KEY (realm_id, workflow_id, resource_id)
);
CREATE INDEX IF NOT EXISTS workflow_run_by_due ON workflow_run (realm_id, workflow_id, due_ms, resource_id);
CREATE INDEX IF NOT EXISTS workflow_run_by_resource ON workflow_run (realm_id, resource_id, workflow_id);
-- Events that workflows have yet to see. A repeated event replaces the earlier one.
CREATE TABLE IF NOT EXISTS workflow_event (
    realm_id    TEXT   NOT NULL,
    resource_id TEXT   NOT NULL,
    kind        TEXT   NOT NULL,
    subject     TEXT   NOT NULL,
    at_ms       BIGINT NOT NULL,
    n           BIGINT NOT NULL, -- orders the events of one node within a millisecond
    workflow_id TEXT   NOT NULL, -- the workflow whose step caused it, or empty
    chain       BIGINT NOT NULL,
    CONSTRAINT workflow_event_pk PRIMARY KEY (realm_id, resource_id, kind, subject)
);
CREATE INDEX IF NOT EXISTS workflow_event_by_time ON workflow_event (realm_id, at_ms);
