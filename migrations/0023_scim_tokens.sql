-- Long-lived tokens of the SCIM server. The foreign key also deletes them when a release that does not know this table
-- deletes their realm, so they never open a later realm with the same id.
CREATE TABLE IF NOT EXISTS scim_token (
    realm_id TEXT   NOT NULL,
    id       TEXT   NOT NULL,
    digest   TEXT   NOT NULL, -- SHA-256 of the token
    org_id   TEXT   NOT NULL, -- empty for a token of the whole realm
    used_ms  BIGINT NOT NULL, -- 0 before the first use
    doc      TEXT   NOT NULL,
    CONSTRAINT scim_token_pk PRIMARY KEY (realm_id, id),
    CONSTRAINT scim_token_realm FOREIGN KEY (realm_id) REFERENCES realm (id) ON DELETE CASCADE
);
CREATE UNIQUE INDEX IF NOT EXISTS scim_token_by_digest ON scim_token (realm_id, digest);
CREATE INDEX IF NOT EXISTS scim_token_by_org ON scim_token (realm_id, org_id);
