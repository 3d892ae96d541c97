-- The resource server of a client. The foreign key removes this one row even if a release that does not know the table
-- deletes the client. Rows of the other tables mean nothing without it, and are purged before it is inserted again.
CREATE TABLE IF NOT EXISTS authz_server (
    realm_id  TEXT    NOT NULL,
    id        TEXT    NOT NULL, -- the client
    epoch     TEXT    NOT NULL, -- random; tells this resource server from earlier ones of the client
    rev       BIGINT  NOT NULL, -- increases with each change
    converted BOOLEAN NOT NULL, -- false if the client's `authorizationSettings` could not be converted
    doc       TEXT    NOT NULL,
    CONSTRAINT authz_server_pk PRIMARY KEY (realm_id, id),
    CONSTRAINT authz_server_client FOREIGN KEY (realm_id, id) REFERENCES client (realm_id, id) ON DELETE CASCADE
);
-- The entities of resource servers. `rev` is the revision that last wrote the row.
CREATE TABLE IF NOT EXISTS authz_scope (
    realm_id  TEXT   NOT NULL,
    client_id TEXT   NOT NULL,
    id        TEXT   NOT NULL,
    rev       BIGINT NOT NULL,
    subject   TEXT   NOT NULL, -- empty
    doc       TEXT   NOT NULL,
    CONSTRAINT authz_scope_pk PRIMARY KEY (realm_id, client_id, id)
);
CREATE INDEX IF NOT EXISTS authz_scope_by_rev ON authz_scope (realm_id, client_id, rev, id);
CREATE TABLE IF NOT EXISTS authz_resource (
    realm_id  TEXT   NOT NULL,
    client_id TEXT   NOT NULL,
    id        TEXT   NOT NULL,
    rev       BIGINT NOT NULL,
    subject   TEXT   NOT NULL, -- the owner, or else the name
    doc       TEXT   NOT NULL,
    CONSTRAINT authz_resource_pk PRIMARY KEY (realm_id, client_id, id)
);
CREATE INDEX IF NOT EXISTS authz_resource_by_rev ON authz_resource (realm_id, client_id, rev, id);
CREATE INDEX IF NOT EXISTS authz_resource_by_subject ON authz_resource (realm_id, subject, client_id);
CREATE TABLE IF NOT EXISTS authz_policy (
    realm_id  TEXT   NOT NULL,
    client_id TEXT   NOT NULL,
    id        TEXT   NOT NULL,
    rev       BIGINT NOT NULL,
    subject   TEXT   NOT NULL, -- the type
    doc       TEXT   NOT NULL,
    CONSTRAINT authz_policy_pk PRIMARY KEY (realm_id, client_id, id)
);
CREATE INDEX IF NOT EXISTS authz_policy_by_rev ON authz_policy (realm_id, client_id, rev, id);
CREATE INDEX IF NOT EXISTS authz_policy_by_subject ON authz_policy (realm_id, subject, client_id);
CREATE TABLE IF NOT EXISTS authz_ticket (
    realm_id  TEXT   NOT NULL,
    client_id TEXT   NOT NULL,
    id        TEXT   NOT NULL,
    rev       BIGINT NOT NULL,
    subject   TEXT   NOT NULL, -- the requester
    doc       TEXT   NOT NULL,
    CONSTRAINT authz_ticket_pk PRIMARY KEY (realm_id, client_id, id)
);
CREATE INDEX IF NOT EXISTS authz_ticket_by_rev ON authz_ticket (realm_id, client_id, rev, id);
CREATE INDEX IF NOT EXISTS authz_ticket_by_subject ON authz_ticket (realm_id, subject, client_id);
-- The entities that recent revisions removed, for nodes that hold an earlier revision.
CREATE TABLE IF NOT EXISTS authz_removal (
    realm_id  TEXT   NOT NULL,
    client_id TEXT   NOT NULL,
    rev       BIGINT NOT NULL,
    doc       TEXT   NOT NULL,
    CONSTRAINT authz_removal_pk PRIMARY KEY (realm_id, client_id, rev)
);
-- Deleted users, clients and other entities of the realm to which a resource server's rows still refer.
CREATE TABLE IF NOT EXISTS authz_cleanup (
    realm_id  TEXT   NOT NULL,
    client_id TEXT   NOT NULL,
    rev       BIGINT NOT NULL,
    doc       TEXT   NOT NULL,
    CONSTRAINT authz_cleanup_pk PRIMARY KEY (realm_id, client_id, rev)
);
