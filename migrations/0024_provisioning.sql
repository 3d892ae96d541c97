-- The users and groups that an application has received. The targets are rows of `component`, and their messages are
-- rows of `webhook_message`. There is no foreign key, because a link outlives its user until they are deactivated.
CREATE TABLE IF NOT EXISTS provisioning_link (
    realm_id  TEXT NOT NULL,
    target_id TEXT NOT NULL,
    subject   TEXT NOT NULL, -- user.ID or group.ID, and empty for the state of the target's reconciliation
    remote_id TEXT NOT NULL,
    doc       TEXT NOT NULL,
    CONSTRAINT provisioning_link_pk PRIMARY KEY (realm_id, target_id, subject)
);
CREATE INDEX IF NOT EXISTS provisioning_link_by_remote ON provisioning_link (remote_id, target_id, realm_id);
