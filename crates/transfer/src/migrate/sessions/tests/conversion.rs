//! Tests the conversion of single sessions.

use keyraft_cluster::session::{ClientSession, UserSession};
use keyraft_core::auth::migrated::{self, SID_NOTE};
use keyraft_crypto::encoding;
use keyraft_model::UnixMs;
use keyraft_store::keycloak::sessions::{KeycloakExecution, KeycloakSession, KeycloakSessionData};
use serde_json::{Value, json};

use super::{Fixture, ISSUER, MigrationContext, NOW, ago, client, report, session};
use crate::migrate::sessions::{convert::convert, factors::Executions, issuer, upstream};

fn outcome(
    cx: &MigrationContext<'_>,
    source: &KeycloakSession,
    not_before: Option<i64>,
) -> Result<UserSession, &'static str> {
    let executions = [
        ("password", "auth-username-password-form"),
        ("otp", "auth-otp-form"),
        ("conditional", "auth-conditional-otp-form"),
        ("passkey", "webauthn-authenticator-passwordless"),
        ("key", "webauthn-authenticator"),
        ("cookie", "auth-cookie"),
    ]
    .map(|(id, provider)| KeycloakExecution {
        id: id.into(),
        flow: "forms".into(),
        authenticator: provider.into(),
        priority: 10,
    });
    let converted = convert(cx, &Executions::new(&cx.realm, executions.into()), source, not_before)?;
    converted.row.loadable(cx.now)
}

/// Converts a user session's notes, and leaves out Keycloak's id.
fn user_notes(cx: &MigrationContext<'_>, notes: &Value) -> Value {
    let mut notes = outcome(cx, &session("s", &json!({"notes": notes})), Some(0)).unwrap().notes;
    assert_eq!(notes.remove(SID_NOTE).as_deref(), Some("s"));
    notes.into_iter().collect()
}

fn held(cx: &MigrationContext<'_>, id: &str, data: &Value) -> Option<ClientSession> {
    let source = KeycloakSession { clients: vec![client(id, data)], ..session("s", &json!({})) };
    outcome(cx, &source, Some(0)).unwrap().clients.values().next().cloned()
}

#[tokio::test]
async fn a_session_keeps_its_times_and_gets_the_realms_limits() {
    let fixture = Fixture::new().await;
    let cx = fixture.cx();
    let source =
        session("s", &json!({"ipAddress": "192.0.2.7", "rememberMe": true, "started": 0, "notes": null}));
    let data = json!({"redirectUri": "https://app.test/cb", "notes": {"startedAt": (NOW - 900).to_string(), "scope": "openid"}});

    let moved = outcome(&cx, &source, Some(0)).unwrap();
    let held = held(&cx, "app", &data).unwrap();

    assert_eq!(moved.sid.expose(), migrated::internal_sid(&cx.realm.id, &source.user, "s"));
    assert_eq!((moved.started, moved.last_use, moved.expires), (ago(5_000), ago(50), ago(50 - 7_200)));
    assert_eq!((moved.remember_me, moved.ip_address.as_str()), (true, "192.0.2.7"));
    assert_eq!((held.started, held.last_use, held.expires), (ago(900), ago(60), ago(50 - 1_800)));
    assert_eq!((held.scope.as_str(), held.redirect_uri.as_deref()), ("openid", Some("https://app.test/cb")));
}

#[tokio::test]
async fn ended_and_malformed_sessions_are_skipped_with_their_reason() {
    let fixture = Fixture::new().await;
    let cx = fixture.cx();
    let live = || session("s", &json!({"state": "LOGGED_IN"}));
    let revoked = || vec![client("revoked", &json!({}))];
    let table = [
        (live(), Some(NOW - 50), ""),
        (live(), Some(NOW - 49), "revoked by not-before"),
        (KeycloakSession { last_use: ago(1_001), ..live() }, Some(0), "revoked by not-before"),
        (KeycloakSession { last_use: ago(1_800), ..live() }, Some(0), "expired"),
        (KeycloakSession { started: ago(36_000), ..live() }, Some(0), "expired"),
        (KeycloakSession { started: ago(36_000), offline: true, ..live() }, Some(0), ""),
        (KeycloakSession { started: ago(-60), ..live() }, Some(0), "started in the future"),
        (
            KeycloakSession { clients: revoked(), offline: true, ..live() },
            Some(0),
            "offline without a client session",
        ),
        (KeycloakSession { clients: Vec::new(), ..live() }, Some(0), ""),
        (live(), None, "unknown user"),
        (
            session("s", &json!({"notes": {"identity_provider": "gone"}})),
            Some(0),
            "identity provider deleted",
        ),
        (session("s", &json!({"state": "LOGGING_OUT"})), Some(0), "logging out"),
        (session("s", &json!({"state": "LOGGED_OUT_UNCONFIRMED"})), Some(0), "logging out"),
        (session("a b", &json!({})), Some(0), "malformed id"),
        (
            KeycloakSession { data: KeycloakSessionData::default(), ..live() },
            Some(0),
            "unreadable or too large",
        ),
        (session("s", &json!({"notes": {"n": "x".repeat(256 << 10)}})), Some(0), "unreadable or too large"),
    ];
    for (source, not_before, reason) in table {
        assert_eq!(outcome(&cx, &source, not_before).err().unwrap_or_default(), reason, "{source:?}");
    }
    for (id, data) in [
        ("deleted", json!({})),
        ("brief", json!({})),
        ("app", json!({"action": "LOGGED_OUT"})),
        ("app", json!({"notes": {"startedAt": "soon"}})),
        ("app", json!({"notes": {"refreshTokenPrefix": "j", "refreshTokenUsePrefix": "-1"}})),
    ] {
        assert_eq!(held(&cx, id, &data), None, "{id} {data}");
    }
}

#[tokio::test]
async fn notes_are_kept_unless_they_are_credentials_or_pose_as_keyrafts() {
    let fixture = Fixture::new().await;
    let cx = fixture.cx();
    let kept = json!({
        "AUTH_TIME": "7", "loa-map": r#"{"2":7}"#, "IMPERSONATOR_ID": "root", "IMPERSONATOR_USERNAME": "admin",
        "identity_provider": "corp.eu", "SAML_FEDERATED_SESSION_INDEX": "i", "tenant": "north",
    });
    let dropped = json!({
        "otp-given": "true", "second-factor-given": "true", "authenticator-completed:own-otp": "7", SID_NOTE: "other",
        "exchanged app bank": "7", "device": "x", "FEDERATED_ACCESS_TOKEN": "a", "FEDERATED_TOKEN_EXPIRATION": "7",
        "gss_delegation_credential": "ticket", "legacyPassword": "p", "upstream": "Bearer eyJh.eyJz.c2ln", "unset": null,
    });
    let device = encoding::base64(br#"{"os":"Linux","browser":"Firefox/128.0"}"#);

    assert_eq!(user_notes(&cx, &kept), kept);
    assert_eq!(user_notes(&cx, &dropped), json!({}));
    assert_eq!(
        user_notes(&cx, &json!({"KC_DEVICE_NOTE": device, "clientId": "job"})),
        json!({"device": "Firefox/Linux", "client_id": "job"})
    );
}

#[tokio::test]
async fn only_executions_that_prove_a_credential_count_as_factors() {
    let fixture = Fixture::new().await;
    let table = [
        (
            json!({"password": 6, "otp": 7}),
            json!({"otp-given": "true", "second-factor-given": "true", "authenticator-completed:own-otp": "7"}),
        ),
        (json!({"password": 6, "conditional": 7, "deleted": 7}), json!({})),
        (json!({"key": 6, "cookie": 7}), json!({"webauthn-given": "true", "only-factor-given": "webauthn"})),
        (
            json!({"passkey": 6, "password": 6}),
            json!({"webauthn-passwordless-given": "true", "only-factor-given": "webauthn-passwordless"}),
        ),
        (json!("malformed"), json!({})),
    ];
    for (completed, expected) in table {
        let notes = json!({"authenticators-completed": completed.to_string()});
        assert_eq!(user_notes(&fixture.cx(), &notes), expected, "{completed}");
    }
}

#[tokio::test]
async fn client_notes_give_the_same_acr_and_saml_logout() {
    let fixture = Fixture::new().await;
    let level = "level-of-authentication";
    let essential = r#"{"id_token":{"acr":{"essential":true,"values":["high"]}}}"#;
    let saml = json!({"SAML_NAME_ID": "G-1", "SAML_NAME_ID_FORMAT": "urn:f", "saml_binding": "post"});
    let table = [
        ("app", json!({level: "-1", "acr": "9", "nonce": "n", "SAML_NAME_ID": "x"}), json!({"acr": "1"})),
        ("app", json!({level: "-1", "SSO_AUTH": "true"}), json!({"acr": "0"})),
        ("bank", json!({level: "2", "SSO_AUTH": "true"}), json!({"acr": "gold"})),
        ("bank", json!({level: "2", "acr_values": "high"}), json!({"acr": "high"})),
        ("bank", json!({level: "1", "acr_values": "high"}), json!({"acr": "silver"})),
        ("bank", json!({level: "2", "acr_values": "gold", "claims": essential}), json!({"acr": "high"})),
        ("sp", saml.clone(), saml),
        (
            "sp",
            json!({"saml_binding": "get", "urn:oasis:names:tc:SAML:2.0:bindings:HTTP-Artifact": "true"}),
            json!({"saml_binding": "artifact"}),
        ),
    ];
    for (id, notes, expected) in table {
        let held = held(&fixture.cx(), id, &json!({"notes": notes})).unwrap();
        assert_eq!(held.notes.into_iter().collect::<Value>(), expected, "{notes}");
    }
}

#[tokio::test]
async fn chains_claims_the_chosen_organization_and_exchanges_are_translated() {
    let fixture = Fixture::new().await;
    let notes = json!({
        "refreshTokenPrefixtab": "j1", "refreshTokenUsePrefixtab": "2", "refreshTokenLastRefreshPrefixtab": (NOW - 70).to_string(),
        "refreshTokenPrefix": "j2", "scope": "openid organization", "kc.org": "o-1",
        "claims": r#"{"userinfo":{"email":{"essential":true}}}"#, "token_exchange_subject_clientthe-app": "jti",
    });
    let source = KeycloakSession {
        clients: vec![client("bank", &json!({"notes": notes}))],
        ..session("s", &json!({}))
    };

    let moved = outcome(&fixture.cx(), &source, Some(0)).unwrap();

    let held = moved.clients.values().next().unwrap();
    assert_eq!(held.chains["tab"], migrated::chain("j1", 2, ago(70), UnixMs(i64::MAX)));
    assert_eq!(held.chains[""], migrated::chain("j2", 1, ago(60), UnixMs(i64::MAX)));
    assert_eq!(held.scope, "openid organization:acme");
    assert!(held.notes["requested_claims"].contains(r#"["email"]"#));
    assert_eq!(moved.notes["exchanged app bank"], held.started.0.to_string());
}

#[test]
fn a_name_id_is_read_from_keycloaks_form() {
    let id = upstream::name_id("N;Vsp;Va;;b;;;Vurn:f;N").unwrap();

    assert_eq!((id.value.as_str(), id.format.as_deref()), ("a;b;", Some("urn:f")));
    assert_eq!(
        (id.name_qualifier, id.sp_name_qualifier.as_deref(), id.sp_provided_id),
        (None, Some("sp"), None)
    );
    assert_eq!(upstream::name_id("N;N;N;N;N"), None);
}

#[tokio::test]
async fn another_issuer_is_refused_unless_it_is_rare() {
    let fixture = Fixture::new().await;
    let cx = fixture.cx();
    let other = "https://sso.example.test/auth/realms/shop";

    issuer::compare(&cx, &[]).unwrap();
    issuer::check_issuer(&cx, ISSUER).unwrap();
    assert_eq!(report(&cx), "");
    let refusal = issuer::compare(&cx, &[(other.into(), 9), (ISSUER.into(), 1)]).unwrap_err().to_string();
    assert!(refusal.contains(other) && refusal.contains(ISSUER), "{refusal}");
    issuer::compare(&cx, &[(ISSUER.into(), 9), (other.into(), 1)]).unwrap();
    assert!(report(&cx).contains(other));

    let dynamic = MigrationContext { issuer: None, ..fixture.cx() };
    issuer::check_issuer(&dynamic, other).unwrap();
    assert!(report(&dynamic).contains("not compared"));
}
