-- Keycloak's work after the rehearsal: :edited users are edited, :refreshed sessions are used, and :ended others end.
UPDATE user_entity SET last_name = 'Edited'
WHERE id IN (SELECT CAST(CAST(md5('user' || n) AS uuid) AS text) FROM generate_series(0, :edited - 1) AS n);

CREATE TEMPORARY VIEW refreshed AS SELECT left(md5('session' || n), 24) FROM generate_series(0, :refreshed - 1) AS n;
UPDATE offline_user_session SET last_session_refresh = last_session_refresh + 300 WHERE user_session_id IN (TABLE refreshed);
UPDATE offline_client_session SET "timestamp" = "timestamp" + 300 WHERE user_session_id IN (TABLE refreshed);

CREATE TEMPORARY VIEW ended AS SELECT left(md5('session' || :refreshed + n), 24) FROM generate_series(0, :ended - 1) AS n;
DELETE FROM offline_client_session WHERE user_session_id IN (TABLE ended);
DELETE FROM offline_user_session WHERE user_session_id IN (TABLE ended);
