-- Adds :users users and :sessions sessions to the recorded realm "shop". Ids are hashes, so keys are in random order.
SELECT id AS realm, default_role AS role FROM realm WHERE name = 'shop' \gset
SELECT CAST(extract(epoch FROM now()) AS integer) - 600 AS used \gset

CREATE TEMPORARY VIEW person AS
SELECT n, CAST(CAST(md5('user' || n) AS uuid) AS text) AS id, 'bench' || n AS name FROM generate_series(0, :users - 1) AS n;

INSERT INTO user_entity (id, realm_id, username, email, email_constraint, first_name, last_name, enabled, created_timestamp)
SELECT id, :'realm', name, name || '@example.com', name || '@example.com', 'First' || n % 500, 'Last' || n % 10000, true, n
FROM person;
ANALYZE user_entity;

INSERT INTO credential (id, user_id, type, created_date, priority, secret_data, credential_data)
SELECT CAST(md5('password' || n) AS uuid), person.id, type, created_date, priority, secret_data, credential_data
FROM person, (SELECT * FROM credential WHERE type = 'password' ORDER BY id LIMIT 1) AS recorded;

INSERT INTO user_attribute (id, user_id, name, value)
SELECT CAST(md5('attribute' || n) AS uuid), id, 'department', 'd' || n % 100 FROM person;

INSERT INTO user_role_mapping (user_id, role_id) SELECT id, :'role' FROM person;

-- Each session is a copy of a recorded browser login with one client. Every fifth is offline.
SELECT s.data AS user_data, c.data AS client_data, c.client_id AS client, s.created_on AS started
FROM offline_user_session AS s JOIN offline_client_session AS c USING (user_session_id, offline_flag)
WHERE s.realm_id = :'realm' AND offline_flag = '0' AND s.data LIKE '%AUTH_TIME%' AND s.data NOT LIKE '%identity_provider%'
    AND c.data LIKE '%"iss"%'
ORDER BY user_session_id, c.client_id LIMIT 1 \gset

CREATE TEMPORARY VIEW login AS
SELECT n, left(md5('session' || n), 24) AS id, CASE WHEN n % 5 = 0 THEN '1' ELSE '0' END AS flag
FROM generate_series(0, :sessions - 1) AS n;

INSERT INTO offline_user_session
    (user_session_id, offline_flag, realm_id, user_id, created_on, last_session_refresh, remember_me, data)
SELECT id, flag, :'realm', CAST(md5('user' || n % :users) AS uuid), :started, :used, false, :'user_data' FROM login;

INSERT INTO offline_client_session (user_session_id, offline_flag, realm_id, client_id, "timestamp", data)
SELECT id, flag, :'realm', :'client', :used, :'client_data' FROM login;

VACUUM ANALYZE;
