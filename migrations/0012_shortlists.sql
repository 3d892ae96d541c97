-- For a start that very many names have, the first people who have it: `doc` is their user names, in order.
CREATE TABLE IF NOT EXISTS usr_shortlist (
    realm_id TEXT NOT NULL,
    prefix   TEXT NOT NULL,
    doc      TEXT NOT NULL,
    CONSTRAINT usr_shortlist_pk PRIMARY KEY (realm_id, prefix)
);

-- Names that somebody got or lost, until the shortlists know of it. Without a user name: anybody may be new.
CREATE TABLE IF NOT EXISTS usr_naming (
    realm_id  TEXT   NOT NULL,
    username  TEXT   NOT NULL,
    id        BIGINT NOT NULL, -- random
    email_key TEXT   NOT NULL,
    first_key TEXT   NOT NULL,
    last_key  TEXT   NOT NULL,
    CONSTRAINT usr_naming_pk PRIMARY KEY (realm_id, username, id)
);

INSERT INTO usr_naming (realm_id, username, id, email_key, first_key, last_key)
    SELECT id, '', 0, '', '', '' FROM realm WHERE true ON CONFLICT (realm_id, username, id) DO NOTHING;
