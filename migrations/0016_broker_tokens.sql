-- The token responses of identity providers with `storeToken`. A row exists only while its link in `usr_link` does.
CREATE TABLE IF NOT EXISTS broker_token (
    realm_id TEXT NOT NULL,
    usr_id   TEXT NOT NULL,
    alias    TEXT NOT NULL,
    subject  TEXT NOT NULL,
    sealed   TEXT NOT NULL, -- bound to the other columns
    CONSTRAINT broker_token_pk PRIMARY KEY (realm_id, usr_id, alias),
    CONSTRAINT broker_token_usr FOREIGN KEY (realm_id, usr_id) REFERENCES usr (realm_id, id) ON DELETE CASCADE
);
-- The sessions that came from an identity provider, for logout in both directions.
CREATE TABLE IF NOT EXISTS broker_session (
    realm_id     TEXT   NOT NULL,
    usr_id       TEXT   NOT NULL,
    sid          TEXT   NOT NULL,
    alias        TEXT   NOT NULL,
    subject      TEXT   NOT NULL,
    upstream_sid TEXT   NOT NULL, -- empty if the provider names no session
    sealed       TEXT   NOT NULL, -- the provider's ID token, or empty
    check_ms     BIGINT NOT NULL, -- when a job next checks whether the session still exists
    CONSTRAINT broker_session_pk PRIMARY KEY (realm_id, usr_id, sid, alias),
    CONSTRAINT broker_session_usr FOREIGN KEY (realm_id, usr_id) REFERENCES usr (realm_id, id) ON DELETE CASCADE
);
CREATE INDEX IF NOT EXISTS broker_session_by_subject ON broker_session (realm_id, alias, subject, sid);
CREATE INDEX IF NOT EXISTS broker_session_by_upstream ON broker_session (realm_id, alias, upstream_sid, sid);
CREATE INDEX IF NOT EXISTS broker_session_by_check ON broker_session (check_ms);
