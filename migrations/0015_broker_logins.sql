-- The verified answers of identity providers whose logins have not ended yet. There is no foreign key, so a release
-- that does not know this table is unaffected.
CREATE TABLE IF NOT EXISTS broker_login (
    realm_id   TEXT   NOT NULL,
    id         TEXT   NOT NULL, -- random; the sealed cookie of the login's tab names it
    expires_ms BIGINT NOT NULL,
    sealed     TEXT   NOT NULL, -- JSON, encrypted because it holds the provider's tokens
    CONSTRAINT broker_login_pk PRIMARY KEY (realm_id, id)
);
CREATE INDEX IF NOT EXISTS broker_login_by_expiry ON broker_login (expires_ms);
