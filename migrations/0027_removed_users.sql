-- The deleted users of a realm that has a legacy user store. The store cannot create an account that matches a row.
CREATE TABLE IF NOT EXISTS removed_usr (
    realm_id TEXT   NOT NULL,
    id       TEXT   NOT NULL,
    username TEXT   NOT NULL,
    email    TEXT   NOT NULL, -- empty if there was none, or if users could share it
    at_ms    BIGINT NOT NULL,
    CONSTRAINT removed_usr_pk PRIMARY KEY (realm_id, id)
);
CREATE INDEX IF NOT EXISTS removed_usr_by_username ON removed_usr (realm_id, username);
CREATE INDEX IF NOT EXISTS removed_usr_by_email ON removed_usr (realm_id, email);
