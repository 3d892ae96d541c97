-- The state of each realm that `keyraft migrate run` wrote. The realm is closed unless its phase is `open`.
CREATE TABLE IF NOT EXISTS realm_migration (
    realm_id TEXT    NOT NULL,
    name     TEXT    NOT NULL, -- the realm's name in that run; its own row may not exist yet
    run      TEXT    NOT NULL, -- a random id of the last run
    phase    TEXT    NOT NULL, -- writing, written or open
    is_final BOOLEAN NOT NULL, -- false: a rehearsal
    epoch    BIGINT  NOT NULL, -- a flush drops the realm's rows up to this version; the largest number while it is closed
    idx      BIGINT  NOT NULL,
    keycloak TEXT    NOT NULL, -- the version that the last finished run read
    read_ms  BIGINT  NOT NULL, -- the start of that run; 0 if none has finished
    CONSTRAINT realm_migration_pk PRIMARY KEY (realm_id)
);
CREATE INDEX IF NOT EXISTS realm_migration_by_version ON realm_migration (epoch, idx);

-- Maps Keycloak's id of a migrated session to the internal id, and back.
CREATE TABLE IF NOT EXISTS migrated_session (
    realm_id     TEXT    NOT NULL,
    sid          TEXT    NOT NULL,
    keycloak_sid TEXT    NOT NULL,
    check_ms     BIGINT  NOT NULL, -- when a job next checks whether the session still has a row
    orphaned     BOOLEAN NOT NULL, -- the last check found none; the next one deletes this row
    CONSTRAINT migrated_session_pk PRIMARY KEY (realm_id, sid)
);
CREATE INDEX IF NOT EXISTS migrated_session_by_keycloak ON migrated_session (realm_id, keycloak_sid, sid);
CREATE INDEX IF NOT EXISTS migrated_session_by_check ON migrated_session (check_ms);

-- The state in which a migration wrote a user. A repeated run leaves them alone while both values hold.
CREATE TABLE IF NOT EXISTS migrated_user (
    realm_id TEXT   NOT NULL,
    usr_id   TEXT   NOT NULL,
    digest   TEXT   NOT NULL, -- keyed, of what Keycloak had
    ver      BIGINT NOT NULL, -- of the user's row
    parts    BIGINT NOT NULL, -- the number of their credentials, roles, groups, consents and organizations
    CONSTRAINT migrated_user_pk PRIMARY KEY (realm_id, usr_id),
    CONSTRAINT migrated_user_usr FOREIGN KEY (realm_id, usr_id) REFERENCES usr (realm_id, id) ON DELETE CASCADE
);

-- The tokens that Keycloak had revoked, and the links that it had seen used. As there, they belong to no realm.
CREATE TABLE IF NOT EXISTS migrated_revocation (
    id         TEXT   NOT NULL, -- the SHA-256 digest of Keycloak's id
    expires_ms BIGINT NOT NULL,
    CONSTRAINT migrated_revocation_pk PRIMARY KEY (id)
);
CREATE INDEX IF NOT EXISTS migrated_revocation_by_expiry ON migrated_revocation (expires_ms);
