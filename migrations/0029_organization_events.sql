-- The events that an organization's own administrators read. Rows expire by age, also those of a deleted organization.
CREATE TABLE IF NOT EXISTS org_event (
    realm_id TEXT   NOT NULL,
    org_id   TEXT   NOT NULL,
    at_ms    BIGINT NOT NULL,
    pos      BIGINT NOT NULL, -- orders the events of one millisecond
    id       TEXT   NOT NULL,
    doc      TEXT   NOT NULL,
    CONSTRAINT org_event_pk PRIMARY KEY (realm_id, id)
);
CREATE INDEX IF NOT EXISTS org_event_by_org ON org_event (realm_id, org_id, at_ms, pos);
CREATE INDEX IF NOT EXISTS org_event_by_age ON org_event (at_ms);
