-- The lease and the last result of each LDAP provider's sync. There is no foreign key, so a release that does not know
-- this table is unaffected.
CREATE TABLE IF NOT EXISTS directory_sync (
    realm_id      TEXT   NOT NULL,
    id            TEXT   NOT NULL, -- the provider's component
    holder        TEXT   NOT NULL, -- a random id of the latest sync
    held_until_ms BIGINT NOT NULL, -- 0 once that sync has ended
    doc           TEXT   NOT NULL,
    CONSTRAINT directory_sync_pk PRIMARY KEY (realm_id, id)
);
