-- An identity provider's tokens that live as long as a session, for token exchange version 1.
CREATE TABLE IF NOT EXISTS broker_session_token (
    realm_id TEXT NOT NULL,
    usr_id   TEXT NOT NULL,
    sid      TEXT NOT NULL,
    alias    TEXT NOT NULL,
    sealed   TEXT NOT NULL, -- bound to the other columns
    CONSTRAINT broker_session_token_pk PRIMARY KEY (realm_id, usr_id, sid, alias),
    CONSTRAINT broker_session_token_session FOREIGN KEY (realm_id, usr_id, sid, alias)
        REFERENCES broker_session (realm_id, usr_id, sid, alias) ON DELETE CASCADE
);
