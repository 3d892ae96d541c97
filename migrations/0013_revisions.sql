-- Changes made in the admin console. There is no foreign key, so a release that does not know this table is unaffected.
CREATE TABLE IF NOT EXISTS revision (
    realm_id TEXT   NOT NULL,
    id       TEXT   NOT NULL,
    path     TEXT   NOT NULL, -- the console path that it is listed under, with a trailing slash
    series   TEXT   NOT NULL, -- the edited object, or the revision's own id if it has no number
    num      BIGINT NOT NULL,
    usr_id   TEXT   NOT NULL, -- the user that it is about, or empty
    at_ms    BIGINT NOT NULL,
    pos      BIGINT NOT NULL,
    doc      TEXT   NOT NULL,
    CONSTRAINT revision_pk PRIMARY KEY (realm_id, id),
    CONSTRAINT revision_number UNIQUE (realm_id, series, num)
);
CREATE INDEX IF NOT EXISTS revision_by_path ON revision (realm_id, path, at_ms);
CREATE INDEX IF NOT EXISTS revision_by_time ON revision (realm_id, at_ms, pos);
CREATE INDEX IF NOT EXISTS revision_by_user ON revision (realm_id, usr_id);
CREATE INDEX IF NOT EXISTS revision_by_age ON revision (at_ms);
