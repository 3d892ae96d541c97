-- The outbox of webhooks, which is also their delivery log. The endpoints are rows of `component`.
CREATE TABLE IF NOT EXISTS webhook_message (
    realm_id    TEXT   NOT NULL,
    endpoint_id TEXT   NOT NULL,
    id          TEXT   NOT NULL, -- the event's id, sent as `webhook-id`
    kind        TEXT   NOT NULL, -- such as user.login
    state       TEXT   NOT NULL, -- pending, delivered or failed
    at_ms       BIGINT NOT NULL, -- the time of the event
    due_ms      BIGINT NOT NULL, -- the next attempt, or the largest number if there is none
    doc         TEXT   NOT NULL, -- the attempts
    payload     TEXT   NOT NULL, -- the request body
    CONSTRAINT webhook_message_pk PRIMARY KEY (realm_id, endpoint_id, id)
);
CREATE INDEX IF NOT EXISTS webhook_message_by_due ON webhook_message (realm_id, endpoint_id, due_ms, id);
CREATE INDEX IF NOT EXISTS webhook_message_by_state ON webhook_message (realm_id, endpoint_id, state, at_ms, id);
-- The delivery job looks for the endpoints of all realms every second.
CREATE INDEX IF NOT EXISTS component_of_kind ON component (kind);
