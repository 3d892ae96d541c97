-- The last change of a user by a provisioning client. Other users have no row.
CREATE TABLE IF NOT EXISTS usr_time (
    realm_id    TEXT   NOT NULL,
    usr_id      TEXT   NOT NULL,
    modified_ms BIGINT NOT NULL,
    CONSTRAINT usr_time_pk PRIMARY KEY (realm_id, usr_id),
    CONSTRAINT usr_time_usr FOREIGN KEY (realm_id, usr_id) REFERENCES usr (realm_id, id) ON DELETE CASCADE
);

-- The creation and the last change of a group by a provisioning client.
CREATE TABLE IF NOT EXISTS grp_time (
    realm_id    TEXT   NOT NULL,
    grp_id      TEXT   NOT NULL,
    created_ms  BIGINT NOT NULL, -- 0: unknown
    modified_ms BIGINT NOT NULL,
    CONSTRAINT grp_time_pk PRIMARY KEY (realm_id, grp_id),
    CONSTRAINT grp_time_grp FOREIGN KEY (realm_id, grp_id) REFERENCES grp (realm_id, id) ON DELETE CASCADE
);
